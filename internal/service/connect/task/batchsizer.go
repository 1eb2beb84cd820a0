package task

import (
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

const (
	defaultPollRecords = 2000
	// The batches of a connect.BulkWriter double up to maxPollRecords while Put takes less than quickPut. After a Put
	// that takes more than slowPut, they begin again at the default, so that commits and rebalances wait no longer than
	// they have to.
	maxPollRecords = 16000
	quickPut       = 150 * time.Millisecond
	slowPut        = 500 * time.Millisecond
)

// batchSizer says how many records a sink takes at a time.
type batchSizer struct {
	limit int
	// bulk is nil if the limit is fixed.
	bulk connect.BulkWriter
}

// newBatchSizer returns the sizer for a task. configured is the consumer's max.poll.records, or "".
func newBatchSizer(task connect.SinkTask, configured string) *batchSizer {
	limit, _ := strconv.Atoi(strings.TrimSpace(configured))

	s := &batchSizer{limit: limit}
	if limit <= 0 {
		s.limit = defaultPollRecords
		s.bulk, _ = task.(connect.BulkWriter)
	}

	if limiter, ok := task.(connect.BatchLimiter); ok {
		s.limit = max(1, min(s.limit, limiter.MaxBatch()))
		s.bulk = nil
	}
	return s
}

// observe adapts the limit to the time that the task has taken for some records.
func (s *batchSizer) observe(records int, took time.Duration) {
	switch {
	case s.bulk == nil:
	case took > slowPut || !s.bulk.WantsLargeBatches():
		s.limit = defaultPollRecords
	case took < quickPut && records >= s.limit:
		s.limit = min(2*s.limit, maxPollRecords)
	}
}
