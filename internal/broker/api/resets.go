package api

import (
	"strings"
	"time"
)

const (
	// A series of commits ends with a pause of seriesPause. Its first maxResets count as resets.
	seriesPause = 10 * time.Minute
	maxResets   = 10
	// maxSeries limits the groups that a connection remembers.
	maxSeries = 1000
)

// outsideCommits is the commits of a connection to groups that it is no member of. An operator resets offsets that way. But so
// does a consumer that assigns partitions to itself, every few seconds, and the protocol does not tell the two apart.
type outsideCommits struct {
	series  map[string]*commitSeries // by group
	isReset bool                     // the current call is one
}

type commitSeries struct {
	count int
	last  time.Time
}

// note notes the current call.
func (o *outsideCommits) note(group string, now time.Time) {
	s := o.series[group]
	if s == nil || now.Sub(s.last) > seriesPause {
		if o.series == nil || len(o.series) >= maxSeries {
			o.series = map[string]*commitSeries{}
		}
		s = new(commitSeries)
		o.series[strings.Clone(group)] = s
	}

	s.count++
	s.last = now
	o.isReset = s.count <= maxResets
}

// takeReset reports whether the current call counts as a reset, and forgets the call.
func (o *outsideCommits) takeReset() bool {
	isReset := o.isReset
	o.isReset = false
	return isReset
}
