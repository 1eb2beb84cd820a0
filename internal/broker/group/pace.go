package group

import (
	"math"
	"time"
)

// pace says how a committed offset has risen. It follows from the commits in the log, so it survives a failover, except for
// what compaction has removed. It fits into the padding of an offset, because a coordinator may keep millions of those.
type pace struct {
	// repeated is for how many seconds the same offset was committed again and again, as many consumers do.
	repeated uint16
	// longest is one more than the longest recent time that the offset took to rise, in quarters of a second.
	// It is 0 if the offset has not risen.
	longest uint16
}

// maxStepSeconds limits the step that a pace remembers, so that it forgets an idle night within minutes.
const maxStepSeconds = 200

// paceAfter returns the pace after the next commit.
func (o *offset) paceAfter(next *offset) pace {
	passed := max(next.committed/1000-o.committed/1000, 0)
	standing := min(int64(o.pace.repeated)+passed, math.MaxUint16)

	switch {
	case next.offset == o.offset:
		return pace{repeated: uint16(standing), longest: o.pace.longest}
	case next.offset < o.offset:
		return pace{}
	}

	// An earlier step fades by a quarter of the time that has passed.
	step := min(standing, maxStepSeconds)
	return pace{longest: uint16(max(4*step+1, int64(o.pace.longest)-step))}
}

// since returns when the offset was first committed, in ms since 1970.
func (o *offset) since() int64 { return o.committed - 1000*int64(o.pace.repeated) }

// longestStep returns the longest recent time that the offset took to rise, or false if it has not risen.
func (p pace) longestStep() (step time.Duration, rose bool) {
	if p.longest == 0 {
		return 0, false
	}

	return time.Duration(p.longest-1) * time.Second / 4, true
}
