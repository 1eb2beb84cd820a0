package commitlog

import (
	"slices"
	"sort"
)

// segmentList is the segments of a log, ordered by base offset. Only the last one is appended to. A list is never changed once
// readers can see it, so a copy of the slice stays valid without a lock. The fields of its segments still need one.
type segmentList []*segment

// last returns the segment that is appended to, or nil if the list is empty.
func (sl segmentList) last() *segment {
	if len(sl) == 0 {
		return nil
	}
	return sl[len(sl)-1]
}

// search returns the index of the last segment that begins at or before offset, or -1.
func (sl segmentList) search(offset int64) int {
	return sort.Search(len(sl), func(i int) bool { return sl[i].Base > offset }) - 1
}

// has reports whether s is in the list.
func (sl segmentList) has(s *segment) bool {
	i := sl.search(s.Base)
	return i >= 0 && sl[i] == s
}

// EndOf returns the offset after segment i. end is the offset after the last one.
func (sl segmentList) endOf(i int, end int64) int64 {
	if i+1 < len(sl) {
		return sl[i+1].Base
	}
	return end
}

// size returns the size of the segments in bytes.
func (sl segmentList) size() (n int64) {
	for _, s := range sl {
		n += s.size
	}
	return n
}

// before returns the segments that end at or before offset, except for the last one.
func (sl segmentList) before(offset int64) segmentList {
	n := max(0, sl.search(offset))
	return sl[:n:n]
}

// hasSealed reports whether run, which is not empty, is a consecutive part of the list that excludes the last segment.
func (sl segmentList) hasSealed(run segmentList) bool {
	at := slices.Index(sl, run[0])
	return at >= 0 && len(sl) > at+len(run) && slices.Equal(sl[at:at+len(run)], run)
}

// add returns a new list that ends with s.
func (sl segmentList) add(s *segment) segmentList { return append(slices.Clip(sl), s) }

// replace returns a new list in which with takes the place of old, a consecutive part of sl. If old is empty, with goes at
// the end.
func (sl segmentList) replace(old segmentList, with ...*segment) segmentList {
	at := len(sl)
	if len(old) > 0 {
		at = slices.Index(sl, old[0])
	}
	return slices.Concat(sl[:at], with, sl[at+len(old):])
}

// retainFrom returns the offset below which retention deletes at the time ms, or start if it deletes nothing. size is the size of
// the list in bytes. The last segment always stays, and so does everything from the high watermark hw on.
func (sl segmentList) retainFrom(o *Options, start, hw, size, ms int64) int64 {
	to := start
	for i := 0; i+1 < len(sl); i++ {
		s, next := sl[i], sl[i+1].Base
		age := s.appended
		if s.greatest.time >= 0 {
			age = min(age, s.greatest.time)
		}
		if age <= o.DeletedAt {
			age += o.AwayMs
		}
		old := o.RetentionMs >= 0 && ms-age > o.RetentionMs
		large := o.RetentionBytes >= 0 && size-s.size >= o.RetentionBytes
		if next > hw || !old && !large {
			break
		}
		to, size = next, size-s.size
	}
	return to
}

// unsynced returns the segments at the end whose bytes or names are not durable yet. st is held.
func (sl segmentList) unsynced() segmentList {
	first := len(sl)
	for first > 0 && (sl[first-1].synced < sl[first-1].size || !sl[first-1].dirSynced) {
		first--
	}
	return sl[first:]
}
