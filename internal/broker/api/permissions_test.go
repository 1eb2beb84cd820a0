package api

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// brokersOnly is an authorizer that allows ClusterAction to User:broker alone, and everything else to everybody.
type brokersOnly struct{ auth.Open }

// Allowed implements auth.Authorizer.
func (brokersOnly) Allowed(p auth.Subject, _ net.Addr, op auth.Operation, _ auth.ResourceType, _ string) bool {
	return op != auth.ClusterAction || p.Name == "broker"
}

// A replica id is believed only from a node: one that has authenticated as one, or uses a listener for nodes, and may do
// ClusterAction. It must also name the epoch in which the broker is registered. To anybody else Fetch is refused, and
// ListOffsets answered as to a consumer. This is case 47 of the failure catalogue (CVE-2018-1288).
func TestOnlyBrokersAreReplicas(t *testing.T) {
	for _, test := range []struct {
		name       string
		listener   string
		principal  auth.Principal
		authorizer auth.Authorizer
		epoch      int64
		want       code.Error // of Fetch
	}{
		{"a client", "CLIENTS", auth.Anonymous, auth.Open{}, 5, code.NotLeaderOrFollower},
		{"no principal", "CLIENTS", auth.Principal{}, auth.Open{}, 5, code.NotLeaderOrFollower},
		{"a client that may not", "CLIENTS", auth.Anonymous, brokersOnly{}, 5, code.TopicAuthorizationFailed},
		{"an authenticated client", "CLIENTS", auth.Principal{Type: "User", Name: "alice"}, auth.Open{}, 5, code.NotLeaderOrFollower},
		{"an authenticated client at the listener for nodes", "BROKERS", auth.Principal{Type: "User", Name: "alice"}, auth.Open{}, 5, code.NotLeaderOrFollower},
		{"an authenticated node", "CLIENTS", auth.Principal{Type: "User", Name: "broker"}, brokersOnly{}, 5, code.None},
		{"the listener for nodes", "BROKERS", auth.Anonymous, auth.Open{}, 5, code.None},
		{"a registration that this node has not heard of", "BROKERS", auth.Anonymous, auth.Open{}, 6, code.None},
		{"a broker as it was before it restarted", "BROKERS", auth.Anonymous, auth.Open{}, 4, code.StaleBrokerEpoch},
		{"a client with a replica id at the listener for nodes", "BROKERS", auth.Anonymous, auth.Open{}, -1, code.StaleBrokerEpoch},
	} {
		b := newBench(t, test.authorizer)
		b.conn.Listener, b.conn.Principal = test.listener, test.principal
		replicated := topicRecords("r", 2, 1)
		replicated[1].(*wire.PartitionRecord).Replicas = []int32{1, 2}
		replicated[1].(*wire.PartitionRecord).Directories = make([]wire.UUID, 2)
		b.apply(append(replicated, &wire.RegisterBrokerRecord{BrokerId: 2, BrokerEpoch: 5})...)
		call := func(q wire.Message, version int16, answer wire.Message) {
			r := new(rpc.Reply)
			b.apis[q.Key()].Handle(context.Background(), &rpc.Call{Conn: b.conn, Header: wire.Header{Key: q.Key(), Version: version}, Body: q.Append(nil, version), Arrived: time.Now()}, r)
			d := wire.NewDecoder(r.Buf)
			if answer.Decode(&d, version); d.Done() != nil {
				t.Fatal(test.name, d.Done())
			}
		}
		for version := int16(9); version <= 18; version++ {
			q := fetchOf(source{"r", 2})
			q.ReplicaId, q.ReplicaState.ReplicaId, q.ReplicaState.ReplicaEpoch, q.MaxWaitMs = 2, 2, test.epoch, 0
			q.Topics[0].Partitions[0].CurrentLeaderEpoch = 0
			a := wire.NewFetchResponse()
			call(q, version, a)
			want := test.want
			if version < 15 && (want == code.None || want == code.StaleBrokerEpoch) { // these have no epoch
				want = code.NotLeaderOrFollower
			}
			got := code.Error(a.ErrorCode)
			if got == code.None && len(a.Responses) == 1 {
				got = code.Error(a.Responses[0].Partitions[0].ErrorCode)
			}
			if got != want {
				t.Errorf("%s: Fetch v%d as a replica answers %+v, want %v", test.name, version, a, want)
			}
		}
		q, a := wire.NewListOffsetsRequest(), wire.NewListOffsetsResponse()
		q.ReplicaId = 0
		q.Topics = []wire.ListOffsetsRequestListOffsetsTopic{{Name: "r", Partitions: []wire.ListOffsetsRequestListOffsetsPartition{{CurrentLeaderEpoch: -1, Timestamp: latestTimestamp}}}}
		call(q, 5, a)
		if p := a.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.Offset != 0 {
			t.Errorf("%s: ListOffsets as a replica answers %+v", test.name, p)
		}
	}
}

// A client that reads in a session names its partitions once, and may lose and get its permission afterwards.
func TestAFetchSessionFollowsThePermissions(t *testing.T) {
	h := newHolder(t)
	of := part{1, 0}
	session := func(epoch int32, a *wire.FetchResponse, ask ...part) (*wire.FetchResponse, code.Error) {
		t.Helper()
		id := int32(0)
		if a != nil {
			id = a.SessionId
		}
		a, got := h.fetched(fetchCall(id, epoch, ask...))
		if a == nil {
			return nil, code.None
		}
		return a, got[of]
	}
	h.put("t")
	a, e := session(initialFetchEpoch, nil, of)
	if a == nil || e != code.None {
		t.Fatalf("with permission: %v", e)
	}
	h.asked, h.judge = func(string) bool { return false }, 1
	if _, e := session(1, a); e != code.TopicAuthorizationFailed {
		t.Errorf("after the permission was revoked: %v", e)
	}
	h.asked, h.judge = nil, 2
	if _, e := session(2, a); e != code.None {
		t.Errorf("after the permission was granted again: %v", e)
	}
}

// A user who guesses the number of another user's session can neither read with it nor end it. Permissions are checked again if the owner
// connects from another address.
func TestAFetchSessionBelongsToItsUser(t *testing.T) {
	h := newHolder(t)
	of := part{1, 0}
	as := func(connection uint64, name string) {
		h.put("t")
		h.conn = &rpc.Conn{ID: connection, Principal: auth.Principal{Type: "User", Name: name}}
	}
	as(1, "alice")
	a, e := h.fetched(fetchCall(0, initialFetchEpoch, of))
	if a == nil || a.SessionId == 0 || e[of] != code.None {
		t.Fatalf("%+v, %v", a, e)
	}
	as(2, "mallory")
	if stolen, _ := h.fetched(fetchCall(a.SessionId, 1)); stolen == nil || code.Error(stolen.ErrorCode) != code.FetchSessionIdNotFound {
		t.Errorf("somebody else gets %+v", stolen)
	}
	h.fetched(fetchCall(a.SessionId, finalFetchEpoch, of))
	as(3, "alice")
	h.asked = func(string) bool { return false }
	if a, e := h.fetched(fetchCall(a.SessionId, 1)); a == nil || a.ErrorCode != 0 || e[of] != code.TopicAuthorizationFailed {
		t.Errorf("from an address where she may not read, alice gets %+v, %v", a, e)
	}
}
