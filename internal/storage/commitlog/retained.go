package commitlog

// Retained returns about how many bytes the records from the log's start on take. Unlike Size, it leaves out deleted records
// whose segment is still needed. It may count too much, by an interval of the index and a batch, but never too little. After
// the start has moved, it may read an index from the disk.
func (l *Log) Retained() int64 { return l.SizeFrom(0) }

// SizeFrom is Retained for the records from an offset on.
func (l *Log) SizeFrom(offset int64) int64 {
	ss := &l.store
	ss.st.Lock()
	size, start := ss.segs.size(), max(offset, ss.start)
	if start >= ss.end || len(ss.segs) == 0 {
		ss.st.Unlock()
		return 0
	}

	i := max(0, ss.segs.search(start))
	s := ss.segs[i]
	size -= ss.segs[:i].size()
	known, trimmed := s.base >= start || s.trimmedTo == start, s.trimmed
	ss.st.Unlock()

	if !known {
		trimmed = ss.locateStart(s, start)
	}
	return max(0, size-trimmed)
}

// locateStart returns how many bytes of a segment are before an offset, or 0 if the segment cannot be read.
func (ss *segmentStore) locateStart(s *segment, start int64) int64 {
	h, err := ss.acquire(s)
	if err != nil {
		return 0
	}
	defer h.release()

	ss.st.Lock()
	indexed := s.indexed
	ss.st.Unlock()
	if !indexed && ss.loadIndex(s, h) != nil {
		return 0
	}

	ss.st.Lock()
	defer ss.st.Unlock()
	s.trimmed, _ = s.locate(start)
	s.trimmedTo = start
	return s.trimmed
}
