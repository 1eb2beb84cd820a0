package commitlog

import (
	"io"

	"github.com/klamm/klamm/internal/storage/iosched"
)

// Retained returns how many bytes the records from the log's start on take. Unlike Size, it leaves out deleted records whose
// segment is still needed, unless that cannot be read. After the start has moved, it may read from the disk.
func (l *Log) Retained() int64 { return l.SizeFrom(0) }

// SizeFrom is Retained for the batch that has offset, and all later ones.
func (l *Log) SizeFrom(offset int64) int64 {
	size, _ := l.ExactSizeFrom(offset)
	return size
}

// ExactSizeFrom is SizeFrom, and reports false if it may have counted too much.
func (l *Log) ExactSizeFrom(offset int64) (size int64, exact bool) {
	ss := &l.store
	ss.st.Lock()
	size, start := ss.segs.size(), max(offset, ss.start)
	if start >= ss.end || len(ss.segs) == 0 {
		ss.st.Unlock()
		return 0, true
	}

	i := max(0, ss.segs.search(start))
	s := ss.segs[i]
	size -= ss.segs[:i].size()
	whole, known := s.Base >= start, s.trimmedTo == start
	trimmed := s.trimmed
	ss.st.Unlock()

	if whole {
		return size, true
	}
	if !known {
		trimmed, known = ss.bytesBefore(s, start)
	}
	return max(0, size-trimmed), known
}

// bytesBefore returns the position of the batch that has offset. It reports false if the segment cannot be read.
func (ss *segmentStore) bytesBefore(s *segment, offset int64) (int64, bool) {
	h, err := ss.acquire(s)
	if err != nil {
		return 0, false
	}
	defer h.release()

	if ss.needIndex(s, h, offset, iosched.Foreground) != nil {
		return 0, false
	}

	ss.st.Lock()
	pos, at := s.locate(offset)
	size := s.size
	ss.st.Unlock()

	w := ss.walk(s, h, pos, at, size, minIndexInterval)
	defer w.close()
	for {
		b, err := w.header()
		if err == io.EOF || err == nil && b.LastOffset() >= offset {
			break
		}
		if err != nil {
			return pos, false
		}
		w.next(b)
	}

	ss.st.Lock()
	defer ss.st.Unlock()
	s.trimmed, s.trimmedTo = w.pos, offset
	return s.trimmed, true
}
