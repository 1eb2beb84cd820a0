package coordinator

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestReadsOfShareStateAreBatchedAndEachGetsItsOwnResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 1000

		// The coordinator takes a second, and answers with the partition as its start offset.
		var calls atomic.Int64
		call := func(ctx context.Context, _ int32, q wire.Message) (wire.Message, error) {
			calls.Add(1)
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
				return nil, ctx.Err()
			}

			a := &wire.ReadShareGroupStateResponse{}
			for _, topic := range q.(*wire.ReadShareGroupStateRequest).Topics {
				state := []wire.ReadShareGroupStateResponsePartitionResult{{StartOffset: int64(topic.Partitions[0].Partition)}}
				a.Results = append(a.Results, wire.ReadShareGroupStateResponseReadStateResult{Partitions: state})
			}
			return a, nil
		}

		var batcher shareBatcher
		var readers sync.WaitGroup
		for index := range int32(partitions) {
			patience := time.Hour
			if index%3 == 0 { // these give up: while they wait, while they send, or just as their turn comes
				patience = time.Duration(index%7) * time.Second / 2
			}

			readers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()

				q := &wire.ReadShareGroupStateRequest{GroupId: "g", Topics: []wire.ReadShareGroupStateRequestReadStateData{
					{Partitions: []wire.ReadShareGroupStateRequestPartitionData{{Partition: index}}},
				}}
				for ctx.Err() == nil {
					if results := batcher.ask(ctx, call, 2, q); results != nil {
						if len(results) != 1 || results[0].Start != int64(index) {
							t.Errorf("partition %d gets %+v", index, results)
						}
						return
					}
				}
				if patience == time.Hour {
					t.Errorf("partition %d gets no result", index)
				}
			})
		}
		readers.Wait()

		if calls.Load() > partitions/4 || len(batcher.queues) > 0 {
			t.Errorf("%d requests were sent, and %d queues are left", calls.Load(), len(batcher.queues))
		}
	})
}
