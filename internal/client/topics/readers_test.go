package topics

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestTheLagOfAReaderNamesThePartitionsWithoutALeader(t *testing.T) {
	topic := kadm.TopicDetail{Partitions: kadm.PartitionDetails{0: {Leader: -1}, 1: {Partition: 1, Leader: 1}}}

	for partition, want := range []string{"the lag leaves out partition 0, which has no leader", ""} {
		committed := map[int32]kadm.OffsetResponse{int32(partition): {}}
		if got := offlineNote(topic, committed); got != want {
			t.Errorf("partition %d: %q", partition, got)
		}
	}
}
