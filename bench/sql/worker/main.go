// Command worker is Klamm's two sides of bench/sql, and takes the same lines as FlinkNexmark.java. It is a program of its own so that
// it does not carry the broker in its memory. Its arguments are the broker and the state directory.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/klamm/klamm/bench/internal/nexmark"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

var side = flag.String("side", "sql", "the language of the queries: sql or go")

func main() {
	nexmark.Serve(func(query, id string, input []string, wait func()) error {
		if *side == "go" {
			return runToEnd(context.Background(), nexmark.Topology(query, id, input, true), id, nil)
		}
		if query == "server" {
			wait()
			return runOnServer(context.Background(), input[0], id)
		}
		if query == "changing" {
			return runChanging(context.Background(), id, input)
		}
		if query != "file" {
			return runScript(context.Background(), scripts[query], id, input)
		}

		script, err := os.ReadFile(input[0])
		if err != nil {
			return err
		}
		return runScript(context.Background(), string(script), id, input)
	})
}

// runToEnd runs a topology with the settings of a query, so that the Go side commits as often as the SQL side.
func runToEnd(ctx context.Context, b *streams.Builder, id string, s settings.Settings) error {
	config := nexmark.Config(id)
	exec.Configure(&config, s)
	config.Bounded = true
	app, err := streams.New(b, config)
	if err != nil {
		return err
	}
	return app.Run(ctx)
}

// runScript executes statements, and runs each query to the end of its input before the next statement.
func runScript(ctx context.Context, script, id string, input []string) error {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": flag.Arg(0)}, nil)
	if err != nil {
		return err
	}
	cl, err := config.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	s := engine.New(engine.Options{
		Store:    catalog.InMemory(),
		Settings: settings.Settings{settings.OffsetReset: "earliest", settings.ValueFormat: "JSON"},
		OnFault:  func(_ string, f exec.Fault) { log.Fatal(f) },
	}).NewSession(engine.NewCluster(cl, nil))
	s.DefaultDialect = settings.KsqlDB // as in the engines that it is compared with
	s.Variables = map[string]string{"first": input[0], "last": input[len(input)-1], "results": id}
	for i, text := range syntax.Split(script) {
		result, err := s.Run(ctx, text)
		if err == nil {
			err = runQuery(ctx, s, result, fmt.Sprint(id, "-", i))
		}
		if err != nil {
			return fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return nil
}

// runQuery runs the query that a statement has prepared, if any.
func runQuery(ctx context.Context, s *engine.Session, result engine.Result, id string) error {
	if q, ok := result.(*engine.Query); ok {
		return pull(ctx, q, s.Variables["results"])
	}
	current, _ := s.Store.Current()
	q := current.Queries[result.(*engine.Status).QueryID]
	if q == nil {
		return nil
	}
	b, err := exec.Persistent(q.Plan, exec.Env{Functions: s.Functions, OnFault: func(f exec.Fault) { s.OnFault(q.ID, f) }})
	if err != nil {
		return err
	}
	return runToEnd(ctx, b, id, q.Plan.Settings)
}

// pull runs a pull query, and writes its rows to a file in the state directory.
func pull(ctx context.Context, q *engine.Query, name string) error {
	var rows []json.RawMessage
	fields := q.Plan.Fields()
	_, err := q.Run(ctx, func(c exec.Change) error {
		rows = append(rows, types.TimesAsText.AppendArray(nil, c.Row, fields))
		return nil
	}, nil)
	if err != nil {
		return err
	}

	text, err := json.Marshal(rows)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(flag.Arg(1), name+".json"), text, 0o600)
}
