package records

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
)

// ReadBatches is like Read, but passes all records that have arrived from one partition at once. It reuses them and
// their bytes when each returns nil, which saves most of the work of the garbage collector.
func ReadBatches(ctx context.Context, cl *client.Client, spans []Span, o ReadOptions, each func([]*kgo.Record) error) error {
	b := &batcher{each: each}
	return read(ctx, cl, spans, o, b, b.add)
}

// batcher collects the records that a reader passes on, and is the consumer's pool of memory.
type batcher struct {
	each  func([]*kgo.Record) error
	batch []*kgo.Record

	records freeList[kgo.Record]
	bytes   freeList[byte]
}

func (b *batcher) add(r *kgo.Record) error {
	b.batch = append(b.batch, r)
	return nil
}

// flush passes on the collected records, and recycles all that have arrived with them. b may be nil.
func (b *batcher) flush(arrived []*kgo.Record) error {
	if b == nil {
		return nil
	}

	if len(b.batch) > 0 {
		if err := b.each(b.batch); err != nil {
			return err
		}
	}

	b.batch = b.batch[:0]
	for _, r := range arrived {
		r.Recycle()
	}
	return nil
}

// GetRecords implements kgo.PoolRecords.
func (b *batcher) GetRecords(n int) []kgo.Record { return b.records.get(n, 2*n) }

// PutRecords implements kgo.PoolRecords.
func (b *batcher) PutRecords(records []kgo.Record) { b.records.put(records) }

// GetDecompressBytes implements kgo.PoolDecompressBytes. Most formats do not say how large their output is.
func (b *batcher) GetDecompressBytes(compressed []byte, _ kgo.CompressionCodecType) []byte {
	return b.bytes.get(2*len(compressed), 16*len(compressed))
}

// PutDecompressBytes implements kgo.PoolDecompressBytes.
func (b *batcher) PutDecompressBytes(data []byte) { b.bytes.put(data) }

// freeList keeps slices for reuse. It is safe for concurrent use.
type freeList[T any] struct {
	mu   sync.Mutex // guards free
	free [][]T
}

// get returns an empty slice with about a capacity between two bounds. It drops a free slice that does not fit, so the
// list never has more slices than were in use at once.
func (l *freeList[T]) get(least, most int) []T {
	var found []T

	l.mu.Lock()
	if last := len(l.free) - 1; last >= 0 {
		found = l.free[last]
		l.free[last] = nil
		l.free = l.free[:last]
	}
	l.mu.Unlock()

	if cap(found) >= least && cap(found) <= most {
		return found[:0]
	}
	return make([]T, 0, least+least/8) // the next batch is probably about as large
}

func (l *freeList[T]) put(s []T) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.free = append(l.free, s)
}
