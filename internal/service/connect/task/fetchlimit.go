package task

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// A response should decode to usualExpansion times a task's share for a fetch. Decoding stops at maxExpansion times.
	usualExpansion = 2
	maxExpansion   = 4
	// checkFetchBytes is the share of a check.
	checkFetchBytes = 1 << 20
)

// errPostponed is a decompressor's error for a batch that it leaves to a later fetch. The consumer returns the records
// before that batch, or this error if there are none, and asks for the batch again.
var errPostponed = errors.New("the batch is left to the next fetch")

// fetchLimit is a consumer's decompressor and hook. It keeps what a response expands to within the task's share of the
// memory, except for its first batch. If that alone is larger, it is charged to the budget. It is safe for concurrent use.
type fetchLimit struct {
	fetchBytes func() int64 // may be nil
	large      largeBatches
	sizer      fetchSizer
	// room is what the latest response may still decode to.
	room atomic.Int64
}

// newFetchLimit returns a limit that charges a pool, which may be nil, and waits until ctx ends. The caller must close it.
func newFetchLimit(ctx context.Context, pool *budget.Pool, fetchBytes func() int64) *fetchLimit {
	return &fetchLimit{fetchBytes: fetchBytes, large: largeBatches{ctx: ctx, lease: pool.Lease(budget.SinkBatches)}}
}

func (l *fetchLimit) close() { l.large.lease.Close() }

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
	l.sizer.observe(batch)
	if batch.CompressionType != 0 && batch.NumRecords > 0 {
		l.room.Add(-decodedSize(batch))
	}
}

// Decompress implements kgo.Decompressor.
func (l *fetchLimit) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if l.room.Load() < 0 {
		return nil, errPostponed
	}

	plain, missing, err := l.expand(src, codec, l.large.tryTake)
	if missing == 0 {
		return plain, err
	}

	// It holds no output while it waits, and starts again afterwards.
	if !l.large.await(missing) {
		return nil, errPostponed
	}
	plain, _, err = l.expand(src, codec, func(int64) bool { return true })
	return plain, err
}

// expand returns a decompressed batch, or the memory that take has refused for it.
func (l *fetchLimit) expand(src []byte, codec kgo.CompressionCodecType, take func(int64) bool) ([]byte, int64, error) {
	output, err := fetch.Codecs.Decompress(src, record.Codec(codec), 0, math.MaxInt32) // magic 0 accepts both framings of LZ4
	if err != nil {
		return nil, 0, errors.New(err.Error()) // without its code, which would be mistaken for the broker's
	}
	defer output.Release()

	if size := records.BatchSize(output.Bytes()); size > maxExpansion*l.share() && !take(size) {
		return nil, size, nil
	}
	return slices.Clone(output.Bytes()), 0, nil
}

// fetchLimiter returns a function that limits the fetches of a consumer to the task's share of the memory, which changes as
// other tasks start and stop. A size in the configuration replaces that share, except for what batches decompress to.
func (s *sink) fetchLimiter(cl *kgo.Client) func() {
	configured := s.Spec.ClientProperties("consumer")["fetch.max.bytes"] != ""
	most, _ := cl.OptValue(kgo.FetchMaxBytes).(int32)
	perPartition, _ := cl.OptValue(kgo.FetchMaxPartitionBytes).(int32)

	return func() {
		share := s.fetches.share()
		size := s.fetches.sizer.size(usualExpansion*share, most)
		if !configured {
			size = min(size, int32(share))
		}

		cl.UpdateFetchMaxBytes(size, min(size, perPartition))
	}
}
