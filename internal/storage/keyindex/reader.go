package keyindex

import (
	"context"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// readBytes is the most that one read takes of a log, unless a batch is larger.
const readBytes = 1 << 20

// reader reads the records of a log for a search or for the background.
type reader struct {
	log    *commitlog.Log
	codecs *record.Codecs
	class  iosched.Class
	// read counts the bytes of the batches that it has read.
	read int64
}

// batches calls each for the batches between two offsets. It reads size bytes at a time.
func (r *reader) batches(ctx context.Context, from, to int64, size int, each func(record.Batch) error) error {
	var slice commitlog.Slice
	defer slice.Release()

	for from < to {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.log.Read(&slice, from, to, size, true, commitlog.ReadBytes.As(r.class)); err != nil {
			return err
		}
		if slice.NextOffset() <= from { // the log was truncated
			return code.OffsetOutOfRange
		}

		r.read += int64(slice.Len())
		for rest := slice.Bytes(); len(rest) > 0; {
			batch, after, err := record.Next(rest)
			if err == nil {
				err = each(batch)
			}
			if err != nil {
				return err
			}
			rest = after
		}
		from = slice.NextOffset()
	}
	return nil
}

// records calls each for the records of a batch with offsets from from up to to. Markers of transactions are not records.
func (r *reader) records(batch record.Batch, from, to int64, each func(*record.Record) error) error {
	if batch.IsControl() || batch.Count() == 0 {
		return nil
	}

	it := batch.Iter(r.codecs, record.OutputLimit(r.log.Options().MaxMessageBytes))
	defer it.Close()

	var rec record.Record
	for it.Next(&rec) && rec.Offset < to {
		if rec.Offset < from {
			continue
		}
		if err := each(&rec); err != nil {
			return err
		}
	}
	return it.Err()
}

// has reports whether the log has a batch.
func (r *reader) has(ctx context.Context, id batchID) (found bool, err error) {
	offset := max(id.offset, r.log.Bounds().Start)
	err = r.batches(ctx, offset, offset+1, record.HeaderSize, func(b record.Batch) error {
		found = idOf(b) == id
		return nil
	})
	return found, err
}

// hasAny reports whether the log has a batch with offsets from from up to to.
func (r *reader) hasAny(ctx context.Context, from, to int64) (bool, error) {
	err := r.batches(ctx, max(from, r.log.Bounds().Start), to, record.HeaderSize, func(record.Batch) error { return errStop })
	if err == errStop {
		return true, nil
	}
	return false, err
}

// sizeOf returns about how many bytes a record has in a batch without compression.
func sizeOf(r *record.Record) int64 {
	const overhead = 8
	return int64(overhead + len(r.Key) + len(r.Value) + len(r.Headers))
}
