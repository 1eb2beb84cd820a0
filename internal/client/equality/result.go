package equality

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/humanize"
)

// The states of a partition.
const (
	Behind    = "behind"    // the other cluster lacks records at its end, which may still arrive
	Different = "different" // it has other records, or lacks some in between
	Ahead     = "ahead"     // it has more records at its end
	equal     = "equal"
)

// Result is what Compare has found.
type Result struct {
	// Differences are sorted by topic and partition. There are none if the other cluster has the same records.
	Differences []Difference
	// Partitions counts those that have records, and Records the records that are the same. A compacted topic counts its keys.
	Partitions int
	Records    int64
	// SameOffsets says that each of these records has the same offset in both clusters.
	SameOffsets bool
	// LeftOut are the topics that were not compared, because they belong to one cluster or to MirrorMaker.
	LeftOut []string
	// Warnings say what the result does not prove.
	Warnings []string
}

// Difference is a partition that is not the same in the other cluster.
type Difference struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Newest and There are the timestamps of the newest records. They are empty and nil without records.
	Newest string  `json:"newest"`
	There  *string `json:"there"`
	// State is Behind, Different or Ahead, and Reason explains it.
	State  string `json:"state"`
	Reason string `json:"reason"`
	// Same counts the records before the difference, or the keys that are the same.
	Same int64 `json:"same_records"`
	// Range and RangeThere are the first records that differ. Either is nil if that side has none.
	Range      *Range `json:"range"`
	RangeThere *Range `json:"range_there"`
}

// Range is some committed records of a partition. In a compacted topic, they are the last records of the keys that differ.
type Range struct {
	// First and Last are offsets.
	First   int64 `json:"first"`
	Last    int64 `json:"last"`
	Records int64 `json:"records"`
	// Checksum covers the keys, values, headers and timestamps.
	Checksum string `json:"checksum"`

	sum uint64
}

// String describes a range, which may be nil.
func (r *Range) String() string {
	if r == nil {
		return "-"
	}
	return fmt.Sprintf("%d-%d (%s)", r.First, r.Last, humanize.Count(r.Records, "record"))
}

// with returns a range, which may be nil, with one more record.
func (r *Range) with(d digest) *Range {
	if r == nil {
		r = &Range{First: d.offset, Last: d.offset}
	}

	r.First = min(r.First, d.offset)
	r.Last = max(r.Last, d.offset)
	r.Records++
	r.sum += d.content + uint64(d.time)
	r.Checksum = fmt.Sprintf("%016x", r.sum)
	return r
}

// tally counts what was found in a partition.
type tally struct {
	same int64
	// shifted and retimed count those among them that have another offset, and the time of their copy.
	shifted, retimed int64
	// expired counts the records that retention has deleted only in the other cluster.
	expired int64
}

func (t *tally) add(original, copied digest) {
	t.same++
	if original.offset != copied.offset {
		t.shifted++
	}
	if original.time != copied.time {
		t.retimed++
	}
}

func (c *comparison) result() *Result {
	r := &Result{SameOffsets: true, LeftOut: c.leftOut, Warnings: slices.Clone(c.notes), Differences: []Difference{}}
	for _, p := range c.partitions {
		r.Records += p.same
		r.SameOffsets = r.SameOffsets && p.shifted == 0
		if p.same+p.expired > 0 || p.state != equal {
			r.Partitions++
		}
		if p.state != equal {
			r.Differences = append(r.Differences, p.difference())
		}
	}
	slices.SortFunc(r.Differences, func(x, y Difference) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})

	warn := func(format, noun string, count func(*partition) int64) {
		var total int64
		var topics []string
		for _, p := range c.partitions {
			if n := count(p); n > 0 {
				total += n
				topics = append(topics, p.source.Topic)
			}
		}
		if total > 0 {
			slices.Sort(topics)
			r.Warnings = append(r.Warnings, fmt.Sprintf(format, humanize.Count(total, noun),
				humanize.List(slices.Compact(topics))))
		}
	}
	warn("retention has deleted %s of %s only in the other cluster", "old record", func(p *partition) int64 { return p.expired })
	warn("the other cluster has replaced the timestamps of %s of %s", "record", func(p *partition) int64 { return p.retimed })
	warn("open transactions hide %s of %s from the comparison", "offset", func(p *partition) int64 { return p.source.Held })
	return r
}
