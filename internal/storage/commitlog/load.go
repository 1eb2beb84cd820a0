package commitlog

import (
	"sync/atomic"
	"time"
)

// Load is what a directory has asked of its disks since it was opened. All fields only grow, so the difference of two
// describes the time between them.
type Load struct {
	// Commits counts the fsyncs that acknowledgements have waited for. CommitBytes is what they have made durable, and
	// CommitTime how long they took together.
	Commits, CommitBytes int64
	CommitTime           time.Duration

	// Appended is the bytes of all appends, and Shared those of the write-ahead log, which are written a second time.
	Appended, Shared int64

	// Saturated is how long a disk has held producers up: commits waited in its queue, or appends waited for room.
	Saturated time.Duration
}

// loadCounters are the sources of Load.
type loadCounters struct {
	commits, commitBytes, commitTime, appended, shared atomic.Int64
}

// Load returns what the directory has asked of its disks. It allocates nothing.
func (d *Dir) Load() Load {
	c := &d.load
	return Load{
		Commits:     c.commits.Load(),
		CommitBytes: c.commitBytes.Load(),
		CommitTime:  time.Duration(c.commitTime.Load()),
		Appended:    c.appended.Load(),
		Shared:      c.shared.Load(),
	}
}

// committed counts an fsync that an acknowledgement has waited for.
func (c *loadCounters) committed(bytes int64, took time.Duration) {
	c.commits.Add(1)
	c.commitBytes.Add(bytes)
	c.commitTime.Add(int64(took))
}
