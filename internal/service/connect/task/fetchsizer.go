package task

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fetchSizer finds the size of a fetch from how much the latest batches have expanded, because brokers count compressed
// bytes. The zero value is ready. It is safe for concurrent use.
type fetchSizer struct {
	mu sync.Mutex // guards what follows
	// fetched and decoded are the bytes of the batches since the last call of size.
	fetched, decoded int64
	expansion        int64
}

// observe counts a batch that a consumer has read.
func (s *fetchSizer) observe(batch kgo.FetchBatchMetrics) {
	if batch.NumRecords == 0 { // it may have been postponed
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.fetched += int64(batch.CompressedBytes)
	if batch.CompressionType != 0 {
		s.decoded += decodedSize(batch)
	}
}

// size returns the size of a fetch whose compressed batches decode to about some bytes. It is between 1 and limit.
func (s *fetchSizer) size(decoded int64, limit int32) int32 {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.fetched > 0 {
		s.expansion = s.decoded / s.fetched
		s.fetched, s.decoded = 0, 0
	}
	if s.expansion == 0 {
		return limit
	}

	return int32(max(min(decoded/s.expansion, int64(limit)), 1))
}

// decodedSize returns about how much memory the records of a batch take.
func decodedSize(batch kgo.FetchBatchMetrics) int64 {
	const recordBytes = 200 // without its contents
	return int64(batch.UncompressedBytes) + recordBytes*int64(batch.NumRecords)
}
