package sorting

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSortAgreesWithTheStableSortOfPackageSlices(t *testing.T) {
	type item struct{ key, place int }
	byKey := func(a, b item) int { return a.key - b.key }
	random := rand.New(rand.NewPCG(1, 2))
	for n := range 200 {
		var items []item
		for place := range n {
			items = append(items, item{random.IntN(n/3 + 1), place})
		}
		want := slices.SortedStableFunc(slices.Values(items), byKey)
		if got := Sorted(slices.Values(items), byKey); !slices.Equal(got, want) {
			t.Fatalf("%v became %v", items, got)
		}
	}
}
