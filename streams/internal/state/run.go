package state

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
)

const (
	// runFormat is the first byte of a run's description, and also stands for the format of its records.
	runFormat = 1

	// An index numbers its records in 16 bits.
	minRunRecords = 256
	maxRunRecords = 4096
	// indexedRecordBytes is about what an index takes for a record.
	indexedRecordBytes = 24
)

// run is a range of a run file.
type run struct {
	file           uint64
	start, end     int64
	records        int
	oldest, newest int64 // the times of its records

	// No earlier run is newer than newestSoFar, and no later one is older than oldestFromHere. Both include this run.
	newestSoFar, oldestFromHere int64

	index   *runIndex // nil if it was evicted
	loads   int       // how often the index was built from the file
	lastUse int64     // see indexCache.clock
}

// parseRun reads a run's description. The key has no prefix.
func parseRun(key, value []byte) (*run, error) {
	if len(key) != 16 || len(value) != 27 || value[0] != runFormat {
		return nil, fmt.Errorf("run %x has an unknown format", key)
	}

	return &run{
		file:    binary.BigEndian.Uint64(key),
		start:   int64(binary.BigEndian.Uint64(key[8:])),
		end:     int64(binary.BigEndian.Uint64(value[1:])),
		records: int(binary.BigEndian.Uint16(value[9:])),
		oldest:  int64(binary.BigEndian.Uint64(value[11:])),
		newest:  int64(binary.BigEndian.Uint64(value[19:])),
	}, nil
}

func (r *run) key(prefix []byte) []byte {
	key := binary.BigEndian.AppendUint64(slices.Clip(prefix), r.file)
	return binary.BigEndian.AppendUint64(key, uint64(r.start))
}

func (r *run) description() []byte {
	value := binary.BigEndian.AppendUint64([]byte{runFormat}, uint64(r.end))
	value = binary.BigEndian.AppendUint16(value, uint16(r.records))
	value = binary.BigEndian.AppendUint64(value, uint64(r.oldest))
	return binary.BigEndian.AppendUint64(value, uint64(r.newest))
}

func (r *run) overlaps(first, last int64) bool { return r.oldest <= last && r.newest >= first }

// match is a record that probably has the key of a lookup.
type match struct {
	time     int64
	sequence uint32
	size     uint32
	file     uint64
	offset   int64
}

// appendMatches appends the records with the hash of a key and a time from first to last. The run must have its index.
func (r *run) appendMatches(matches []match, hash uint64, first, last int64) []match {
	x := r.index
	for n := int(x.heads[x.bucket(hash)]); n > 0; n = int(x.links[n-1].previous) {
		if x.links[n-1].tag != tagOf(hash) {
			continue
		}
		e := x.entries[n-1]
		if e.time < first || e.time > last {
			continue
		}

		end := uint32(r.end - r.start)
		if n < len(x.entries) {
			end = x.entries[n].offset
		}
		matches = append(matches, match{e.time, e.sequence, end - e.offset, r.file, r.start + int64(e.offset)})
	}
	return matches
}

// runIndex is a hash table of a run's records. It numbers them from 1, and chains those in the same bucket.
type runIndex struct {
	heads   []uint16 // the last record of each bucket, or 0
	links   []indexLink
	entries []indexEntry
}

type indexLink struct{ tag, previous uint16 }

type indexEntry struct {
	time     int64
	sequence uint32
	offset   uint32 // from the start of the run
}

func newRunIndex(records int) *runIndex {
	return &runIndex{heads: make([]uint16, 1<<bits.Len(uint(records-1)))}
}

// reserve gives an empty index room for some records.
func (x *runIndex) reserve(records int) {
	x.links = make([]indexLink, 0, records)
	x.entries = make([]indexEntry, 0, records)
}

func (x *runIndex) add(hash uint64, r JoinRecord, offset int64) {
	head := &x.heads[x.bucket(hash)]
	x.links = append(x.links, indexLink{tagOf(hash), *head})
	x.entries = append(x.entries, indexEntry{r.Time, r.Sequence, uint32(offset)})
	*head = uint16(len(x.entries))
}

func (x *runIndex) bucket(hash uint64) uint64 { return hash & uint64(len(x.heads)-1) }

func (x *runIndex) size() int { return 2*len(x.heads) + 4*cap(x.links) + 16*cap(x.entries) }

func tagOf(hash uint64) uint16 { return uint16(hash >> 48) }
