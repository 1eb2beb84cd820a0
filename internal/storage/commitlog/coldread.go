package commitlog

import (
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// readAhead is the unit in which cold parts of a segment are loaded, so that small reads do not use up a volume's operations.
const readAhead = 256 << 10

// coldReads brings parts of segments into the page cache before they are read or sent, when the device's scheduler allows it. The
// zero value leaves that to the kernel, which suits reads that hold a lock or delay a start.
type coldReads struct {
	device *iosched.Device
	class  iosched.Class
	waited time.Duration
}

// coldReads returns the reads of that class from the directory's device.
func (d *Dir) coldReads(class iosched.Class) coldReads {
	return coldReads{device: d.device, class: class}
}

// load waits until the page cache has the bytes between two positions of a segment with that size. It reports no errors,
// because the read that follows does.
func (c *coldReads) load(f disk.File, from, to, size int64) {
	if c.class == iosched.Foreground {
		return
	}
	file, ok := f.(disk.Loader)
	to = min(to, size)
	if !ok || file.Cached(from, to-from) {
		return
	}

	began := time.Now()
	from -= from % iosched.MinStep
	to = min(nextMultiple(to-1, readAhead), size)

	grant := c.device.Stream(c.class)
	for from < to {
		if next := min(nextMultiple(from, readAhead), to); file.Cached(from, next-from) {
			from = next
			continue
		}

		grant = grant.Next(to - from)
		file.Load(from, grant.Bytes)
		from += grant.Bytes
	}
	grant.Done()

	c.waited += time.Since(began)
}

// nextMultiple returns the least multiple of unit that is greater than n.
func nextMultiple(n, unit int64) int64 { return (n/unit + 1) * unit }
