package sql_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service"
)

// awaitHealth waits until the cluster's health, which is told no address, has a text.
func (c *cluster) awaitHealth(text string) {
	c.t.Helper()
	c.eventually("health says "+text, func() bool {
		report, _ := health.Check(c.t.Context(), c.cl, health.Options{})
		return strings.Contains(fmt.Sprint(report), text)
	})
}

// publish makes a server report, as services.Instance does, until the test ends or stop is called.
func (c *cluster) publish(s server) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	monitor := service.NewMonitor(s.Health, slog.New(slog.DiscardHandler))

	var running sync.WaitGroup
	running.Go(func() { monitor.Run(ctx) })
	running.Go(func() { monitor.Publish(ctx, reports.NewWriter(c.cl.Config, "sql", s.URL()), s.Report) })

	stop = func() {
		cancel()
		running.Wait()
	}
	c.t.Cleanup(stop)
	return stop
}

func TestHealthNoticesAServerThatSharesTheQueriesAndDoesNotReport(t *testing.T) {
	c := newCluster(t)
	first, second := c.start(), c.start()
	first.run(`CREATE STREAM e (k STRING) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=2);
		CREATE STREAM a AS SELECT * FROM e;`)

	c.publish(first)
	c.awaitHealth("{queries unknown a SQL server that shares the queries does not report on them ")

	c.publish(second)
	c.awaitHealth("{services ok sql } {queries ok none of 1 has failed }")
}

func TestHealthFindsQueriesThatNoServerRuns(t *testing.T) {
	c := newCluster(t)
	c.cl.Now = func() time.Time { return time.Now().Add(time.Hour) } // the queries have had time to start
	s := c.start()
	s.run(`CREATE STREAM e (k STRING) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE STREAM a AS SELECT * FROM e;
		CREATE STREAM b AS SELECT * FROM e;
		CREATE STREAM c AS SELECT * FROM e;
		PAUSE CSAS_B_2;
		TERMINATE CSAS_C_3;`)
	c.awaitHealth("{queries unknown no SQL server reports on query CSAS_A_1, ")

	withdraw := c.publish(s)
	c.awaitHealth("{services ok sql } {queries ok none of 2 has failed; paused: CSAS_B_2 }")

	withdraw()
	s.stop()
	c.awaitHealth("{queries bad no SQL server runs query CSAS_A_1 ")
}

func TestHealthFindsAViewWhoseTopicWasDeleted(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(`CREATE STREAM e (k STRING) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE MATERIALIZED VIEW n WITH (KAFKA_TOPIC='n') AS SELECT count(*) FROM e;
		REFRESH MATERIALIZED VIEW n;`)
	c.publish(s)
	c.awaitHealth("{queries ok none of 1 has failed")

	if _, err := c.cl.Admin.DeleteTopic(t.Context(), "n"); err != nil {
		t.Fatal(err)
	}
	c.awaitHealth("{queries bad query VIEW_N_1 has failed")
}

func TestARebuildForgetsAnUnreadableRecordThatIsGone(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(`CREATE STREAM e (k STRING) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=1);
		SET 'ksql.fail.on.deserialization.error'='false';
		CREATE MATERIALIZED VIEW n AS SELECT count(*) FROM e;`)
	c.publish(s)

	if err := c.cl.ProduceSync(t.Context(), &kgo.Record{Topic: "e", Value: []byte("no JSON")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.awaitHealth("has skipped 1 unreadable record (REBUILD clears that count only once the topic no longer has such records)")

	var first kadm.Offsets
	first.AddOffset("e", 0, 1, -1)
	if _, err := c.cl.Admin.DeleteRecords(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	s.run("SET 'klamm.view.removed.rows'='warn'; ALTER MATERIALIZED VIEW n REBUILD; REFRESH MATERIALIZED VIEW n;")
	c.awaitHealth("{queries ok none of 1 has failed")
}
