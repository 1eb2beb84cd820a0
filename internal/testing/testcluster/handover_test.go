package testcluster_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestPlannedChangesOfTheLeaderKeepRecordsWithAcksOne(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, "auto.leader.rebalance.enable=false")
	c.CreateTopic(t, "t", 1, 3)
	adm := kadm.NewClient(c.Client(t))

	var mu sync.Mutex
	acked := map[int64]string{}
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(acked)
	}
	producer := c.Client(t, kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0))
	ctx, cancel := context.WithCancel(t.Context())
	var producing sync.WaitGroup
	defer producing.Wait()
	defer cancel()
	producing.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			r, err := producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).First()
			if err != nil {
				continue
			}
			mu.Lock()
			if lost, ok := acked[r.Offset]; ok {
				t.Errorf("record %s at offset %d was acknowledged, and then replaced", lost, r.Offset)
			}
			acked[r.Offset] = string(r.Value)
			mu.Unlock()
		}
	})
	move := func(replicas ...int32) {
		more(t, c, count, 20)
		var q kadm.AlterPartitionAssignmentsReq
		q.Assign("t", 0, replicas)
		if _, err := adm.AlterPartitionAssignments(ctx, q); err != nil {
			t.Fatal(err)
		}
		partition(t, c, "t", 0, "the move has ended", func(p kadm.PartitionDetail) bool {
			return slices.Equal(p.Replicas, replicas) && len(p.ISR) == len(replicas)
		})
	}
	for i := range int32(6) {
		first := i%3 + 1
		move(first, first%3+1, (first+1)%3+1)
		if _, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}}); err != nil {
			t.Fatal(err)
		}
		partition(t, c, "t", 0, "the preferred replica leads", func(p kadm.PartitionDetail) bool { return p.Leader == first })
	}
	move(1, 2)
	more(t, c, count, 20)
	c.Stop(1)
	c.Start(1)
	more(t, c, count, 20)
	cancel()
	producing.Wait()

	last := slices.Max(slices.Collect(maps.Keys(acked)))
	consumer := c.Client(t, kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	c.Until(t, "all records are read", func(ctx context.Context) (done bool) {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if want, ok := acked[r.Offset]; ok && want != string(r.Value) {
				t.Errorf("record %s at offset %d was acknowledged, and then replaced", want, r.Offset)
			}
			done = r.Offset >= last
		})
		return done
	})
}
