package api

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// The memory of a call is another one's by the time that a member's answer is made: the race detector tells who reads it.
func TestAnAnswerThatWaitedDoesNotLookAtItsCall(t *testing.T) {
	errors := newErrorCounts(prometheus.NewRegistry())
	api := &groupAPIs{permissions: permissions{authorizer: auth.Open{}}, errors: errors}
	api.groups = coordinator.NewGroups(group.Options{}, coordinator.Config{NodeID: 1, Partitions: 1, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	const version = 9
	q := wire.NewJoinGroupRequest()
	q.GroupId, q.ProtocolType = "g", "consumer"
	c := &rpc.Call{Conn: &rpc.Conn{}, Header: wire.Header{Key: keyJoinGroup, Version: version}, Body: q.Append(nil, version), Arrived: time.Now()}
	r := new(rpc.Reply)
	answer(api.joinGroup).counting(errors, nil)(context.Background(), c, r)
	reused := make(chan struct{})
	go func() { defer close(reused); *c = rpc.Call{} }()
	if !r.Parked().Finish(r, time.Now()) {
		t.Fatal("a group of another broker is waited for")
	}
	<-reused
	a, d := wire.NewJoinGroupResponse(), wire.NewDecoder(r.Buf)
	if a.Decode(&d, version); d.Done() != nil {
		t.Fatal(d.Done())
	}
	if e := code.Error(a.ErrorCode); e != code.NotCoordinator || a.ProtocolType != nil {
		t.Errorf("answered %v with %+v", e, a)
	}
}
