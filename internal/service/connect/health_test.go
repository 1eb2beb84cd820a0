package connect_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reports"
)

// The workers of these tests have no service.Monitor, so they stand for those that may not report.

// awaitHealth waits until the cluster's health, which is told no address, has some texts.
func (c *cluster) awaitHealth(parts ...string) {
	c.t.Helper()
	until(c.t, func() (string, bool) {
		report, err := health.Check(c.t.Context(), c.cl, health.Options{})
		text := fmt.Sprint(report, err)
		return text, containsAll(text, parts)
	})
}

// awaitReportedHealth is awaitHealth that reports for a worker.
func (c *cluster) awaitReportedHealth(w worker, want string) {
	c.t.Helper()
	writer := reports.NewWriter(c.cl.Config, "connect", "test")
	defer writer.Close()

	until(c.t, func() (string, bool) {
		own, _ := w.service.Report()
		err := writer.Write(c.t.Context(), own)

		report, _ := health.Check(c.t.Context(), c.cl, health.Options{})
		text := fmt.Sprint(report, err)
		return text, strings.Contains(text, want)
	})
}

func TestHealthFindsWorkersAndTheirFailedConnectors(t *testing.T) {
	c := newCluster(t, sink{put: func(sdk.SinkEnv, []sdk.Record) error { return errors.New("refused") }})
	w := c.start("group.id=shop", "config.storage.topic=a", "status.storage.topic=b")
	w.put("out", "test.SinkConnector", "topics=in")
	c.awaitHealth("{services unknown connect: ", "{connectors unknown a worker does not report on connector out, ")

	c.produce("in", "k=v")
	c.awaitReportedHealth(w, "{connectors bad 1 of 1 connector has failed: out ")
}

func TestHealthFindsConnectorsThatNoWorkerRuns(t *testing.T) {
	c := newCluster(t, sink{put: func(sdk.SinkEnv, []sdk.Record) error { return nil }})
	w := c.start("config.storage.topic=shop-connect-configs")
	for _, name := range []string{"deleted", "paused", "wanted"} {
		w.put(name, "test.SinkConnector", "topics=in")
	}
	w.want("DELETE /connectors/deleted", "204")
	w.want("PUT /connectors/paused/pause", "202")
	c.awaitHealth("{connectors unknown a worker does not report on connectors paused and wanted, ")

	w.stop()
	c.awaitHealth("{connectors bad no worker runs connector wanted ")
}

func TestHealthFindsTasksThatWaitForTheirWorker(t *testing.T) {
	c := newCluster(t, sink{put: func(sdk.SinkEnv, []sdk.Record) error { return nil }})
	stays, leaves := c.start(), c.start()
	stays.put("out", "test.SinkConnector", "topics=in", "tasks.max=4")
	stays.await("GET /connectors/out/tasks/3/status", "RUNNING")
	until(t, func() (string, bool) {
		status := stays.do("GET /connectors/out/status")
		_, tasks, _ := strings.Cut(status, `"tasks"`)
		return status, strings.Contains(tasks, strings.TrimPrefix(leaves.url, "http://"))
	})

	leaves.stop()
	c.awaitHealth("{connectors bad tasks of out wait for a worker that has left ")
}

func TestHealthShowsTheLagOfASinkThatHangs(t *testing.T) {
	copied := make(chan struct{})
	release := make(chan struct{})
	c := newCluster(t, sink{put: func(sdk.SinkEnv, []sdk.Record) error {
		select {
		case copied <- struct{}{}: // the test takes only the first record
		case <-release:
		}
		return nil
	}})
	defer close(release)

	w := c.start()
	c.produce("in", "k=v")
	w.put("out", "test.SinkConnector", "topics=in")
	<-copied
	c.produce("in", "l=w", "m=x")
	c.awaitReportedHealth(w, "{connectors ok none of 1 has failed; the sinks have lag 2 }")
}
