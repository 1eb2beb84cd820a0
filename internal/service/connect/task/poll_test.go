package task

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
)

func TestAPollKeepsTheOutcomesOfTheRecordsThatItDoesNotDrop(t *testing.T) {
	p := &poll{fetches: kgo.Fetches{{Topics: []kgo.FetchTopic{{
		Topic:      "t",
		Partitions: []kgo.FetchPartition{{Partition: 0, Err: kerr.OffsetOutOfRange}, {Partition: 1}},
	}}}}}
	for offset := range int64(6) {
		p.records = append(p.records, &kgo.Record{Topic: "t", Partition: int32(offset % 2), Offset: offset})
		p.batch = append(p.batch, connect.Record{Value: offset})
	}
	p.outcomes = []outcome{{}, {kept: true}, {kept: true}, {}}

	p.drop(map[string][]int32{"t": {0}, "other": {1}})

	got := fmt.Sprint(len(p.records), p.records[2].Offset, p.batch[0].Value, p.batch[1].Value, p.outcomes, p.fetches.Err())
	if want := "3 5 1 3 [{true <nil>} {false <nil>}] <nil>"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

type bulkTask struct{ refuses bool }

func (*bulkTask) Put(context.Context, []connect.Record) error { return nil }
func (*bulkTask) Close() error                                { return nil }
func (b *bulkTask) WantsLargeBatches() bool                   { return !b.refuses }

func TestBatchesGrowOnlyWhileTheyAreFullAndQuick(t *testing.T) {
	task := &bulkTask{}
	sizer, configured := newBatchSizer(task, ""), newBatchSizer(task, " 50")

	for i, step := range []struct {
		records int
		took    time.Duration
		refuses bool
		want    int
	}{
		{1999, 0, false, 2000},
		{2000, 0, false, 4000},
		{4000, quickPut, false, 4000},
		{4000, 0, false, 8000},
		{8000, 0, false, 16000},
		{16000, 0, false, 16000},
		{10, slowPut + 1, false, 2000},
		{2000, 0, false, 4000},
		{4000, 0, true, 2000},
	} {
		task.refuses = step.refuses
		sizer.observe(step.records, step.took)
		configured.observe(step.records, step.took)

		if sizer.limit != step.want || configured.limit != 50 {
			t.Errorf("after step %d, the limits are %d and %d, want %d and 50", i, sizer.limit, configured.limit, step.want)
		}
	}
}
