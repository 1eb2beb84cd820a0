package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/testing/sqlserver"
)

const changingScript = `
CREATE TABLE orders (id text PRIMARY KEY, customer text, amount int, status text) WITH (KAFKA_TOPIC='%s', VALUE_FORMAT='JSON');
CREATE TABLE customers (id text PRIMARY KEY, region int, name text) WITH (KAFKA_TOPIC='%s', VALUE_FORMAT='JSON');
CREATE MATERIALIZED VIEW totals WITH (KAFKA_TOPIC='%s') AS
	SELECT region, count(*) AS n, sum(amount) AS total FROM orders o JOIN customers c ON o.customer = c.id GROUP BY region;
REFRESH MATERIALIZED VIEW totals;`

// server runs until the worker ends.
var server = sync.OnceValues(func() (*engine.Session, error) {
	s, _, err := sqlserver.Start(context.Background(), flag.Arg(0), flag.Arg(1))
	return s, err
})

// runOnServer executes the statements of a file. Its views keep running afterwards.
func runOnServer(ctx context.Context, path, id string) error {
	s, err := server()
	if err != nil {
		return err
	}

	script, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return executeAll(ctx, s, string(script), id)
}

// runChanging keeps a view until it has read its input.
func runChanging(ctx context.Context, id string, input []string) error {
	s, stop, err := sqlserver.Start(ctx, flag.Arg(0), flag.Arg(1))
	if err != nil {
		return err
	}
	defer stop()

	// A view creates its own topic.
	if err := s.Cluster.DeleteTopic(ctx, id); err != nil {
		return err
	}
	return executeAll(ctx, s, fmt.Sprintf(changingScript, input[0], input[1], id), id)
}

func executeAll(ctx context.Context, s *engine.Session, script, id string) error {
	for _, text := range syntax.Split(script) {
		result, err := s.Run(ctx, text)
		if q, ok := result.(*engine.Query); ok {
			err = pull(ctx, q, id)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", text.SQL, err)
		}
	}

	return nil
}
