package api

import (
	"time"

	"github.com/klamm/klamm/internal/broker/share"
)

// shortestBusyWait is the least time that a fetch waits if its worker has all the jobs that it may have.
const shortestBusyWait = 5 * time.Millisecond

// prefetch returns how many more jobs of its group's queue a worker may get, or -1 if it gets what it asks for.
func (f *shareCall) prefetch(now time.Time) int {
	if f.want.Exact || !f.worker.Leases(&f.settings) {
		return -1
	}

	var held share.Prefetched
	for partition := range f.parts.holding {
		before := held.Jobs
		partition.AddPrefetched(&held, f.worker)
		if held.Jobs == before {
			delete(f.parts.holding, partition)
		}
	}

	room := f.api.shares.Prefetch(f.worker, now, f.wait) - held.Jobs
	if room <= 0 || held.HasLastAttempt {
		f.endBy(now.Add(max(now.Sub(held.Latest)/4, shortestBusyWait)))
		return 0
	}
	return room
}

// remaining returns what is left of a limit from prefetch once the worker has got some jobs.
func (f *shareCall) remaining(prefetch int, got share.Acquisition) int {
	if got.Deliveries > 1 && got.Deliveries >= f.settings.MaxDeliveries {
		return 0
	}

	return max(prefetch-int(got.Last-got.First+1), 0)
}

// endBy shortens the wait for records. Some libraries fetch again as soon as they have handed out their jobs, and send the
// answers for those only after that fetch. Since only these answers make room, a full wait would add its time to every job.
// So a busy worker waits for a fraction of the time that its jobs have already taken.
func (f *shareCall) endBy(at time.Time) {
	if !at.Before(f.until) {
		return
	}

	f.until = at
	if len(f.acks) == 0 {
		f.deadline = at
	}
}

// wantOf returns what the request wants of one partition. left is how many records the response has room for, and prefetch is
// what remains of the result of prefetch.
func (f *shareCall) wantOf(now time.Time, p *sharePart, left, prefetch int) share.Want {
	want := f.want
	want.Records = left
	if !f.worker.Leases(&f.settings) || p.partition.Replica().Topic() != f.group {
		return want
	}

	want.Leased = true
	if prefetch >= 0 {
		want.Records, want.Exact = min(left, prefetch), true
	}
	if prefetch > 1 {
		want.Records = min(want.Records, p.partition.FairShare(now))
	}
	return want
}
