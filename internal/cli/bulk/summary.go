package bulk

import (
	"fmt"
	"math"
	"time"

	"github.com/klamm/klamm/internal/client/records"
)

// summary describes the records of an input.
type summary struct {
	records int64
	// checksum does not depend on the order of the records.
	checksum      uint32
	skipsChecksum bool
	// parts are by partition, with -1 for records that name none.
	parts    map[int32]*partSummary
	lastPart *partSummary // of the last record
	bytes    int64        // of keys and values
	largest  int64        // an upper bound for a batch of one record
	// oldest and newest are zero if no record has a timestamp.
	oldest, newest time.Time
	keyless        bool // a record has no key

	// misplaced says why the records cannot keep their offsets, or is empty.
	misplaced string
}

// partSummary describes the records of one partition.
type partSummary struct {
	partition   int32
	count, size int64
	// first and end are the offsets of the first record, and after the last. They count only if no record is misplaced.
	first, end int64
}

func (s *summary) add(r *records.JSONRecord) {
	// The bytes that a log needs besides keys, values and headers, at most.
	const batchOverhead, recordOverhead, headerOverhead = 128, 16, 10

	size := int64(len(r.Key) + len(r.Value))
	s.records++
	s.bytes += size
	s.keyless = s.keyless || r.Key == nil
	if !s.skipsChecksum {
		s.checksum += records.Checksum(&r.Record)
	}

	for _, h := range r.Headers {
		size += int64(headerOverhead + len(h.Key) + len(h.Value))
	}
	s.largest = max(s.largest, batchOverhead+size)

	part := s.partOf(r)
	part.count++
	part.size += recordOverhead + size
	s.place(r, part)

	if r.HasTime && r.Timestamp.UnixMilli() >= 0 {
		s.noteTime(r.Timestamp)
	}
}

func (s *summary) noteTime(t time.Time) {
	if s.oldest.IsZero() || t.Before(s.oldest) {
		s.oldest = t
	}
	if t.After(s.newest) {
		s.newest = t
	}
}

func (s *summary) partOf(r *records.JSONRecord) *partSummary {
	partition := int32(-1)
	if r.HasPartition {
		partition = r.Partition
	}
	if s.lastPart != nil && s.lastPart.partition == partition {
		return s.lastPart
	}

	if s.parts == nil {
		s.parts = map[int32]*partSummary{}
	}
	if s.parts[partition] == nil {
		s.parts[partition] = &partSummary{partition: partition, first: r.Offset}
	}

	s.lastPart = s.parts[partition]
	return s.lastPart
}

// place notes a record's offset.
func (s *summary) place(r *records.JSONRecord, part *partSummary) {
	switch {
	case s.misplaced != "":
	case !r.HasPartition || !r.HasOffset || r.Partition < 0 || r.Offset < 0:
		s.misplaced = fmt.Sprintf("record %d of the input has no partition or no offset", s.records)
	case r.Offset < part.end:
		s.misplaced = fmt.Sprintf("record %d of the input has offset %d in partition %d, after offset %d",
			s.records, r.Offset, r.Partition, part.end-1)
	}
	part.end = r.Offset + 1
}

// merge adds the records that follow. Afterwards, misplaced does not tell whether all can keep their offsets.
func (s *summary) merge(next *summary) {
	s.records += next.records
	s.checksum += next.checksum
	s.bytes += next.bytes
	s.largest = max(s.largest, next.largest)
	s.keyless = s.keyless || next.keyless
	if !next.oldest.IsZero() {
		s.noteTime(next.oldest)
		s.noteTime(next.newest)
	}

	for p, part := range next.parts {
		if before := s.parts[p]; before != nil {
			part.count += before.count
			part.size += before.size
			part.first = before.first
		}
		s.parts[p] = part
	}
	s.lastPart = nil
}

// offsets returns the offsets of each partition's first record, and after its last.
func (s *summary) offsets() (firsts, ends map[int32]int64) {
	firsts, ends = map[int32]int64{}, map[int32]int64{}
	for p, part := range s.parts {
		firsts[p] = part.first
		ends[p] = part.end
	}

	return firsts, ends
}

// partitions returns how many partitions the records need.
func (s *summary) partitions() (n int32) {
	for p := range s.parts {
		n = max(n, p+1)
	}

	return n
}

// needs returns the smallest value of each limit with which a topic accepts and keeps all records.
func (s *summary) needs(now time.Time) map[string]int64 {
	needs := map[string]int64{keyMaxMessageBytes: s.largest}
	for _, part := range s.parts {
		needs[keyRetentionBytes] = max(needs[keyRetentionBytes], part.size)
	}

	if !s.oldest.IsZero() {
		needs[keyRetentionMs] = now.Sub(s.oldest).Milliseconds()
		needs[keyMaxAhead] = s.newest.UnixMilli() - now.UnixMilli()
		needs[keyMaxBehind] = math.MaxInt64 // the records get older during the import
	}
	return needs
}
