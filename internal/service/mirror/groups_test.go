package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
)

// group returns the description of a group.
func (f *fixture) group(group string) mirrors.GroupDescription {
	f.t.Helper()
	groups := f.describe().Groups
	i := slices.IndexFunc(groups, func(g mirrors.GroupDescription) bool { return g.Name == group })
	if i < 0 {
		f.t.Fatalf("no group %s in %+v", group, groups)
	}
	return groups[i]
}

// join adds a member to a group, which commits nothing.
func (c *cluster) join(group, topic string) *kgo.Client {
	joined := make(chan struct{}, 1)
	cl := c.Client(c.f.t, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { cadence.Wake(joined) }))
	<-joined
	return cl
}

// createDelayed creates a topic, and NAME.later as its delay topic.
func (c *cluster) createDelayed(target string, config ...string) {
	c.CreateTopic(c.f.t, target, 1, 1, config...)
	c.CreateTopic(c.f.t, target+".later", 1, 1, delay.KeyTarget+"="+target)
}

// report publishes a job as a service would, until the test ends.
func (c *cluster) report(job reports.Job) {
	ctx, cancel := context.WithCancel(c.f.ctx)
	var reporting sync.WaitGroup
	c.f.t.Cleanup(reporting.Wait)
	c.f.t.Cleanup(cancel)

	reporting.Go(func() {
		w := reports.NewWriter(c.cl.Config, "sql", "test")
		defer w.Close()

		for backoff.Sleep(ctx, time.Second) {
			_ = w.Write(ctx, reports.Report{Jobs: []reports.Job{job}}) // the next one repeats it
		}
	})
}

func TestAGroupSaysHowOldItsOffsetsAreAndWhatTheyWaitFor(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "clicks", 1, 1)
		s := f.billed()
		if g := f.group("billing"); g.AgeSeconds != 0 || *g.Repeats != 0 || g.Missing {
			t.Errorf("a group that is copied: %+v", g)
		}

		end := f.old.begin("other", "clicks", "open")
		f.old.commit("billing", "orders", 9)
		f.old.join("billing", "orders")
		time.Sleep(time.Minute)

		// The next instance knows how long it has waited already.
		s.kill()
		f.start()
		time.Sleep(time.Minute)

		g := f.group("billing")
		if g.State != mirrors.GroupWaiting || !strings.Contains(g.Reason, "transaction that is open in clicks/0") ||
			g.AgeSeconds < 120 || g.AgeSeconds > 145 || *g.Repeats != 7 {
			t.Errorf("%+v", g)
		}

		end(true)
		f.awaitGroup("billing", mirrors.GroupRunning)
		if g := f.group("billing"); g.AgeSeconds != 0 || f.new.offset("billing", "orders") != 9 {
			t.Errorf("after the commit: %+v", g)
		}
	})
}

func TestAGroupOfAServiceWaitsOnlyForItsOwnTopics(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		for _, topic := range []string{"clicks", "totals", "query-sums-changelog"} {
			f.old.CreateTopic(t, topic, 1, 1)
		}
		f.old.createDelayed("jobs")
		f.old.mustWrite("jobs.later", 0, numbered("a", 9)...)

		uses := reports.Uses{Reads: []string{"orders"}, Writes: []string{"totals"}, Groups: []string{"query"}}
		uses.OwnsPrefix = "query-"
		f.old.report(reports.Job{Kind: reports.Query, Name: "Q", State: reports.Running, Uses: uses})
		f.billed()
		time.Sleep(time.Minute)

		scheduler := delay.Group("jobs.later")
		reads := map[string]string{"billing": "orders", "query": "orders", scheduler: "jobs.later"}
		for i, c := range []struct {
			open    string
			waiting []string
		}{
			{"clicks", []string{"billing"}},
			{"totals", []string{"billing", "query"}},
			{"query-sums-changelog", []string{"billing", "query"}},
			{"orders", []string{"billing", "query"}},
			{"jobs", []string{"billing", scheduler}},
		} {
			offset := int64(3 + i)
			end := f.old.begin("t", c.open, "open")
			for group, topic := range reads {
				f.old.commit(group, topic, offset)
			}
			time.Sleep(20 * time.Second)

			for group, topic := range reads {
				if waits := f.new.offset(group, topic) != offset; waits != slices.Contains(c.waiting, group) {
					t.Errorf("with a transaction in %s: %+v", c.open, f.group(group))
				}
			}

			end(true)
			for group := range reads {
				f.awaitGroup(group, mirrors.GroupReady)
			}
		}
	})
}

func TestAnOlderReadingOfTheSameInstanceTakesNoOffsetsBack(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		handle, topics := f.handle(f.billed())
		f.check(f.store.Pause(f.ctx, name))
		time.Sleep(time.Minute)

		mover := &offsets.Mover{Handle: handle, Definition: f.definition(), Source: f.old.cl, Home: f.new.cl}
		var readings []*offsets.Reading
		for _, offset := range []int64{4, 7} {
			f.old.commit("billing", "orders", offset)
			reading, err := mover.Read(f.ctx, topics)
			f.check(err)
			readings = append(readings, reading)
		}

		unchanged := func(_ mirrors.PartitionID, offset int64, _ bool) (int64, error) { return offset, nil }
		for _, reading := range slices.Backward(readings) {
			f.check(mover.Apply(f.ctx, reading, true, unchanged))
		}
		if got := f.new.offset("billing", "orders"); got != 7 {
			t.Errorf("the group is at %d", got)
		}
	})
}

func TestAGroupThatReturnsToTheSourceIsAProblem(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		const problem = "runs in the source again"
		quiet := func(when string) {
			t.Helper()
			time.Sleep(time.Minute)
			if d := f.describe(); len(d.Problems()) > 0 || d.Groups[0].Missing {
				t.Fatalf("%s: %+v", when, d)
			}
		}

		s := f.billed()
		f.new.commit("billing", "orders", 5)
		quiet("after the move")

		member := f.old.join("billing", "orders")
		f.awaitProblem(problem)
		member.Close()
		quiet("after a member that has committed nothing")

		// It commits without members, while no instance looks, and stays behind its offset here.
		s.kill()
		f.old.commit("billing", "orders", 3)
		f.start()
		f.awaitProblem(problem)

		f.new.commit("billing", "orders", 6)
		quiet("after it has moved again")

		f.old.commit("billing", "orders", 9)
		if d := f.awaitProblem(problem); !strings.Contains(d.Problems()[0].Try, "klamm group delete billing") {
			t.Errorf("%#v", d.Notes)
		}

		_, err := f.new.cl.Admin.DeleteGroup(f.ctx, "billing")
		f.check(err)
		if quiet("after the remedy"); f.new.offset("billing", "orders") != 9 {
			t.Error("the group is not copied again")
		}
	})
}

func TestAPromotionIsWarnedOfASchedulerThatStillDelivers(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.createDelayed("jobs")
		f.old.CreateTopic(t, "other", 1, 1)
		scheduler := f.old.join(delay.Group("jobs.later"), "jobs.later")
		f.start()
		f.create()
		f.caughtUp()

		for topics, want := range map[string]string{
			"jobs":            "will reach only the old topic",
			"jobs.later":      "while jobs is a copy",
			"jobs jobs.later": "both clusters will deliver",
			"other":           "[]",
		} {
			if got := fmt.Sprint(f.describe().PromotionWarnings(strings.Fields(topics))); !strings.Contains(got, want) {
				t.Errorf("for %s: %s", topics, got)
			}
		}

		scheduler.Close()
		if d := f.caughtUp(); len(d.Notes) > 0 || d.PromotionWarnings([]string{"jobs", "jobs.later"}) != nil {
			t.Errorf("without a scheduler: %+v", d)
		}
	})
}
