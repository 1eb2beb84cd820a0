package group

import (
	"testing"
	"time"
)

func TestAPaceKnowsWhenTheOffsetLastRose(t *testing.T) {
	all := newOffsets()
	at := place{"g", partition{"t", 0}}

	for _, step := range []struct {
		second, offset  int64
		roseAt, longest int64 // in seconds
	}{
		{second: 100, offset: 1},
		{second: 105, offset: 1},
		{second: 140, offset: 2, roseAt: 140, longest: 40},
		{second: 145, offset: 2, roseAt: 140, longest: 40},
		{second: 148, offset: 3, roseAt: 148, longest: 38},
		{second: 90_000, offset: 4, roseAt: 90_000, longest: maxStepSeconds},
		{second: 80_000, offset: 5, roseAt: 80_000, longest: maxStepSeconds}, // the clock was set back
		{second: 80_001, offset: 0},
	} {
		all.set(at, offset{offset: step.offset, committed: 1000 * step.second})

		o, _ := all.groups["g"].get(at.partition)
		roseAt := int64(0)
		longest, rose := o.pace.longestStep()
		if rose {
			roseAt = o.since()
		}
		if roseAt != 1000*step.roseAt || longest != time.Duration(step.longest)*time.Second {
			t.Errorf("after %+v, it rose at %d, with a longest step of %s", step, roseAt, longest)
		}
	}
}
