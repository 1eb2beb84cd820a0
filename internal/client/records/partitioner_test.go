package records

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The library asks a partitioner with OnNewBatch again after it has set the record's partition, which would then seem to be fixed.
func TestARecordIsPartitionedOnlyOnce(t *testing.T) {
	if _, twice := (fixedPartitioner{kgo.RoundRobinPartitioner()}).ForTopic("t").(kgo.TopicPartitionerOnNewBatch); twice {
		t.Error("the partitioner has OnNewBatch")
	}
}
