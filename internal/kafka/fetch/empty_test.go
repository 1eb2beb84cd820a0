package fetch

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsetLister answers ListOffsets with the offset for each timestamp.
type offsetLister map[int64]int64

func (l offsetLister) Request(_ context.Context, q kmsg.Request) (kmsg.Response, error) {
	asked := q.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0]
	found := []kmsg.ListOffsetsResponseTopicPartition{{Offset: l[asked.Timestamp]}}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: found}}}, nil
}

func TestOffsetsAreSkippedOnlyIfAnEmptyResponseProvesThatTheyHaveNoRecords(t *testing.T) {
	const offset, logEnd = 5, 10
	local := offsetLister{earliestLocal: 0, latestTiered: -1}

	for name, c := range map[string]struct {
		broker        offsetLister
		end           int64
		othersHadData bool
		next          int64
		waitsForStore bool
	}{
		"compacted up to the end":    {broker: local, end: 8, next: 8},
		"the end of a former leader": {broker: local, end: 12, next: logEnd},
		"without an end":             {broker: local, end: noEnd, next: offset},
		"others have had the room":   {broker: local, end: 8, othersHadData: true, next: offset},
		"also in the store":          {broker: offsetLister{earliestLocal: 0, latestTiered: 7}, end: 8, next: offset},
		"only in the store":          {broker: offsetLister{earliestLocal: 8, latestTiered: 7}, end: 8, next: offset, waitsForStore: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := New(nil, Options{})
			cursor := f.Open(Topic{Name: "t"}, 0, offset, make(chan struct{}, 1))
			cursor.StopAt(c.end)

			results := []result{{data: &kmsg.FetchResponseTopicPartition{LastStableOffset: logEnd}, next: offset}}
			if c.othersHadData {
				results = append(results, result{data: &kmsg.FetchResponseTopicPartition{RecordBatches: oldMessage(0)}})
			}

			sent := time.Now().Add(-examineAfter)
			cursor.deliver(results[0], sent)
			examineEmpty(t.Context(), c.broker, []*Cursor{cursor}, results, sent)

			_, waitsForStore := errors.AsType[*StoreError](cursor.delayed)
			if got := cursor.TakeBatches(1); got.Next != c.next || waitsForStore != c.waitsForStore {
				t.Errorf("%s: next is %d, want %d; delayed by %v", name, got.Next, c.next, cursor.delayed)
			}
		})
	}
}
