package share

import (
	"maps"
	"slices"
	"time"
)

// maxWindow limits the offsets between a partition's start and end. The coordinator counts the finished ones in 32 bits.
const maxWindow = 1 << 30

// waits reports whether records of the group can wait for long: for their delay, or for their turn. They must not stop the
// others then.
func (o *Options) waits() bool { return o.Delay > 0 || o.Ordered }

// counts returns how many records members hold, and how many others are not done.
func (p *Partition) counts() (held, waiting int) {
	for i := range p.runs {
		switch r := &p.runs[i]; {
		case r.state == Acquired:
			held += r.len()
		case !r.done():
			waiting += r.len()
		}
	}
	return held, waiting
}

// room returns how many more records members may hold, and how many may be looked at for the first time. As in Kafka, a
// group in which nothing waits counts all records after the start offset against its locks, and then has no other limit.
func (p *Partition) room(o *Options) (locks, fresh int) {
	if !o.waits() {
		return maxWindow, o.MaxLocks - p.InFlight()
	}

	held, waiting := p.counts()
	fresh = maxWindow - p.InFlight()
	if o.Ordered || waiting >= o.MaxWaiting { // without an order, new records go straight to a member
		fresh = min(fresh, o.MaxWaiting-waiting)
	}
	return o.MaxLocks - held, fresh
}

// Waiting returns how many records wait for their delay, their turn or a member. full says that none of them can be
// delivered now, and that they keep later records from it.
func (p *Partition) Waiting(now time.Time, o *Options) (records int, full bool) {
	_, records = p.counts()
	_, fresh := p.room(o)
	_, flows := p.Next(now, o)
	return records, o.waits() && fresh <= 0 && !flows
}

// holdBack starts the delay of records that were delivered and are available again.
func (p *Partition) holdBack(r *run, now time.Time, o *Options) {
	if r.state != Available {
		return
	}

	r.until = o.due(r, now)
	if !r.until.IsZero() {
		p.expect(r.until)
	}
}

// due returns when records whose delivery ends now are available again, or zero for at once.
func (o *Options) due(r *run, now time.Time) time.Time {
	if r.deliveries == 0 || o.Delay <= 0 {
		return time.Time{}
	}

	// Up to a fifth is added, so that records which failed together do not all return together.
	delay := o.shortestDelay(r.deliveries)
	scattered := (uint64(r.first) + uint64(now.UnixNano())) * 0x9e3779b97f4a7c15
	jitter := delay / 5 / 1024 * time.Duration(scattered>>54)

	return now.Add(min(delay+jitter, o.MaxDelay))
}

// shortestDelay returns the delay after some deliveries, without its jitter. At the limit it leaves room for that.
func (o *Options) shortestDelay(deliveries int16) time.Duration {
	return max(min(o.Delay<<min(max(deliveries, 1)-1, 20), o.MaxDelay/6*5), o.Delay)
}

func (o *Options) longestDelay(deliveries int16) time.Duration {
	return min(o.shortestDelay(deliveries)/5*6, o.MaxDelay)
}

// absorb makes a finished run cover another one. It keeps the greater state and count, so that the coordinator takes it for
// the later word on all the records.
func (r *run) absorb(o *run) {
	r.first, r.last = min(r.first, o.first), max(r.last, o.last)
	r.state, r.deliveries = max(r.state, o.state), max(r.deliveries, o.deliveries)
}

// forgetKeys drops the keys of finished records, once there are enough of them to be worth the search.
func (p *Partition) forgetKeys() {
	if len(p.keys) == 0 {
		return
	}
	if held, waiting := p.counts(); len(p.keys) <= 2*(held+waiting) {
		return
	}

	maps.DeleteFunc(p.keys, func(at int64, _ uint64) bool {
		i, found := slices.BinarySearchFunc(p.runs, at, run.compare)
		return !found || p.runs[i].done()
	})
}
