package reconcile_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func apply(t *testing.T, cl *client.Client, want reconcile.Settings, prune *reconcile.Prune, o reconcile.Options) []reconcile.Result {
	t.Helper()
	have := reconcile.Read(t.Context(), cl, reconcile.Everything())
	results := reconcile.Apply(t.Context(), cl, reconcile.Compare(want, have, prune), o)
	for _, r := range results {
		if r.Err != nil {
			t.Fatal(r.Failure(""))
		}
	}
	return results
}

func TestAppliedSettingsLeaveNoDifference(t *testing.T) {
	t.Parallel()
	cl := testclient.Connect(t, apptest.Broker(t, "authorizer.class.name="+acl.StandardAuthorizer, "super.users=User:ANONYMOUS"))
	entries, err := acls.Rule{Principal: "alice", Operations: []string{"read"}, Resources: []string{"topic:orders"}}.Entries()
	if err != nil {
		t.Fatal(err)
	}

	alice := kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}}
	first := reconcile.Settings{
		Topics:  map[string]reconcile.Topic{"orders": {Partitions: 1, Replicas: 1, Configs: reconcile.Values{"retention.ms": "5"}}},
		Brokers: reconcile.Values{"log.retention.ms": "7"},
		Groups:  map[string]reconcile.Values{"jobs": {"share.auto.offset.reset": "earliest"}},
		ACLs:    entries,
		Quotas:  []reconcile.Quota{{Entity: alice, Limits: map[string]float64{"request_percentage": 0.1}}},
	}
	second := reconcile.Settings{
		Topics:  map[string]reconcile.Topic{"orders": {Partitions: 3, Configs: reconcile.Values{"segment.ms": "60000"}}},
		Brokers: reconcile.Values{},
		Groups:  map[string]reconcile.Values{"jobs": {}},
		Quotas:  []reconcile.Quota{{Entity: alice, Limits: map[string]float64{"producer_byte_rate": 1000}}},
	}
	all := &reconcile.Prune{Key: func(reconcile.Kind, string, string) bool { return true }, ACL: func(acl.Entry) bool { return true }}

	for _, want := range []reconcile.Settings{first, second} {
		dry := apply(t, cl, want, all, reconcile.Options{DryRun: true})
		made := apply(t, cl, want, all, reconcile.Options{})
		left := apply(t, cl, want, all, reconcile.Options{})
		if len(dry) != 5 || len(made) != 5 || len(left) != 0 {
			t.Errorf("the dry run has %v, the run %v, and the next one %v", dry, made, left)
		}
	}
}

func TestOnlyOptionalKeysAreLeftOut(t *testing.T) {
	t.Parallel()
	cl := testclient.Connect(t, apptest.Broker(t))
	configs := reconcile.Values{"retention.ms": "1", "no.such.key": "2.8", "confluent.tier.enable": "true"}
	want := reconcile.Settings{Topics: map[string]reconcile.Topic{"orders": {Partitions: 1, Replicas: 1, Configs: configs}}}

	if r := reconcile.Apply(t.Context(), cl, reconcile.Compare(want, &reconcile.State{}, nil), reconcile.Options{})[0]; r.Err == nil {
		t.Errorf("unknown keys are accepted: %+v", r)
	}

	r := apply(t, cl, want, nil, reconcile.Options{Optional: func(string) bool { return true }})[0]
	if r.Set.String() != "retention.ms=1" || r.Refused.String() != "confluent.tier.enable=true no.such.key=2.8" {
		t.Errorf("%+v", r)
	}
}

// requests counts what a client sends.
type requests struct{ atomic.Int64 }

func (r *requests) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	r.Add(1)
}

func TestManyTopicsShareTheirRequests(t *testing.T) {
	t.Parallel()
	var sent requests
	cl := testclient.Connect(t, apptest.Broker(t), kgo.WithHooks(&sent))

	const count = reconcile.AtOnce + 200
	for partitions := range int32(2) {
		want := reconcile.Settings{Topics: map[string]reconcile.Topic{}}
		for i := range count {
			configs := reconcile.Values{"retention.ms": fmt.Sprint(i + int(partitions))}
			want.Topics[fmt.Sprint("t", i)] = reconcile.Topic{Partitions: partitions + 1, Replicas: 1, Configs: configs}
		}
		if results := apply(t, cl, want, nil, reconcile.Options{}); len(results) != count {
			t.Errorf("%d topics have changed", len(results))
		}
	}

	if sent.Load() > count/5 {
		t.Errorf("%d requests", sent.Load())
	}
}

func TestWhatCouldNotBeReadIsLeftAlone(t *testing.T) {
	want := reconcile.Settings{Topics: map[string]reconcile.Topic{"a": {Partitions: 1}, "b": {Partitions: 1}}, ACLs: []acl.Entry{{}}}
	have := &reconcile.State{
		Unread: []reconcile.Unread{{Kind: reconcile.KindTopic, Name: "a", Err: net.ErrClosed}, {Kind: reconcile.KindACL, Err: errors.New("refused")}},
	}
	if changes := reconcile.Compare(want, have, nil); len(changes) != 1 || changes[0].Name != "b" {
		t.Errorf("%+v", changes)
	}
}

func TestAnotherClusterGetsNoLocalKeys(t *testing.T) {
	configs := reconcile.Values{mirroring.KeyName: "m", mirroring.KeyPromoting: "true", mirroring.KeySourceIDs: "x", "retention.ms": "1"}
	from := &reconcile.State{BrokerCount: 3, Settings: reconcile.Settings{
		Topics: map[string]reconcile.Topic{"a": {Partitions: 1, Replicas: 3, Configs: configs}},
		Quotas: []reconcile.Quota{{Limits: map[string]float64{team.KeyFull: 1, team.KeyStorage: 2}}},
	}}

	suited := from.For(&reconcile.State{BrokerCount: 2})
	got := strings.TrimSpace(fmt.Sprintln(suited.Topics["a"], suited.Quotas[0].Values()))
	if got != "{1 2 3 retention.ms=1} "+team.KeyStorage+"=2" {
		t.Error(got)
	}
}
