// Package offsetmap records which offsets imported records had in their original topic, so that groups can follow them.
package offsetmap

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"
)

// Piece maps some records of one partition. It is stored as JSON, as docs/reference/format/export.md describes.
type Piece struct {
	// TopicID identifies the topic that received the records.
	TopicID string `json:"topic_id"`
	// Source and SourceID are the name and the id of the exported topic. They are empty if the export lacks them.
	Source   string `json:"source"`
	SourceID string `json:"source_id,omitempty"`
	// Repartitioned says that records have changed their partitions, so that no offset can be translated.
	Repartitioned bool  `json:"repartitioned,omitempty"`
	Partition     int32 `json:"partition"`
	// Runs has three varints for each run: the old and the new offset, each counted from the end of the previous run,
	// and the length. A transactional or compacted topic has millions of them.
	Runs []byte `json:"runs"`
}

// run is a sequence of records whose offsets are consecutive in both topics.
type run struct{ from, to, length int64 }

// runs returns the runs of a piece, up to the first that is incomplete.
func (p Piece) runs() iter.Seq[run] {
	return func(yield func(run) bool) {
		var r run
		for rest := p.Runs; ; {
			var numbers [3]int64
			for i := range numbers {
				number, size := binary.Varint(rest)
				if size <= 0 {
					return
				}
				numbers[i] = number
				rest = rest[size:]
			}

			r = run{from: r.from + r.length + numbers[0], to: r.to + r.length + numbers[1], length: numbers[2]}
			if !yield(r) {
				return
			}
		}
	}
}

// Map has the pieces of any number of imports.
type Map []Piece

// Filter returns the pieces for which keep returns true.
func (m Map) Filter(keep func(Piece) bool) Map {
	return slices.DeleteFunc(slices.Clone(m), func(p Piece) bool { return !keep(p) })
}

// Translate returns the new position of a group that was at an offset. It is the first imported record that it has
// not read, or else the one after the last. It is 0 if the partition has no imported records.
func (m Map) Translate(partition int32, offset int64) int64 {
	unread, end := int64(math.MaxInt64), int64(0)
	for r := range m.runs(partition) {
		end = max(end, r.to+r.length)
		if offset < r.from+r.length {
			unread = min(unread, r.to+max(offset-r.from, 0))
		}
	}

	return max(min(unread, end), 0)
}

// Find returns the new offset of the record that had an offset, if that record was imported.
func (m Map) Find(partition int32, offset int64) (int64, bool) {
	for r := range m.runs(partition) {
		if offset >= r.from && offset < r.from+r.length {
			return r.to + offset - r.from, true
		}
	}

	return 0, false
}

// Others returns how many of the new offsets from start up to end belong to no imported record.
func (m Map) Others(partition int32, start, end int64) int64 {
	others := end - start
	for r := range m.runs(partition) {
		others -= max(min(r.to+r.length, end)-max(r.to, start), 0)
	}

	return max(others, 0)
}

// Repartitioned reports whether records have changed their partitions.
func (m Map) Repartitioned() bool {
	return slices.ContainsFunc(m, func(p Piece) bool { return p.Repartitioned })
}

// Moved reports whether any record has a new offset.
func (m Map) Moved() bool { return m.hasRun(func(r run) bool { return r.from != r.to }) }

// BeginsLog reports whether an imported record is the first that its partition ever had.
func (m Map) BeginsLog() bool { return m.hasRun(func(r run) bool { return r.to == 0 }) }

func (m Map) hasRun(matches func(run) bool) bool {
	for _, p := range m {
		for r := range p.runs() {
			if matches(r) {
				return true
			}
		}
	}

	return false
}

func (m Map) runs(partition int32) iter.Seq[run] {
	return func(yield func(run) bool) {
		for _, p := range m.Filter(func(p Piece) bool { return p.Partition == partition }) {
			for r := range p.runs() {
				if !yield(r) {
					return
				}
			}
		}
	}
}
