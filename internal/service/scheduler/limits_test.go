package scheduler

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// written returns how many records a reader of uncommitted records gets from a topic.
func (f *fixture) written(topic string) (n int) {
	ctx, cancel := context.WithTimeout(f.t.Context(), 2*time.Second)
	defer cancel()

	reader := f.Client(f.t, kgo.ConsumeTopics(topic), testcluster.ShortFetches())
	for ctx.Err() == nil {
		n += reader.PollFetches(ctx).NumRecords()
	}

	return n
}

func TestRefusedRecordsWaitAloneAndRepeatNoOthers(t *testing.T) {
	for key, value := range map[string]string{"cleanup.policy": "compact", "max.message.bytes": "600"} {
		t.Run(key, func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				alter := func(op kadm.IncrementalOp) {
					change := []kadm.AlterConfig{{Op: op, Name: key, Value: &value}}
					_, err := f.cl.Admin.AlterTopicConfigs(t.Context(), change, target)
					f.check(err)
				}

				f.createLater()
				s := f.start(Options{})
				for i := range 40 {
					r := f.record(20 * time.Second)
					if i%13 == 0 {
						r.Headers = append(r.Headers, kgo.RecordHeader{Key: "large", Value: make([]byte, 50_000)})
					} else {
						r.Key = r.Value
					}
					f.send(r)
				}

				alter(kadm.SetConfig)
				if latest := f.await(36); latest > time.Second {
					t.Errorf("a record was %s late", latest)
				}

				time.Sleep(25 * time.Second)
				f.awaitProblem(s, "the record waits")
				warnings := strings.Count(f.log.String(), "delay_record_refused")
				if p, n := f.pending(), f.written(target); p.Refused != 4 || n != 36 || warnings != 4 {
					t.Errorf("%d records were written, with %d warnings; pending: %+v", n, warnings, p)
				}

				alter(kadm.DeleteConfig)
				f.await(40)
				f.awaitProblem(s, "")
				if headers := f.arrived["0"][0].Headers; len(headers) != 1 {
					t.Errorf("the record has %d headers", len(headers))
				}
			})
		})
	}
}

func TestAPartitionThatTheTargetLacksWaitsAlone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.CreateTopic(t, "jobs", 2, 1)
		f.CreateTopic(t, later, -1, 1, delay.KeyTarget+"=jobs")
		s := f.start(Options{})
		f.send(f.record(20*time.Second), f.record(20*time.Second))
		time.Sleep(10 * time.Second)

		_, err := f.cl.Admin.DeleteTopic(t.Context(), "jobs")
		f.check(err)
		f.CreateTopic(t, "jobs", 1, 1)

		time.Sleep(time.Minute)
		f.awaitProblem(s, "has no partition 1")
		if n := f.written("jobs"); n != 1 {
			t.Errorf("%d records were written", n)
		}

		_, err = f.cl.Admin.UpdatePartitions(t.Context(), 2, "jobs")
		f.check(err)
		f.awaitProblem(s, "")
		if n := f.written("jobs"); n != 2 {
			t.Errorf("%d records were written in the end", n)
		}
	})
}

func TestDistantRecordsBeyondTheLimitDelayNone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		const limit, distant = 80, 200

		f.createLater()
		s := f.start(Options{MaxPending: limit})
		for i := range distant {
			f.send(f.record(2*time.Minute + time.Duration(distant-i)*10*time.Second))
		}

		time.Sleep(10 * time.Second)
		f.send(f.record(time.Second))
		f.await(1)
		if tracked, problem := s.pending.Load(), s.Health(t.Context()); tracked > limit || problem != nil {
			t.Errorf("%d records are tracked: %v", tracked, problem)
		}

		time.Sleep(5 * time.Minute)
		if latest := f.await(19); latest > time.Second {
			t.Errorf("a record was %s late", latest)
		}
	})
}

func TestASchedulerWithoutMemoryWaitsAndThenWorksItsBacklogOff(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		const each, pool = 30, 16 << 20

		names := []string{"a", "b", "c", "d"}
		for _, name := range names {
			f.CreateTopic(t, name, -1, 1, delay.KeyTarget+"="+target)
			for range each {
				r := f.record(0)
				r.Topic = name
				r.Key = make([]byte, 100_000)
				f.send(r)
			}
		}

		f.memory = budget.New(pool)
		var others []*budget.Account
		for range 16 {
			others = append(others, f.memory.Open())
			f.check(others[len(others)-1].Charge("another request", pool/16))
		}

		s := f.start(Options{})
		f.awaitProblem(s, "has been due for")
		if n := f.written(target); n > 0 {
			t.Errorf("%d records were written without memory", n)
		}

		for _, account := range others {
			account.Close()
		}
		f.await(each * len(names))
		f.Until(t, "the memory is returned", func(context.Context) bool { return f.memory.Used() == 0 })
	})
}
