package scheduler

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/delay"
	jobqueue "github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/recurring"
	"github.com/klamm/klamm/internal/testing/skew"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// Virtual time begins on 1 January 2000, at midnight in UTC.

// createQueue makes the target a queue, and creates its delay topic.
func (f *fixture) createQueue(configs ...string) {
	f.setTargetConfig(jobqueue.KeyEnable, "true")
	f.createLater(configs...)
}

func scheduleRecord(name, cron string, headers ...kgo.RecordHeader) *kgo.Record {
	headers = append(headers, textHeader(recurring.HeaderName, name), textHeader(delay.HeaderDeliverAt, cron))
	return &kgo.Record{Topic: later, Value: []byte("job of " + name), Headers: headers}
}

func headerOf(r *kgo.Record, key string) string {
	if i := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == key }); i >= 0 {
		return string(r.Headers[i].Value)
	}
	return ""
}

// runs returns the times in the ids of a schedule's jobs, in a layout.
func (f *fixture) runs(name, layout string) (times []string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, r := range f.scheduled[name] {
		at, err := time.Parse(time.RFC3339, strings.TrimPrefix(headerOf(r, jobqueue.HeaderID), target+"/"+name+"@"))
		if err != nil {
			f.t.Error(err)
		}
		times = append(times, at.Format(layout))
	}
	return times
}

func (f *fixture) expectRuns(name, layout, want string) {
	f.t.Helper()
	if got := strings.Join(f.runs(name, layout), " "); got != want {
		f.t.Errorf("schedule %s has run at %q, want %q", name, got, want)
	}
}

func (f *fixture) listSchedules() schedules.Listing {
	f.t.Helper()
	listing, err := schedules.List(f.t.Context(), f.cl, target)
	f.check(err)
	return listing
}

// offsetsLeft returns how many offsets the schedules' partition has.
func (f *fixture) offsetsLeft() int64 {
	start, end, err := (&store{cl: f.cl, topic: delay.Topic{Name: later}}).bounds(f.t.Context(), recurring.Partition)
	f.check(err)
	return end - start
}

// setClocks makes the nodes and a scheduler's clock show a time.
func (f *fixture) setClocks(clock *skew.Clock, to string) {
	at, err := time.Parse(time.DateTime, to)
	f.check(err)

	clock.Set(time.Until(at))
	for _, n := range f.Nodes {
		n.SetClock(clock.Ahead())
	}
}

func TestAScheduleSendsItsJobOnTime(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createQueue(dedup.KeyWindow + "=600000")
		s := f.start(Options{})

		r := scheduleRecord("tick", "* * * * *", textHeader("trace", "7"))
		r.Key = []byte("b")
		f.send(r, f.record(70*time.Second))
		time.Sleep(150 * time.Second)
		f.await(1)
		f.expectRuns("tick", "15:04:05", "00:01:00 00:02:00")

		job := f.scheduled["tick"][0]
		want := "trace=7;x-schedule=tick;x-message-id=orders/tick@2000-01-01T00:01:00Z;klamm-origin-orders=orders.later:"
		if !strings.HasPrefix(headersOf(job), want) || !strings.HasSuffix(headersOf(job), ";klamm-due-orders=946684860000;") {
			t.Errorf("the job has the headers %s", headersOf(job))
		}
		if late := job.Timestamp.Sub(time.UnixMilli(946684860000)); late < 0 || late > time.Second {
			t.Errorf("the job is %s late", late)
		}
		if string(job.Value) != "job of tick" || job.Partition != produce.ByKey(r, partitions) {
			t.Errorf("the job is %q in partition %d", job.Value, job.Partition)
		}

		listed := f.listSchedules().Items[0]
		if *listed.LastRun != "2000-01-01T00:02:00Z" || *listed.NextRun != "2000-01-01T00:03:00Z" {
			t.Errorf("it ran last at %s, and runs next at %s", *listed.LastRun, *listed.NextRun)
		}
		if p := f.pending(); p.Records != 0 || p.Schedules != 1 || p.Stall() > 0 {
			t.Errorf("pending: %+v", p)
		}
		if problem := s.Health(t.Context()); problem != nil || strings.Contains(f.log.String(), "WARN") {
			t.Errorf("the scheduler has warned, or has the problem %v", problem)
		}
	})
}

func TestAfterAnOutageAScheduleRunsOnce(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createQueue()
		s := f.start(Options{})
		f.send(scheduleRecord("kept", "* * * * *"), scheduleRecord("changed", "* * * * *"), scheduleRecord("gone", "* * * * *"))
		time.Sleep(70 * time.Second)

		s.stop()
		time.Sleep(4 * time.Minute)
		if problems := f.listSchedules().Problems; f.pending().Stall() == 0 || !strings.Contains(fmt.Sprint(problems), "late; add") {
			t.Errorf("without a scheduler, the problems are %q", problems)
		}

		f.send(scheduleRecord("changed", "*/2 * * * *"), scheduleRecord("gone", recurring.Never), scheduleRecord("new", "* * * * *"))
		f.start(Options{})
		time.Sleep(time.Minute)

		f.expectRuns("kept", "04", "01 05 06")
		f.expectRuns("changed", "04", "01 06")
		f.expectRuns("gone", "04", "01")
		f.expectRuns("new", "04", "06")
		if n := strings.Count(f.log.String(), "schedule_runs_missed"); n != 1 {
			t.Errorf("missed runs were logged %d times", n)
		}
	})
}

func TestSchedulesRunOnceAcrossDaylightSavingAndClocksThatGoBack(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		var clock skew.Clock
		f.createQueue()
		s := f.start(Options{Now: clock.Now})

		// Each quarter of an hour begins a few seconds early. Then the clock goes back, and the scheduler may crash.
		pass := func(first string, quarters int) {
			at, _ := time.Parse(time.DateTime, first)
			for i := range quarters {
				for range 2 {
					f.setClocks(&clock, at.Add(-6*time.Second).Format(time.DateTime))
					time.Sleep(20 * time.Second)
					if i%3 == 0 {
						s.kill()
						s = f.start(Options{Now: clock.Now, Name: "only"})
						time.Sleep(15 * time.Second)
					}
				}
				at = at.Add(15 * time.Minute)
			}
		}

		berlin := textHeader(recurring.HeaderZone, "Europe/Berlin")
		f.setClocks(&clock, "2000-03-26 00:20:00")
		f.send(scheduleRecord("spring", "30 2 * * *", berlin), scheduleRecord("quarter", "*/15 * * * *", berlin))
		pass("2000-03-26 00:30:00", 6)
		f.expectRuns("spring", "15:04", "01:00")
		f.expectRuns("quarter", "15:04", "00:30 00:45 01:00 01:15 01:30 01:45")

		f.send(scheduleRecord("spring", recurring.Never), scheduleRecord("quarter", recurring.Never))
		f.setClocks(&clock, "2000-10-29 00:20:00")
		f.send(scheduleRecord("fall", "30 2 * * *", berlin), scheduleRecord("again", "*/15 * * * *", berlin))
		pass("2000-10-29 00:30:00", 6)
		f.expectRuns("fall", "15:04", "00:30")
		f.expectRuns("again", "15:04", "00:30 00:45 01:00 01:15 01:30 01:45")
	}, "log.message.timestamp.after.max.ms=99999999999999")
}

func TestEachRunIsSentOnceWhileSchedulersAndBrokersDie(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, f *fixture) {
		r := rand.New(rand.NewPCG(3, 4))
		f.createQueue()
		f.send(scheduleRecord("often", "* * * * * *"), scheduleRecord("minute", "* * * * *"))
		schedulers := []*scheduler{f.start(Options{}), f.start(Options{})}

		for round := range 6 {
			f.send(f.record(time.Duration(r.IntN(20))*time.Second), f.record(time.Duration(r.IntN(20))*time.Second))

			// Most crashes hit a transaction, which begins with each second.
			next := time.Now().Add(time.Duration(15+r.IntN(10)) * time.Second).Truncate(time.Second)
			time.Sleep(time.Until(next) + time.Duration(r.IntN(4))*time.Millisecond)
			schedulers[round%2].kill()
			schedulers[round%2] = f.start(Options{})
			if round%2 == 1 {
				f.Kill(int32(1 + round/2))
				time.Sleep(2 * time.Second)
				f.Start(int32(1 + round/2))
			}
		}

		f.await(12)
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(90 * time.Second)))

		often := f.runs("often", time.TimeOnly)
		if len(often) < 60 || !slices.IsSorted(often) || len(slices.Compact(slices.Clone(often))) != len(often) {
			t.Errorf("the runs are %s", often)
		}

		var minutes []string
		for minute := 1; minute <= time.Now().UTC().Minute(); minute++ {
			minutes = append(minutes, fmt.Sprintf("%02d", minute))
		}
		f.expectRuns("minute", "04", strings.Join(minutes, " "))
	})
}

// An open transaction keeps the scheduler from reading the removal before the run is due.
func TestARemovalThatTheSchedulerHasNotReadStopsARun(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createQueue()
		f.start(Options{})
		f.send(scheduleRecord("gone", "* * * * *"), scheduleRecord("kept", "* * * * *"))
		time.Sleep(55 * time.Second)

		other := f.Client(t, kgo.TransactionalID("other"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		f.check(other.BeginTransaction())
		f.check(other.ProduceSync(t.Context(), scheduleRecord("aborted", "* * * * *")).FirstErr())
		f.send(scheduleRecord("gone", recurring.Never))

		time.Sleep(10 * time.Second)
		if problems := f.listSchedules().Problems; len(problems) != 1 {
			t.Errorf("behind an open transaction, the problems are %q", problems)
		}
		f.check(other.EndTransaction(t.Context(), kgo.TryAbort))
		time.Sleep(70 * time.Second)

		f.expectRuns("gone", "04", "")
		f.expectRuns("aborted", "04", "")
		f.expectRuns("kept", "04", "01 02")
		if left := f.listSchedules().Items; len(left) != 1 || strings.Contains(f.log.String(), "WARN") {
			t.Errorf("the scheduler has warned, or the schedules are %+v", left)
		}
	})
}

func TestAddingAScheduleAgainAndAgainGivesOneSeries(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createQueue()
		f.send(scheduleRecord("tick", "*/10 * * * * *"))
		f.start(Options{})

		var adding sync.WaitGroup
		for range 3 {
			adding.Go(func() {
				for time.Now().Second() < 45 {
					if err := f.producer.ProduceSync(t.Context(), scheduleRecord("tick", "*/10  * * * * *")).FirstErr(); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
				}
			})
		}
		adding.Wait()

		f.expectRuns("tick", "05", "10 20 30 40")
	})
}

func TestADistantScheduleKeepsNoDeliveredRecordsAndOutlastsTheirRemoval(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		var clock skew.Clock
		f.createQueue()
		s := f.start(Options{Now: clock.Now})
		f.send(scheduleRecord("monthly", "@monthly"))

		deliver := func(count int) {
			var all []*kgo.Record
			for range count {
				all = append(all, f.record(0))
			}
			f.send(all...)
			f.await(len(f.due))
			time.Sleep(3 * trimInterval)
		}

		deliver(3 * maxHeldOffsets)
		if left := f.offsetsLeft(); left > 5 {
			t.Errorf("after many records, %d offsets are left", left)
		}

		// A new scheduler finds the schedule before its checkpoint.
		deliver(100)
		s.stop()
		f.start(Options{Now: clock.Now})
		time.Sleep(2 * trimInterval)

		f.setClocks(&clock, "2000-01-02 01:00:00")
		time.Sleep(3 * trimInterval)
		if left := f.offsetsLeft(); left > 5 {
			t.Errorf("after a day, %d offsets are left", left)
		}

		f.setClocks(&clock, "2000-02-01 00:00:00")
		time.Sleep(10 * time.Second)
		f.expectRuns("monthly", time.DateOnly, "2000-02-01")
	}, "log.message.timestamp.after.max.ms=99999999999999")
}

func TestAnErasedOrDeletedScheduleRunsNoMore(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createQueue()
		f.start(Options{})

		// The erasure takes the records with the new key, and leaves the one that they have replaced.
		replacement := scheduleRecord("erased", "* * * * *")
		replacement.Key = []byte("ada")
		f.send(scheduleRecord("erased", "* * * * *"), replacement, scheduleRecord("deleted", "* * * * *"))
		time.Sleep(10 * time.Second)

		topic, err := topics.FindOne(t.Context(), f.cl, later)
		f.check(err)
		selection := erasures.Selection{Positions: []records.Position{{Offset: replacement.Offset}, {Offset: 4}}}
		plan, err := erasures.Find(t.Context(), f.cl, topic, selection)
		f.check(err)
		request := erasures.NewRequest()
		id, err := plan.Apply(t.Context(), f.cl, request)
		f.check(err)
		f.check(erasures.AwaitHidden(t.Context(), f.cl, request, id))
		time.Sleep(time.Minute)

		var all kadm.Offsets
		all.AddOffset(later, recurring.Partition, -1, -1)
		_, err = f.cl.Admin.DeleteRecords(t.Context(), all)
		f.check(err)
		f.send(scheduleRecord("new", "* * * * *"))
		time.Sleep(2 * time.Minute)

		f.expectRuns("erased", "04", "")
		f.expectRuns("deleted", "04", "01")
		f.expectRuns("new", "04", "02 03")
	})
}

func TestAScheduleThatIsRefusedWaitsAlone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createQueue()
		large := scheduleRecord("large", "* * * * *")
		large.Value = make([]byte, 20_000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(large.Value)
		f.send(large, scheduleRecord("small", "* * * * *"))

		setLimit := func(bytes string) {
			_, err := f.cl.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: &bytes}}, later)
			f.check(err)
		}
		setLimit("10000")
		s := f.start(Options{})
		time.Sleep(130 * time.Second)
		f.awaitProblem(s, "schedule large")

		setLimit("100000")
		f.awaitProblem(s, "")
		f.expectRuns("small", "04", "01 02")
		f.expectRuns("large", "04", "02")
	})
}

func TestSchedulesWaitForAPromotionAndFollowAddedPartitions(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createQueue()
		r := scheduleRecord("tick", "* * * * *")
		r.Key = []byte("ada")
		f.send(r)

		for _, topic := range []string{target, later} {
			_, err := f.cl.Admin.UpdatePartitions(t.Context(), 6, topic)
			f.check(err)
		}
		testclient.MakeMirror(t, f.cl.Admin, later)
		f.start(Options{})
		time.Sleep(190 * time.Second)
		if problems := f.listSchedules().Problems; !strings.Contains(fmt.Sprint(problems), "before a promotion") {
			t.Errorf("in a mirror, the problems are %q", problems)
		}

		testclient.Promote(t, f.cl.Admin, later)
		f.Until(t, "a job arrives", func(context.Context) bool { return len(f.runs("tick", "04")) > 0 })
		if got, want := f.scheduled["tick"][0].Partition, produce.ByKey(r, 6); got != want {
			t.Errorf("the job is in partition %d, and its key in %d", got, want)
		}
	})
}

func TestBrokersRefuseSchedulesThatCouldNotRun(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		refusal := func(name string, d schedules.Definition) string {
			return fmt.Sprint(schedules.Put(t.Context(), f.cl, target, name, d))
		}
		daily := func(key, value string) schedules.Definition {
			return schedules.Definition{Cron: "@daily", Headers: []kgo.RecordHeader{textHeader(key, value)}}
		}

		f.createLater("max.message.bytes=10000")
		if got := refusal("a", daily("a", "b")); !strings.Contains(got, "not a queue") {
			t.Errorf("for a plain target: %s", got)
		}

		f.setTargetConfig(jobqueue.KeyEnable, "true")
		for want, got := range map[string]string{
			"never occurs":            refusal("a", schedules.Definition{Cron: "0 0 30 2 *"}),
			"such as Europe/Berlin":   refusal("a", schedules.Definition{Cron: "@daily", Zone: "Berlin"}),
			"cannot be named":         refusal("a b", daily("a", "b")),
			"an id of its own":        refusal("a", daily("x-message-id", "7")),
			"leave the header x-dela": refusal("a", daily("x-delay", "7")),
			"has capitals":            refusal("a", daily("X-Schedule-Zone", "UTC")),
			"repeats a header":        refusal("a", daily("x-schedule", "b")),
			"header x-ttl":            refusal("a", daily("x-ttl", "soon")),
			"leave it to the schedul": refusal("a", daily(recurring.HeaderProgress, "2 0 0")),
			"a schedule may have":     refusal("a", schedules.Definition{Cron: "@daily", Value: make([]byte, 9500)}),
		} {
			if !strings.Contains(got, want) {
				t.Errorf("got %s, want %q", got, want)
			}
		}

		elsewhere := scheduleRecord("a", "@daily")
		elsewhere.Partition = 1
		inQueue := scheduleRecord("a", "@daily")
		inQueue.Topic = target
		for _, r := range []*kgo.Record{elsewhere, inQueue} {
			if err := f.producer.ProduceSync(t.Context(), r).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
				t.Errorf("for partition %d of %s: %v", r.Partition, r.Topic, err)
			}
		}
	})
}
