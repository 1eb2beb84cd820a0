package fetch

import (
	"errors"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// copyBytes and headerBytes are the memory of a decoded record and header, without their contents.
	copyBytes   = 200
	headerBytes = 40
	// minWindowBytes is the least that a cursor keeps of a decompressed batch.
	minWindowBytes = 32 << 10
	// A window grows up to maxWindowBytes, so that a large batch is decompressed only about maxPasses times.
	maxWindowBytes = 2 << 20
	maxPasses      = 16
)

// Codecs decompresses for all readers of a process. So idle ones hold no buffers, and few large outputs exist at a time.
var Codecs = record.NewCodecs(runtime.GOMAXPROCS(0))

// Memory grants room for decompressed batches. It must be safe for concurrent use.
type Memory interface {
	// TryTake reports whether some bytes may be kept, and charges them if so.
	TryTake(bytes int64) bool
	// Release returns bytes that TryTake has charged.
	Release(bytes int64)
	// Close returns all of them.
	Close()
}

// expand makes a compressed batch the current one. If there is no memory to keep it, it copies only the next records, and leaves
// the batch in d.unfinished. So a reader that lacks memory goes slower, but never waits: a join needs a record of every input.
func (d *decoder) expand(b record.Batch) error {
	it := b.Iter(Codecs, math.MaxInt32)
	defer it.Close()
	if err := it.Err(); err != nil {
		return errors.New(err.Error()) // without its code, which would be mistaken for the broker's
	}

	d.unfinished = nil
	size := len(it.Decompressed())
	d.expanded += size

	if d.memory != nil && size > d.window {
		if !d.memory.TryTake(int64(size)) {
			return d.copyWindow(b, &it)
		}
		d.charged += int64(size)
	}

	// Not in pooled memory, because serdes and the producer may keep the bytes.
	d.batch, d.iter = b, it.Detached()
	return nil
}

// copyWindow copies the next records of a batch, and at least one.
func (d *decoder) copyWindow(b record.Batch, it *record.Iter) error {
	room := max(d.window, min(len(it.Decompressed())/maxPasses, maxWindowBytes))
	for r := new(record.Record); it.Next(r); {
		if r.Offset < d.next {
			continue
		}
		if room <= 0 {
			d.unfinished = b
			return nil
		}

		room -= copyBytes + len(r.Key) + len(r.Value) + len(r.Headers)
		d.copies = append(d.copies, &kgo.Record{
			Topic:       d.topic,
			Partition:   d.partition,
			Offset:      r.Offset,
			Timestamp:   time.UnixMilli(r.Timestamp),
			LeaderEpoch: b.LeaderEpoch(),
			Key:         slices.Clone(r.Key),
			Value:       slices.Clone(r.Value),
			Headers:     DecodeHeaders(slices.Clone(r.Headers)),
		})
	}

	// The batch stays current without records, so that its end is passed after the copies.
	d.batch, d.iter = b, record.Iter{}
	return it.Err()
}

// release returns the memory of the batches that have been read.
func (d *decoder) release() {
	if d.charged > 0 {
		d.memory.Release(d.charged)
		d.charged = 0
	}
}
