package engine

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestACopyIsIntactUntilItsPromiseAndAKeptOneForEver(t *testing.T) {
	type sent struct {
		*kgo.Record
		promise func(*kgo.Record, error)
		number  int
	}
	value := func(number int) []byte {
		if number%997 == 0 {
			return bytes.Repeat([]byte{byte(number)}, 2*blockBytes)
		}
		return bytes.Repeat([]byte{byte(number)}, number%300)
	}
	check := func(s sent) {
		if s.Offset != int64(s.number) || s.Key != nil || s.Value == nil || !bytes.Equal(s.Value, value(s.number)) {
			t.Fatalf("record %d was overwritten by record %d", s.number, s.Offset)
		}
	}
	rng, finished := rand.New(rand.NewPCG(1, 1)), 0
	pool := recordPool{finished: func(*kgo.Record, error) { finished++ }}
	var waiting, kept []sent
	const records = 5000
	for number := range records {
		r, promise := pool.copy(&kgo.Record{Offset: int64(number), Value: value(number)})
		if waiting = append(waiting, sent{r, promise, number}); rng.IntN(500) == 0 {
			kept = append(kept, sent{pool.keepLast(), nil, number})
		}
		for len(waiting) > 0 && rng.IntN(100) < len(waiting) {
			i := rng.IntN(len(waiting))
			check(waiting[i])
			waiting[i].promise(waiting[i].Record, nil)
			waiting = slices.Delete(waiting, i, i+1)
		}
	}
	for _, s := range slices.Concat(waiting, kept) {
		check(s)
	}
	if finished+len(waiting) != records {
		t.Errorf("%d records have finished and %d wait, want %d in all", finished, len(waiting), records)
	}
}
