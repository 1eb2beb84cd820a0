package integration_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// send produces an idempotent batch of one record to partition 0, and returns its offset.
func (w *world) send(producer int64, sequence int32) (offset int64) {
	w.t.Helper()
	b := record.NewBuilder(nil, record.BuilderOptions{
		LeaderEpoch: record.NoLeaderEpoch, Producer: &record.Producer{ID: producer, Sequence: sequence},
	})
	b.Append(w.clock.UnixMilli(), nil, []byte("once"))
	batch, err := b.Finish()
	w.must(err)

	q := kmsg.NewPtrProduceRequest()
	q.Acks, q.TimeoutMillis = -1, 10_000
	q.Topics = []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: w.image().Topic(topic).ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}
	w.Until(w.t, "the leader accepts a batch", func(ctx context.Context) bool {
		a, err := q.RequestWith(ctx, w.client.Broker(int(w.Leader(w.t, topic, 0))))
		if err != nil {
			return false
		}
		offset = a.Topics[0].Partitions[0].BaseOffset
		return kerr.ErrorForCode(a.Topics[0].Partitions[0].ErrorCode) == nil
	})
	return offset
}

func TestANewReplicaCopiesOnlyTheTailAndKnowsTheProducers(t *testing.T) {
	w := start(t, 3)
	w.create(1, 1, "local.retention.ms=-2")
	w.send(7777, 0)
	w.write(w.client, 0, 30)
	w.awaitOffset(0, firstPending, 31)

	// Moving needs no store.
	w.store.down.Store(true)
	w.write(w.client, 0, 3)
	target := w.Leader(t, topic, 0)%3 + 1
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, []int32{target})
	moved, err := w.admin.AlterPartitionAssignments(w.ctx, move)
	w.must(errors.Join(err, moved.Error()))
	w.Until(t, "the new replica leads", func(context.Context) bool { return w.Leader(t, topic, 0) == target })

	for range 2 {
		if start, local := w.offset(0, earliest), w.offset(0, earliestLocal); start != 0 || local != 31 {
			t.Errorf("the partition starts at offset %d, and the new log at %d", start, local)
		}
		if offset := w.send(7777, 0); offset != 0 {
			t.Fatalf("a retry of the first batch was written again, at offset %d", offset)
		}

		w.PowerOff(target)
		w.Start(target)
	}
}

func TestALeaderOnAnOldCopyContinuesAfterTheUploadedRecords(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	all := w.write(w.client, 0, 15)
	w.evict(0)

	// The copy's metadata names a manifest that is gone, as after klamm cluster recover.
	old := w.Nodes[1].Disk.Clone(1)
	all = append(all, w.write(w.client, 0, 40)...)
	w.evict(0)
	last := w.send(7777, 0)
	w.evict(0)

	w.Kill(1)
	w.Nodes[1].Disk = old
	w.Start(1)
	if offset := w.send(7777, 0); offset != last {
		t.Errorf("a retry of the batch at offset %d got offset %d", last, offset)
	}
	if offset := w.send(7777, 1); offset != last+1 {
		t.Errorf("the next record got offset %d, and the store ends at %d", offset, last+1)
	}

	w.awaitLog("tier_manifest_adopted")
	w.awaitLog("tier_log_reset")
	w.Until(t, "the store has the new record", func(context.Context) bool { return w.offset(0, firstPending) == last+2 })
	if got := w.offset(0, all[0].Timestamp.UnixMilli()); got != 0 {
		t.Errorf("the first record is at offset %d", got)
	}
	if log := w.Nodes[1].Log.String(); strings.Contains(log, "tier_manifest_discarded") {
		t.Error("uploaded records were discarded")
	}
}
