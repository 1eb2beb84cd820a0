package kafka_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func (f *fixture) trim(to int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("in", 0, to, -1)
	resp, err := f.admin.DeleteRecords(f.Context(), offsets)
	f.must(errors.Join(err, resp.Error()))
}

func (f *fixture) commit(offset int64, epoch int32) {
	var offsets kadm.Offsets
	offsets.AddOffset("in", 0, offset, epoch)
	f.must(f.admin.CommitAllOffsets(f.Context(), "g", offsets))
}

// runFor returns the records that a source reads in a minute, and the error that ends it earlier.
func (f *fixture) runFor(o options) ([]record, error) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()

	records, err := kafka.From(f.cluster, "in", o).Collect(ctx)
	if err == context.DeadlineExceeded {
		err = nil
	}
	return records, err
}

// accept accepts the loss that has ended a run.
func (f *fixture) accept(stop error) {
	f.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(f.broker.Addr()), kgo.Dialer(f.broker.Dialer()))
	f.must(err)
	defer cl.Close()

	testclient.AcceptLoss(f, cl, stop.Error())
}

func refuse(_ context.Context, reset *kafka.OffsetResetError) error { return reset }

func (f *fixture) expectReset(err error, from, to int64) {
	f.Helper()
	if reset, ok := errors.AsType[*kafka.OffsetResetError](err); !ok || reset.From != from || reset.To != to {
		f.Errorf("got %v, want a reset from %d to %d", err, from, to)
	}
}

func TestRecordsThatWereDeletedBetweenRunsAreReported(t *testing.T) {
	for _, left := range []int{0, 3} {
		inBubble(t, 1, func(f *fixture) {
			f.produce(7+left, small)
			f.commit(2, 0)
			f.trim(7)

			_, err := f.runFor(options{Group: "g", OnOffsetReset: refuse})
			f.expectReset(err, 2, 7)
			f.expectCommitted(2)

			got, err := f.runFor(options{Group: "g"})
			f.expectReset(err, 2, 7)
			if len(got) > 0 {
				f.Errorf("it has read %v", got)
			}

			f.accept(err)
			if got, err = f.runFor(options{Group: "g"}); err != nil || len(got) != left {
				f.Errorf("got %v and %v", got, err)
			}
		})
	}
}

func TestASourceNoticesDeletedRecordsInAPartitionThatItHasNeverRead(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		_, err := f.runFor(options{Group: "g"})
		f.must(err)

		f.produce(3, small)
		f.trim(2)
		_, err = f.runFor(options{Group: "g"})
		f.expectReset(err, 0, 2)
	})
}

func TestRecordsThatAreDeletedDuringARunAreReported(t *testing.T) {
	for _, group := range []string{"", "g"} {
		inBubble(t, 1, func(f *fixture) {
			f.produce(2, small)
			time.AfterFunc(20*time.Second, func() {
				remove, err := f.broker.Inject(klamm.Fault{API: "Fetch", Topic: "in", DropRequest: true})
				f.must(err)
				defer remove()

				time.Sleep(6 * time.Second) // for the fetch that waits already
				f.produce(8, small)
				f.trim(7)
			})

			_, err := f.runFor(options{Group: group})
			f.expectReset(err, 2, 7)
		})
	}
}

func TestAnOffsetBeyondTheEndIsReportedAndReplaced(t *testing.T) {
	for _, epoch := range []int32{-1, 0} {
		inBubble(t, 1, func(f *fixture) {
			f.produce(3, small)
			f.commit(100, epoch)
			time.AfterFunc(30*time.Second, func() { f.produce(1, small) })

			var resets []int64
			_, err := f.runFor(options{Group: "g", OnOffsetReset: func(_ context.Context, reset *kafka.OffsetResetError) error {
				resets = append(resets, reset.From)
				return nil
			}})
			if err != nil || len(resets) != 1 || resets[0] != 100 {
				f.Errorf("epoch %d: got %v, and resets from %v", epoch, err, resets)
			}
			f.expectCommitted(4)
		})
	}
}

func TestADeletedTopicEndsTheRun(t *testing.T) {
	for _, group := range []string{"", "g"} {
		for _, recreate := range []bool{false, true} {
			inBubble(t, 1, func(f *fixture) {
				f.produce(2, small)
				time.AfterFunc(15*time.Second, func() {
					_, err := f.admin.DeleteTopic(f.Context(), "in")
					f.must(err)
					if recreate {
						f.produce(5, small)
					}
				})

				if got, err := f.runFor(options{Group: group}); len(got) != 2 || !errors.Is(err, kafka.ErrTopicDeleted) {
					f.Errorf("group %q, recreate %t: got %d records and %v", group, recreate, len(got), err)
				}
			})
		}
	}
}

func TestASourceThatStartsAtTheEndReadsAddedPartitionsInFull(t *testing.T) {
	for _, group := range []string{"", "g"} {
		inBubble(t, 1, func(f *fixture) {
			f.produce(5, small)
			time.AfterFunc(15*time.Second, func() {
				_, err := f.admin.CreatePartitions(f.Context(), 2, "in")
				f.must(err)
				f.produce(30, small)
			})

			if got, err := f.runFor(options{Group: group, FromEnd: true, OnOffsetReset: refuse}); len(got) != 30 || err != nil {
				f.Errorf("group %q: got %d records and %v", group, len(got), err)
			}
		})
	}
}

// expectPromptEnd runs a member of the group g, and stops it a while after a disturbance.
func (f *fixture) expectPromptEnd(disturb func()) {
	ctx, cancel := context.WithCancel(f.Context())
	done := make(chan error)
	go func() {
		done <- kafka.From(f.cluster, "in", options{Group: "g"}).To(ctx, flow.ToChan(make(chan record, 100)))
	}()
	time.Sleep(20 * time.Second)
	disturb()

	cancel()
	began := time.Now()
	if err := <-done; !errors.Is(err, context.Canceled) || time.Since(began) > 6*time.Second {
		f.Errorf("the run ended with %v after %v", err, time.Since(began))
	}
}

func TestARunEndsPromptlyDuringARebalance(t *testing.T) {
	inBubble(t, 2, func(f *fixture) {
		f.produce(10, small)

		// This member holds every rebalance up, because it has polled.
		slow, err := kgo.NewClient(kgo.SeedBrokers(f.broker.Addr()), kgo.Dialer(f.broker.Dialer()), kgo.ConsumerGroup("g"),
			kgo.ConsumeTopics("in"), kgo.BlockRebalanceOnPoll(), kgo.DisableAutoCommit(),
			kgo.Balancers(kgo.CooperativeStickyBalancer()))
		f.must(err)
		defer slow.CloseAllowingRebalance()
		f.must(slow.PollFetches(f.Context()).Err())

		f.expectPromptEnd(func() {})
		groups, err := f.admin.DescribeGroups(f.Context(), "g")
		f.must(err)
		if g := groups["g"]; len(g.Members) != 1 {
			f.Errorf("the group is %s with %d members", g.State, len(g.Members))
		}
	})
}

func TestARunEndsPromptlyWhileTheBrokerDoesNotAnswer(t *testing.T) {
	for _, api := range []string{"OffsetCommit", "LeaveGroup", "Heartbeat", ""} {
		inBubble(t, 1, func(f *fixture) {
			f.expectPromptEnd(func() {
				f.produce(10, small)
				_, err := f.broker.Inject(klamm.Fault{API: api, Delay: time.Minute})
				f.must(err)
				time.Sleep(5 * time.Second)
			})
		})
	}
}
