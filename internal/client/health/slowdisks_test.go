package health

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

func TestASlowDiskExplainsTheReplicasThatAreOutOfSync(t *testing.T) {
	p := kadm.PartitionDetail{Topic: "t", Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}}
	s := &Cluster{
		Controller: 1,
		Members:    []Member{{ID: 1}, {ID: 2}, {ID: 3}},
		Topics:     kadm.TopicDetails{"t": {Topic: "t", Partitions: kadm.PartitionDetails{0: p}}},
		slowDisks:  slowdisk.List{{Broker: 3, Path: "/data", Aside: true, Latency: time.Second, PeerLatency: time.Millisecond}},
	}

	report := s.checks(nil, nil, nil, 5)
	const want = "/data on broker 3 is slow, and set aside: an fsync took 1s, and 1ms on its peers; " +
		"1 of 1 partition has fewer copies in sync"
	if why := failure.From(report.Err()).Why; why != want {
		t.Errorf("the failure is %q", why)
	}
	for _, f := range s.findings(report, nil, nil) {
		if f.Status == statusBad && f.Check != SlowDisks && f.Cause != SlowDisks {
			t.Errorf("a second problem: %+v", f)
		}
	}
}
