package reassign

import (
	"github.com/twmb/franz-go/pkg/kadm"
	"testing"
)

func TestAStuckMoveSaysWhyItWaits(t *testing.T) {
	for _, c := range []struct {
		leader, to int32
		want       string
	}{
		{1, 2, ""},
		{-1, 2, "the move of t/0 waits, because it has no leader to copy from; try: klamm explain t:0"},
		{1, 3, "the move of t/0 waits, because broker 3 is down; try: klamm explain t:0"},
	} {
		mv := Moving{Topic: "t", Obstacle: obstacle([]int32{c.to}, kadm.PartitionDetail{Leader: c.leader}, []int32{1, 2})}
		if got := StuckText([]Moving{{Topic: "fine"}, mv}); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
