package health

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

func TestAReplicaThatTheBalancerAddsIsNotOutOfSync(t *testing.T) {
	s := &Cluster{balancer: balancer.NewStatus(balancing.Status{Moves: []balancing.Move{{Topic: "t", Adding: []int32{3}}}})}
	for _, c := range []struct {
		topic string
		isr   []int32
		want  bool
	}{
		{"t", []int32{1, 2}, false},
		{"t", []int32{1}, true},
		{"other", []int32{1, 2}, true},
	} {
		if got := s.underReplicated(kadm.PartitionDetail{Topic: c.topic, Replicas: []int32{1, 2, 3}, ISR: c.isr}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestAStallFailsTheCheckButLetsNodesRestart(t *testing.T) {
	s := &Cluster{balancer: balancer.NewStatus(balancing.Status{State: balancing.Stalled, Reason: "no room"})}
	report := Report(s.checkBalancer(time.Time{}))
	if report.Err() == nil || report[0].Detail != "stalled: no room" {
		t.Errorf("the stall is not reported: %v", report)
	}
	if err := report.OfNodes().Err(); err != nil {
		t.Errorf("a rolling restart would wait: %v", err)
	}
}

func TestUnevenLoadIsLeftToABalancerThatRuns(t *testing.T) {
	moving := &Cluster{balancer: balancer.NewStatus(balancing.Status{State: balancing.Moving})}
	if got := moving.evenOut(); got != "klamm cluster balancer, if it stays like this" {
		t.Errorf("with a balancer: %s", got)
	}
	if got := new(Cluster).evenOut(); got != "klamm cluster rebalance" {
		t.Errorf("without one: %s", got)
	}
}
