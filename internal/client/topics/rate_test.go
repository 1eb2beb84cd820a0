package topics

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestAYoungTopicsRateCountsFromItsFirstRecord(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	used, empty := kadm.PartitionDetail{Topic: "t"}, kadm.PartitionDetail{Topic: "t", Partition: 1}
	topic := kadm.TopicDetail{Topic: "t", Partitions: kadm.PartitionDetails{0: used, 1: empty}}
	ends := map[kadm.Partition]kadm.ListedOffset{Key(used): {Offset: 100}, Key(empty): {Offset: 0}}

	for offset, want := range map[int64]float64{0: 10, 40: 1} {
		first := kadm.ListedOffset{Offset: offset, Timestamp: now.Add(-10 * time.Second).UnixMilli()}
		recent := map[kadm.Partition]kadm.ListedOffset{Key(used): first, Key(empty): {Offset: -1}}
		if got := *lastMinute(first, Partition{End: 100}, writtenFor(topic, recent, ends, now), now); got != want {
			t.Errorf("from offset %d: %v records a second, want %v", offset, got, want)
		}
	}
}
