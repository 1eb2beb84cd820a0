package sql_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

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
