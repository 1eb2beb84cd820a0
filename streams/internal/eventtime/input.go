package eventtime

import "math"

// UnknownEnd is the end of a partition until a broker has told it.
const UnknownEnd = math.MaxInt64

// maxArrivals limits what an input remembers about the arrival of its records. Beyond it, some count as having come later.
const maxArrivals = 4096

// Watermarks say how the event time of a source advances.
type Watermarks struct{ MaxOutOfOrder, IdleAfter int64 }

// Input is a partition that a task reads.
type Input struct {
	Topic string
	// Position is the next offset to process, or negative if that is not known yet.
	Position int64

	partition  int32
	rule       *rule
	watermarks Watermarks
	active     bool // it has watermarks
	lookups    []lookup

	fetched, end int64
	ended        bool // it has no more records in this run
	head         struct {
		offered      bool
		offset, time int64
	}

	time     int64 // the highest timestamp that was processed
	resumed  int64 // the same when the task started
	lastSeen int64 // the wall clock when a record was last processed
	idle     bool

	frontier  frontier
	arrivals  []arrival
	polledEnd int64

	// lacks is the time up to which updates may be missing, because they were merged or compacted. Records below gapEnd raise it.
	lacks, gapEnd int64
	// merged is the time up to which the task itself has merged updates.
	merged int64

	// The task's results can be older than the input's time: by the delays if operators hold them back, and by shift if user code
	// has given the latest result an earlier time than its record.
	innerDelay, outputDelay, shift int64
}

// arrival says that all records below an offset existed at a moment.
type arrival struct {
	end int64
	moment
}

// Fetched says that the caller has the records below next, and that the partition ends at end.
func (in *Input) Fetched(next, end int64) { in.fetched, in.end = next, end }

// Offer gives the offset and the time of the next record. An input with a fetched record must have offered it before Task.Next.
func (in *Input) Offer(offset, time int64) {
	in.head.offered = true
	in.head.offset = offset
	in.head.time = time
}

// Offered reports whether Offer was called for the next record.
func (in *Input) Offered() bool { return in.head.offered }

// Pass moves the input behind the record at an offset.
func (in *Input) Pass(offset int64) {
	in.head.offered = false
	in.Position = offset + 1
}

// NoteGapBelow says that compaction may have removed any record below an offset, also among those that were processed.
func (in *Input) NoteGapBelow(end int64) {
	in.gapEnd = end
	in.lacks = max(in.lacks, in.time)
}

// IsBehindGap reports whether a record that is still to come may have replaced one that compaction has removed. Lacks does not
// have its time then, so any update may be missing.
func (in *Input) IsBehindGap() bool { return in.Position < in.gapEnd }

// Lacks returns the time up to which the input may lack updates, because they were merged or compacted.
func (in *Input) Lacks() int64 { return in.lacks }

// Rewind continues at an offset, because the partition has lost the records from there on.
func (in *Input) Rewind(offset int64) {
	in.Position = offset
	in.Fetched(offset, UnknownEnd)
	in.frontier.queue = nil
	in.arrivals = nil
	in.polledEnd = 0
	in.gapEnd = min(in.gapEnd, offset)
}

// End says that the input has no more records in this run.
func (in *Input) End() {
	if in.ended {
		return
	}

	in.ended = true
	last := &polled{poll: never.poll, drained: true, idle: true, seen: NoTime, held: EndOfTime}
	last.complete = completion{never, EndOfTime, EndOfTime}
	in.frontier.queue = []proof{{offset: in.Position, time: NoTime, polled: last}}
}

// Lag returns how many offsets are known to follow.
func (in *Input) Lag() int64 {
	if in.end == UnknownEnd {
		return 0
	}
	return max(in.end-in.Position, 0)
}

func (in *Input) hasBacklog() bool { return in.head.offered || in.Position < max(in.fetched, in.end) }

// prove queues a proof, unless the input has ended.
func (in *Input) prove(p proof) {
	if !in.ended {
		in.frontier.add(p)
	}
}

// noteArrivals notes that the records known so far existed at a moment.
func (in *Input) noteArrivals(m moment) {
	next := arrival{max(in.fetched, in.polledEnd), m}
	if in.end != UnknownEnd {
		next.end = max(next.end, in.end)
	}

	// A long grace period need not be exact.
	switch n := len(in.arrivals); {
	case n > 0 && next.end <= in.arrivals[n-1].end:
	case n == maxArrivals, n > 1 && m.at-in.arrivals[n-2].at < in.rule.grace()/64:
		in.arrivals[n-1] = next
	default:
		in.arrivals = append(in.arrivals, next)
	}
}

// arrived returns a moment at which the next record existed, or never.
func (in *Input) arrived() moment {
	for len(in.arrivals) > 0 && in.arrivals[0].end <= in.head.offset {
		in.arrivals = in.arrivals[1:]
	}

	if len(in.arrivals) == 0 {
		return never
	}
	return in.arrivals[0].moment
}
