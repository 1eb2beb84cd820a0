package task

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

const (
	// A response should decode to usualExpansion times a task's share for a fetch. Decoding stops at maxExpansion times.
	usualExpansion = 2
	maxExpansion   = 4
	// checkFetchBytes is the share of a check.
	checkFetchBytes = 1 << 20
)

// fetchLimit is a consumer's decompressor and hook. It keeps what a response expands to within the task's share of the
// memory, except for its first batch. It charges nothing, because a sink keeps its records for as long as its destination
// is down, and requests would wait for that. It is safe for concurrent use.
type fetchLimit struct {
	fetchBytes   func() int64 // may be nil
	decompressor kgo.Decompressor
	sizer        records.FetchSizer
	// room is what the latest response may still decode to.
	room atomic.Int64
}

func newFetchLimit(fetchBytes func() int64) *fetchLimit {
	return &fetchLimit{fetchBytes: fetchBytes, decompressor: fetch.NewDecompressor()}
}

func (l *fetchLimit) share() int64 {
	if l.fetchBytes == nil {
		return math.MaxInt32
	}
	return max(min(l.fetchBytes(), math.MaxInt32), 1)
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (l *fetchLimit) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		l.room.Store(maxExpansion * l.share())
	}
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (l *fetchLimit) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, batch kgo.FetchBatchMetrics) {
	l.sizer.Observe(batch)
	if batch.CompressionType != 0 && batch.NumRecords > 0 {
		l.room.Add(-records.DecodedSize(batch))
	}
}

// Decompress implements kgo.Decompressor.
func (l *fetchLimit) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if l.room.Load() < 0 {
		return nil, records.ErrPostponed
	}
	return l.decompressor.Decompress(src, codec)
}

// fetchLimiter returns a function that limits the fetches of a consumer to the task's share of the memory, which changes as
// other tasks start and stop. A size in the configuration replaces that share, except for what batches decompress to.
func (s *sink) fetchLimiter(cl *kgo.Client) func() {
	configured := s.Spec.ClientProperties("consumer")["fetch.max.bytes"] != ""
	most, _ := cl.OptValue(kgo.FetchMaxBytes).(int32)
	perPartition, _ := cl.OptValue(kgo.FetchMaxPartitionBytes).(int32)

	return func() {
		share := s.fetches.share()
		size := s.fetches.sizer.Size(usualExpansion*share, most)
		if !configured {
			size = min(size, int32(share))
		}

		cl.UpdateFetchMaxBytes(size, min(size, perPartition))
	}
}
