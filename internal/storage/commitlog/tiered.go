package commitlog

import "time"

// A tiered log is the local tail of a partition. It deletes nothing by itself, because only its owner knows what is uploaded.

// Expired returns the offset below which segments are older than ms or beyond the size of bytes; a negative limit is
// none. Like retention, it seals an active segment that is too old.
func (l *Log) Expired(now time.Time, ms, bytes int64) (int64, error) {
	if err := l.Failed(); err != nil {
		return 0, err
	}

	o := *l.opts.Load()
	o.RetentionMs, o.RetentionBytes = ms, bytes

	l.mu.Lock()
	defer l.mu.Unlock()
	return l.expired(&o, now.UnixMilli())
}

// SegmentStart returns where the segment begins that has offset, or the log's start if that is later.
func (l *Log) SegmentStart(offset int64) int64 {
	l.store.st.Lock()
	defer l.store.st.Unlock()

	i := l.store.segs.search(offset)
	if i < 0 {
		return l.store.start
	}
	return max(l.store.segs[i].Base, l.store.start)
}

// Lender owns the memory of a Slice that does not come from a log.
type Lender interface {
	// Release says that the slice no longer needs the memory.
	Release()
}

// Borrow fills an empty slice from batches in memory, as Log.Read does from a log. The slice releases lender.
func (s *Slice) Borrow(lender Lender, batches []byte, offset, limit int64, max int, minOne bool) {
	b, first, next := cut(batches, offset, limit, max, minOne)
	if len(b) == 0 {
		*s = Slice{first: offset, next: next}
		lender.Release()
		return
	}
	*s = Slice{b: b, n: len(b), first: first, next: next, lender: lender}
}

// Continues reports whether the log is a continuation of records that end at offset end, the last of them in that leader
// epoch. An epoch of -1 is unknown.
func (l *Log) Continues(end int64, epoch int32) bool {
	l.store.st.Lock()
	defer l.store.st.Unlock()

	switch {
	case l.store.end < end:
		return false
	case epoch < 0 || l.store.start == l.store.end:
		return true
	case l.store.start < end:
		return l.store.eps.At(end-1) == epoch
	}
	return l.store.eps.At(l.store.start) >= epoch
}
