package backups

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// mostRestarts is how often a transfer may begin anew, and still count as making progress below its earlier best.
const mostRestarts = 2

// stall measures for how long a transfer has made no progress.
type stall struct {
	since    time.Time
	best     int64 // bytes
	restarts int
}

// observe notes how many bytes are done, and returns the time since the last progress.
func (s *stall) observe(bytes int64, now time.Time) time.Duration {
	switch {
	case s.since.IsZero(), bytes > s.best:
		s.since = now
		s.best = bytes
	case bytes < s.best && s.restarts < mostRestarts:
		s.restarts++
		s.best = bytes
	}
	return now.Sub(s.since)
}

// describeProgress returns a text such as "1 GB of about 4 GB (25%)".
func describeProgress(p points.Progress) string {
	if p.Total <= p.Bytes {
		return humanize.Bytes(p.Bytes)
	}
	return fmt.Sprintf("%s of about %s (%d%%)", humanize.Bytes(p.Bytes), humanize.Bytes(p.Total), 100*p.Bytes/p.Total)
}

// Progress is told what takes time. It may be nil.
type Progress func(text string)

func (p Progress) show(format string, args ...any) {
	if p != nil {
		p(fmt.Sprintf(format, args...))
	}
}
