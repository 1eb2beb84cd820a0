//go:build unix

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const createView = "CREATE MATERIALIZED VIEW pages WITH (kafka_topic='PAGES') " +
	"AS SELECT page, COUNT(*) AS n FROM clicks GROUP BY page;"

// verdict has a regular expression for the status and the detail of some checks.
type verdict map[string]string

var healthy = verdict{
	health.Services:   `^ok (connect, registry, sql|registry, connect, sql)$`,
	health.Connectors: `^ok none of 1 has failed$`,
	health.Queries:    `^ok none of 2 has failed; 1 materialized view .* and lag 0$`,
}

// fault is something that goes wrong. After its repair, the cluster must become healthy again.
type fault struct {
	name          string
	cause, repair func(*site, context.Context) error
	verdict       verdict
}

var faults = []fault{
	{
		name:    "dropped-rows",
		cause:   func(s *site, ctx context.Context) error { return s.produce(ctx, "orders", "no JSON\n") },
		verdict: verdict{health.Queries: `^warning query CSAS_LARGE_\d+ has skipped 1 unreadable record$`},
		repair:  func(s *site, ctx context.Context) error { return s.restartQuery(ctx) },
	},
	{
		name: "failed-task",
		cause: func(s *site, ctx context.Context) error {
			return s.putSink(ctx, "broken", filepath.Join(s.dir, "files", "missing", "out.txt"))
		},
		verdict: verdict{health.Connectors: `^bad 1 of 2 connectors has failed: broken$`},
		repair: func(s *site, ctx context.Context) error {
			return s.do(ctx, "", "connect", "delete", "broken", "-y", "--url", s.url(connectPort))
		},
	},
	{
		name:    "view-behind",
		cause:   (*site).flood,
		verdict: verdict{health.Queries: `^warning query \S+ has fallen \d+ ?s behind its inputs$`},
		repair: func(s *site, ctx context.Context) error {
			return s.do(ctx, "", "quota", "set", "--client-id-default", "--consume", "1GB")
		},
	},
	{
		name:    "lost-view-topic",
		cause:   func(s *site, ctx context.Context) error { return s.deleteTopic(ctx, "PAGES") },
		verdict: verdict{health.Queries: `^(warning query \S+ has stalled|bad query \S+ has failed)$`},
		repair: func(s *site, ctx context.Context) error {
			return s.sql(ctx, "DROP MATERIALIZED VIEW pages; "+createView)
		},
	},
	{
		name:  "frozen-process",
		cause: func(s *site, _ context.Context) error { return s.signal(syscall.SIGSTOP) },
		verdict: verdict{
			health.Services:   `^unknown (\w+ on .*?: it has (stopped reporting|sent no heartbeat).*){3}`,
			health.Connectors: `^bad no worker runs connector lines$`,
			health.Queries:    `^(unknown .* has no current report|bad no SQL server runs)`, // once the groups have noticed
		},
		repair: func(s *site, _ context.Context) error { return s.signal(syscall.SIGCONT) },
	},
	{
		name:    "lost-reports",
		cause:   func(s *site, ctx context.Context) error { return s.deleteTopic(ctx, reports.Topic) },
		verdict: healthy,
		repair:  func(*site, context.Context) error { return nil },
	},
	{
		name: "lost-state-topics", // nothing repairs this one, so it comes last
		cause: func(s *site, ctx context.Context) error {
			return s.deleteTopic(ctx, "_schemas", "connect-configs", "_klamm-sql-default_commands")
		},
		verdict: verdict{
			health.Services: `^bad (.*?\w+ on .*?: a topic with its state is lost or unsafe: topic \S+ was deleted){3}`,
		},
		repair: func(*site, context.Context) error { return nil },
	},
}

// use gives each service state, and makes sure that none has created the topic of reports before.
func (s *site) use(ctx context.Context) error {
	if err := s.do(ctx, "", "topic", "create", "orders", "clicks", "lines"); err != nil {
		return err
	}

	topics, err := s.output(ctx, "", "topic", "list", "-o", "name", "--internal")
	if err != nil {
		return err
	}
	if strings.Contains(topics, reports.Topic) {
		return fmt.Errorf("an unused service has created %s", reports.Topic)
	}

	schema := filepath.Join(s.dir, "name.avsc")
	if err := os.WriteFile(schema, []byte(`"string"`), 0o600); err != nil {
		return err
	}
	if err := s.do(ctx, "", "schema", "create", "name", schema, "--registry", s.url(registryPort)); err != nil {
		return err
	}
	if err := s.putSink(ctx, "lines", filepath.Join(s.dir, "files", "out.txt")); err != nil {
		return err
	}

	return s.sql(ctx, `
		CREATE STREAM orders (amount INT) WITH (kafka_topic='orders', value_format='JSON');
		SET 'ksql.fail.on.deserialization.error'='false';
		CREATE STREAM large AS SELECT * FROM orders WHERE amount > 100;
		UNSET 'ksql.fail.on.deserialization.error';
		CREATE STREAM clicks (page STRING, filler STRING) WITH (kafka_topic='clicks', value_format='JSON');`+createView)
}

// flood writes more to the view's input than its quota lets it read in minutes.
func (s *site) flood(ctx context.Context) error {
	if err := s.do(ctx, "", "quota", "set", "--client-id-default", "--consume", "200KB"); err != nil {
		return err
	}

	var clicks strings.Builder
	for range 30_000 {
		clicks.WriteString(`{"page":"home","filler":"`)
		for range 40 {
			clicks.WriteString(rand.Text())
		}
		clicks.WriteString("\"}\n")
	}
	return s.produce(ctx, "clicks", clicks.String())
}

// restartQuery makes the query forget its faults.
func (s *site) restartQuery(ctx context.Context) error {
	if err := s.sql(ctx, "PAUSE ALL;"); err != nil {
		return err
	}
	if err := launcher.Retry(ctx, func() error { return s.judge(ctx, verdict{health.Queries: "^ok .*paused"}) }); err != nil {
		return err
	}
	return s.sql(ctx, "RESUME ALL;")
}
