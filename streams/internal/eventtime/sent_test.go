package eventtime

import (
	"math/rand/v2"
	"testing"
)

func TestAProofHasTheLowestTimeOfAllLaterRecords(t *testing.T) {
	const spanRecords = 256

	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		sent := NewSent("t", 1, spanRecords)

		// The record at the offset foreign is somebody else's.
		times, foreign := make([]int64, 3000), rng.IntN(2000)
		for offset := range times {
			times[offset] = int64(1000 + offset - rng.IntN(1000))
			if offset != foreign {
				sent.Note(0, int64(offset), times[offset:offset+1])
			}
		}

		reached := int64(2000 + rng.IntN(3000))
		proofs := sent.partitions[0].proofs(reached)
		if len(proofs) < 4 || proofs[0].offset != int64(foreign+1) || proofs[len(proofs)-1].offset != int64(len(times)) {
			t.Fatalf("seed %d: the proofs %v do not cover the records after offset %d", seed, proofs, foreign)
		}

		for _, proof := range proofs {
			want := reached
			for _, later := range times[proof.offset:] {
				want = min(want, later)
			}
			if proof.time != want {
				t.Fatalf("seed %d: the proof at offset %d has the time %d; want %d", seed, proof.offset, proof.time, want)
			}
		}
	}
}
