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
	checksum uint32
	// counts and sizes are by partition, with -1 for records that name none.
	counts, sizes map[int32]int64
	bytes         int64 // of keys and values
	largest       int64 // an upper bound for a batch of one record
	// oldest and newest are zero if no record has a timestamp.
	oldest, newest time.Time
	keyless        bool // a record has no key

	// firsts and ends have the offsets of each partition's first record, and after its last.
	firsts, ends map[int32]int64
	// misplaced says why the records cannot keep their offsets, or is empty.
	misplaced string
}

func (s *summary) add(r *records.JSONRecord) {
	// The bytes that a log needs besides keys, values and headers, at most.
	const batchOverhead, recordOverhead, headerOverhead = 128, 16, 10

	size := int64(len(r.Key) + len(r.Value))
	s.records++
	s.bytes += size
	s.checksum += records.Checksum(&r.Record)
	s.keyless = s.keyless || r.Key == nil

	for _, h := range r.Headers {
		size += int64(headerOverhead + len(h.Key) + len(h.Value))
	}
	s.largest = max(s.largest, batchOverhead+size)

	partition := int32(-1)
	if r.HasPartition {
		partition = r.Partition
	}
	if s.counts == nil {
		s.counts, s.sizes = map[int32]int64{}, map[int32]int64{}
	}
	s.counts[partition]++
	s.sizes[partition] += recordOverhead + size
	s.place(r)

	if !r.HasTime || r.Timestamp.UnixMilli() < 0 {
		return
	}
	if s.oldest.IsZero() || r.Timestamp.Before(s.oldest) {
		s.oldest = r.Timestamp
	}
	if r.Timestamp.After(s.newest) {
		s.newest = r.Timestamp
	}
}

// place notes a record's offset.
func (s *summary) place(r *records.JSONRecord) {
	if s.ends == nil {
		s.firsts, s.ends = map[int32]int64{}, map[int32]int64{}
	}

	switch end, seen := s.ends[r.Partition]; {
	case s.misplaced != "":
	case !r.HasPartition || !r.HasOffset || r.Partition < 0 || r.Offset < 0:
		s.misplaced = fmt.Sprintf("record %d of the input has no partition or no offset", s.records)
	case r.Offset < end:
		s.misplaced = fmt.Sprintf("record %d of the input has offset %d in partition %d, after offset %d",
			s.records, r.Offset, r.Partition, end-1)
	case !seen:
		s.firsts[r.Partition] = r.Offset
	}
	s.ends[r.Partition] = r.Offset + 1
}

// partitions returns how many partitions the records need.
func (s *summary) partitions() (n int32) {
	for p := range s.counts {
		n = max(n, p+1)
	}

	return n
}

// needs returns the smallest value of each limit with which a topic accepts and keeps all records.
func (s *summary) needs(now time.Time) map[string]int64 {
	needs := map[string]int64{keyMaxMessageBytes: s.largest}
	for _, size := range s.sizes {
		needs[keyRetentionBytes] = max(needs[keyRetentionBytes], size)
	}

	if !s.oldest.IsZero() {
		needs[keyRetentionMs] = now.Sub(s.oldest).Milliseconds()
		needs[keyMaxAhead] = s.newest.UnixMilli() - now.UnixMilli()
		needs[keyMaxBehind] = math.MaxInt64 // the records get older during the import
	}
	return needs
}
