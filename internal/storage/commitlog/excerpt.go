package commitlog

import (
	"context"
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// excerptBytes is the size from which an Excerpt gets no further batch.
const excerptBytes = 4 << 20

// Excerpt is a part of a log, for the repair of another replica.
type Excerpt struct {
	// Batches are all that the log has from the requested offset up to Next. They have been checked.
	Batches []byte
	// Next is the requested offset if the log lacks it, or is damaged there.
	Next int64
	// EpochBefore is the leader epoch of the record before the requested one, or -1 if it is unknown.
	EpochBefore int32
	// Aborted has the aborted transactions among the batches of a compacted log.
	Aborted  []AbortedSpan
	Progress Progress
}

// Source returns an excerpt of another replica that begins at offset from, and ends at offset to or earlier. Its records are
// committed, or the leader's. An error means that another attempt may succeed.
type Source func(ctx context.Context, from, to int64) (Excerpt, error)

// Progress says how far compaction has come in a replica. It is zero if the log is not compacted.
type Progress struct {
	// The cleaner has used at least the records before Least, and none from Most on. They differ in a log that was copied.
	Least, Most int64
	// Purged is LogCompactor.Purged.
	Purged int64
	// Version changes whenever the cleaner replaces a segment.
	Version int64
}

// mixes reports whether the offsets from from to to of a replica with the progress other can take the place of this log's.
//
// Compaction removes a record because of a later one, and purges a tombstone or a marker once the records that it affects are
// gone. So a tombstone must not be missing from a mixture that has the key's older record:
//
//   - If other has purged one among these offsets, this log must have cleaned as far, or it may have that record before them.
//   - If this log has purged one after them, other must have cleaned as far, or it may have that record among them.
func (p Progress) mixes(other Progress, from, to int64) bool {
	return (other.Purged <= from || p.Least >= other.Most) && (p.Purged <= to || other.Least >= p.Most)
}

// progress returns the log's Progress.
func (lc *LogCompactor) progress() Progress {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()

	// The gaps of a mirror count as purges after a crash, although no replica has had those records.
	if !lc.opts.Load().Compact && lc.cleaned.to == 0 {
		return Progress{}
	}

	p := Progress{Least: lc.cleaned.to, Most: max(lc.cleaned.to, lc.cleaned.purges.end), Purged: lc.cleaned.purges.end}
	for _, s := range lc.store.segs {
		if s.Until > 0 {
			p.Version = 31*p.Version + int64(s.Gen)
		}
	}
	return p
}

// Excerpt returns the intact batches from offset from on that begin before offset to, or the first few MiB of them.
func (l *Log) Excerpt(from, to int64) (Excerpt, error) {
	for {
		e := Excerpt{Next: from, EpochBefore: l.EpochAt(from - 1), Progress: l.compactor.progress()}
		if err := e.read(&l.reader, to); err != nil {
			return Excerpt{}, err
		}

		if len(e.Batches) > 0 && l.opts.Load().Compact {
			var err error
			if e.Aborted, err = l.txns.AbortedSpans(from, e.Next); err != nil {
				return Excerpt{}, err
			}
		}

		if l.compactor.progress() == e.Progress {
			return e, nil
		}
	}
}

// read adds batches up to offset to, and stops at damage.
func (e *Excerpt) read(lr *logReader, to int64) error {
	var s Slice
	defer s.Release()

	for e.Next < to && len(e.Batches) < excerptBytes {
		err := lr.read(&s, e.Next, to, 1<<20, true, ReadBytes.As(iosched.Bulk))
		if errors.Is(err, code.CorruptMessage) || errors.Is(err, code.OffsetOutOfRange) {
			return nil
		}
		if err != nil || s.NextOffset() <= e.Next {
			return err
		}

		e.Batches, e.Next = append(e.Batches, s.Bytes()...), s.NextOffset()
	}
	return nil
}

// isAborted reports whether one of the excerpt's batches has the records of an aborted transaction.
func (e *Excerpt) isAborted(b record.Batch) bool {
	return b.IsTransactional() && !b.IsControl() && slices.ContainsFunc(e.Aborted, func(t AbortedSpan) bool {
		return t.Producer == b.ProducerID() && t.First <= b.BaseOffset() && b.BaseOffset() < t.Marker
	})
}
