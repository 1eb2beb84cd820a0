package reports_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestOnlyASilentInstanceIsSilentHoweverTheClocksDiffer(t *testing.T) {
	for _, ahead := range []time.Duration{0, time.Hour, -time.Hour, 12 * time.Second, -12 * time.Second} {
		t.Run(ahead.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1)
				c.Nodes[1].SetClock(ahead)

				freezeFirst := c.run("a")
				c.want("a alive")

				freezeSecond := c.run("b")
				freezeFirst()
				time.Sleep(23 * time.Second)
				c.want("a silent", "b alive")

				freezeSecond()
				time.Sleep(23 * time.Second)
				c.want("a silent", "b silent")
			})
		})
	}
}

func TestReadingDoesNotWaitWhileTheClocksAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		c.run("a")
		c.run("b")()
		time.Sleep(time.Minute + time.Second)

		began := time.Now()
		c.want("a alive", "b silent")
		if took := time.Since(began); took > time.Second {
			t.Errorf("it took %s", took)
		}
	})
}

func TestAHeartbeatHasAllThatItsServiceReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		w := reports.NewWriter(c.config, "sql", "a")
		defer w.Close()

		if err := w.Write(t.Context(), reports.Report{URL: "https://a:8088", StateTopic: "commands"}); err != nil {
			t.Fatal(err)
		}

		all, err := reports.Latest(t.Context(), c.cl)
		if err != nil || len(all) != 1 || all[0].URL != "https://a:8088" || all[0].StateTopic != "commands" {
			t.Errorf("%+v, %v", all, err)
		}
	})
}

func TestReadingLeavesHalfOfAShortTimeoutToItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		c.run("a")()
		time.Sleep(time.Minute)

		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()

		all, err := reports.Read(ctx, c.cl)
		if err != nil || ctx.Err() != nil || len(all) != 1 || all[0].Unknown != "it has sent no heartbeat within the timeout" {
			t.Errorf("%+v, %v, %v", all, err, ctx.Err())
		}
	})
}

func TestAnInstanceThatHasGoneIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)

		stopped := reports.NewWriter(c.config, "sql", "stopped")
		c.write(stopped, job("Q", reports.Failed))
		if err := stopped.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.want()

		c.run("restarted")()
		c.run("killed")()
		time.Sleep(time.Second)
		freeze := c.run("restarted")
		c.want("killed alive", "restarted alive")

		time.Sleep(reports.ForgetAfter + time.Minute)
		c.want("restarted alive")

		// Retention has had its turn by now, and has taken nothing that is current.
		time.Sleep(reports.ForgetAfter)
		c.want("restarted alive")

		// Nobody writes any more, so only retention can tell.
		freeze()
		time.Sleep(2 * reports.ForgetAfter)
		c.want()
	})
}

func TestAWriterCreatesADeletedTopicAgainAndFollowsItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.want()
		c.run("a")
		c.run("b")

		if _, err := c.cl.Admin.DeleteTopic(t.Context(), reports.Topic); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		c.want("a alive", "b alive")

		for _, n := range c.Nodes {
			n.SetClock(time.Duration(n.ID) * time.Hour)
		}
		time.Sleep(10 * time.Second)
		c.Kill(c.Leader(t, reports.Topic, 0))
		time.Sleep(20 * time.Second)
		c.want("a alive", "b alive")
	})
}

func TestJobsAreMergedAndFollowChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		first := reports.NewWriter(c.config, "sql", "a")
		defer first.Close()
		second := reports.NewWriter(c.config, "sql", "b")
		defer second.Close()

		c.write(first, job("Q", reports.Running, "x"), job("GONE", reports.Running))
		c.write(first, job("Q", reports.Running, "x"))
		c.write(second, job("Q", reports.Failed, "y"))

		jobs, err := reports.Jobs(t.Context(), c.cl)
		if err != nil || len(jobs) != 1 || jobs[0].State != reports.Failed || !slices.Equal(jobs[0].Reads, []string{"x", "y"}) {
			t.Errorf("%+v, %v", jobs, err)
		}
	})
}

func TestMovingFiguresAreRationedAndANewStateIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		w := reports.NewWriter(c.config, "sql", "a")
		defer w.Close()

		jobs := make([]reports.Job, 100)
		written := func(change func(*reports.Job)) int64 {
			for i := range jobs {
				change(&jobs[i])
			}

			before := c.end()
			time.Sleep(reports.HeartbeatInterval)
			c.write(w, jobs...)
			return c.end() - before
		}

		n := 0
		written(func(j *reports.Job) {
			n++
			*j = job(fmt.Sprint(n), reports.Running)
		})
		if got := written(func(*reports.Job) {}); got != 1 {
			t.Errorf("without a change, it writes %d records", got)
		}
		if got := written(func(j *reports.Job) { j.Lag++ }); got != 21 {
			t.Errorf("for new lags, it writes %d records", got)
		}
		if got := written(func(j *reports.Job) { j.Dropped++ }); got != 101 {
			t.Errorf("for the first dropped rows, it writes %d records", got)
		}
	})
}

type cluster struct {
	*testcluster.Cluster
	t      *testing.T
	config *client.Config
	cl     *client.Client
}

func startCluster(t *testing.T, nodes int) *cluster {
	c := &cluster{Cluster: testcluster.Start(t, nodes), t: t}

	var err error
	if c.config, err = client.NewConfig(map[string]string{"bootstrap.servers": "node1:9092,node2:9092"}, nil); err != nil {
		t.Fatal(err)
	}
	c.config.UseDialer(c.Dial)

	if c.cl, err = c.config.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.cl.Close)
	return c
}

// run starts an instance with one job, and returns a function that ends it without a word.
func (c *cluster) run(instance string) (freeze func()) {
	w := reports.NewWriter(c.config, "sql", instance)
	report := reports.Report{Jobs: []reports.Job{job("Q", reports.Running)}}
	c.write(w, report.Jobs...)

	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer w.Close()
		for client.Sleep(ctx, reports.HeartbeatInterval) {
			limited, cancel := context.WithTimeout(ctx, reports.HeartbeatInterval)
			_ = w.Write(limited, report) // a reader notices
			cancel()
		}
	})

	freeze = func() {
		cancel()
		running.Wait()
	}
	c.t.Cleanup(freeze)
	return freeze
}

func (c *cluster) write(w *reports.Writer, jobs ...reports.Job) {
	c.t.Helper()
	if err := w.Write(c.t.Context(), reports.Report{Jobs: jobs}); err != nil {
		c.t.Fatal(err)
	}
}

// want reads the reports, and compares the instances and their conditions.
func (c *cluster) want(want ...string) {
	c.t.Helper()
	all, err := reports.Read(c.t.Context(), c.cl)

	got := client.Map(all, func(r reports.Report) string {
		switch {
		case r.Silent:
			return r.Instance + " silent"
		case r.Unknown != "":
			return r.Instance + ": " + r.Unknown
		}
		return r.Instance + " alive"
	})
	if err != nil || !slices.Equal(got, want) {
		c.t.Fatalf("got %q, %v; want %q", got, err, want)
	}
}

func (c *cluster) end() int64 {
	ends, _ := c.cl.Admin.ListEndOffsets(c.t.Context(), reports.Topic) // 0 while there is no topic
	return ends[reports.Topic][0].Offset
}

func job(name string, state reports.State, reads ...string) reports.Job {
	return reports.Job{Kind: reports.Query, Name: name, State: state, Uses: reports.Uses{Reads: reads}}
}
