package commitlog

import "github.com/klamm/klamm/internal/protocol/record"

// Erasure and compaction leave batches without records. These methods let Fetch keep them from consumers.

// HasEmpty reports whether the slice has a batch without records.
func (s *Slice) HasEmpty() bool {
	for b := record.Batch(s.b); len(b) > 0; b = b[b.Size():] {
		if b.Count() == 0 {
			return true
		}
	}
	return s.emptyInRange
}

// FirstWithRecords returns the base offset of the first batch that has records, or else the last batch's and false.
// It finds nothing in a file range.
func (s *Slice) FirstWithRecords() (offset int64, found bool) {
	for b := record.Batch(s.b); len(b) > 0 && !found; b = b[b.Size():] {
		offset, found = b.BaseOffset(), b.Count() > 0
	}
	return offset, found
}

// Clear makes it the result of a read that has found nothing before offset next.
func (s *Slice) Clear(next int64) {
	s.Release()
	s.first, s.next = next, next
}

// DropEmptyRuns leaves of each run of empty batches only the last. The slice is in memory.
func (s *Slice) DropEmptyRuns() {
	var out *buffer
	n, copied := 0, 0
	for at := 0; at < len(s.b); {
		b := record.Batch(s.b[at:])
		end := at + b.Size()
		if b.Count() == 0 && end < len(s.b) && record.Batch(s.b[end:]).Count() == 0 {
			if out == nil {
				out = s.newBuffer(len(s.b))
			}
			n += copy(out.b[n:], s.b[copied:at])
			copied = end
		}
		at = end
	}
	if out == nil {
		return
	}
	n += copy(out.b[n:], s.b[copied:])

	// The old bytes may be shared with other readers, so they are not moved in place.
	dropped := Slice{b: out.b[:n], n: n, first: s.first, next: s.next, pool: s.pool, buf: out, waited: s.waited}
	s.Release()
	*s = dropped
}

// newBuffer returns memory that Release can take back.
func (s *Slice) newBuffer(n int) *buffer {
	if s.pool == nil { // the bytes were borrowed
		return &buffer{make([]byte, n), -1}
	}
	return s.pool.get(n)
}
