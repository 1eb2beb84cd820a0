package api

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/quota"
	"github.com/klamm/klamm/internal/security/team"
)

// limited returns throttles with large quotas of each kind for all users.
func limited(t *testing.T) *throttles {
	t.Helper()
	var recs []metadata.Record
	for _, k := range []quota.Kind{quota.Produced, quota.Fetched, quota.RequestTime} {
		recs = append(recs, &wire.ClientQuotaRecord{Entity: []wire.ClientQuotaRecordEntityData{{EntityType: quota.User}}, KeyField: k.String(), Value: 1e12})
	}
	image, _, err := metadata.New("c").Apply(recs, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	all := newThrottles(auth.Nodes{Listeners: []string{"NODES"}}, nil)
	all.limit(quota.From(image, nil), quota.DefaultWindow)
	return all
}

func TestQuotasAllocateNothingForEachRequest(t *testing.T) {
	c := &rpc.Call{Conn: &rpc.Conn{Principal: auth.Principal{Type: "User", Name: "alice"}}, Header: wire.Header{ClientID: "app"}, Body: make([]byte, 100)}
	for name, q := range map[string]*throttles{"none": newThrottles(auth.Nodes{}, nil), "some": limited(t)} {
		request := func() {
			began := q.now()
			q.bytes(c)
			a, _ := q.fetched.open(c)
			q.fetched.charge(a, 1000)
			q.time(c, began, false)
		}
		request()
		if n := testing.AllocsPerRun(100, request); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

func TestTeamsTakeNoLockAndAllocateNothing(t *testing.T) {
	payments := team.NewMeter(time.Now(), func() {})
	payments.Buckets[team.Produce].SetShare(1, time.Now())
	meters := new(team.Meters)
	meters.Set(map[string]*team.Meter{"payments": payments})

	q := newThrottles(auth.Nodes{}, meters)
	q.produced.mu.Lock() // a request that needed it would hang
	defer q.produced.mu.Unlock()

	c := &rpc.Call{Conn: &rpc.Conn{Principal: auth.Principal{Type: "User", Name: "payments"}}, Body: make([]byte, 100)}
	n := testing.AllocsPerRun(100, func() {
		if err := meters.OfTopic("payments.orders").Admit(); err != nil || q.bytes(c) == 0 {
			t.Fatal("the request is refused or not throttled:", err)
		}
	})
	if n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestNodesHaveNoQuotas(t *testing.T) {
	q := limited(t)
	node := rpc.ClientSoftware{Name: wire.NodeSoftware}
	for _, c := range []struct {
		listener string
		software rpc.ClientSoftware
		exempt   bool
	}{{"NODES", node, true}, {"NODES", rpc.ClientSoftware{Name: "java"}, false}, {"CLIENTS", node, false}} {
		a, _ := q.produced.open(&rpc.Call{Conn: &rpc.Conn{Principal: auth.Anonymous, Listener: c.listener, Client: c.software}})
		if (a == account{}) != c.exempt {
			t.Errorf("%s on listener %s has an account: %t", c.software.Name, c.listener, a != account{})
		}
	}
}
