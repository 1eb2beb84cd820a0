package streams

import (
	"encoding/binary"
	"slices"
)

// A join looks up the same keys again and again, and a scan of the database costs several times as much as the rest of a record. So
// its stores keep a hint with all the entries that a key has in a segment: hintComplete, and then each entry's id, timestamp, length
// and value, in the order of the ids. The hint's key is what the entries' keys begin with.
const (
	hintTooLarge = iota
	hintComplete

	maxHintBytes = 4 << 10
)

// hintedEntries returns the entries of a key in a segment, and whether they fit into a hint.
func (s *joinStore) hintedEntries(prefix []byte) (entries []byte, ok bool) {
	hint := s.Hint(prefix)
	if hint == nil {
		if s.IsAboveAll(prefix) {
			return nil, true
		}
		hint = s.loadHint(prefix)
	}
	return hint[1:], hint[0] == hintComplete
}

// loadHint sets the hint of a key in a segment from the store, and returns it.
func (s *joinStore) loadHint(prefix []byte) []byte {
	hint := append(s.hint[:0], hintComplete)
	for e := range s.Scan(prefix, append(slices.Clip(prefix), 0xff)) { // an id begins with a positive time
		if hint = s.appendHinted(hint, windowEntry{s.layout.id(e.Key), e.Value, e.Timestamp}); len(hint) > maxHintBytes {
			break
		}
	}
	return s.setHint(prefix, hint)
}

// addToHint must be called before a new entry is written.
func (s *joinStore) addToHint(key []byte, e windowEntry) {
	s.buf = appendKeyPrefix(s.buf[:0], e.id.time/s.layout.segment, key)
	old := s.Hint(s.buf)
	if old == nil && s.IsAboveAll(s.buf) {
		old = []byte{hintComplete}
	}
	if old == nil || old[0] != hintComplete {
		return
	}
	later := old[1:]
	for len(later) > 0 {
		other, rest := s.cutHinted(later)
		if other.id.isAfter(e.id) {
			break
		}
		later = rest
	}
	s.setHint(s.buf, append(s.appendHinted(append(s.hint[:0], old[:len(old)-len(later)]...), e), later...))
}

// setHint stores a hint that was built in s.hint, or notes that it is too large. The result is valid until the next call.
func (s *joinStore) setHint(prefix, hint []byte) []byte {
	if len(hint) > maxHintBytes {
		hint = []byte{hintTooLarge}
	} else {
		s.hint = hint
	}
	s.SetHint(prefix, hint)
	return hint
}

func (s *joinStore) appendHinted(dst []byte, e windowEntry) []byte {
	dst = appendInt64(e.id.append(dst, s.layout.idSize), e.timestamp)
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(e.value))), e.value...)
}

func (s *joinStore) cutHinted(entries []byte) (first windowEntry, rest []byte) {
	id, entries := entries[:s.layout.idSize], entries[s.layout.idSize:]
	end := 12 + int(binary.BigEndian.Uint32(entries[8:]))
	return windowEntry{parseWindowID(id), entries[12:end:end], readInt64(entries)}, entries[end:]
}
