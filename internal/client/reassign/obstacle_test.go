package reassign

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/logdirs"
	"github.com/klamm/klamm/internal/protocol/saturation"
)

func TestAStuckMoveSaysWhyItWaits(t *testing.T) {
	for _, c := range []struct {
		leader, to, damaged int32
		want                string
	}{
		{1, 2, 0, ""},
		{-1, 2, 0, "the move of t/0 waits, because it has no leader to copy from; try: klamm explain t:0"},
		{1, 3, 0, "the move of t/0 waits, because broker 3 is down; try: klamm explain t:0"},
		{1, 2, 2, "the move of t/0 waits, because all replicas that stay are damaged; try: klamm explain t:0"},
		{1, 2, 1, "the move of t/0 waits, because all replicas that it could copy are damaged; try: klamm explain t:0"},
	} {
		p := kadm.PartitionDetail{Topic: "t", Leader: c.leader, ISR: []int32{1}}
		damage := []logdirs.DamagedPlace{{DamagedLog: saturation.DamagedLog{Topic: "t"}, Broker: c.damaged}}

		mv := Moving{Topic: "t", Obstacle: obstacle([]int32{c.to}, p, []int32{1, 2}, damage)}
		if got := StuckText([]Moving{{Topic: "fine"}, mv}); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
