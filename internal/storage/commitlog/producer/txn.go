package producer

import (
	"math"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/protocol/record"
)

// Guard remembers a producer's last marker, so that records cannot begin a transaction that has ended while its
// coordinator was asked about it. Nobody would end it again (KIP-890).
type Guard int64

// noMarker is the place of the last marker of a producer that has none.
const noMarker = -1

func guard(marker int64) Guard { return Guard(marker + 2) }

// holds reports whether the producer's last marker is still the same.
func (g Guard) holds(marker int64) bool { return g == 0 || g == guard(marker) }

// Ended is a transaction that was committed or aborted.
type Ended struct {
	// Start and Marker are the offsets of its first record and its marker.
	Start, Marker int64
}

// Aborted is an aborted transaction.
type Aborted struct {
	// Producer is the producer's id. Start and Marker are the offsets of the first record and the marker.
	Producer, Start, Marker int64
	// Stable is an offset before which no transaction began that ended later.
	Stable int64
}

// EndingIn returns the transactions of a sorted list whose markers are from offset from up to offset to.
func EndingIn(list []Aborted, from, to int64) []Aborted {
	list = list[sort.Search(len(list), func(i int) bool { return list[i].Marker >= from }):]
	return slices.Clip(list[:sort.Search(len(list), func(i int) bool { return list[i].Marker >= to })])
}

// LongestOf returns the greatest distance between the first offset and the marker of transactions.
func LongestOf(list []Aborted) (longest int64) {
	for _, t := range list {
		longest = max(longest, t.Marker-t.Start)
	}
	return min(longest, math.MaxInt64/2)
}

// Transaction reports whether a producer in the heap has an open transaction in that epoch, and returns the guard for its
// next one.
func (s *Table) Transaction(id int64, epoch int16) (open bool, g Guard) {
	p := s.m[id]
	if p == nil {
		return false, guard(noMarker)
	}
	return p.TxnStart >= 0 && p.Epoch == epoch, guard(p.LastMarker)
}

// OpenTransaction is a transaction that has records in a log, and no marker yet.
type OpenTransaction struct {
	Producer int64
	Epoch    int16
	// Coordinator is the epoch of the coordinator that ended the producer's last transaction in this log, or -1.
	Coordinator int32
	// First is the offset of its first record, and LastTime the time of its latest batch in milliseconds.
	First, LastTime int64
	// Idle is the guard of a marker that must not end the transaction if it has got more records in the meantime.
	Idle Guard
}

// OpenTransactions returns the transactions that have not ended, oldest first.
func (s *Table) OpenTransactions() (list []OpenTransaction) {
	for _, t := range s.open {
		list = append(list, t.p.openTransaction())
	}
	return list
}

func (p *Producer) openTransaction() OpenTransaction {
	return OpenTransaction{p.ID, p.Epoch, p.Coordinator, p.TxnStart, p.LastTime, p.idle()}
}

// idle is the guard for as long as the producer writes nothing.
func (p *Producer) idle() Guard {
	last := p.TxnStart
	if p.N > 0 {
		last = max(last, p.Batches[p.N-1].Offset)
	}
	return guard(last)
}

// ParseMarker returns the type and the coordinator's epoch of a marker.
func ParseMarker(b record.Batch) (t record.ControlType, epoch int32, ok bool) {
	it := b.Iter(nil, 0)
	defer it.Close()
	var r record.Record
	if !it.Next(&r) {
		return 0, 0, false
	}
	t, err := record.ParseControl(r.Key)
	if err != nil || t > record.ControlCommit {
		return 0, 0, false
	}
	epoch, err = record.ParseEndTxn(r.Value)
	return t, epoch, err == nil
}

// OpenTransaction returns a producer's transaction that has not ended, if it has one.
func (s *Table) OpenTransaction(id int64) (OpenTransaction, bool) {
	p := s.m[id]
	if p == nil || p.TxnStart < 0 {
		return OpenTransaction{}, false
	}
	return p.openTransaction(), true
}

// OpenStates returns the states of the producers with an open transaction, oldest transaction first.
func (s *Table) OpenStates() (states []State) {
	for _, t := range s.open {
		states = append(states, t.p.State())
	}
	return states
}

// TakeEnded returns the transactions that have ended since the last call, and the aborted ones among them. Both lists are valid
// until the next Apply.
func (s *Table) TakeEnded() (ended []Ended, aborted []Aborted) {
	ended, aborted = s.ended, s.aborted
	s.ended, s.aborted = ended[:0], aborted[:0]
	return ended, aborted
}

// FreeEnded drops the lists of TakeEnded, which the replay of a long log may have made large.
func (s *Table) FreeEnded() { s.ended, s.aborted = nil, nil }
