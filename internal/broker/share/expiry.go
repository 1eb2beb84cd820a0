package share

import (
	"time"

	"github.com/klamm/klamm/internal/protocol/queue"
)

// TakeExpired returns how many jobs have expired since the last call.
func (p *Partition) TakeExpired() (jobs int64) {
	jobs, p.expired = p.expired, 0
	return jobs
}

// passExpired gives up on a span of expired jobs, as far as there is room for them to wait for their dead letters. It returns
// false if there was none for some. Later jobs must wait then, because a partition's runs have no holes.
func (a *acquisition) passExpired(last int64) bool {
	reached := min(last, max(a.horizon, a.end)-1)
	a.extend(reached, run{})
	a.expire(a.at, reached)

	a.at = max(a.at, reached+1)
	return reached == last
}

// expire gives up on the jobs from first to last that no worker holds. A job that is running stays with its worker. If that
// attempt fails, the job is read again before its next one, and expires then.
func (p *Partition) expire(first, last int64) {
	runs := p.between(first, last)
	for i := range runs {
		r := &runs[i]
		if r.state != Available {
			continue
		}

		r.state, r.phase = Archiving, queued
		r.until = time.Time{}
		r.reason = queue.ReasonExpired
		p.expired += int64(r.len())
	}
}
