package streams

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/klamm/klamm/streams/internal/state"
)

const (
	// The sizes of a windowID in the keys of changelogs.
	windowIDSize  = 12
	sessionIDSize = 16

	// minSegment limits how often expiry deletes a range, in ms.
	minSegment = 60_000
	// changelogSlack is how much longer than its store a changelog keeps data, in ms. It is Java's default.
	changelogSlack = 24 * 3600_000

	// The byte after the segment in a local key.
	dataEntry  = 0
	indexEntry = 1
)

// windowID tells apart the entries of a key in a window store. It is the start of a window and 0, the end and the start of a
// session, or the time of a record in a join and a sequence number.
type windowID struct{ time, suffix int64 }

func (id windowID) isAfter(other windowID) bool {
	return id.time > other.time || id.time == other.time && id.suffix > other.suffix
}

// append writes the id in 8, 12 or 16 bytes.
func (id windowID) append(dst []byte, size int) []byte {
	dst = appendInt64(dst, id.time)
	switch size {
	case windowIDSize:
		return binary.BigEndian.AppendUint32(dst, uint32(id.suffix))
	case sessionIDSize:
		return appendInt64(dst, id.suffix)
	}
	return dst
}

func parseWindowID(b []byte) windowID {
	id := windowID{time: readInt64(b)}
	switch len(b) {
	case windowIDSize:
		id.suffix = int64(binary.BigEndian.Uint32(b[8:]))
	case sessionIDSize:
		id.suffix = readInt64(b[8:])
	}
	return id
}

// windowLayout orders a window store. A key in the changelog is the key and the id. A local key is the segment (id.time divided
// by the segment's length), dataEntry, the escaped key and the id, so expiry deletes one range. With segments of 1 ms, the store is
// ordered by time. With longer ones, a key's entries are close together, and an index may add the order by time: its keys are the
// segment, indexEntry, the id and the key.
type windowLayout struct {
	idSize             int
	segment, retention int64 // in ms
	indexed            bool
	runs               bool // see joinStore
}

// expiryInterval returns the steps in which a store with a retention deletes its data.
func expiryInterval(retention int64) int64 { return max(retention/2, minSegment) }

func (l windowLayout) layout() state.Layout {
	layout := state.Layout{
		ID:   fmt.Sprintf("windows-%d-%d-%t", l.idSize, l.segment, l.indexed),
		Runs: l.runs,
		ToLocal: func(e state.Entry) (state.Entry, bool) {
			n := len(e.Key) - l.idSize
			if n < 0 {
				return e, false
			}
			e.Key = l.appendKey(nil, e.Key[:n], parseWindowID(e.Key[n:]))
			return e, true
		},
		ToChangelog: func(e state.Entry) (state.Entry, bool) {
			if e.Key[8] == indexEntry {
				return e, false
			}
			key, id := l.parse(e.Key)
			e.Key = id.append(key, l.idSize)
			return e, true
		},
		ExpiredBefore: func(now int64) []byte {
			interval := expiryInterval(l.retention)
			if expired := (now - l.retention) / interval * interval; expired > 0 {
				return appendInt64(nil, expired/l.segment)
			}
			return nil
		},
	}
	if l.indexed {
		layout.IndexKey = func(local []byte) []byte {
			key, id := l.parse(local)
			return l.appendIndexKey(nil, key, id)
		}
	}
	return layout
}

func (l windowLayout) changelogConfigs() map[string]string {
	return map[string]string{"cleanup.policy": "compact,delete", "retention.ms": strconv.FormatInt(l.retention+changelogSlack, 10)}
}

func (l windowLayout) appendKey(dst, key []byte, id windowID) []byte {
	return id.append(appendKeyPrefix(dst, id.time/l.segment, key), l.idSize)
}

func (l windowLayout) appendIndexKey(dst, key []byte, id windowID) []byte {
	return append(id.append(append(appendInt64(dst, id.time/l.segment), indexEntry), l.idSize), key...)
}

// id returns the id in the local key of a data entry.
func (l windowLayout) id(local []byte) windowID { return parseWindowID(local[len(local)-l.idSize:]) }

// parse returns a copy of the key, and the id, in the local key of a data entry.
func (l windowLayout) parse(local []byte) ([]byte, windowID) {
	return appendUnescaped(make([]byte, 0, len(local)), local[9:len(local)-l.idSize]), l.id(local)
}

// appendKeyPrefix writes what the local keys of a key in a segment begin with.
func appendKeyPrefix(dst []byte, segment int64, key []byte) []byte {
	return appendEscaped(append(appendInt64(dst, segment), dataEntry), key)
}

// segmentsBetween iterates, in ascending order, over the segments from first to last that may have entries.
func segmentsBetween(r state.Reader, first, last int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for ; first <= last; first++ {
			if last-first > shortRange {
				e, ok := firstEntry(r, appendInt64(nil, first), appendInt64(nil, last+1))
				if !ok {
					return
				}
				first = readInt64(e.Key)
			}

			if !yield(first) {
				return
			}
		}
	}
}

// segmentsBackward is segmentsBetween in descending order.
func segmentsBackward(r state.Reader, first, last int64) iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for ; last >= first; last-- {
			if last-first > shortRange {
				found := first - 1
				for e := range r.ScanBackward(appendInt64(nil, first), appendInt64(nil, last+1)) {
					found = readInt64(e.Key)
					break
				}
				last = found
			}

			if last < first || !yield(last) {
				return
			}
		}
	}
}

// shortRange is a number of segments for which looking costs more than trying each.
const shortRange = 3

// firstEntry returns a copy of the first entry in a range, and whether it exists.
func firstEntry(r state.Reader, from, to []byte) (state.Entry, bool) {
	for e := range r.Scan(from, to) {
		return state.Entry{Key: slices.Clone(e.Key), Value: slices.Clone(e.Value), Timestamp: e.Timestamp}, true
	}
	return state.Entry{}, false
}

// appendEscaped writes a key so that it keeps its order and is no prefix of another: 0xff follows each zero, and two zeros end it.
func appendEscaped(dst, key []byte) []byte {
	for _, b := range key {
		if dst = append(dst, b); b == 0 {
			dst = append(dst, 0xff)
		}
	}
	return append(dst, 0, 0)
}

func appendUnescaped(dst, escaped []byte) []byte {
	escaped = escaped[:len(escaped)-2]
	for {
		i := bytes.IndexByte(escaped, 0)
		if i < 0 {
			return append(dst, escaped...)
		}
		dst, escaped = append(dst, escaped[:i+1]...), escaped[i+2:]
	}
}

func appendInt64(dst []byte, n int64) []byte { return binary.BigEndian.AppendUint64(dst, uint64(n)) }

func readInt64(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }
