package lag

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// imageWithTopic returns a cluster with the topic t, whose only partition broker 2 leads.
func imageWithTopic(t *testing.T) *metadata.Image {
	id := wire.UUID{1}
	image, _, err := metadata.New("c").Apply([]metadata.Record{
		&wire.TopicRecord{Name: "t", TopicId: id},
		&wire.PartitionRecord{TopicId: id, Replicas: []int32{2}, Isr: []int32{2}, Leader: 2},
	}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}

	return image
}

// measureAt returns the lags of groups at the offsets from 0 on.
func measureAt(t *testing.T, offsets int, send func(context.Context, int32, wire.Message) (wire.Message, error)) []int64 {
	r := newRound(imageWithTopic(t))
	all := make([]Group, offsets)
	for i := range all {
		all[i].Topics = []Topic{{Name: "t", Partitions: []Partition{{Offset: int64(i)}}}}
		all[i].ask(r)
	}
	New(Config{NodeID: 1, Send: send}).run(t.Context(), r)

	lags := make([]int64, offsets)
	for i := range all {
		all[i].measure()
		lags[i] = all[i].Topics[0].Partitions[0].Lag
	}

	return lags
}

func TestAnAnswerThatDoesNotFitLeavesTheLagUnknown(t *testing.T) {
	tooShort := &wire.LagAnswer{Partitions: []wire.LagAnswerPartition{{Known: true, Timestamps: []int64{0}}}}
	for _, encoded := range [][]byte{{0xff}, new(wire.LagAnswer).Append(nil, 0), tooShort.Append(nil, 0)} {
		lags := measureAt(t, 2, func(context.Context, int32, wire.Message) (wire.Message, error) {
			return &wire.ListOffsetsResponse{Tags: wire.OneTag(tagged.Lag, encoded)}, nil
		})
		if !slices.Equal(lags, []int64{Unknown, Unknown}) {
			t.Errorf("the answer %x gives the lags %v", encoded, lags)
		}
	}
}

func TestCallersShareASurveyThatBeginsAfterTheirCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		surveys := 0
		shared := newSharedSurvey(func(context.Context) int {
			surveys++
			time.Sleep(time.Second)
			return surveys
		})

		var callers sync.WaitGroup
		for i := range 10 {
			callers.Go(func() {
				if got, err := shared.get(t.Context()); err != nil || got != min(i+1, 2) {
					t.Errorf("caller %d gets survey %d, %v", i, got, err)
				}
			})
			synctest.Wait()
		}
		callers.Wait()

		if shared.last != 0 {
			t.Error("the result stays in memory although nobody waits for it")
		}
	})
}
