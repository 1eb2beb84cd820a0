package state

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortByHeadAgreesWithComparing(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	for _, n := range []int{0, 1, minRadixSort - 1, minRadixSort, 3000} {
		keys := make([][]byte, n)
		for i := range keys {
			keys[i] = fmt.Appendf(nil, "%07d%d", rng.IntN(100), rng.IntN(1000))
		}
		want := slices.SortedFunc(slices.Values(keys), bytes.Compare)

		SortByHead(keys, headOf, bytes.Compare)
		if !slices.EqualFunc(keys, want, bytes.Equal) {
			t.Errorf("%d keys are out of order", n)
		}
	}
}
