package records

import (
	"context"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/process/budget"
)

// Order is the order in which Browse returns records. Within a partition, it always follows the offsets.
type Order int

// The orders of Browse.
const (
	Newest   Order = iota // backwards, merging the partitions by timestamp
	Oldest                // forwards, merging the partitions by timestamp
	ByOffset              // forwards, one partition after the other
)

const (
	// The offsets that Browse reads of a partition at a time grow by windowGrowth, up to maxWindow.
	windowGrowth = 16
	maxWindow    = 1 << 20
	// edgeOffsets is how close to the far edge of a window a record must be to tell the time of the records beyond it.
	edgeOffsets = 16
	// unknownRank is the frontier of a partition whose next record may come before all others.
	unknownRank = math.MaxInt64
)

// BrowseOptions configure Browse.
type BrowseOptions struct {
	Order Order
	// ReadOptions must have a Limit. Idle is called whenever the order of the next record is not known yet.
	ReadOptions
}

// Browse passes up to Limit selected records to each, in order. All spans must be bounded and belong to one topic, with at most one
// for each partition. To get the next page, pass rest to another call. Browse reads little beyond the records that it returns, so it
// finds the newest records of a large topic quickly. It always continues after deleted records, and reports them to Note.
func Browse(ctx context.Context, cl *client.Client, spans []Span, o BrowseOptions, each func(*kgo.Record) error) (rest []Span, err error) {
	ctx, account := budget.Scope(ctx)
	defer account.Close()

	NoteHeld(spans, o.Note)

	b := &browser{o: o, left: o.Limit, byIndex: map[int32]*lane{}, account: account}
	for _, s := range spans {
		s.Held = 0 // or each window would repeat the note
		l := &lane{unread: s}
		l.frontier.Store(unknownRank)
		if o.Order == ByOffset {
			l.frontier.Store(-int64(s.Partition))
		}
		b.lanes, b.byIndex[s.Partition] = append(b.lanes, l), l
	}
	window := min(max(4*o.Limit/int64(max(len(spans), 1)), 4), o.Limit)
	if o.Filter != nil {
		window *= windowGrowth
	}
	for ; ; window = min(window*windowGrowth, maxWindow) {
		blocking, err := b.merge(each)
		if err != nil || len(blocking) == 0 {
			return b.rest(), err
		}
		if o.Idle != nil {
			if err := o.Idle(); err != nil {
				return nil, err
			}
		}
		if err := b.read(ctx, cl, blocking, window); err != nil {
			return nil, err
		}
	}
}

// browser is one call of Browse.
type browser struct {
	o       BrowseOptions
	left    int64 // records until Limit
	lanes   []*lane
	byIndex map[int32]*lane
	account *budget.Account // for the records that the lanes have found
}

// lane is one partition.
type lane struct {
	unread Span
	window Span          // what is being read
	found  []*kgo.Record // selected records, the next one first
	// frontier is the highest rank that the unread records are assumed to have.
	frontier atomic.Int64
}

// rank is higher for the record that comes first.
func (b *browser) rank(r *kgo.Record) int64 {
	switch b.o.Order {
	case Newest:
		return r.Timestamp.UnixMilli()
	case Oldest:
		return -r.Timestamp.UnixMilli()
	}
	return -int64(r.Partition)
}

// merge passes on records as long as their order is certain. It returns the lanes that have to be read first, or none at the end.
func (b *browser) merge(each func(*kgo.Record) error) (blocking []*lane, err error) {
	for ; b.left > 0; b.left-- {
		var best *lane
		highest := int64(math.MinInt64)
		for _, l := range b.lanes {
			if len(l.found) > 0 && (best == nil || b.rank(l.found[0]) > highest) {
				best, highest = l, b.rank(l.found[0])
			}
		}
		for _, l := range b.lanes {
			if len(l.found) == 0 && l.unread.Start < l.unread.End && (best == nil || l.frontier.Load() > highest) {
				blocking = append(blocking, l)
			}
		}
		if b.o.Order == ByOffset && len(blocking) > 1 && b.o.Filter == nil {
			blocking = blocking[:1] // it probably has enough records
		}
		if len(blocking) > 0 || best == nil {
			return blocking, nil
		}
		if err := each(best.found[0]); err != nil {
			return nil, err
		}
		b.dropFirst(best)
	}
	return nil, nil
}

// read reads the next offsets of some lanes.
func (b *browser) read(ctx context.Context, cl *client.Client, lanes []*lane, size int64) error {
	backwards := b.o.Order == Newest
	windows := client.Map(lanes, func(l *lane) Span {
		if l.window = l.unread; backwards {
			l.window.Start = max(l.unread.Start, l.unread.End-size)
		} else {
			l.window.End, l.window.Most = min(l.unread.End, l.unread.Start+size), b.left
		}
		return l.window
	})
	o := b.o.ReadOptions
	o.Limit, o.Idle, o.Filter = 0, nil, b.filter
	o.SkipDeleted = true
	err := Read(ctx, cl, windows, o, func(r *kgo.Record) error {
		l := b.byIndex[r.Partition]
		if int64(len(l.found)) == b.left { // going backwards, the last ones count
			b.dropFirst(l)
		}
		if err := b.account.Charge("a page of records", Size(r)); err != nil {
			return err
		}
		l.found = append(l.found, Detach(r))
		return nil
	})
	for _, l := range lanes {
		full := int64(len(l.found)) == b.left
		switch {
		case backwards && full:
			l.unread.End = l.found[0].Offset
		case backwards:
			l.unread.End = l.window.Start
		case full:
			l.unread.Start = l.found[len(l.found)-1].Offset + 1
		default:
			l.unread.Start = l.window.End
		}
		if backwards {
			slices.Reverse(l.found)
		}
	}
	return err
}

func (b *browser) dropFirst(l *lane) {
	b.account.Release(Size(l.found[0]))
	l.found[0] = nil
	l.found = l.found[1:]
}

// filter notes how far a lane has got in time, and applies the caller's filter.
func (b *browser) filter(r *kgo.Record) bool {
	l := b.byIndex[r.Partition]
	if b.o.Order == Newest && r.Offset < l.window.Start+edgeOffsets || b.o.Order == Oldest && r.Offset >= l.window.End-edgeOffsets {
		// A marker carries the commit's timestamp, which can differ widely from the records' timestamps.
		for old := l.frontier.Load(); !r.Attrs.IsControl() && b.rank(r) < old; old = l.frontier.Load() {
			l.frontier.CompareAndSwap(old, b.rank(r))
		}
	}
	return b.o.Filter == nil || b.o.Filter(r)
}

// rest returns what has not been passed on.
func (b *browser) rest() (spans []Span) {
	for _, l := range b.lanes {
		s := l.unread
		if len(l.found) > 0 && b.o.Order == Newest {
			s.End = l.found[0].Offset + 1
		} else if len(l.found) > 0 {
			s.Start = l.found[0].Offset
		}
		if s.Start < s.End {
			spans = append(spans, s)
		}
	}
	return spans
}

// Detach returns a copy of a record that does not keep its fetch response in memory.
func Detach(r *kgo.Record) *kgo.Record {
	copied := *r
	copied.Key, copied.Value, copied.Context = slices.Clone(r.Key), slices.Clone(r.Value), nil
	copied.Headers = client.Map(r.Headers, func(h kgo.RecordHeader) kgo.RecordHeader {
		return kgo.RecordHeader{Key: h.Key, Value: slices.Clone(h.Value)}
	})
	return &copied
}
