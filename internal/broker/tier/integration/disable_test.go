package integration_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// move gives partition 0 these replicas, and waits until the first one leads and all are in sync.
func (w *world) move(replicas ...int32) {
	w.t.Helper()
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, replicas)
	moved, err := w.admin.AlterPartitionAssignments(w.ctx, move)
	w.must(errors.Join(err, moved.Error()))

	w.Until(w.t, fmt.Sprint("the replicas are ", replicas), func(ctx context.Context) bool {
		p := w.image().Topic(topic).Partitions[0]
		if !slices.Equal(p.Replicas, replicas) || len(p.ISR) < len(replicas) {
			return false
		}
		_, _ = w.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
		return p.Leader == replicas[0] && w.fetch(p.Leader, w.offset(0, latest)) == nil
	})
}

// addBroker starts node 2, which is no controller.
func (w *world) addBroker() {
	w.Add(2, append(slices.Clone(w.Nodes[1].Config), "node.id=2", "process.roles=broker",
		"listeners=PLAINTEXT://node2:9092,REPLICATION://node2:9094")...)
	w.Start(2)
}

// spread creates the topic on broker 1, and then adds replicas, which get only the last of the returned records.
func (w *world) spread(replicas ...int32) []*kgo.Record {
	w.create(1, 1, "retention.ms=-1", "local.retention.ms=-1", "min.insync.replicas=1")
	w.move(1)
	all := append(w.transactions(0), w.write(w.client, 0, 1)...)
	w.awaitOffset(0, firstPending, w.offset(0, latest))

	w.move(replicas...)
	return append(all, w.write(w.client, 0, 2)...)
}

func (w *world) turnOff(more ...string) {
	w.t.Helper()
	w.must(w.alter(append(more, tiering.KeyEnable+"=false", tiering.KeyDeleteOnDisable+"=true")...))
}

func TestEveryReplicaGetsWhatAnyDiskHadWhenTieringIsTurnedOff(t *testing.T) {
	t.Parallel()
	for name, replicas := range map[string][]int32{"the leader has it": {1, 2, 3}, "a follower has it": {2, 3, 1}} {
		t.Run(name, func(t *testing.T) {
			w := start(t, 3)
			all := w.spread(replicas...)

			w.turnOff("min.insync.replicas=2", "retention.ms=86400000", "local.retention.ms=-2")
			all = append(all, w.write(w.client, 0, 5)...)
			w.awaitEmptyStore()

			for _, order := range [][]int32{{2, 3, 1}, {3, 1, 2}} {
				w.move(order...)
				w.expect(0, all)
			}

			if strings.Contains(w.logs(), "tier_disabling_stalled") {
				t.Error("a healthy cluster has warned")
			}

			// The logs apply their own retention again.
			w.must(w.alter("retention.ms=1"))
			w.awaitOffset(0, earliest, w.offset(0, latest))
		})
	}
}

func TestTieringStaysUntilAReplicaCanBeSpared(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"min.insync.replicas=1", tiering.KeyEnable + "=true"} {
		t.Run(remedy, func(t *testing.T) {
			w := start(t, 3)
			all := w.spread(1, 2)

			w.turnOff("min.insync.replicas=2")
			w.awaitProblem(tiering.DisablingStalled, "set min.insync.replicas=1")
			w.move(2, 1)
			w.expect(0, all)

			// Turning it off needs no store.
			tiered := strings.HasPrefix(remedy, tiering.KeyEnable)
			w.store.down.Store(!tiered)
			w.must(w.alter(remedy))
			w.Until(t, "the phases have ended", func(context.Context) bool {
				return !slices.Collect(w.image().Tiers())[0].Disabling()
			})

			w.move(2, 1)
			w.expect(0, append(all, w.write(w.client, 0, 2)...))
		})
	}
}

func TestNoReplicaCopiesWhatLocalRetentionGivesUp(t *testing.T) {
	t.Parallel()
	for _, limit := range []string{"local.retention.ms=60000", "local.retention.bytes=1"} {
		t.Run(limit, func(t *testing.T) {
			w := start(t, 3)
			all := w.spread(1, 2, 3)

			for _, n := range w.Nodes {
				n.SetClock(time.Hour)
			}
			w.turnOff(limit)
			w.awaitEmptyStore()
			w.expect(0, all[len(all)-2:])
			if strings.Contains(w.logs(), "replica_resync") {
				t.Error("a replica has copied the log again")
			}
		})
	}
}

func TestAnOldCopyFromTheTimeOfTieringCopiesTheLogAgain(t *testing.T) {
	w := start(t, 1)
	w.addBroker()
	all := w.spread(1, 2)

	w.Stop(2)
	old := w.Nodes[2].Disk.Clone(1)
	w.Start(2)
	w.turnOff()
	w.awaitEmptyStore()

	w.Stop(2)
	w.Nodes[2].Disk = old
	w.Start(2)
	w.move(2, 1)
	w.expect(0, all)
}

func TestTheOnlyCompleteLogCountsAlthoughItsBrokerIsDown(t *testing.T) {
	w := start(t, 3)
	w.create(1, 1, "retention.ms=-1", "local.retention.ms=-1", "min.insync.replicas=1")
	w.move(3)
	all := w.write(w.client, 0, 20)
	w.awaitOffset(0, firstPending, 20)
	w.move(3, 2)

	w.Stop(3)
	w.turnOff()
	w.expect(0, all)

	w.Start(3)
	w.awaitEmptyStore()
	w.move(2, 3)
	w.expect(0, all)
}
