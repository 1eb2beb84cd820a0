package commitlog

import "time"

// A directory that nobody writes to rests: Dir.maintain then comes every restInterval instead of every second.
const (
	restInterval = 10 * time.Second
	// restAfter is how many rounds without a write come first. lookForFiles needs them.
	restAfter = 3
)

// The values of Dir.use.
const (
	used    int32 = iota // since the last round of maintain
	unused               // since that round
	resting              // and maintain has to be woken
)

// stir notes that there is work for the next round of maintain, and reports whether the directory was resting.
func (d *Dir) stir() (rested bool) {
	if d.use.Load() == used { // all logs share the cache line
		return false
	}

	rested = d.use.Swap(used) == resting
	if rested {
		d.poke()
	}
	return rested
}

// beginAppend ends a rest. Files may have been removed meanwhile, and no record may be acknowledged from those.
func (d *Dir) beginAppend() {
	if d.stir() && d.reachable() == nil {
		d.wal.Look()
	}
}

// rest reports whether the next round of maintain can wait for restInterval. idle counts the rounds without a write.
func (d *Dir) rest(idle *int) bool {
	if d.use.CompareAndSwap(used, unused) {
		*idle = 0
	}
	*idle++

	due := d.space.HasDeleted() || d.space.Full() || d.timed.Load() || d.watermarkMoved.Load() || d.opt.RetentionCheckInterval < restInterval
	return *idle > restAfter && !due && (d.use.CompareAndSwap(unused, resting) || d.use.Load() == resting)
}
