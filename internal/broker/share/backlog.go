package share

import (
	"time"

	"github.com/klamm/klamm/internal/protocol/queue"
)

// Backlog counts the records that were looked at and are not done.
func (p *Partition) Backlog(now time.Time) queue.Backlog {
	b := queue.Backlog{Next: p.end}
	for i := range p.runs {
		r := &p.runs[i]
		switch n := int64(r.len()); {
		case r.done():
		case r.state == Acquired:
			b.Running += n
		case r.state == Archiving:
			b.GivenUp += n
		case r.free(now):
			b.Waiting += n
		default:
			b.Delayed += n
		}
	}

	return b
}

// Dropped is some records that were delivered too often, in a group without a dead letter topic.
type Dropped struct {
	// Records is their number, and Last the offset of the latest.
	Records, Last int64
}

// TakeDropped returns what was dropped since the last call.
func (p *Partition) TakeDropped() (d Dropped) {
	d, p.dropped = p.dropped, Dropped{}
	return d
}
