// Package shift translates between the offsets of a partition and those of a copy that has only its committed records.
package shift

import (
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
)

const (
	// perRecord is how many shifts a record of the stored state holds.
	perRecord = 256
	// keptRecords limits the records before the copy's end, so a group can be about 16,000 transactions behind.
	keptRecords = 64
)

// Pair is an offset of the copy, and the offset of the original that it stands for.
type Pair = [2]int64

// Map is the shifts of one partition.
type Map struct {
	// base is where the copying began.
	base    Pair
	records []*mirrors.Shifts
}

// Of returns the map of a partition whose topic has a Producer.
func Of(m *mirrors.Stored, id mirrors.PartitionID) Map {
	return Map{Base(m.Topics[id.Topic].Producer, id.Index), m.Shifts(id)}
}

// Base returns where the copying of a partition began.
func Base(p *mirrors.Producer, partition int32) Pair {
	if int(partition) >= len(p.Starts) {
		return Pair{}
	}
	return Pair{p.Starts[partition], p.From[partition]}
}

// Original returns the offset from which the original has what follows an offset of the copy. It reports false if the shifts of
// that time are no longer kept.
func (m Map) Original(offset int64) (int64, bool) {
	at, _, ok := m.find(0, offset)
	return max(at[1]+offset-at[0], 0), ok
}

// Copy returns the offset that the first record from an offset of the original has in the copy. The original must be copied that
// far. It reports false as Original does.
func (m Map) Copy(offset int64) (int64, bool) {
	at, next, ok := m.find(1, offset)
	translated := max(at[0]+offset-at[1], 0)
	if next != nil {
		translated = min(translated, next[0]) // the offset lies in what was left out
	}
	return translated, ok
}

// find returns the last shift that is not after an offset on one side, and the one that follows it, if any.
func (m Map) find(side int, offset int64) (at Pair, next *Pair, ok bool) {
	r := sort.Search(len(m.records), func(i int) bool { return m.records[i].Pairs[0][side] > offset })
	if r < len(m.records) {
		next = &m.records[r].Pairs[0]
	}
	if r == 0 {
		pruned := next != nil && next[0] > m.base[0] // otherwise the first record begins at the base
		return m.base, next, !pruned || offset < m.base[side]
	}

	pairs := m.records[r-1].Pairs
	i := sort.Search(len(pairs), func(i int) bool { return pairs[i][side] > offset })
	if i < len(pairs) {
		next = &pairs[i]
	}
	return pairs[i-1], next, true
}

// Run collects the shifts of records that are about to be copied.
type Run struct {
	pairs []Pair
	end   int64
}

// Begin returns a run that begins at the copy's end.
func Begin(end, original int64) *Run { return &Run{pairs: []Pair{{end, original}}, end: end} }

// End returns the copy's end after the run.
func (r *Run) End() int64 { return r.end }

// Add adds the record that the original has at an offset.
func (r *Run) Add(original int64) {
	r.Reach(original)
	r.end++
}

// Reach notes that the original has nothing more to copy before an offset.
func (r *Run) Reach(original int64) { r.pairs = add(r.pairs, Pair{r.end, original}) }

// Records returns what stores a run in the stored state, and deletes the oldest shifts.
func (r *Run) Records(m *mirrors.Stored, id mirrors.PartitionID) (records []statelog.Record) {
	put, drop := Of(m, id).with(r)
	for _, first := range drop {
		records = append(records, m.PutShifts(id, first, nil))
	}
	for _, pairs := range put {
		records = append(records, m.PutShifts(id, pairs[0][0], &mirrors.Shifts{Round: m.Topics[id.Topic].Round, Pairs: pairs}))
	}
	return records
}

// with returns the records to write for a run, and before that the first offsets of those to delete.
func (m Map) with(r *Run) (put [][]Pair, drop []int64) {
	first := sort.Search(len(m.records), func(i int) bool { return m.records[i].Pairs[0][0] > r.pairs[0][0] })
	if _, known := m.Original(r.pairs[0][0]); !known {
		return nil, nil // another instance is far ahead
	}
	first = max(first-1, 0)

	var old []Pair
	for _, record := range m.records[first:] {
		old = append(old, record.Pairs...)
		drop = append(drop, record.Pairs[0][0])
	}
	if len(old) == 0 {
		old = []Pair{m.base}
	}

	merged := r.mergeInto(old)
	if slices.Equal(merged, old) {
		return nil, nil
	}

	put = slices.Collect(slices.Chunk(merged, perRecord))
	drop = slices.DeleteFunc(drop, func(offset int64) bool {
		return slices.ContainsFunc(put, func(pairs []Pair) bool { return pairs[0][0] == offset })
	})
	for _, record := range m.records[:max(first-keptRecords, 0)] {
		drop = append(drop, record.Pairs[0][0])
	}
	return put, drop
}

// mergeInto replaces the shifts within the run. Later ones stay, because an instance that is ahead may have used them. One that
// was stored but never used is replaced when a run reaches it.
func (r *Run) mergeInto(old []Pair) (merged []Pair) {
	for _, p := range old {
		if p[0] < r.pairs[0][0] {
			merged = append(merged, p)
		}
	}

	for _, p := range r.pairs {
		merged = add(merged, p)
	}

	for _, p := range old {
		if last := merged[len(merged)-1]; p[0] >= r.end && p[1]-p[0] > last[1]-last[0] {
			merged = add(merged, p)
		}
	}
	return merged
}

// add appends a shift unless the last one implies it. It replaces one at the same offset of the copy.
func add(pairs []Pair, p Pair) []Pair {
	if len(pairs) == 0 {
		return append(pairs, p)
	}

	switch last := &pairs[len(pairs)-1]; {
	case last[0] == p[0]:
		last[1] = p[1]
	case last[1]-last[0] != p[1]-p[0]:
		pairs = append(pairs, p)
	}
	return pairs
}
