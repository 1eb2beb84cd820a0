package standby_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const (
	commit = record.ControlCommit
	abort  = record.ControlAbort
)

var marker = testcluster.Marker

func TestTransactionsThatWereOpenAtTheEndAreOpenAgain(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, isMirror, isStandby)
		w.append(0, keyed(-1, 0, "a"), keyed(7, 1, "b"), keyed(8, 2, "c"))
		w.append(3, marker(7, 3, commit), marker(8, 4, abort), keyed(-1, 5, "d"))
		w.expect("[0a 1b 5d] 0/6/6", 1, 2, 3)

		refused, err := standby.Check(w.t.Context(), w.cl, mirror, []standby.Target{at(3)})
		w.must(errors.Join(err, refused[at(3)]))
		w.expect("[0a 1b 5d] 0/6/6", 1, 2, 3)

		w.PowerOff(3)
		w.truncate("first", 3)
		w.expect("[0a] 0/1/3", 1, 2)

		// The outcomes are the opposite ones now.
		w.append(3, marker(7, 3, abort), marker(8, 4, commit), keyed(-1, 5, "e"), keyed(-1, 6, "f"))
		w.truncate("first", 3)
		w.Start(3)
		w.expect("[0a 2c 5e 6f] 0/7/7", 1, 2, 3)

		var q kadm.OffsetForLeaderEpochRequest
		q.Add(topic, 0, 0)
		ends, err := w.cl.Admin.OffsetForLeaderEpoch(w.t.Context(), q)
		if w.must(err); ends[topic][0].EndOffset != 3 {
			w.t.Errorf("a consumer learns %+v about the first epoch, want the end 3", ends[topic][0])
		}

		w.KillAll()
		w.Start()
		w.set(mirroring.KeyName, mirroring.KeyStandby)
		w.truncate("first", 3)
		w.expect("[0a 2c 5e 6f] 0/7/7", 1, 2, 3)
		w.quiet()
	})
}

func TestAReplicaThatHasMissedTruncationsCannotBringRecordsBack(t *testing.T) {
	for _, undeleted := range []bool{false, true} {
		t.Run(fmt.Sprint("undeleted=", undeleted), func(t *testing.T) {
			run(t, 3, func(w *world) {
				w.create([]int32{2, 3}, isMirror, "unclean.leader.election.enable=true")
				w.append(0, plain(0, 6, "old")...)
				w.idle()
				w.Stop(3)

				w.truncate("first", 2)
				w.append(2, plain(2, 6, "new")...)
				w.truncate("second", 4)
				if undeleted {
					w.deleteAndRestore()
				}

				w.Stop(2)
				w.Start(3)
				time.Sleep(10 * time.Minute) // the controller waits for the better replica
				w.expect("[0old 1old] 0/2/2", 3)

				w.Start(2)
				w.InSync(w.t, topic)
			})
		})
	}
}

func (w *world) deleteAndRestore() {
	_, err := w.cl.Admin.DeleteTopic(w.t.Context(), topic)
	w.must(err)

	asked := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	asked.UnknownTags.Set(tagged.RestoreFrom, []byte(topic))
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = []kmsg.CreateTopicsRequestTopic{asked}
	a, err := q.RequestWith(w.t.Context(), w.cl)
	w.must(err)
	w.must(kerr.ErrorForCode(a.Topics[0].ErrorCode))
	w.idle()
}

func TestALateAppendOfAnEarlierEpochIsRefused(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, isMirror, isStandby)
		w.append(0, plain(0, 4, "a")...)
		w.set(mirroring.KeyEpoch + "=2")

		for _, late := range []mirroring.Append{{End: 4}, {End: 4, Epoch: 1, Floor: 4, HasFloor: true}} {
			if err := w.try(late, keyed(-1, 4, "late")); !errors.Is(err, kerr.PolicyViolation) {
				w.t.Errorf("%+v: got %v", late, err)
			}
		}
		w.truncate("first", 2)
		w.fails(w.try(mirroring.Append{End: 2, Epoch: 1}, keyed(-1, 2, "late")), "a failover has begun")
		w.must(w.try(mirroring.Append{End: 2, Epoch: 2}, keyed(-1, 2, "b")))
		w.expect("[0a 1a 2b] 0/3/3", 1, 2, 3)
	})
}

func TestAnEndInAGapIsReachedExactly(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, isMirror, isStandby)
		w.append(0, keyed(-1, 0, "a"), keyed(-1, 20, "b"))
		w.truncate("first", 10)
		w.expect("[0a] 0/10/10", 1, 2, 3)

		w.PowerOff(2)
		w.append(10, keyed(-1, 10, "c"))
		w.Start(2)
		w.expect("[0a 10c] 0/11/11", 1, 2, 3)
		w.quiet()
	})
}

func TestImpossibleTargetsAreRefusedAndLeftWhole(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, isMirror)
		w.must(w.try(mirroring.Append{}, keyed(-1, 0, "a"), keyed(-1, 1, "b"), testcluster.Batch(-1, 2, 3)))
		w.must(w.try(mirroring.Append{End: 4, Start: 1}))

		w.refuses(at(0), true, "starts at offset 1")
		w.refuses(at(3), false, "inside a batch")
		w.refuses(at(5), false, "ends at offset 4")
		w.refuses(at(-1), false, "negative")
		w.refuses(standby.Target{Topic: topic, Partition: 1}, false, "does not exist")
		w.refuses(standby.Target{Topic: "absent"}, false, "does not exist")

		_, err := standby.Truncate(w.t.Context(), w.cl, mirror, "two", []standby.Target{at(1), at(2)})
		w.fails(err, "both offset 1 and offset 2")

		w.set("cleanup.policy=compact")
		w.refuses(at(2), false, "set "+isStandby)
		w.set(mirroring.KeyName + "=east")
		w.refuses(at(2), false, "does not have "+isMirror)
		w.expect("[1b 22 33] 1/4/4", 1, 2, 3)
	})
}

func TestThousandsOfPartitionsAreTruncated(t *testing.T) {
	partitions := int32(2100)
	if testing.Short() {
		partitions = mirroring.MaxTargets + 20
	}

	run(t, 3, func(w *world) {
		w.CreateTopic(w.t, topic, partitions, 2)
		producer := w.Client(w.t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		var targets []standby.Target
		for range 2 {
			var records []*kgo.Record
			for i := range partitions {
				records = append(records, &kgo.Record{Topic: topic, Partition: i})
				targets = append(targets, standby.Target{Topic: topic, Partition: i, End: int64(i % 3)})
			}
			w.must(producer.ProduceSync(w.t.Context(), records...).FirstErr())
		}

		w.set(isMirror, isStandby)
		refused, err := standby.Truncate(w.t.Context(), w.cl, mirror, "all", targets)
		if w.must(err); len(refused) > 0 {
			w.t.Fatalf("refused %v", refused)
		}

		ends, err := w.cl.Admin.ListEndOffsets(w.t.Context(), topic)
		w.must(errors.Join(err, ends.Error()))
		for _, target := range targets {
			if got := ends[topic][target.Partition].Offset; got != target.End {
				w.t.Fatalf("%+v ends at %d", target, got)
			}
		}
	})
}

// In each round, a replica loses power or is being added while the partition is truncated, and the client may give up.
func TestTruncationsSurviveCrashesAndMoves(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)

	run(t, 4, func(w *world) {
		random := rand.New(rand.NewPCG(seed, 0))
		replicas := []int32{2, 3, 4}
		w.create(replicas, isMirror, isStandby)

		var want []string
		for round := range 8 {
			key := string(rune('a' + round))
			end := int64(len(want))
			w.append(end, plain(end, end+5, key)...)
			for offset := end; offset < end+5; offset++ {
				want = append(want, fmt.Sprint(offset, key))
			}
			want = want[:random.IntN(len(want))]
			end = int64(len(want))

			if round%3 == 2 {
				replicas = []int32{1, 2, 3, 4}
				random.Shuffle(4, func(i, k int) { replicas[i], replicas[k] = replicas[k], replicas[i] })
				replicas = replicas[:3]

				var move kadm.AlterPartitionAssignmentsReq
				move.Assign(topic, 0, replicas)
				_, err := w.cl.Admin.AlterPartitionAssignments(w.t.Context(), move)
				w.must(err)
			}

			// Virtual time stands still during the truncation, so the crash comes after a random number of its requests.
			victim := int32(2 + random.IntN(3))
			ctx, cancel := context.WithCancel(w.t.Context())
			crash := &crashHook{after: int32(1 + random.IntN(8)), due: make(chan struct{})}
			cl := *w.cl
			cl.Client = w.Client(w.t, kgo.WithHooks(crash))

			done := make(chan struct{})
			go func() {
				defer close(done)
				_, _ = standby.Truncate(ctx, &cl, mirror, key, []standby.Target{at(end)}) // the repetition has to succeed
			}()
			select {
			case <-crash.due:
			case <-done:
			}
			w.PowerOff(victim)
			cancel()
			<-done

			if random.IntN(2) == 0 {
				w.truncate(key, end)
			}
			w.Start(victim)
			w.truncate(key, end)

			w.Until(w.t, "the move has ended", func(ctx context.Context) bool {
				known, _ := w.cl.Admin.ListTopics(ctx, topic)
				p := known[topic].Partitions[0]
				return slices.Equal(p.Replicas, replicas) && len(p.ISR) == 3
			})
			w.expect(fmt.Sprintf("%v 0/%d/%[2]d", want, end), replicas...)
		}
		w.quiet()
	})
}

// crashHook closes due once a client has sent a number of the requests that carry a failover's steps.
type crashHook struct {
	after int32
	sent  atomic.Int32
	due   chan struct{}
}

func (h *crashHook) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.AlterPartitionAssignments.Int16() && h.sent.Add(1) == h.after {
		close(h.due)
	}
}
