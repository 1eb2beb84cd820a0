// Package erasure has the erased records of a partition. It names them by their positions, and keys only by digests.
package erasure

import (
	"cmp"
	"slices"
)

// Record identifies a record of a partition. A truncation or a restore uses an offset again, but never in the same leader
// epoch.
type Record struct {
	Offset int64
	// Epoch is the partition leader epoch of the record's batch.
	Epoch int32
}

func compareRecords(a, b Record) int {
	return cmp.Or(cmp.Compare(a.Offset, b.Offset), cmp.Compare(a.Epoch, b.Epoch))
}

// Set is an immutable set of one partition's records. The zero value is empty.
type Set struct {
	records []Record // sorted, without duplicates
}

// NewSet returns the set of these records, which may have any order and duplicates.
func NewSet(records ...Record) Set {
	sorted := slices.Clone(records)
	slices.SortFunc(sorted, compareRecords)
	return Set{slices.Compact(sorted)}
}

// Empty reports whether the set has no records.
func (s Set) Empty() bool { return len(s.records) == 0 }

// Len returns the number of records.
func (s Set) Len() int { return len(s.records) }

// Records returns the records, sorted by offset. The caller must not change them.
func (s Set) Records() []Record { return s.records }

// Equal reports whether two sets have the same records.
func (s Set) Equal(other Set) bool { return slices.Equal(s.records, other.records) }

// Has reports whether the set has the record at this offset, in a batch of this leader epoch.
func (s Set) Has(offset int64, epoch int32) bool {
	_, found := slices.BinarySearchFunc(s.records, Record{offset, epoch}, compareRecords)
	return found
}

// Next returns the lowest offset in the set that is not below from.
func (s Set) Next(from int64) (offset int64, ok bool) {
	i := s.search(from)
	if i == len(s.records) {
		return 0, false
	}
	return s.records[i].Offset, true
}

// Overlaps reports whether the set has an offset from first to last, both included, in any epoch.
func (s Set) Overlaps(first, last int64) bool {
	offset, ok := s.Next(first)
	return ok && offset <= last
}

// Between returns the records with offsets from start up to, but without, end.
func (s Set) Between(start, end int64) Set {
	if end <= start {
		return Set{}
	}
	return Set{s.records[s.search(start):s.search(end)]}
}

// Union returns the records that are in either set.
func (s Set) Union(other Set) Set {
	switch {
	case other.Empty():
		return s
	case s.Empty():
		return other
	}
	return NewSet(slices.Concat(s.records, other.records)...)
}

// search returns the index of the first record whose offset is not below from.
func (s Set) search(from int64) int {
	i, _ := slices.BinarySearchFunc(s.records, from, func(r Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
	return i
}
