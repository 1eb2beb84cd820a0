package restore

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// cluster is a client of a broker whose store is a directory.
type cluster struct {
	*client.Client
	t *testing.T
}

// start starts a broker that takes no restore points, unless the overrides say so.
func start(t *testing.T, store string, overrides ...string) cluster {
	return startWithDefaultScope(t, store, append([]string{points.KeyScope + "=" + points.ScopeNone}, overrides...)...)
}

func startWithDefaultScope(t *testing.T, store string, overrides ...string) cluster {
	addr := apptest.Broker(t, append([]string{
		"remote.log.storage.system.enable=true",
		"rsm.config.storage.root=" + store,
		"remote.log.manager.task.interval.ms=50",
		tiering.KeySnapshotInterval + "=100",
		"offsets.topic.num.partitions=2",
		"share.coordinator.state.topic.num.partitions=2",
		"authorizer.class.name=" + acl.StandardAuthorizer,
		"super.users=User:ANONYMOUS",
	}, overrides...)...)
	return cluster{testclient.Connect(t, addr), t}
}

func (c cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c cluster) until(what string, holds func() bool) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	for !holds() {
		if !client.Sleep(ctx, 10*time.Millisecond) {
			c.t.Fatal("it never happened that " + what)
		}
	}
}

func (c cluster) create(name string, configs map[string]*string) {
	_, err := c.Admin.CreateTopic(c.t.Context(), 1, 1, configs, name)
	c.must(err)
}

func (c cluster) produce(topic string, count int) {
	for range count {
		c.must(c.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr())
	}
}

func (c cluster) set(kind kmsg.ConfigResourceType, name, key, value string) {
	c.must(settings.Alter(c.t.Context(), c.Client, kind, []string{name}, []settings.Change{{Key: key, Value: &value}},
		false)[0].Err)
}

func (c cluster) value(kind kmsg.ConfigResourceType, name, key string) string {
	return settings.Describe(c.t.Context(), c.Client,
		settings.Query{Kind: kind, Names: []string{name}})[name].Value(key)
}

func (c cluster) commit(group, topic string, offset int64, metadata string) {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1, Metadata: metadata})
	c.must(c.Admin.CommitAllOffsets(c.t.Context(), group, offsets))
}

// offset returns OFFSET/METADATA.
func (c cluster) offset(group, topic string) string {
	fetched, err := c.Admin.FetchOffsets(c.t.Context(), group)
	c.must(err)
	o, _ := fetched.Lookup(topic, 0)
	return fmt.Sprintf("%d/%s", o.At, o.Metadata)
}

func (c cluster) restore(o Options) (*Result, string) {
	c.t.Helper()
	result, err := Cluster(c.t.Context(), c.Client, o)
	c.must(err)

	var lines []string
	for _, item := range result.Items {
		if item.Kind == "acl" {
			item.Name = "-"
		}
		lines = append(lines, fmt.Sprintf("%s %s %s", item.Kind, item.Name, item.Result))
	}
	return result, strings.Join(lines, "\n")
}

// lose runs a cluster until the store has all of it, and returns its id. One group is past the uploaded records.
func lose(t *testing.T, store string, overrides ...string) (id string) {
	t.Run("the old cluster", func(t *testing.T) {
		c, ctx := start(t, store, append(overrides, "log.retention.hours=87600")...), t.Context()
		c.create("orders", map[string]*string{tiering.KeyEnable: new("true"), tiering.KeyUploadInterval: new("100")})
		c.create("plain", map[string]*string{"cleanup.policy": new("delete,compact")})
		c.produce("orders", 10)
		c.awaitUpload("orders", 10)

		c.commit("behind", "orders", 4, "note")
		c.commit("behind", "plain", 7, "")
		c.commit("ahead", "orders", 15, "note")
		var starts kadm.Offsets
		starts.Add(kadm.Offset{Topic: "orders", At: 6})
		_, err := c.Admin.AlterShareGroupOffsets(ctx, "workers", starts)
		c.must(err)

		c.set(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "2000000")
		c.set(kmsg.ConfigResourceTypeGroupConfig, "workers", "share.auto.offset.reset", "earliest")
		entries, _ := acls.Rule{Principal: "bob", Operations: []string{"read"},
			Resources: []string{"topic:orders"}}.Entries()
		c.must(acls.Create(ctx, c.Client, entries))
		c.must(quotas.Apply(ctx, c.Client, quotas.Change{
			Entity: kadm.ClientQuotaEntity{{Type: "user"}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1e9}},
		}))
		c.must(users.SetPassword(ctx, c.Client, users.New("bob"), "secret"))

		id = c.id()
		c.until("the snapshots are uploaded", func() bool { return c.storedOffsets(id) == 4 })
		if backups.CheckCreate(ctx, c.Client) == nil {
			c.takePoint()
		}
	})
	if t.Failed() {
		t.FailNow()
	}
	return id
}

// storedOffsets counts the offsets in the store, once that has the user too.
func (c cluster) storedOffsets(id string) (count int) {
	catalog, err := tiers.Catalog(c.t.Context(), c.Client, tiering.CatalogQuery{Cluster: id})
	if err != nil || len(catalog.Contents.Users) == 0 {
		return 0
	}
	for _, shard := range catalog.Contents.Shards {
		found, err := tiers.Catalog(c.t.Context(), c.Client, tiering.CatalogQuery{Cluster: id, Shard: shard})
		if err == nil && found.Offsets != nil {
			count += len(found.Offsets.Positions)
		}
	}
	return count
}

func files(dir string) (names []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, path)
		}
		return nil // a folder may just have been removed
	})
	return names
}

const everything = `setting all brokers restored
topic orders restored
topic plain empty
setting group workers restored
group ahead restored
group behind restored
share group workers restored
quota the default user restored
user bob missing
acl - restored`

func TestALostClusterComesBack(t *testing.T) {
	store := t.TempDir()
	id := lose(t, store)
	objects := files(filepath.Join(store, id))

	t.Run("in a drill that is repeated", func(t *testing.T) {
		c := start(t, store)
		if _, got := c.restore(Options{From: id, DryRun: true}); got != everything {
			t.Errorf("the dry run says\n%s", got)
		}
		if names := client.AllTopics(t.Context(), c.Client); len(names) > 0 {
			t.Errorf("the dry run has created %v", names)
		}
		if result, got := c.restore(Options{From: id}); got != everything || result.Failures != nil {
			t.Fatalf("%s\n%v", got, result.Failures)
		}

		starts, err := c.Admin.DescribeShareGroupOffsets(t.Context(), "workers")
		c.must(err)
		for got, want := range map[string]string{
			c.offset("behind", "orders"):                                         "4/note",
			c.offset("behind", "plain"):                                          "0/",
			c.offset("ahead", "orders"):                                          "10/",
			fmt.Sprint(starts["workers"].Offsets["orders"][0].StartOffset):       "6",
			c.value(kmsg.ConfigResourceTypeTopic, "orders", "retention.ms"):      "315360000000",
			c.value(kmsg.ConfigResourceTypeTopic, "orders", "max.message.bytes"): "2000000",
			c.value(kmsg.ConfigResourceTypeTopic, "plain", "cleanup.policy"):     "delete,compact",
			c.value(kmsg.ConfigResourceTypeTopic, "orders", tiering.KeyTakeOver): "false",
		} {
			if got != want {
				t.Errorf("got %s instead of %s", got, want)
			}
		}

		// The attempt is interrupted before one group and before it has recorded anything, and clients go on.
		c.must(os.RemoveAll(filepath.Join(store, c.id(), "restores")))
		_, err = c.Admin.DeleteGroup(t.Context(), "ahead")
		c.must(err)
		c.produce("orders", 10)
		c.commit("behind", "orders", 12, "new")
		result, got := c.restore(Options{From: id})
		if strings.Count(got, Restored) != 1 || result.Failures != nil {
			t.Errorf("the second attempt says\n%s\n%v", got, result.Failures)
		}
		if got := c.offset("behind", "orders") + " " + c.offset("ahead", "orders"); got != "12/new 10/" {
			t.Errorf("the offsets are %s", got)
		}
	})
	if now := files(filepath.Join(store, id)); !slices.Equal(now, objects) {
		t.Fatalf("the drill has changed the old objects from %q to %q", objects, now)
	}

	t.Run("but not over a topic that a client has created", func(t *testing.T) {
		c := start(t, store)
		c.create("orders", nil)
		result, got := c.restore(Options{From: id, TakeOver: true})
		if len(result.Failures) != 1 || result.Failures[0].Code != failure.CodeExists ||
			!strings.Contains(got, "ahead missing") {
			t.Errorf("%s\n%v", got, result.Failures)
		}

		result, err := Topic(t.Context(), c.Client, "orders", "again",
			Options{From: id, Configs: map[string]string{"retention.ms": "-1"}})
		c.must(err)
		ends, err := topics.ListOffsets(t.Context(), c.Client, []kadm.TopicDetail{{Topic: "again"}}, topics.AtEnd)
		c.must(err)
		retention := c.value(kmsg.ConfigResourceTypeTopic, "again", "retention.ms")
		if end := ends[kadm.Partition{Topic: "again"}].Offset; end != 10 || retention != "-1" ||
			result.Failures != nil {
			t.Errorf("it ends at %d, with retention.ms=%s: %v", end, retention, result.Failures)
		}

		for from, want := range map[string]string{"plain": "no records of topic plain", "order": "has no topic order"} {
			if _, err := Topic(t.Context(), c.Client, from, "", Options{From: id}); err == nil ||
				!strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v", from, err)
			}
		}
		if _, err := Cluster(t.Context(), c.Client, Options{From: "typo"}); err == nil ||
			!strings.Contains(err.Error(), id) {
			t.Errorf("an unknown cluster: %v", err)
		}
	})

	t.Run("and takes over its objects", func(t *testing.T) {
		c := start(t, store)
		if result, _ := c.restore(Options{From: id, TakeOver: true}); result.Failures != nil {
			t.Fatal(result.Failures)
		}
		var all kadm.Offsets
		all.Add(kadm.Offset{Topic: "orders", At: 10})
		_, err := c.Admin.DeleteRecords(t.Context(), all)
		c.must(err)
		c.until("the old records are deleted", func() bool {
			isRecords := func(name string) bool { return strings.HasSuffix(name, tiering.LogExtension) }
			return !slices.ContainsFunc(files(filepath.Join(store, id)), isRecords)
		})
	})
}

func TestOnlyThoseWhoMayAlterTheClusterSeeTheStore(t *testing.T) {
	c := start(t, t.TempDir(), "super.users=User:root")
	_, err := tiers.Catalog(t.Context(), c.Client, tiering.CatalogQuery{})
	if err == nil || failure.From(err).Code != failure.CodeAuth {
		t.Errorf("the catalog: %v", err)
	}
	if status, err := tiers.Describe(t.Context(), c.Client, tiers.Options{Check: true}); err != nil ||
		status.Enabled() {
		t.Errorf("the status: %+v, %v", status, err)
	}
}

func TestAMissingStoreIsNotAnEmptyOne(t *testing.T) {
	store := t.TempDir()
	for want, c := range map[string]cluster{
		"is not a directory": start(t, filepath.Join(store, "unmounted")),
		"has no store":       start(t, store, "remote.log.storage.system.enable=false"),
	} {
		if _, err := Cluster(t.Context(), c.Client, Options{From: "old"}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if entries, _ := os.ReadDir(store); len(entries) > 0 {
		t.Errorf("the brokers have created %v", entries)
	}
}
