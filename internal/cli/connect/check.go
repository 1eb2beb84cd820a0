package connect

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/run"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/task"
)

type recordRow struct {
	Topic   string         `json:"topic"`
	Key     any            `json:"key"`
	Value   any            `json:"value"`
	Headers map[string]any `json:"headers,omitempty"`
}

func check(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "check FILE", Short: "Try a connector and show its first records, without writing anything", Args: app.Exactly("FILE"),
		Long: `Check a connector's settings, its connection to the other system, and its permissions there and on its
topics. Then show the first records after transforms, whatever its offsets are. Nothing is written, and no
worker is needed. A connector that runs in Java is checked by its plugins, and shows no records.`,
		Example: "  klamm connect check lines.properties\n  klamm connect check sink.json --config worker.properties -n 20 -o json",
	}
	form := app.OutputFlag(c)
	flags := run.AddWorkerFlags(c)
	count := c.Flags().Uint16P("count", "n", 5, "how many records to show")
	wait := app.DurationFlag(c, "wait", 2*time.Second, "how long to wait for that many records")
	c.RunE = func(c *cobra.Command, args []string) error {
		w, err := flags.Read(a, c, args)
		if err != nil {
			return err
		}
		worker, config := w.Options.Worker, w.Connectors[0].Config.Set()
		if reason, _ := worker.JavaReason(config); reason != "" { // Read has returned the error
			sayRunsInJava(a, config["name"], reason)
			if err := checkInJava(a, c, worker, config); err != nil {
				return err
			}
			return printRecords(a, form, nil, "its records cannot be shown")
		}

		parsed, err := worker.Parse(config)
		if err != nil {
			return err
		}
		for _, warning := range append(worker.Warnings, parsed.Warnings...) {
			a.Say("warning: %s", warning)
		}
		ctx, cancel := context.WithTimeout(c.Context(), a.Timeout()+*wait)
		defer cancel()
		var mayMiss atomic.Bool
		log := slog.New(warnings{app: a, mayMiss: &mayMiss, said: &sync.Map{}})
		records, err := task.Check{Worker: worker, Config: config, Records: int(*count), Wait: *wait, Logger: log}.Run(ctx)
		if err != nil {
			return &failure.Error{Code: failure.CodeUnhealthy, What: "connector " + parsed.Name + " would not work", Why: err.Error()}
		}
		guarantee := "at least once"
		if sink, ok := parsed.Plugin.(sdk.Deduplicator); parsed.ExactlyOnce || ok && sink.ExactlyOnce(parsed.Config) {
			guarantee = "exactly once"
		}
		if mayMiss.Load() {
			guarantee = "what it sees, and can miss rows"
		}
		a.Say("connector %s passed the check; it copies %s", parsed.Name, guarantee)
		return printRecords(a, form, records, "it has no records yet")
	}
	return c
}

func printRecords(a *app.App, form *app.Form, records []sdk.Record, ifNone string) error {
	return app.PrintFound(a, form, app.List[recordRow]{Items: client.Map(records, rowOf), Columns: []app.Column[recordRow]{
		{Name: "topic"},
		{Name: "key", Text: func(r recordRow) string { return compact(r.Key) }},
		{Name: "value", Text: func(r recordRow) string { return compact(r.Value) }},
		{Name: "headers", Sparse: true, Text: describeHeaders},
	}}, nil, ifNone)
}

func describeHeaders(r recordRow) string {
	if len(r.Headers) == 0 {
		return humanize.OrDash("")
	}
	return compact(r.Headers)
}

func rowOf(r sdk.Record) recordRow {
	row := recordRow{Topic: r.Topic, Key: plain(r.Key), Value: plain(r.Value), Headers: map[string]any{}}
	for _, h := range r.Headers {
		row.Headers[h.Key] = plain(h.Value)
	}
	return row
}

// plain returns a value in the types of encoding/json.
func plain(value any) any {
	object := map[string]any{}
	switch v := value.(type) {
	case *sdk.Struct:
		for i, field := range v.Schema.Fields {
			object[field.Name] = plain(v.Values[i])
		}
	case map[string]any:
		for key, element := range v {
			object[key] = plain(element)
		}
	case sdk.Map:
		for _, entry := range v {
			object[fmt.Sprint(plain(entry.Key))] = plain(entry.Value)
		}
	case []any:
		return append([]any{}, client.Map(v, plain)...)
	case sdk.Decimal:
		return v.String()
	case float32:
		return finite(float64(v), value)
	case float64:
		return finite(v, value)
	default:
		return value
	}
	return object
}

// finite returns value, or its text if JSON has no such number.
func finite(f float64, value any) any {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return fmt.Sprint(f)
	}
	return value
}
