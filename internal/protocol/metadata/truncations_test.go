package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestAPartitionRemembersItsLatestTruncations(t *testing.T) {
	var list Truncations
	var want []Truncation
	for i := range int32(MaxTruncations + 3) {
		want = append(want, Truncation{ID: StepID(fmt.Sprint(i)), LeaderEpoch: i, From: 1 << 40, End: 1<<40 + int64(i)})
		list = list.With(want[i])
	}

	read, err := readTruncations(list.Tags())
	if got := slices.Collect(read.All()); err != nil || !slices.Equal(got, want[3:]) {
		t.Errorf("got %v and %v, want %v", got, err, want[3:])
	}
}

func FuzzReadTruncations(f *testing.F) {
	f.Add([]byte(Truncations("").With(Truncation{LeaderEpoch: 3, From: 5, End: 7})))
	f.Add([]byte{2})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		list, err := readTruncations(wire.OneTag(tagged.Truncations, data))
		if next := (Truncation{End: 9}); err == nil && list.With(next).Latest() != next {
			t.Errorf("%x is accepted, and cannot be extended", data)
		}
	})
}
