package commitlog

import (
	"fmt"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
)

// This file keeps erased records from readers, and out of the log. erase.go removes them from the files.

// SetErased replaces the set of erased records. Once it has returned, no read returns them, and no copied batch or repair
// brings them in. It does no I/O, and the log does not store the set: call it before an opened log is read.
//
// A record may leave the set when Erase has returned nil on every replica. The set must not name records that the leader has
// yet to append, because reads would hide them.
func (l *Log) SetErased(set erasure.Set) {
	ss := &l.store
	if old := ss.erased.Load(); old == nil && set.Empty() || old != nil && old.Equal(set) {
		return
	}

	var next *erasure.Set
	if !set.Empty() {
		next = &set
	}

	ss.st.Lock()
	defer ss.st.Unlock()

	ss.erased.Store(next)
	ss.erasures++
	for _, v := range ss.views {
		v.hide(next)
	}
}

// withoutErased returns a checked batch without the records of a set, which may be nil.
func (lb *logBase) withoutErased(set *erasure.Set, b record.Batch) (record.Batch, error) {
	if set == nil {
		return b, nil
	}

	left, err := set.Apply(b, lb.codecs(), lb.outputLimit())
	if err != nil {
		return nil, code.Errorf(code.KafkaStorageError, "the batch of %s at offsets %d to %d cannot be decoded, "+
			"so single records cannot be erased from it (%v); erase all of its offsets",
			lb.name(), b.BaseOffset(), b.LastOffset(), err)
	}
	return left, nil
}

// outputLimit returns the size up to which the log decompresses a batch.
func (lb *logBase) outputLimit() int { return record.OutputLimit(lb.opts.Load().MaxMessageBytes) }

// allWithoutErased is withoutErased for consecutive batches. It returns the same memory if none of them changes.
func (lb *logBase) allWithoutErased(set *erasure.Set, batches []byte) ([]byte, error) {
	var out []byte
	copied := 0
	for at := 0; at < len(batches); {
		b, _, err := record.Next(batches[at:])
		if err != nil {
			return nil, fmt.Errorf("erase records of %s: %w", lb.name(), err)
		}
		left, err := lb.withoutErased(set, b)
		if err != nil {
			return nil, err
		}

		if left.Count() != b.Count() {
			out = append(append(out, batches[copied:at]...), left...)
			copied = at + len(b)
		}
		at += len(b)
	}

	if out == nil {
		return batches, nil
	}
	return append(out, batches[copied:]...), nil
}

// read implements Log.Read.
func (lr *logReader) read(s *Slice, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	for {
		// The set has to be the same before and after the read. A later one may lack records that Erase has only just removed
		// from the bytes that were read, and an earlier one may lack records from a SetErased that has returned.
		set := lr.store.erased.Load()
		err := lr.readStored(s, offset, limit, max, minOne, mode)
		if err == nil && set != nil && s.n > 0 && set.Overlaps(s.first, s.EndOffset()-1) {
			err = lr.hideErased(s, set, offset, limit, max, minOne, mode)
		}

		if err != nil || lr.store.erased.Load() == set {
			return err
		}
	}
}

// filteredBytes limits a read that has to return bytes instead of a file range. Its caller has not counted on that memory.
const filteredBytes = 1 << 20

// hideErased takes the records of a set out of the result of a read.
func (lr *logReader) hideErased(s *Slice, set *erasure.Set, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	if s.h != nil {
		err := lr.readStored(s, offset, limit, min(max, filteredBytes), true, ReadBytes.As(mode.class()))
		if err != nil || s.n == 0 {
			return err
		}
	}

	batches, err := lr.allWithoutErased(set, s.b)
	if err != nil {
		s.Release()
		return err
	}

	// A batch can grow when it is compressed again.
	s.b, s.first, s.next = cut(batches, offset, limit, max, minOne)
	if s.n = len(s.b); s.n == 0 {
		s.first = offset
	}
	return nil
}

// hiddenSets are the sets that a log has had while a View was open. The view may still be reading a replaced segment when its
// records have left the log's set.
type hiddenSets struct {
	set     *erasure.Set
	earlier *hiddenSets
}

// hide adds a set, which may be nil, to those that the view applies. The store's st is held.
func (v *View) hide(set *erasure.Set) {
	if set != nil {
		v.hidden.Store(&hiddenSets{set, v.hidden.Load()})
	}
}

// withoutErased returns a checked batch without the records that were erased before or while the view was open.
func (v *View) withoutErased(b record.Batch) (_ record.Batch, err error) {
	for h := v.hidden.Load(); h != nil && err == nil; h = h.earlier {
		b, err = v.store.withoutErased(h.set, b)
	}
	return b, err
}
