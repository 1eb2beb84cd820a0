package api

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// allBut is an authorizer that refuses to alter the cluster, and one more right, such as "read topic orders".
type allBut struct {
	auth.Open
	refused string
}

// Allowed implements auth.Authorizer.
func (a allBut) Allowed(_ auth.Subject, _ net.Addr, op auth.Operation, resource auth.ResourceType, name string) bool {
	right := strings.Join([]string{op.String(), resource.String(), name}, " ")
	return right != a.refused && right != "alter cluster kafka-cluster"
}

// queuePoints has one point with a queue, and remembers whether anything but a plan was asked for.
type queuePoints struct {
	RestorePoints
	hasActed bool
}

// Answer implements RestorePoints.
func (p *queuePoints) Answer(_ context.Context, q *points.Query) (*points.Answer, error) {
	p.hasActed = p.hasActed || q.Restore == nil || q.Restore.Begin

	later := tiering.Topic{Name: "mail.later", Configs: map[string]string{delay.KeyTarget: "target"}}
	topics := []points.PlannedTopic{{Topic: tiering.Topic{Name: "mail"}}, {Topic: later}}
	return &points.Answer{Plan: &points.Plan{Point: &points.Summary{}, Groups: true, Topics: topics}}, nil
}

func TestAUserWhoMayCreateTopicsRestoresOnlyWhatItCouldCopy(t *testing.T) {
	restore := func(change func(*points.RestoreQuery)) points.Query {
		q := points.RestoreQuery{Topic: "mail", Groups: true, Replace: true, Begin: true}
		change(&q)
		return points.Query{Restore: &q}
	}
	whole := restore(func(*points.RestoreQuery) {})

	allowed := []points.Query{
		{Create: &points.CreateQuery{}},
		{Verify: &points.VerifyQuery{}},
		whole,
		restore(func(q *points.RestoreQuery) { q.Configs = map[string]string{"retention.ms": "-1"} }),
	}
	reserved := []points.Query{
		{Create: &points.CreateQuery{Pin: &points.PinQuery{}}},
		{Create: &points.CreateQuery{Full: true}},
		{Verify: &points.VerifyQuery{Choice: points.Choice{Cluster: "other"}}},
		{List: &points.Choice{Cluster: "other"}},
		{Delete: []points.ID{1}},
		{Release: []points.ID{1}},
		restore(func(q *points.RestoreQuery) { q.Topic = "" }),
		restore(func(q *points.RestoreQuery) { q.Cluster = "other" }),
		restore(func(q *points.RestoreQuery) { q.Configs = map[string]string{delay.KeyTarget: "other"} }),
	}

	try := func(q points.Query, refused string, want bool) {
		t.Helper()

		store := new(queuePoints)
		api := &storeAPI{permissions: (&Deps{Authorizer: allBut{refused: refused}}).permissions(), points: store}
		text, _ := json.Marshal(q)
		a := api.alterPoints(t.Context(), &rpc.Call{Conn: &rpc.Conn{Remote: &net.TCPAddr{}}}, text, 60_000)

		got := code.Error(a.(*wire.AlterPartitionReassignmentsResponse).ErrorCode)
		if store.hasActed != want || (got == code.ClusterAuthorizationFailed) == want {
			t.Errorf("%s without %q: %v, and it has acted: %t", text, refused, got, store.hasActed)
		}
	}

	for i, q := range slices.Concat(allowed, reserved) {
		try(q, "", i < len(allowed))
		try(q, "create cluster kafka-cluster", false)
	}
	for _, right := range []string{
		"read topic mail", "read topic mail.later", "write topic mail", "delete topic mail.later", "write topic target",
		"read group *", "describe cluster kafka-cluster", "describe-configs cluster kafka-cluster",
	} {
		try(whole, right, false)
	}
	try(restore(func(q *points.RestoreQuery) { q.As = "_schemas" }), "write topic _schemas", false)
}
