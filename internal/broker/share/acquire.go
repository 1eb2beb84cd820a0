package share

import (
	"slices"
	"time"
)

// Want is what a member asks for.
type Want struct {
	// Member is the id of the member that asks.
	Member string
	// Records is how many records it wants. It gets whole batches of the log, and so perhaps more, unless Exact is set.
	Records int
	// Exact means that it gets at most Records (KIP-1206).
	Exact bool
	// BatchSize is the least number of records in an Acquisition, if that many follow each other.
	BatchSize int
	// Leased says that its locks on the jobs of a queue are extended while it lives.
	Leased bool
}

// Read is what was read from the log for a member: the batches between two offsets, First and Last included. Offsets
// without a batch hold nothing for the group, because they were compacted or belong to a control batch or an aborted
// transaction.
type Read struct {
	First, Last int64
	Batches     []Span
	// Keys are the records' keys. Only an ordered group needs them.
	Keys []Key
}

// Span is the offsets of one batch, or of a part of one.
type Span struct {
	First, Last int64
	// Expired says that they are jobs of a queue whose time to live has ended. No member gets them.
	Expired bool
}

// Key is what the key of a record hashes to; 0 means that it has none.
type Key struct {
	Offset int64
	Hash   uint64
}

// Acquisition is neighbouring records that a member has acquired with one answer.
type Acquisition struct {
	First, Last int64
	// Deliveries counts this delivery too.
	Deliveries int16
}

// Next returns where to read for a member. ok is false if nobody can get anything until something changes.
func (p *Partition) Next(now time.Time, o *Options) (offset int64, ok bool) {
	locks, fresh := p.room(o)
	if locks <= 0 {
		return p.end, false
	}

	if o.Ordered {
		p.turns(now, o, func(at int64, _ bool) bool {
			offset, ok = at, true
			return false
		})
		if ok {
			return offset, true
		}
	} else if i := slices.IndexFunc(p.runs, func(r run) bool { return r.free(now) }); i >= 0 {
		return p.runs[i].first, true
	}
	return p.end, fresh > 0
}

// Acquire gives a member what it can get of the records that were read.
func (p *Partition) Acquire(now time.Time, o *Options, w *Want, read *Read) []Acquisition {
	a := acquisition{Partition: p, now: now, o: o, w: w, at: max(read.First, p.start)}
	if a.at > p.end || read.Last < a.at {
		return nil
	}

	p.wide = p.wide || o.waits()
	locks, fresh := p.room(o)
	a.locks, a.horizon = locks, p.end+int64(fresh)
	if o.Ordered {
		a.ordered(read)
	} else {
		a.batches(read)
	}
	p.settle()
	return a.got
}

// acquisition is an Acquire under way.
type acquisition struct {
	*Partition
	now     time.Time
	o       *Options
	w       *Want
	at      int64 // where it has got to
	count   int
	locks   int   // how many records members could get when it began
	horizon int64 // where the records begin that there is no room for
	got     []Acquisition
	fresh   bool // the next record begins a batch of the log
}

// limit returns how many records the member may get. Without Exact, it also gets the rest of the last batch.
func (a *acquisition) limit() int { return min(a.w.Records, a.locks) }

// batches acquires the records of one batch after the other.
func (a *acquisition) batches(read *Read) {
	for _, b := range read.Batches {
		if b.Last < a.at {
			continue
		}
		a.skip(b.First - 1)
		if b.Expired {
			if !a.passExpired(b.Last) {
				return
			}
			continue
		}

		a.fresh = true
		if !a.batch(b.Last) {
			return
		}
	}
	a.skip(read.Last)
}

// batch acquires what is free up to the end of a batch. It returns false if the member should get no more.
func (a *acquisition) batch(last int64) bool {
	if a.count >= a.limit() {
		return false
	}
	if a.at < a.end {
		for i := a.cut(a.at); i < len(a.runs) && a.runs[i].first <= last; i++ {
			r := &a.runs[i]
			if !r.free(a.now) {
				continue
			}
			n := min(r.last, last) - r.first + 1
			if a.w.Exact {
				n = min(n, int64(a.limit()-a.count))
			}
			suspect := a.suspect(r, &n)
			if n == 0 {
				return false
			}
			a.cut(r.first + n)
			a.take(&a.runs[i])
			if suspect || a.w.Exact && a.count >= a.limit() {
				return false
			}
		}
	}
	if a.at = max(a.at, a.end); a.at > last {
		a.at = last + 1
		return true
	}
	room, whole := int(a.horizon-a.end), last
	if room <= 0 {
		return false
	}
	if a.w.Exact {
		last = min(last, a.at+int64(min(a.limit()-a.count, room))-1)
	}
	a.extend(last, run{})
	a.take(&a.runs[len(a.runs)-1])
	return last == whole
}

// suspect reports whether records have failed so often that one of them probably makes its whole delivery fail. It
// reduces how many the member gets at once, and the last attempt is made with a single record, so that the group gives
// up on the bad one alone.
func (a *acquisition) suspect(r *run, n *int64) bool {
	if r.deliveries < max(2, (a.o.MaxDeliveries+1)/2) && !a.goesAlone(r) {
		return false
	}
	switch {
	case a.count > 0:
		*n = 0
	case r.deliveries >= a.o.MaxDeliveries-1:
		*n = 1
	default:
		*n = min(*n, int64(r.len()+1)/2)
	}
	return true
}

// goesAlone reports whether a worker with leases must get nothing else with a run, because it is their last attempt. If one job
// ends its worker, all that the worker has prefetched fail with it, and would be dead without ever having run.
func (a *acquisition) goesAlone(r *run) bool {
	return a.w.Leased && r.deliveries > 0 && r.deliveries >= a.o.MaxDeliveries-1
}

// take gives the member a run.
func (a *acquisition) take(r *run) {
	r.state, r.until = Acquired, a.now.Add(a.o.Lock)
	r.hold = hold{member: a.w.Member}
	if a.o.Queue {
		r.acquired = a.now
	}
	if a.w.Leased && a.o.MaxRun > 0 {
		r.limit = a.now.Add(a.o.MaxRun)
	}

	r.deliveries++
	a.expect(r.until)
	a.count += r.len()
	a.at = r.last + 1
	if n := len(a.got); n > 0 {
		g := &a.got[n-1]
		whole := a.fresh && a.w.BatchSize > 0 && g.Last-g.First+1 >= int64(a.w.BatchSize)
		if g.Last+1 == r.first && g.Deliveries == r.deliveries && !whole {
			g.Last, a.fresh = r.last, false
			return
		}
	}
	a.got, a.fresh = append(a.got, Acquisition{r.first, r.last, r.deliveries}), false
}

// skip archives the offsets up to last, which hold nothing.
func (a *acquisition) skip(last int64) {
	if last < a.at {
		return
	}
	runs := a.between(a.at, last)
	for i := range runs {
		if r := &runs[i]; r.state == Available {
			r.state, r.until = Archived, time.Time{}
		}
	}
	a.extend(last, run{state: Archived})
	a.at = last + 1
}
