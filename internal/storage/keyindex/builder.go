package keyindex

import (
	"context"
	"errors"
	"math/bits"

	"github.com/klamm/klamm/internal/protocol/record"
)

// A run aims at runBytes or runRecords, whichever comes first, as long as the block has no more than maxRuns. It has at least
// minRunRecords, so that its bound takes little room beside its filter.
const (
	runBytes      = 64 << 10
	runRecords    = 1024
	minRunRecords = 16
)

// errStop ends a read early.
var errStop = errors.New("stop")

// builder collects the hashes of one block.
type builder struct {
	from, end int64
	hashes    []hashAt
	bytes     int64
	last      batchID
}

type hashAt struct {
	hash   uint64
	offset int64
}

// buildBlock returns a block that begins at offset from. It ends with the last batch before offset to, unless it is full
// earlier or has reached maxBytes. It is nil if there is no batch.
func buildBlock(ctx context.Context, r *reader, from, to, maxBytes int64) (*block, error) {
	b := builder{from: from, end: from}
	start := max(from, r.log.Bounds().Start)

	err := r.batches(ctx, start, to, readBytes, func(batch record.Batch) error {
		b.last = idOf(batch)
		b.bytes += record.HeaderSize

		err := r.records(batch, start, to, func(rec *record.Record) error {
			if isFull(int64(len(b.hashes)), b.bytes) {
				b.end = rec.Offset
				return errStop
			}

			b.hashes = append(b.hashes, hashAt{hashOf(rec.Key), rec.Offset})
			b.bytes += sizeOf(rec)
			return nil
		})
		if err != nil {
			return err
		}

		b.end = min(batch.NextOffset(), to)
		if b.bytes >= maxBytes {
			return errStop
		}
		return nil
	})
	if err != nil && err != errStop {
		return nil, err
	}
	if b.end == from {
		return nil, nil
	}
	return b.finish(), nil
}

func idOf(b record.Batch) batchID { return batchID{b.BaseOffset(), b.LeaderEpoch(), b.CRC()} }

// finish divides the records into runs, and fills their filters.
func (b *builder) finish() *block {
	n := len(b.hashes)
	wanted := max(int(b.bytes/runBytes), n/runRecords)
	runs := 1 << (bits.Len(uint(max(min(wanted, n/minRunRecords, maxRuns), 1))) - 1)
	part := func(run int) []hashAt { return b.hashes[run*n/runs : (run+1)*n/runs] }

	made := &block{bounds: make([]int64, runs+1), records: int64(n), bytes: b.bytes, last: b.last}
	made.bounds[0], made.bounds[runs] = b.from, b.end
	for run := 1; run < runs; run++ {
		made.bounds[run] = part(run)[0].offset
	}

	mostKeys := 0
	for run := range runs {
		keys := 0
		for _, h := range part(run) {
			if h.hash != noKey {
				keys++
			}
		}
		mostKeys = max(mostKeys, keys)
	}
	if mostKeys == 0 {
		return made
	}

	words := ceilDiv(mostKeys*bitsPerKey*runs, 64)
	made.pages = ceilDiv(words, maxPageWords)
	made.pageWords = ceilDiv(words, made.pages)
	made.filters = make([]byte, made.pages*made.pageWords*wordBytes)
	for run := range runs {
		for _, h := range part(run) {
			if h.hash != noKey {
				made.add(h.hash, run)
			}
		}
	}
	return made
}

func ceilDiv(n, d int) int { return (n + d - 1) / d }
