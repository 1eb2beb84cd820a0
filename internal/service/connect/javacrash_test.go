//go:build unix

package connect_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// runJobs makes fakeJava run the connectors in its config topic.
const runJobs = "-Dfake.jobs"

// fakeJobs starts each connector as Java's worker logs it. Then it does what their key "fault" says.
func fakeJobs(keys map[string]string) {
	cl := check(kgo.NewClient(kgo.SeedBrokers(keys["bootstrap.servers"]), kgo.ConsumeTopics(keys["config.storage.topic"]),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords()))
	copies := store.NewConfigs(nil, func() {})

	for {
		var isCurrent bool
		cl.PollFetches(context.Background()).EachPartition(func(p kgo.FetchTopicPartition) {
			for _, r := range p.Records {
				if !r.Attrs.IsControl() {
					check(0, copies.Apply(r.Key, r.Value))
				}
				isCurrent = r.Offset+1 == p.HighWatermark
			}
		})

		var started []store.Connector
		for name, c := range copies.Snapshot() {
			if isCurrent && c.Target == store.Started {
				fmt.Printf("INFO\torg.apache.kafka.connect.runtime.Worker\t[%s|task-0] Creating task %[1]s-0\n", name)
				started = append(started, c)
			}
		}

		for _, c := range started {
			switch c.Config["fault"] {
			case "exit":
				fmt.Printf("ERROR\torg.apache.kafka.connect.runtime.Worker\tGraceful stop of task %s-0 failed.\n", c.Name)
				os.Exit(0)
			case "thread":
				fmt.Println(`Exception in thread "pool-1" java.lang.OutOfMemoryError: Cannot reserve direct buffer memory`)
			}
		}
	}
}

// startWithJobs starts a worker with the healthy connector q.
func startWithJobs(t *testing.T) (*cluster, worker) {
	c := newCluster(t)
	c.environ = []string{"KAFKA_OPTS=" + runJobs}
	w := c.startWithVendor()
	w.put("q", vendorClass, "pin=open-sesame")
	c.awaitCopy("connector-q", vendorClass)

	return c, w
}

// awaitTargets waits until the config topic of Java's workers has given a connector these target states.
func (c *cluster) awaitTargets(name string, want ...store.Target) {
	c.t.Helper()

	copies := store.NewConfigs(nil, func() {})
	var got []store.Target
	c.consume(javaConfigs, func(r *kgo.Record) bool {
		check(0, copies.Apply(r.Key, r.Value))
		if target := copies.Snapshot()[name].Target; target != "" {
			got = slices.Compact(append(got, target))
		}
		return slices.Equal(got, want)
	})
}

func TestAConnectorThatEndsTheJVMFailsAlone(t *testing.T) {
	const started, stopped = store.Started, store.Stopped

	c, w := startWithJobs(t)
	w.put("z", vendorClass, "pin=open-sesame", "fault=exit")
	w.await("GET /connectors/z/status", "FAILED", "connector z keeps ending the JVM", "klamm connect restart z", "exit status 0")
	c.awaitTargets("q", started, stopped, started)

	// The verdict outlasts the worker.
	w.stop()
	w = c.startWithVendor()
	w.awaitJVM(1)
	w.await("GET /connectors/z/status", "FAILED", "connector z keeps ending the JVM")
	w.await("GET /connectors/q/status", "UNASSIGNED", "starting")

	w.want("POST /connectors/z/restart?includeTasks=true&onlyFailed=true", "202")
	c.awaitTargets("z", started, stopped, started, stopped)

	w.await(configRequest("z", vendorClass, "pin=open-sesame"), `"tasks":[`)
	c.awaitTargets("z", started, stopped, started, stopped, started)
}

func TestAJVMThatHasLostAThreadToMemoryIsReplaced(t *testing.T) {
	_, w := startWithJobs(t)
	w.put("a", vendorClass, "pin=open-sesame", "fault=thread")
	w.await("GET /connectors/a/status", "FAILED", "connector a keeps ending the JVM", "direct buffer", "klamm.connect.java.options")
}

func TestNoConnectorIsBlamedForWhatItHasNotDone(t *testing.T) {
	for name, end := range map[string]func(worker, int){
		"a kill":       func(_ worker, pid int) { check(0, syscall.Kill(pid, syscall.SIGKILL)) },
		"a validation": func(w worker, _ int) { w.do(configRequest("new", vendorClass, "fault=validation")) },
	} {
		t.Run(name, func(t *testing.T) {
			c, w := startWithJobs(t)
			for n := 1; n <= 2; n++ {
				end(w, w.awaitJVM(n))
			}
			w.awaitJVM(3)

			w.want("PUT /connectors/q/pause", "202")
			for _, r := range c.consume(javaConfigs, func(r *kgo.Record) bool { return strings.Contains(string(r.Value), "PAUSED") }) {
				if string(r.Key) == store.KeyIsolation {
					t.Errorf("a crash has counted: %s", r.Value)
				}
			}
		})
	}
}
