package replica

import (
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// A replica that is far behind gets its records by the megabyte, often from the leader's disk. No acknowledgement waits for
// them, so they must not delay the records that one does wait for. Such replicas have fetchers of their own, which write in
// the background of the disk.

// catchesUp reports whether the partition needs such a fetcher. One in the ISR never does, because producers wait for it.
func (p *Partition) catchesUp() bool { return p.behind.Load() && !p.inSync(p.self) }

// noteLag looks at how far a partition is behind after a response was applied, and gives it the fetcher that suits that.
//
// It does not wait for the ISR to change. The leader lets producers wait for a replica as soon as it proposes to add it, and
// this broker learns of that later.
func (f *fetcher) noteLag(c *copied, d *wire.FetchResponsePartitionData) {
	p := c.partition
	large := len(d.Records) >= f.r.opt.PartitionBytes/2
	if !large && !p.behind.Load() {
		return
	}

	lag := d.HighWatermark - p.Log().Bounds().End
	if large {
		c.losing = c.lag > 0 && lag >= c.lag
		c.lag = lag
	}

	if behind := lag > 0; p.behind.Load() != behind {
		f.writeOut(c) // or the next fetcher would sync all of it at once
		p.behind.Store(behind)
		f.r.assign(p)
	}
}

// writeOut hands what a partition has received to the disk, if that is work for the background. A replica that loses ground
// would stay out of sync for good, so it may slow producers down.
func (f *fetcher) writeOut(c *copied) {
	switch {
	case !f.behind || !f.durable:
	case c.losing:
		c.partition.Log().WriteOut(iosched.Overdue)
	default:
		c.partition.Log().WriteOut(iosched.CatchUp)
	}
}
