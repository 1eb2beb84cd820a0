package equality

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client/records"
)

// partition is the comparison of one partition. One goroutine at a time works on it.
type partition struct {
	comparison *comparison
	*rules
	// source ends where the log ended at the start. copy is the log in the other cluster, as it was last seen.
	source, copy records.Span
	// grown says that producers have written to the source since the start.
	grown    bool
	restarts int

	state string
	progress
}

// progress is what the comparison of a partition has found so far.
type progress struct {
	tally
	// at has the next offsets to compare, and began has those at which the last step began.
	at, began position
	// aligned says that the offsets of at belong to the same record.
	aligned bool
	awaited awaited

	reason        string
	first, second *Range // in the source and in the other cluster
}

// position is an offset in the source, and one in the other cluster.
type position struct{ source, copy int64 }

// compare continues where the last call has stopped, and sets the state.
func (p *partition) compare(ctx context.Context) error {
	// Records that were deleted meanwhile may have been the next ones of either side.
	if p.source.Start > p.at.source || p.copy.Start > p.at.copy {
		p.at = position{max(p.at.source, p.source.Start), max(p.at.copy, p.copy.Start)}
		p.aligned = false
		p.first = nil
	}

	if p.compacted {
		p.began = position{p.source.Start, p.copy.Start}
		return p.compareKeys(ctx)
	}
	p.began = p.at
	return p.compareSequence(ctx)
}

// reconsider revises the state after both logs were located again. It reports whether the partition must be compared again.
func (p *partition) reconsider() bool {
	lostRecords := p.source.Start > p.began.source || p.copy.Start > p.began.copy
	switch {
	case p.state == Ahead && p.grown: // those are copies of the newer records
		p.state = equal
	case p.state != Behind && lostRecords && p.restarts < maxRestarts:
		p.restarts++
		p.state = Behind
		p.progress = progress{}
		return true
	}
	return false
}

// matches reports whether a record of the other cluster is a copy of one of the source. A topic may give copies the time of
// their arrival.
func (p *partition) matches(original, copied digest) bool {
	if p.exact {
		return original.content == copied.content && original.offset == copied.offset && original.time == copied.time
	}
	return original.content == copied.content && (original.time == copied.time || copied.appended || original.time < 0)
}

// mismatch says why matches has refused two records.
func mismatch(original, copied digest, exact bool) string {
	switch {
	case original.content != copied.content && exact && copied.offset > original.offset:
		return fmt.Sprintf("offset %d is missing there", original.offset)
	case original.content != copied.content:
		return fmt.Sprintf("offset %d has another key, value or header than offset %d there", original.offset, copied.offset)
	case exact && original.offset != copied.offset:
		return fmt.Sprintf("the record at offset %d has offset %d there", original.offset, copied.offset)
	}
	return fmt.Sprintf("offset %d has another timestamp there", original.offset)
}

// found sets the state and its explanation.
func (p *partition) found(state string, first, second *Range, format string, args ...any) {
	p.state = state
	p.reason = fmt.Sprintf(format, args...)
	p.first, p.second = first, second
}

func (p *partition) difference() Difference {
	d := Difference{
		Topic:      p.source.Topic,
		Partition:  p.source.Partition,
		State:      p.state,
		Reason:     p.reason,
		Same:       p.same,
		Range:      p.first,
		RangeThere: p.second,
	}
	if p.missing {
		d.Reason = "the topic does not exist there"
	}
	return d
}

// rest returns the part of a span from an offset on.
func rest(span records.Span, offset int64) records.Span {
	span.Start = min(offset, span.End)
	return span
}
