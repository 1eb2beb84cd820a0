package offsetmap

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestAnOffsetBecomesThatOfTheFirstUnreadRecord(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var b Builder
	from, to := []int64{1000}, []int64{7}
	for i := range 60_000 {
		b.Add("t", 3, from[i], to[i])
		b.Add("t", 4, int64(i), int64(i))
		from = append(from, from[i]+1+random.Int64N(2))
		to = append(to, to[i]+1+random.Int64N(2))
	}

	m := b.Finish()
	if len(m) < 3 {
		t.Fatalf("only %d pieces", len(m))
	}

	last := len(from) - 2
	want := map[int64]int64{0: 7, from[last]: to[last], from[last] + 50: to[last] + 1}
	for range 100 {
		offset := random.Int64N(from[last])
		i, _ := slices.BinarySearch(from, offset)
		want[offset] = to[i]
	}
	for offset, want := range want {
		if got := m.Translate(3, offset); got != want {
			t.Errorf("%d becomes %d, want %d", offset, got, want)
		}
	}
}

func FuzzAnyRunsGiveAnOffset(f *testing.F) {
	mutate.Add(f, 100, []byte{4, 0, 6, 2, 0, 2})
	f.Fuzz(func(t *testing.T, runs []byte) {
		if got := (Map{{Runs: runs}}).Translate(0, 5); got < 0 {
			t.Errorf("offset %d", got)
		}
	})
}
