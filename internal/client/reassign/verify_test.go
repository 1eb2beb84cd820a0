package reassign

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

func TestVerifyOverlooksOnlyTheBalancersMovesOfSoundPartitions(t *testing.T) {
	s := &State{
		Moving: []placement.Move{{Topic: "balanced"}, {Topic: "by-client"}},
		Balancer: balancer.NewStatus(balancing.Status{
			State: balancing.Moving,
			Nodes: []balancing.Node{{ID: 9, Draining: true}},
			Moves: []balancing.Move{{Topic: "balanced", Adding: []int32{3}, Removing: []int32{2}}},
		}),
	}

	for _, c := range []struct {
		topic         string
		replicas, isr []int32
		want          string
	}{
		{"balanced", []int32{1, 3, 2}, []int32{1, 2}, StateOK},
		{"balanced", []int32{1, 3, 2}, []int32{1}, StateMoving},
		{"by-client", []int32{1, 3, 2}, []int32{1, 2}, StateMoving},
		{"yet-to-be-drained", []int32{1, 9}, []int32{1, 9}, StateMoving},
		{"at-rest", []int32{1, 2}, []int32{1, 2}, StateOK},
	} {
		if got := s.Verify(kadm.PartitionDetail{Topic: c.topic, Leader: 1, Replicas: c.replicas, ISR: c.isr}); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}

	if !s.ClientsMove() {
		t.Error("the client's move was overlooked")
	}
	s.Moving = s.Moving[:1]
	if s.ClientsMove() {
		t.Error("the balancer's move would keep throttles in place")
	}
}
