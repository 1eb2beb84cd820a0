package setup

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// The properties of brokers on which the tests' user may do everything, or everything that no ACL is about.
var (
	guarded = []string{"authorizer.class.name=" + acl.StandardAuthorizer, "super.users=User:ANONYMOUS"}
	open    = []string{"authorizer.class.name=" + acl.StandardAuthorizer, acl.KeyOpen + "=true"}
)

// cluster is a client of a broker in this process.
type cluster struct {
	*client.Client
	t    *testing.T
	addr string
}

func start(t *testing.T, overrides ...string) cluster {
	addr := apptest.Broker(t, append([]string{"offsets.topic.num.partitions=1"}, overrides...)...)
	return cluster{Client: testclient.Connect(t, addr), t: t, addr: addr}
}

func link(from, to cluster) Link {
	return Link{Name: "old", From: from.Client, To: to.Client, Keeps: true}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func define(t *testing.T, pairs ...string) *mirrors.Definition {
	d, err := mirrors.Parse("old", values(append(pairs, "bootstrap.servers=old:9092")...))
	must(t, err)
	return d
}

func values(pairs ...string) reconcile.Values {
	v := reconcile.Values{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		v[key] = value
	}
	return v
}

func (c cluster) read() *reconcile.State {
	return reconcile.Read(c.t.Context(), c.Client, reconcile.Everything())
}

// set gives the named resources exactly these settings.
func (c cluster) set(want reconcile.Settings) {
	c.t.Helper()
	prune := &reconcile.Prune{Key: func(reconcile.Kind, string, string) bool { return true }}
	for _, r := range reconcile.Apply(c.t.Context(), c.Client, reconcile.Compare(want, c.read(), prune), reconcile.Options{}) {
		must(c.t, r.Err)
	}
}

func (c cluster) topic(name string, partitions int32, configs ...string) {
	c.t.Helper()
	topic := reconcile.Topic{Partitions: partitions, Replicas: 1, Configs: values(configs...)}
	c.set(reconcile.Settings{Topics: map[string]reconcile.Topic{name: topic}})
}

func (c cluster) produce(topic string) {
	c.t.Helper()
	must(c.t, c.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
}

func (c cluster) commit(group, topic string) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, 0, -1)
	must(c.t, c.Admin.CommitAllOffsets(c.t.Context(), group, offsets))
}

// configs returns what a topic sets, without the ids of its sources.
func (c cluster) configs(topic string) string {
	return c.read().Topics[topic].Configs.Without(func(key string) bool { return key == mirroring.KeySourceIDs }).String()
}

func (c cluster) sentences() string {
	return strings.Join(client.Map(c.read().ACLs, acls.Sentence), "; ")
}

// entry returns an ACL. An operation that begins with ! is denied.
func entry(t *testing.T, principal, operation, resource string) acl.Entry {
	operation, deny := strings.CutPrefix(operation, "!")
	rule := acls.Rule{Principal: principal, Operations: []string{operation}, Resources: []string{resource}, Deny: deny}
	entries, err := rule.Entries()
	must(t, err)
	return entries[0]
}

func (c cluster) grant(entries ...acl.Entry) {
	must(c.t, acls.Create(c.t.Context(), c.Client, entries))
}

func (c cluster) revoke(e acl.Entry) {
	must(c.t, acls.Delete(c.t.Context(), c.Client, acls.Exactly(e)))
}

func expect[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// expectNotes checks that each note has one of the texts, in order. A text that begins with ! belongs to a problem.
func expectNotes(t *testing.T, got []mirrors.Note, want ...string) {
	t.Helper()
	matches := func(n mirrors.Note, text string) bool {
		text, problem := strings.CutPrefix(text, "!")
		return n.Problem == problem && strings.Contains(n.Name+": "+n.What, text) && (n.Try != "" || !problem)
	}
	if !slices.EqualFunc(got, want, matches) {
		t.Errorf("got the notes %+v, want %q", got, want)
	}
}

func create(t *testing.T, l Link, names ...string) {
	t.Helper()
	errs := l.CreateTopics(t.Context(), names)
	must(t, errors.Join(slices.Collect(maps.Values(errs))...))
	expect(t, len(errs), len(names))
}

func TestANewTopicKeepsWhatTheSourcesBrokersKeep(t *testing.T) {
	t.Parallel()
	from := start(t, "log.retention.hours=-1", "message.max.bytes=5000000")
	to := start(t, "log.cleanup.policy=compact")
	from.topic("orders", 3, "segment.ms=60000", "min.insync.replicas=1", "flush.before.ack=false")

	create(t, link(from, to), "orders")
	expect(t, to.configs("orders"),
		"cleanup.policy=delete klamm.mirror.name=old max.message.bytes=5000000 retention.ms=-1 segment.ms=60000")
	expect(t, to.read().Topics["orders"].Partitions, 3)

	third := start(t)
	create(t, link(to, third), "orders")
	expect(t, third.read().Topics["orders"].Configs[mirroring.KeySourceIDs],
		idOf(from.read(), "orders")+","+idOf(to.read(), "orders"))
}

func TestAStandbysCopyHoldsCompactionBackFromItsFirstMoment(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.topic("counts", 1, "cleanup.policy=compact")

	l := link(from, to)
	l.Definition = &mirrors.Definition{Standby: true}
	create(t, l, "counts")
	expect(t, to.read().Topics["counts"].Configs[mirroring.KeyStandby], "true")

	expectNotes(t, l.SyncTopics(t.Context(), []string{"counts"}))
	expect(t, to.read().Topics["counts"].Configs[mirroring.KeyStandby], "true")
}

func TestADelayTopicIsCreatedAfterItsTarget(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.topic("orders", 2)
	from.topic("later", 2, delay.KeyTarget+"=orders")

	l := link(from, to)
	expectNotes(t, l.Check(t.Context(), define(t), Registries{}).Notes)
	create(t, l, "later", "orders")
	expectNotes(t, l.SyncTopics(t.Context(), []string{"later", "orders"}))
	expect(t, delay.Target(to.read().Topics["later"].Configs), "orders")
}

func TestOnlyATopicThatNeverHadRecordsIsTakenOver(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	names := []string{"empty", "used", "wide", "foreign"}
	for _, name := range names {
		from.topic(name, 2)
	}
	to.topic("empty", 1, "retention.ms=5", "min.insync.replicas=1")
	to.topic("used", 2)
	to.produce("used")
	to.topic("wide", 3)
	to.topic("foreign", 2, mirroring.KeyName+"=other")

	for range 2 {
		errs := link(from, to).CreateTopics(t.Context(), append(names, "unknown"))
		must(t, errs["empty"])
		for name, text := range map[string]string{
			"used": "has had records", "wide": "3 partitions", "foreign": "mirror other", "unknown": "has no topic",
		} {
			if !strings.Contains(fmt.Sprint(errs[name]), text) {
				t.Errorf("%s: %v", name, errs[name])
			}
		}
	}

	expect(t, to.configs("empty"), "klamm.mirror.name=old min.insync.replicas=1")
	expect(t, to.read().Topics["empty"].Partitions, 2)
	expect(t, to.configs("used")+to.configs("wide"), "")
}

func TestAnOriginalIsNotMadeACopyOfItsOwnCopy(t *testing.T) {
	t.Parallel()
	first, second := start(t), start(t)
	first.topic("orders", 1)
	create(t, link(first, second), "orders")

	back := Link{Name: "back", From: second.Client, To: first.Client, Keeps: true}
	expectNotes(t, back.Check(t.Context(), define(t), Registries{}).Notes, "!it is the original")
	expect(t, back.CreateTopics(t.Context(), []string{"orders"})["orders"] != nil, true)
	first.produce("orders")
}

func TestATopicThatGetsARecordWhileItIsTakenOverIsGivenBack(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	to.topic("orders", 1, "retention.ms=50000")
	to.produce("orders")

	configs := values("segment.ms=60000", "retention.ms=-1")
	want := reconcile.Settings{Topics: map[string]reconcile.Topic{"orders": {Partitions: 1, Configs: configs}}}
	taken := reconcile.Apply(t.Context(), to.Client, reconcile.Compare(want, to.read(), nil), reconcile.Options{})

	fails := pair{Link: link(from, to)}.giveBackUsed(t.Context(), taken)
	expect(t, fails["orders"].Why, "a producer has just begun to write to it")
	expect(t, to.configs("orders"), "retention.ms=50000")
}

func TestSettingsFollowTheSourceUntilATopicIsPromotedOrReplaced(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	names := []string{"orders", "promoted", "replaced"}
	for _, name := range names {
		from.topic(name, 1, "retention.ms=50000", "segment.ms=60000")
	}
	l := link(from, to)
	create(t, l, names...)

	from.topic("orders", 2, "cleanup.policy=compact")
	to.topic("promoted", 1, "retention.ms=70000")
	_, err := from.Admin.DeleteTopic(t.Context(), "replaced")
	must(t, err)
	from.topic("replaced", 1, "retention.ms=1")

	expectNotes(t, l.SyncTopics(t.Context(), names), "!replaced: the source has another topic")
	expect(t, to.configs("orders"), "cleanup.policy=compact klamm.mirror.name=old")
	expect(t, to.read().Topics["orders"].Partitions, 2)
	expect(t, to.configs("promoted"), "retention.ms=70000")
	expect(t, to.configs("replaced"), "klamm.mirror.name=old retention.ms=50000 segment.ms=60000")

	from.set(reconcile.Settings{Brokers: values("log.retention.ms=-1")})
	expectNotes(t, l.SyncTopics(t.Context(), names[:1]))
	expect(t, to.configs("orders"), "cleanup.policy=compact klamm.mirror.name=old retention.ms=-1")
}

func TestAnOldLimitOfTimestampsBecomesBothNewOnes(t *testing.T) {
	from := &reconcile.State{Settings: reconcile.Settings{Topics: map[string]reconcile.Topic{
		"orders": {Configs: values(keyMaxDifference + "=5")},
	}}}
	expect(t, wantedConfigs(from, "orders", nil).String(), keyMaxAfter+"=5 "+keyMaxBefore+"=5")
}

// syncer calls SyncCluster as the service does.
type syncer struct {
	Link
	t          *testing.T
	registries Registries
	created    []acl.Entry
	err        error // of storing the list
}

func (s *syncer) sync(pairs ...string) []mirrors.Note {
	return s.SyncCluster(s.t.Context(), define(s.t, pairs...), s.registries, s.created, func(list []acl.Entry) error {
		if s.err == nil {
			s.created = list
		}
		return s.err
	})
}

func TestOnlyTheMirrorsOwnACLsAreRevoked(t *testing.T) {
	t.Parallel()
	from, to := start(t, guarded...), start(t, guarded...)
	alice, bob := entry(t, "alice", "read", "topic:a"), entry(t, "bob", "read", "topic:b")
	from.grant(alice, bob)
	to.grant(bob, entry(t, "carol", "read", "topic:c"))
	const others = "User:bob may read topic:b; User:carol may read topic:c"

	s := &syncer{Link: link(from, to), t: t, err: errors.New("no leader")}
	expectNotes(t, s.sync(), "!could not store")
	expect(t, to.sentences(), others)

	s.err = nil
	expectNotes(t, s.sync())
	to.revoke(alice)
	expectNotes(t, s.sync(), "created it again")

	s.From = start(t).Client // without an authorizer
	expectNotes(t, s.sync())
	expect(t, to.sentences(), "User:alice may read topic:a; "+others)

	s.From = from.Client
	from.revoke(alice)
	from.revoke(bob)
	expectNotes(t, s.sync())
	expect(t, to.sentences(), others)
	expect(t, len(s.created), 0)

	from.grant(alice)
	s.To = start(t).Client
	expectNotes(t, s.sync(), "!has no authorizer")
}

func TestARevokedACLDoesNotComeBackThroughAMirrorInTheOtherDirection(t *testing.T) {
	t.Parallel()
	east, west := start(t, guarded...), start(t, guarded...)
	alice := entry(t, "alice", "read", "topic:orders")
	east.topic("orders", 1)
	east.grant(alice)

	there := &syncer{Link: link(east, west), t: t}
	create(t, there.Link, "orders")
	expectNotes(t, there.sync())
	east.revoke(alice)

	back := &syncer{Link: link(west, east), t: t}
	expectNotes(t, back.sync(), "the source mirrors this cluster too")
	expectNotes(t, there.sync())
	expect(t, east.sentences()+west.sentences(), "")
}

func TestACLsThatWouldLockTheMirrorOutAreHeldBack(t *testing.T) {
	t.Parallel()
	from, to := start(t, guarded...), start(t, open...)
	from.topic("orders", 1)
	from.grant(entry(t, "alice", "read", "topic:ord*"))

	s := &syncer{Link: link(from, to), t: t}
	expectNotes(t, s.sync(), "!own rights to topic:orders away")
	expect(t, to.sentences(), "")

	to.grant(entry(t, "ANONYMOUS", "all", "topic:orders"))
	expectNotes(t, s.sync())
	expect(t, len(s.created), 1)

	from.grant(entry(t, "*", "!write", "topic:*"))
	expectNotes(t, s.sync(), "!own rights to")
	expect(t, len(s.created), 1)
}

func TestQuotasAndGroupSettingsAreNotReplacedInSilence(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	quota := func(user *string, rate float64) []reconcile.Quota {
		entity := kadm.ClientQuotaEntity{{Type: "user", Name: user}}
		return []reconcile.Quota{{Entity: entity, Limits: map[string]float64{"producer_byte_rate": rate}}}
	}
	earliest := values("share.auto.offset.reset=earliest")
	groups := map[string]reconcile.Values{"jobs": earliest, "local": earliest}
	from.set(reconcile.Settings{Quotas: quota(new("alice"), 1000), Groups: groups})

	s := &syncer{Link: link(from, to), t: t}
	expectNotes(t, s.sync("groups.exclude=local"))
	expect(t, fmt.Sprint(to.read().Groups), "map[jobs:share.auto.offset.reset=earliest]")

	to.set(reconcile.Settings{Quotas: quota(new("alice"), 2000)})
	expectNotes(t, s.sync(), "producer_byte_rate=1000 replaces producer_byte_rate=2000")

	from.set(reconcile.Settings{Quotas: quota(nil, 5000)})
	expectNotes(t, s.sync(), "the default user: producer_byte_rate=5000 also limits the mirror")

	to.set(reconcile.Settings{Quotas: quota(new("ANONYMOUS"), 1e9)})
	expectNotes(t, s.sync())
}

func TestADryRunSaysWhatIsCopiedAndChangesNothing(t *testing.T) {
	t.Parallel()
	from, to := start(t, guarded...), start(t, guarded...)
	from.topic("orders", 2, "retention.ms=5000")
	from.topic("used", 1)
	from.commit("billing", "orders")
	from.grant(entry(t, "alice", "read", "topic:orders"))
	_, err := from.Admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"},
	})
	must(t, err)
	to.topic("used", 1)
	to.produce("used")

	before := fmt.Sprint(to.read().Settings)
	plan := link(from, to).Check(t.Context(), define(t, "topics.include=orders,used,typo"), Registries{})
	expect(t, fmt.Sprint(plan.Items),
		"[{topic orders 2 partitions; retention.ms=5000} {group billing } {acl User:alice may read topic:orders }]")
	expectNotes(t, plan.Notes, "typo: topics.include names it", "!has had records", "alice: only a standby copies passwords")
	expect(t, plan.Refusal, nil)
	expect(t, fmt.Sprint(to.read().Settings), before)

	groups, err := to.Admin.ListGroups(t.Context())
	must(t, err)
	expect(t, len(groups), 0)

	expectNotes(t, []mirrors.Note{*link(from, from).Check(t.Context(), define(t), Registries{}).Refusal}, "!the same cluster")
	old := Link{Name: "old", From: from.Client, To: to.Client}
	expectNotes(t, []mirrors.Note{*old.Check(t.Context(), define(t), Registries{}).Refusal}, "!"+mirroring.Feature)
}

func TestADryRunNamesTheMissingRights(t *testing.T) {
	t.Parallel()
	from, to := start(t, open...), start(t, open...)
	from.topic("orders", 1)
	from.commit("billing", "orders")
	from.grant(entry(t, "ANONYMOUS", "describe", "topic:orders"), entry(t, "ANONYMOUS", "describe-configs", "topic:orders"))
	to.grant(
		entry(t, "ANONYMOUS", "all", "topic:orders"), entry(t, "ANONYMOUS", "!alter", "topic:orders"),
		entry(t, "ANONYMOUS", "describe", "group:billing"),
		entry(t, "ANONYMOUS", "all", "cluster"), entry(t, "ANONYMOUS", "!alter", "cluster"),
	)

	expectNotes(t, link(from, to).Check(t.Context(), define(t), Registries{}).Notes,
		"!read on topic:orders in the source", "!alter on topic:orders in the destination",
		"!read on group:billing in the destination", "!alter on cluster in the destination")
}

func TestADryRunNamesTheTopicsWhoseTombstonesMayNotOutlastTheFirstCopy(t *testing.T) {
	t.Parallel()
	from, to := start(t), start(t)
	from.topic("brief", 1, "cleanup.policy=compact,delete", "delete.retention.ms=0")
	from.topic("hourly", 1, "cleanup.policy=compact", "delete.retention.ms=3610000")
	from.topic("plain", 1, "delete.retention.ms=0")
	from.topic("usual", 1, "cleanup.policy=compact")
	from.produce("plain")

	expectNotes(t, link(from, to).Check(t.Context(), define(t), Registries{}).Notes, "brief: it is compacted")

	// At this rate, the one record takes a minute.
	slow := define(t, mirrors.KeyRate+"=1")
	expectNotes(t, link(from, to).Check(t.Context(), slow, Registries{}).Notes,
		"brief: it is compacted", "hourly: it is compacted")
}

func TestADryRunOfAStandbyNamesTheRightsForTheFailoverAndTheWayBack(t *testing.T) {
	t.Parallel()
	from, to := start(t, open...), start(t, open...)
	from.topic("orders", 1)
	from.grant(entry(t, "ANONYMOUS", "all", "topic:orders"), entry(t, "ANONYMOUS", "!write", "topic:orders"))
	to.grant(entry(t, "ANONYMOUS", "describe", "topic:"+mirrors.SidePrefix+"*"))

	expectNotes(t, link(from, to).Check(t.Context(), define(t, mirrors.KeyStandby+"=true"), Registries{}).Notes,
		"!no ACL is created", "!a failover could set nothing aside", "in the source: write on topic:orders")
}

func TestANewMirrorOfKlammNeedsTheRightsOfAStandbyUnlessItIsPlain(t *testing.T) {
	t.Parallel()
	for want, restrict := range map[string]func(from, to cluster){
		"alter on cluster in the source": func(from, _ cluster) { from.grant(entry(t, "ANONYMOUS", "describe", "cluster")) },
		mirrors.SidePrefix: func(_, to cluster) {
			to.grant(entry(t, "ANONYMOUS", "describe", "topic:"+mirrors.SidePrefix+"*"))
		},
	} {
		from, to := start(t, open...), start(t, open...)
		restrict(from, to)
		l := link(from, to)
		l.IsNew = true

		refusal := l.Check(t.Context(), define(t), Registries{}).Refusal
		if refusal == nil || !strings.Contains(refusal.What, want) || !strings.Contains(refusal.Try, "--standby=false") {
			t.Errorf("the refusal is %+v, want one about %s", refusal, want)
		}
		if plan := l.Check(t.Context(), define(t, mirrors.KeyStandby+"=false"), Registries{}); plan.Refusal != nil || plan.Standby {
			t.Errorf("a plain mirror has %+v", plan)
		}
	}
}
