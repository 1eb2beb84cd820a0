package api

import (
	"context"
	"reflect"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

func TestPrivateRequestsAreServedWhereNodesCallAndNeverAdvertised(t *testing.T) {
	c, _ := newCluster(t, nil)
	c.InterBroker = "BROKERS"
	c.Telemetry = telemetry.NewManager(telemetry.Options{Registerer: prometheus.NewRegistry()})
	c.Nodes.Listeners = []string{"CONTROLLER", "BROKERS"}
	c.Meet = func(q *wire.MeetRequest) *wire.MeetResponse { return &wire.MeetResponse{NodeId: q.NodeId + 1} }
	for _, test := range []struct {
		controllers []string
		served      string
	}{
		{[]string{"CONTROLLER"}, "CONTROLLER"},
		{[]string{"CONTROLLER"}, "BROKERS"}, // the failure detector probes brokers there
		{nil, "BROKERS"},
	} {
		c.ControllerListeners, c.Registerer = test.controllers, prometheus.NewRegistry()
		b := New(c.Deps)
		meet := b.Lookup(test.served, keyMeet)
		if meet == nil {
			t.Fatalf("%s does not serve Meet", test.served)
		}
		r := new(rpc.Reply)
		meet.Handle(context.Background(), &rpc.Call{Conn: &rpc.Conn{Listener: test.served}, Header: wire.Header{Key: keyMeet}, Body: (&wire.MeetRequest{NodeId: 1}).Append(nil, 0)}, r)
		d, answer := wire.NewDecoder(r.Buf), new(wire.MeetResponse)
		if answer.Decode(&d, 0); d.Done() != nil || answer.NodeId != 2 {
			t.Errorf("Meet answers %+v, %v", answer, d.Done())
		}
		if b.Lookup(test.served, keyRaft) != nil {
			t.Error("Raft is served without a quorum")
		}
		if b.Lookup("CLIENTS", keyMeet) != nil || b.Lookup("CLIENTS", keyRead) != nil {
			t.Error("clients can use Meet or ReadReplica")
		}
		for key := int16(keyFind + 1); key <= keyMeet+int16(len(wire.PrivateAPIs())); key++ {
			if key != keyRead && b.Lookup(test.served, key) != nil {
				t.Errorf("the private key %d is served, which travels in envelopes or has no API", key)
			}
		}
		for _, key := range []int16{52, 53, 54} { // Vote, BeginQuorumEpoch and EndQuorumEpoch belong to Kafka's own raft
			if b.Lookup(test.served, key) != nil {
				t.Errorf("API %d is served", key)
			}
		}
		versions := &versionAPI{table: b, telemetry: c.Telemetry, lists: map[listing][]wire.ApiVersionsResponseApiVersion{}}
		for _, a := range versions.advertised(test.served, true) {
			if a.ApiKey >= wire.FirstPrivate {
				t.Errorf("ApiVersions shows the private API %d", a.ApiKey)
			}
		}
	}
}

// nodeBroker returns the APIs of a node whose controllers' listener is CONTROLLER. User:node is a node on any listener.
func nodeBroker(t *testing.T) (*cluster, *Broker) {
	c, _ := newCluster(t, nil)
	c.Quorum, c.ControllerListeners, c.InterBroker, c.Registerer = c, []string{"CONTROLLER", "TLS"}, "BROKERS", prometheus.NewRegistry()
	c.Nodes = auth.Nodes{Listeners: []string{"CONTROLLER"}, Super: []auth.Principal{{Type: "User", Name: "node"}}}
	return c, New(c.Deps)
}

// ask calls an API as the server does, and decodes the response.
func ask[A wire.Message](t *testing.T, b *Broker, conn *rpc.Conn, q wire.Message, answer A) A {
	t.Helper()
	api := b.Lookup(conn.Listener, q.Key())
	if api == nil {
		t.Fatalf("%s does not serve %T", conn.Listener, q)
	}
	r := new(rpc.Reply)
	api.Handle(t.Context(), &rpc.Call{Conn: conn, Header: wire.Header{Key: q.Key(), Version: api.Max}, Body: q.Append(nil, api.Max)}, r)
	d := wire.NewDecoder(r.Buf)
	if answer.Decode(&d, api.Max); d.Done() != nil {
		t.Fatal(d.Done())
	}
	return answer
}

func TestAnEnvelopeCarriesTheRequestAndItsClient(t *testing.T) {
	c, _ := nodeBroker(t)
	seen := &asked{Controller: c}
	c.Quorum = seen
	c.Registerer = prometheus.NewRegistry()
	b := New(c.Deps)
	by := controller.Asker{Version: 7, Broker: 3, Principal: "User:alice", ClientID: "app", Address: "10.1.2.3"}
	at := &rpc.Conn{Listener: "CONTROLLER", Principal: auth.Anonymous}
	e := ask(t, b, at, controller.Seal("cluster", createRequest("new"), by), wire.NewEnvelopeResponse())
	response, offset, err := controller.UnsealResponse(keyCreateTopics, 7, e)
	if err != nil || seen.by != by {
		t.Fatalf("asked by %+v, want %+v; %v", seen.by, by, err)
	}
	if topics := response.(*wire.CreateTopicsResponse).Topics; len(topics) != 1 || topics[0].Name != "new" || topics[0].ErrorCode != 0 {
		t.Errorf("%+v", topics)
	}
	if want, _ := c.committed.Offset(); offset != want || offset == 0 {
		t.Errorf("the response is based on offset %d, want %d", offset, want)
	}

	c.gone = code.Errorf(code.NotController, "Ask another one.")
	e = ask(t, b, at, controller.Seal("cluster", createRequest("other"), by), wire.NewEnvelopeResponse())
	if _, _, err := controller.UnsealResponse(keyCreateTopics, 7, e); code.Of(err) != code.NotController || *code.Message(err) != "Ask another one." {
		t.Errorf("an error came back as %v", err)
	}
	if e := ask(t, b, at, controller.Seal("other", createRequest("other"), by), wire.NewEnvelopeResponse()); code.Error(e.ErrorCode) != code.InconsistentClusterId {
		t.Errorf("a broker of another cluster: %+v", e)
	}
	broken := controller.Seal("cluster", createRequest("other"), by)
	broken.RequestData = broken.RequestData[:20]
	if e := ask(t, b, at, broken, wire.NewEnvelopeResponse()); code.Error(e.ErrorCode) != code.InvalidRequest {
		t.Errorf("half a request: %+v", e)
	}
}

// asked notes who asks a controller.
type asked struct {
	Controller
	by controller.Asker
}

func (a *asked) Ask(ctx context.Context, by controller.Asker, q wire.Message) (wire.Message, int64, error) {
	a.by = by
	return a.Controller.Ask(ctx, by, q)
}

// This is case 47 of the failure catalogue: whatever changes replicas or brokers is believed only from nodes.
func TestOnlyNodesSpeakToTheControllerAsBrokers(t *testing.T) {
	c, _ := nodeBroker(t)
	c.Meet = func(*wire.MeetRequest) *wire.MeetResponse { return wire.NewMeetResponse() }
	c.Raft = func(*wire.RaftRequest) *wire.RaftResponse { return wire.NewRaftResponse() }
	c.Registerer = prometheus.NewRegistry()
	b := New(c.Deps)
	requests := []struct{ q, a wire.Message }{
		{wire.NewMeetRequest(), wire.NewMeetResponse()},
		{wire.NewRaftRequest(), wire.NewRaftResponse()},
		{wire.NewAlterPartitionRequest(), wire.NewAlterPartitionResponse()},
		{controller.Seal("cluster", createRequest("new"), controller.Asker{Version: 7}), wire.NewEnvelopeResponse()},
		{wire.NewBrokerRegistrationRequest(), wire.NewBrokerRegistrationResponse()},
		{wire.NewBrokerHeartbeatRequest(), wire.NewBrokerHeartbeatResponse()},
		{wire.NewAllocateProducerIdsRequest(), wire.NewAllocateProducerIdsResponse()},
		{wire.NewControllerRegistrationRequest(), wire.NewControllerRegistrationResponse()},
		{wire.NewAssignReplicasToDirsRequest(), wire.NewAssignReplicasToDirsResponse()},
	}
	alice, node := auth.Principal{Type: "User", Name: "alice"}, auth.Principal{Type: "User", Name: "node"}
	for _, test := range []struct {
		name string
		conn *rpc.Conn
		node bool
	}{
		{"without TLS", &rpc.Conn{Listener: "CONTROLLER", Principal: auth.Anonymous}, true},
		{"a node's certificate", &rpc.Conn{Listener: "TLS", Principal: node}, true},
		{"a client's certificate", &rpc.Conn{Listener: "TLS", Principal: alice}, false},
		{"no certificate", &rpc.Conn{Listener: "TLS", Principal: auth.Anonymous}, false},
	} {
		for _, r := range requests {
			e := reflect.ValueOf(ask(t, b, test.conn, r.q, r.a)).Elem().FieldByName("ErrorCode").Int()
			if refused := code.Error(e) == code.ClusterAuthorizationFailed; refused == test.node {
				t.Errorf("%s: %T is answered by %+v", test.name, r.q, r.a)
			}
		}
	}
	for _, r := range requests {
		for _, listener := range []string{"BROKERS", "CLIENTS"} {
			if b.Lookup(listener, r.q.Key()) != nil && (listener != "BROKERS" || r.q.Key() != keyMeet) {
				t.Errorf("%s serves %T", listener, r.q)
			}
		}
	}
	if a := ask(t, b, &rpc.Conn{Listener: "BROKERS", Principal: alice}, wire.NewMeetRequest(), wire.NewMeetResponse()); code.Error(a.ErrorCode) != code.ClusterAuthorizationFailed {
		t.Errorf("a client on the brokers' listener meets a node: %+v", a)
	}
}
