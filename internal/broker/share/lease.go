package share

import (
	"slices"
	"time"
)

// Why a job of a queue is dead, if its worker has not said so.
const (
	reasonExpired = "the worker did not answer before the job's lock expired"
	reasonTooLong = "the job ran for longer than the queue's max run"
	reasonLeft    = "the worker stopped or lost its connection"
)

// hold is a member's claim on some records. Only the jobs of a queue use more than its first field.
type hold struct {
	member   string
	acquired time.Time
	// limit is how far Extend may move the end of the lock. It is zero if the lock is fixed.
	limit time.Time
	// overdue says that the lock has ended, and that Extend has yet to decide on it.
	overdue bool
	// renewed says that the member has renewed the lock, and so has begun the jobs.
	renewed bool
	// named says that the coordinator is told who the member is.
	named bool
	// inherited says that an earlier leader has delivered the jobs, and that the member has not claimed them since. It may
	// never have got them, or may have dropped its answer with its session. So that delivery is no attempt.
	inherited bool
}

// Holder is what a broker knows of a member that holds jobs.
type Holder struct {
	// AliveUntil is when the member counts as dead, unless it sends another heartbeat.
	AliveUntil time.Time
	// Latest is its last acknowledgement in any partition.
	Latest Finished
}

// Finished describes the acknowledgement of some jobs, whatever their verdicts were.
type Finished struct {
	Jobs int
	// Acquired is when the member got the oldest of them, and At when it answered.
	Acquired, At time.Time
}

// TakeFinished returns what Acknowledge has finished of a queue since the last call.
func (p *Partition) TakeFinished() (f Finished) {
	f, p.finished = p.finished, Finished{}
	return f
}

// TakeLapsed returns how many jobs of a queue each member has lost to the end of a lock since the last call.
func (p *Partition) TakeLapsed() (lapsed map[string]int64) {
	lapsed, p.lapsed = p.lapsed, nil
	return lapsed
}

// NeedsHolders reports whether Overdue or TakeLapsed may return something.
func (p *Partition) NeedsHolders() bool { return p.overdue || len(p.lapsed) > 0 }

// Overdue returns the members whose locks have ended and wait for Extend. Until then they keep their jobs, for one more lock
// at most, so that an outage of the group's coordinator neither repeats running jobs nor strands those of a dead worker.
func (p *Partition) Overdue() (members []string) {
	for i := range p.runs {
		if r := &p.runs[i]; r.overdue && !r.settling && !slices.Contains(members, r.member) {
			members = append(members, r.member)
		}
	}

	p.overdue = len(members) > 0
	return members
}

// Extend decides on the overdue locks of some members, and reports whether it has released any jobs.
func (p *Partition) Extend(now time.Time, o *Options, holders map[string]Holder) (released bool) {
	for i := range p.runs {
		r := &p.runs[i]
		h, known := holders[r.member]
		if !r.overdue || r.settling || !known {
			continue
		}

		// A worker gets several jobs and does one after the other, so each that it finishes starts the time of the rest
		// again. Jobs that it got later do not count: a worker that goes on with those has hung on this one or has dropped
		// it, and would otherwise keep it for ever.
		if h.Latest.Jobs > 0 && !h.Latest.Acquired.After(r.acquired) {
			r.limit = later(r.limit, h.Latest.At.Add(o.MaxRun))
		}

		switch {
		case !h.AliveUntil.After(now):
			p.lapse(r, now, o, reasonExpired)
			released = true
		case !r.limit.After(now):
			p.lapse(r, now, o, reasonTooLong)
			released = true
		default:
			r.overdue = false
			r.until = earlier(h.AliveUntil, r.limit)
			p.expect(r.until)
			p.name(r, o)
		}
	}

	p.settle()
	return released
}

// Fix ends the extensions of a member's locks, because it has begun a new session. Libraries drop their answers for the
// records of an earlier one, so a living worker would keep such jobs without ever finishing them.
func (p *Partition) Fix(member string) {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && r.member == member && !r.overdue {
			r.limit = time.Time{}
		}
	}

	p.settle()
}

// Prefetched describes the jobs that a member holds and may not have begun.
type Prefetched struct {
	Jobs int
	// Latest is when it got the latest of them.
	Latest time.Time
	// HasLastAttempt says that one of them is dead if it fails. The member should get no other job that could make it fail.
	HasLastAttempt bool
}

// AddPrefetched adds a member's jobs in this partition to a sum.
func (p *Partition) AddPrefetched(sum *Prefetched, member string, o *Options) {
	for i := range p.runs {
		if r := &p.runs[i]; r.member == member && !r.settling && !r.renewed && !r.limit.IsZero() {
			sum.Jobs += r.len()
			sum.Latest = later(sum.Latest, r.acquired)
			sum.HasLastAttempt = sum.HasLastAttempt || r.deliveries > 1 && r.deliveries >= o.MaxDeliveries
		}
	}
}

// Holds reports whether a member holds any record.
func (p *Partition) Holds(member string) bool {
	return slices.ContainsFunc(p.runs, func(r run) bool { return r.state == Acquired && r.member == member })
}

// Running describes jobs that this leader has delivered, and that their holders have not answered.
type Running struct {
	Jobs int
	// Oldest is when the first of them was delivered.
	Oldest time.Time
}

// Running returns the running jobs of some members.
func (p *Partition) Running(of func(member string) bool) (sum Running) {
	for i := range p.runs {
		r := &p.runs[i]
		if r.state != Acquired || r.settling || r.inherited || !of(r.member) {
			continue
		}

		if sum.Jobs == 0 || r.acquired.Before(sum.Oldest) {
			sum.Oldest = r.acquired
		}
		sum.Jobs += r.len()
	}

	return sum
}

// Held returns how many records all members hold.
func (p *Partition) Held() int {
	held, _ := p.counts()
	return held
}

// NameHolders has the next write say who holds each job, so that the next leader keeps the jobs for these members.
func (p *Partition) NameHolders(o *Options) {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && !r.settling {
			p.name(r, o)
		}
	}

	p.settle()
}

// name has the holder of a run stored. That costs a write, so it is done only for jobs that turn out to be long, and before a
// planned change of the leader.
func (p *Partition) name(r *run, o *Options) {
	if o.Notes && !r.named {
		r.named = true
		r.phase = queued
	}
}

// renew starts a lock again at its holder's request.
func (p *Partition) renew(r *run, now time.Time, o *Options) {
	r.until = now.Add(o.Lock)
	p.expect(r.until)
	if !o.Queue {
		return
	}

	r.renewed = true
	r.overdue, r.inherited = false, false
	if !r.limit.IsZero() {
		r.limit = now.Add(o.MaxRun)
	}
	p.name(r, o)
}

// endLock handles a run whose lock has ended, and reports whether it has released it.
func (p *Partition) endLock(r *run, now time.Time, o *Options) (released bool) {
	if r.limit.IsZero() || r.overdue || o.MaxRun <= 0 {
		p.lapse(r, now, o, reasonExpired)
		return true
	}

	r.overdue, p.overdue = true, true
	r.until = now.Add(o.Lock)
	p.expect(r.until)
	return false
}

// lapse takes records from a member that has not answered in time.
func (p *Partition) lapse(r *run, now time.Time, o *Options, reason string) {
	if r.inherited {
		p.release(r, o, reason)
		return
	}

	if o.Queue {
		if p.lapsed == nil {
			p.lapsed = map[string]int64{}
		}
		p.lapsed[r.member] += int64(r.len())
	}

	p.release(r, o, reason)
	p.holdBack(r, now, o)
}

// noteFinished adds a run to what TakeFinished returns.
func (p *Partition) noteFinished(r *run, now time.Time) {
	if p.finished.Jobs == 0 || r.acquired.Before(p.finished.Acquired) {
		p.finished.Acquired = r.acquired
	}

	p.finished.Jobs += r.len()
	p.finished.At = now
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
