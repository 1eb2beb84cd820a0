// Package leaderepoch has the history of a log's leader epochs (KIP-101), and its encoding.
package leaderepoch

import (
	"encoding/binary"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
)

// Entry is the offset where a leader epoch starts.
type Entry struct {
	Epoch int32
	Start int64
}

// History is the leader epochs of a log. From each entry to the next, both fields increase. The last epoch may have no records
// yet. The zero value is empty.
type History []Entry

// Last returns the latest epoch, or -1.
func (e History) Last() int32 {
	if len(e) == 0 {
		return -1
	}
	return e[len(e)-1].Epoch
}

// Note records that epoch starts at start. A known epoch changes nothing. It replaces earlier
// epochs that got no records.
func (e History) Note(epoch int32, start int64) History {
	if epoch <= e.Last() || epoch < 0 {
		return e
	}
	for len(e) > 0 && e[len(e)-1].Start >= start {
		e = e[:len(e)-1]
	}
	return append(slices.Clip(e), Entry{epoch, start}) // readers may still have the entries that were cut
}

// At returns the epoch of the record at offset, or -1 if it is before the first.
func (e History) At(offset int64) int32 {
	i := sort.Search(len(e), func(i int) bool { return e[i].Start > offset })
	if i == 0 {
		return -1
	}
	return e[i-1].Epoch
}

// EndOf answers OffsetForLeaderEpoch (KIP-279): the greatest epoch that is at most epoch, and
// the offset after its last record; -1, -1 if nothing is known about it. end is the end of
// the log.
func (e History) EndOf(epoch int32, end int64) (int32, int64) {
	if epoch < 0 || len(e) == 0 || epoch > e.Last() {
		return -1, -1
	}
	if epoch == e.Last() {
		return epoch, end
	}
	i := sort.Search(len(e), func(i int) bool { return e[i].Epoch > epoch })
	if i == 0 {
		return epoch, e[0].Start
	}
	return e[i-1].Epoch, e[i].Start
}

// Splice returns a history that has the epochs of with between two offsets, instead of its own.
func (e History) Splice(from, to int64, with History) History {
	spliced := slices.Clone(e.Cut(from))
	for _, entry := range with {
		spliced = spliced.Note(entry.Epoch, entry.Start)
	}

	spliced = spliced.Note(e.At(to), to)
	for _, entry := range e[len(e.Cut(to)):] {
		spliced = spliced.Note(entry.Epoch, entry.Start)
	}
	return spliced
}

// Cut forgets epochs that start at or after to. Every truncation needs it, even one at the end
// of the log (KAFKA-10706).
func (e History) Cut(to int64) History {
	for len(e) > 0 && e[len(e)-1].Start >= to {
		e = e[:len(e)-1]
	}
	return e
}

// Advance forgets epochs that ended before start. The one that contains start now starts
// there.
func (e History) Advance(start int64) History {
	i := sort.Search(len(e), func(i int) bool { return e[i].Start > start })
	if i == 0 {
		return e
	}
	kept := append(History(nil), e[i-1:]...)
	kept[0].Start = max(kept[0].Start, start)
	return kept
}

// Between returns a copy of the epochs that have offsets from start up to end.
func (e History) Between(start, end int64) History {
	first := sort.Search(len(e), func(i int) bool { return e[i].Start > start })
	return append(History(nil), e[max(0, first-1):].Cut(end)...)
}

// Sorted reports whether both fields increase.
func (e History) Sorted() bool {
	for i := 1; i < len(e); i++ {
		if e[i].Epoch <= e[i-1].Epoch || e[i].Start <= e[i-1].Start {
			return false
		}
	}
	return true
}

// Append appends the encoding of a history to b.
func Append(b []byte, history History) []byte {
	b = binary.AppendUvarint(b, uint64(len(history)))
	for _, e := range history {
		b = binary.AppendUvarint(b, uint64(e.Epoch))
		b = binary.AppendUvarint(b, uint64(e.Start))
	}
	return b
}

// Read reads what Append has written. The caller checks Sorted.
func Read(r *framing.Reader) (history History) {
	for range r.Count(2) {
		history = append(history, Entry{r.Uint31(), r.Uint()})
	}
	return history
}
