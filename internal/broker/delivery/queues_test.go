package delivery

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestJobsExpireOnlyOnceTheyHaveBeenFinishedForLongEnough(t *testing.T) {
	const keep = 100 // seconds, and steps
	rng := rand.New(rand.NewPCG(1, 0))

	var marks progress
	var start, trimmed int64
	var history []int64
	for step := range 5000 {
		start += rng.Int64N(10)
		if rng.IntN(400) == 0 {
			start = trimmed // the group is moved back
		}
		history = append(history, start)

		trimmed = max(trimmed, marks.advance(start, time.Unix(int64(step), 0), keep*time.Second))
		finishedFor := func(steps int) int64 { return slices.Min(history[max(0, step-steps):]) }

		if trimmed > finishedFor(keep) || step > 2*keep && trimmed < finishedFor(keep+10) || len(marks) > maxMarks+1 {
			t.Fatalf("step %d: trimmed to %d with %d marks, and %d has expired", step, trimmed, len(marks), finishedFor(keep))
		}
	}
}
