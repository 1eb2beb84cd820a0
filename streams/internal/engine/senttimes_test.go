package engine

import (
	"math/rand/v2"
	"testing"
)

func TestAStepHasTheLowestTimeOfAllLaterRecords(t *testing.T) {
	const spanRecords = 256

	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		sent := &sentTimes{spanRecords: spanRecords, partitions: make([]sentSpans, 1)}

		// The record at the offset foreign is somebody else's.
		times, foreign := make([]int64, 3000), rng.IntN(2000)
		for offset := range times {
			times[offset] = int64(1000 + offset - rng.IntN(1000))
			if offset != foreign {
				sent.note(0, int64(offset), times[offset])
			}
		}

		reached := int64(2000 + rng.IntN(3000))
		steps := sent.steps(0, reached)
		if len(steps) < 4 || steps[0].Offset != int64(foreign+1) || steps[len(steps)-1].Offset != int64(len(times)) {
			t.Fatalf("seed %d: the steps %v do not cover the records after offset %d", seed, steps, foreign)
		}

		for _, step := range steps {
			want := reached
			for _, later := range times[step.Offset:] {
				want = min(want, later)
			}
			if step.Time != want {
				t.Fatalf("seed %d: the step at offset %d has the time %d; want %d", seed, step.Offset, step.Time, want)
			}
		}
	}
}
