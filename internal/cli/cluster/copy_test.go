package cluster

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/acls"
	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/quota"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/cli/topic"
	"github.com/klamm/klamm/internal/cli/user"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestCopyBringsEverythingButRecordsToAnotherCluster(t *testing.T) {
	all := func(a *app.App) []*cobra.Command {
		return append(nouns(a), topic.Noun(a), acls.Noun(a), quota.Noun(a), user.Noun(a))
	}
	open := []string{"authorizer.class.name=" + acl.StandardAuthorizer, "super.users=User:ANONYMOUS"}
	old, now, closed := apptest.Broker(t, open...), apptest.Broker(t, open...), apptest.Broker(t)
	run := func(broker string, args ...string) string {
		t.Helper()
		r := apptest.Run(t, all, broker, "secret\n", args...)
		if r.Exit != 0 {
			t.Fatalf("%v: %+v", args, r)
		}
		return r.Out
	}
	run(old, "topic", "create", "orders", "-p", "3", "-c", "retention.ms=1000")
	run(old, "topic", "create", "profiles", "-c", "cleanup.policy=compact")
	run(old, "acl", "grant", "alice", "read", "topic:orders")
	run(old, "acl", "grant", "bob", "write", "topic:orders-*", "--from", "10.0.0.0/8")
	run(old, "quota", "set", "--user", "alice", "--client-id-default", "--produce", "5MB")
	run(old, "cluster", "config", "--set", "log.retention.ms=86400000")
	run(old, "user", "add", "alice")
	run(now, "topic", "create", "orders", "-p", "2")

	want := `KIND     NAME                                              RESULT   DETAIL
topic    orders                                            changed  partitions 2 -> 3; retention.ms=1000
topic    profiles                                          created  1 partition, replication factor 1; cleanup.policy=compact
setting  all brokers                                       changed  log.retention.ms=86400000
acl      User:alice may read topic:orders                  created  -
acl      User:bob may write topic:orders-* from 10.0.0.0/8  created  -
quota    user alice with the default client-id             created  producer_byte_rate=5000000
user     alice                                             missing  klamm user add alice, or klamm config users for all
`
	squeeze := func(s string) string {
		var b strings.Builder
		for line := range strings.Lines(s) {
			b.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
		}
		return b.String()
	}
	for _, more := range [][]string{{"--dry-run"}, nil} { // the first must change nothing
		if got := run(old, append([]string{"cluster", "copy", "--to-brokers", now}, more...)...); squeeze(got) != squeeze(want) {
			t.Errorf("%v: got\n%s\nwant\n%s", more, got, want)
		}
	}
	if got := run(old, "cluster", "copy", "--to-brokers", now, "-o", "csv"); got != "kind,name,result,detail\nuser,alice,missing,\"klamm user add alice, or klamm config users for all\"\n" {
		t.Errorf("the second copy changed something: %s", got)
	}
	if r := apptest.Run(t, all, old, "", "cluster", "copy", "--to-brokers", closed); r.Exit != app.ExitPartly || !strings.Contains(r.Err, "could not copy 2 ACLs") || !strings.Contains(r.Err, "authorizer.class.name") {
		t.Errorf("%+v", r)
	}
	if r := apptest.Run(t, all, old, "", "cluster", "copy", "--to-brokers", old); r.Exit != app.ExitUsage || !strings.Contains(r.Err, "the same cluster") {
		t.Errorf("%+v", r)
	}
	if r := apptest.Run(t, all, old, "", "cluster", "copy"); r.Exit != app.ExitUsage {
		t.Errorf("%+v", r)
	}
}

func TestCompareFindsWhatAMirrorHasNotCopied(t *testing.T) {
	all := func(a *app.App) []*cobra.Command {
		return append(nouns(a), topic.Noun(a), recordcmd.Produce(a))
	}
	old, now := apptest.Broker(t), apptest.Broker(t)
	run := func(exit int, in, broker string, args ...string) apptest.Result {
		t.Helper()
		r := apptest.Run(t, all, broker, in, args...)
		if r.Exit != exit {
			t.Fatalf("%v: %+v", args, r)
		}
		return r
	}
	run(0, "", old, "topic", "create", "orders", "empty", "-p", "2")
	run(0, "1\n2\n", old, "produce", "orders", "-p", "0", "--timestamp", "2026-01-31T10:00:00Z")
	run(0, "3\n", old, "produce", "orders", "-p", "1", "--timestamp", "2026-01-31T11:00:00Z")
	r := run(app.ExitUnhealthy, "", old, "cluster", "compare", "--to-brokers", now, "-o", "jsonl")
	for _, want := range []string{
		`{"topic":"orders","partition":0,"newest":"2026-01-31T10:00:00.000Z","there":null,"state":"behind","reason":"the topic does not`,
		`"same_records":0,"range":{"first":0,"last":1,"records":2,"checksum":"`,
		`{"topic":"orders","partition":1,"newest":"2026-01-31T11:00:00.000Z","there":null,`,
	} {
		if !strings.Contains(r.Out, want) || strings.Count(r.Out, "\n") != 2 {
			t.Errorf("got %s, want %s", r.Out, want)
		}
	}
	r = run(app.ExitUnhealthy, "", old, "cluster", "compare", "--to-brokers", now, "--wait", "--timeout", "2s")
	if !strings.Contains(r.Err, "waiting for orders/0 and orders/1") {
		t.Errorf("%+v", r)
	}
	run(0, "", old, "topic", "replay", "orders", "orders", "--to-brokers", now)
	if r = run(0, "", old, "cluster", "compare", "--to-brokers", now, "--wait"); !strings.Contains(r.Err,
		"the same 3 records in 2 partitions, at the same offsets") {
		t.Errorf("%+v", r)
	}
	run(0, "4\n", old, "produce", "orders", "-p", "1", "--timestamp", "2026-01-31T11:00:00Z")
	if r = run(app.ExitUnhealthy, "", old, "cluster", "compare", "orders", "--to-brokers", now, "-o", "name"); r.Out != "orders/1\n" {
		t.Errorf("%+v", r)
	}
}

func TestCopyBringsTheSettingsOfGroupsOrWarns(t *testing.T) {
	const key = "share.record.lock.duration.ms"
	old, now := apptest.Broker(t), apptest.Broker(t)
	closed := apptest.Broker(t, "authorizer.class.name="+acl.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")

	all := func(a *app.App) []*cobra.Command { return append(nouns(a), acls.Noun(a)) }
	apptest.Run(t, all, closed, "", "acl", "grant", "alice", "read", "group:workers")

	set := reconcile.Change{Kind: reconcile.KindGroup, Name: "workers", Set: reconcile.Values{key: "20000"}}
	cl := testclient.Connect(t, old)
	if r := reconcile.Apply(t.Context(), cl, []reconcile.Change{set}, reconcile.Options{}); r[0].Err != nil {
		t.Fatal(r[0].Err)
	}

	r := apptest.Run(t, all, old, "", "cluster", "copy", "--to-brokers", now)
	got := reconcile.Read(t.Context(), testclient.Connect(t, now), reconcile.Everything()).Groups
	if r.Exit != 0 || got["workers"][key] != "20000" {
		t.Errorf("the groups have %v after %+v", got, r)
	}

	r = apptest.Run(t, all, old, "", "cluster", "copy", "--to-brokers", closed)
	if r.Exit != 0 || !strings.Contains(r.Err, "warning: could not read the configuration of group workers") {
		t.Errorf("without the right: %+v", r)
	}
}

func TestNoCopyOfARestoredTopicReadsItsStore(t *testing.T) {
	all := func(a *app.App) []*cobra.Command { return append(nouns(a), topic.Noun(a)) }
	store := []string{"remote.log.storage.system.enable=true", "rsm.config.storage.root=" + t.TempDir()}
	old, now := apptest.Broker(t, store...), apptest.Broker(t, store...)

	_, err := testclient.Connect(t, old).Admin.CreateTopic(t.Context(), 1, 1, map[string]*string{
		tiering.KeyEnable:       new("true"),
		tiering.KeyRestoreFrom:  new("lost/AAAAAAAAAAAAAAAAAAAABA"),
		reassign.LeaderReplicas: new("*"),
	}, "orders")
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct{ command, broker, topic string }{
		{"cluster copy --to-brokers " + now, now, "orders"},
		{"topic clone orders clone", old, "clone"},
	} {
		r := apptest.Run(t, all, old, "", strings.Fields(c.command)...)
		got := reconcile.Read(t.Context(), testclient.Connect(t, c.broker), reconcile.Everything()).Topics[c.topic].Configs
		if r.Exit != 0 || got.String() != tiering.KeyEnable+"=true" {
			t.Errorf("%s gives %s: %+v", c.command, got, r)
		}
	}
}

func TestCopyLeavesTheKeysOfMirrorsBehindAndWarnsOfAppendTimes(t *testing.T) {
	all := func(a *app.App) []*cobra.Command { return append(nouns(a), topic.Noun(a)) }
	old, now := apptest.Broker(t), apptest.Broker(t)
	apptest.Run(t, all, old, "", "topic", "create", "audit", "-c", "message.timestamp.type=LogAppendTime", "-c",
		mirroring.KeyName+"=m")

	r := apptest.Run(t, all, old, "", "cluster", "copy", "--to-brokers", now)
	if r.Exit != 0 || strings.Contains(r.Out, mirroring.KeyName) || !strings.Contains(r.Err, "LogAppendTime in audit") {
		t.Errorf("%+v", r)
	}
}
