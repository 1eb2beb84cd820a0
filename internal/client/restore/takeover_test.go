package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

func (c cluster) id() string {
	cluster, err := c.Admin.BrokerMetadata(c.t.Context())
	c.must(err)
	return cluster.Cluster
}

func (c cluster) awaitUpload(topic string, end int64) {
	c.until("the records are uploaded", func() bool {
		status, _ := tiers.Describe(c.t.Context(), c.Client, tiers.Options{})
		t := status.Topic(topic)
		return t != nil && len(t.Partitions) > 0 && t.Partitions[0].TieredEnd == end
	})
}

// changeEverything changes or deletes one thing of each kind that lose has left.
func (c cluster) changeEverything() {
	ctx := c.t.Context()
	c.set(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "3000000")
	c.must(quotas.Apply(ctx, c.Client, quotas.Change{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 2e9}},
	}))

	_, err := c.Admin.DeleteTopic(ctx, "plain")
	c.must(err)
	_, err = c.Admin.DeleteGroup(ctx, "ahead")
	c.must(err)
	_, err = c.Admin.DeleteACLs(ctx, kadm.NewACLs().Topics("orders").Allow().AllowHosts().
		Operations(kadm.OpAny).ResourcePatternType(kadm.ACLPatternAny))
	c.must(err)
}

// state describes those things.
func (c cluster) state() string {
	ctx := c.t.Context()
	limits, err := c.Admin.DescribeClientQuotas(ctx, false, nil)
	c.must(err)
	entries, err := acls.Find(ctx, c.Client, acls.Any())
	c.must(err)
	cluster, err := c.CurrentMetadata(ctx)
	c.must(err)
	groups, err := c.Admin.ListGroups(ctx)
	c.must(err)

	return fmt.Sprint(c.value(kmsg.ConfigResourceTypeTopic, "orders", "max.message.bytes"), limits[0].Values,
		len(entries), cluster.Topics.Has("plain"), groups.Groups())
}

func TestAnotherRunUndoesNoLaterChange(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"this", "0.5"} {
		t.Run("after a restore by "+release, func(t *testing.T) {
			t.Parallel()
			store := t.TempDir()
			id := lose(t, store)
			c := start(t, store)

			c.restore(Options{From: id})
			restored := c.state()
			c.changeEverything()
			changed := c.state()

			if release == "0.5" {
				c.must(os.RemoveAll(filepath.Join(store, c.id(), "restores")))
			} else if _, got := c.restore(Options{From: id}); strings.Count(got, Skipped) != 5 || c.state() != changed {
				t.Errorf("it has changed %s to %s:\n%s", changed, c.state(), got)
			}

			result, got := c.restore(Options{From: id, TakeOver: true})
			tookOver := strings.Contains(fmt.Sprint(result.Notes), "1 topic took over")
			if result.Failures != nil || !tookOver || c.state() != changed {
				t.Errorf("taking over has changed %s to %s:\n%s\n%v %v", changed, c.state(), got, result.Notes, result.Failures)
			}

			c.restore(Options{From: id, Again: true})
			if c.state() != restored {
				t.Errorf("restoring again gives %s instead of %s", c.state(), restored)
			}

			result, _ = start(t, store).restore(Options{From: id})
			if !strings.Contains(fmt.Sprint(result.Failures), c.id()+" has taken over topic orders") {
				t.Errorf("a third cluster is told %v", result.Failures)
			}
		})
	}
}

func TestARestoreContinuesWithWhatHasFailed(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	id := lose(t, store)
	c := start(t, store)

	c.create("orders", nil)
	c.restore(Options{From: id})
	c.set(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "3000000")
	_, err := c.Admin.DeleteTopic(t.Context(), "orders")
	c.must(err)

	result, got := c.restore(Options{From: id, TakeOver: true})
	if result.Failures != nil || c.offset("behind", "orders") != "4/note" || !strings.Contains(got, "all brokers skipped") {
		t.Errorf("%s\n%v", got, result.Failures)
	}
}

func TestTakingOverFromARunningClusterChangesNothing(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	id := lose(t, store)
	c := start(t, store)

	mark := tiering.Mark{Cluster: id, Process: "p", Interval: time.Hour}
	renew := func(string) {
		mark.Sequence++
		c.must(os.WriteFile(filepath.Join(store, mark.String()), nil, 0o600))
	}
	renew("")

	_, err := Cluster(t.Context(), c.Client, Options{From: id, TakeOver: true, Progress: renew})
	if err == nil || failure.From(err).Code != failure.CodeRefused || len(client.AllTopics(t.Context(), c.Client)) > 0 {
		t.Errorf("got %v", err)
	}
}

func TestAnInterruptedTakeOverIsWithdrawn(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	first := lose(t, store)

	var drill string
	t.Run("a drill", func(t *testing.T) {
		c := start(t, store, withPoints)
		c.restore(Options{From: first})
		c.takePoint()
		drill = c.id()
	})

	// The command watches only the drill, and the leaders wait for the first cluster.
	mark := tiering.Mark{Cluster: first, Process: "p", Interval: time.Hour}
	c := start(t, store, withPoints)
	c.must(os.WriteFile(filepath.Join(store, mark.String()), nil, 0o600))

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err := Cluster(ctx, c.Client, Options{From: drill, TakeOver: true, Progress: func(text string) {
		if strings.Contains(text, "are taking over") {
			interrupt()
		}
	}})

	armed := c.value(kmsg.ConfigResourceTypeTopic, "orders", tiering.KeyTakeOver)
	if !errors.Is(err, context.Canceled) || armed != "false" {
		t.Errorf("the key is %s after %v", armed, err)
	}
}

func TestATopicWithNewerUploadsIsLeftOut(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	c := start(t, store)

	var id string
	t.Run("the old cluster", func(t *testing.T) {
		old := start(t, store, tiering.KeyUploadInterval+"=100")
		id = old.id()
		for _, name := range []string{"busy", "quiet"} {
			old.create(name, map[string]*string{tiering.KeyEnable: new("true")})
			old.produce(name, 2)
			old.awaitUpload(name, 2)
		}

		c.until("both are restored", func() bool {
			result, _ := c.restore(Options{From: id})
			return len(result.Items) == 2 && result.Failures == nil
		})
		old.produce("busy", 3)
		old.awaitUpload("busy", 5)
	})

	c.produce("busy", 10)
	result, _ := c.restore(Options{From: id, TakeOver: true})
	got := c.value(kmsg.ConfigResourceTypeTopic, "busy", tiering.KeyTakeOver) + " " +
		c.value(kmsg.ConfigResourceTypeTopic, "quiet", tiering.KeyTakeOver)
	if len(result.Failures) != 1 || got != "false true" ||
		!strings.Contains(result.Failures[0].Why+result.Failures[0].Try, "topic restore busy") {
		t.Fatalf("taken over: %s; %v", got, result.Failures)
	}

	result, err := Topic(t.Context(), c.Client, "busy", "late", Options{From: id})
	c.must(err)
	if result.Failures != nil {
		t.Fatal(result.Failures)
	}
	c.awaitUpload("late", 5)
}

func TestTheOldBrokersDefaultsHarmNoTopic(t *testing.T) {
	t.Parallel()
	store := t.TempDir()

	var id string
	t.Run("the old cluster", func(t *testing.T) {
		old := start(t, store, tiering.KeyUploadInterval+"=100")
		id = old.id()
		old.create("orders", map[string]*string{tiering.KeyEnable: new("true"), "local.retention.ms": new("172800000")})
		old.produce("orders", 1)
		old.awaitUpload("orders", 1)

		old.set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "86400000")
		old.set(kmsg.ConfigResourceTypeBroker, "", "log.cleanup.policy", "compact")
		old.until("the snapshot has both", func() bool {
			catalog, err := tiers.Catalog(t.Context(), old.Client, tiering.CatalogQuery{Cluster: id})
			return err == nil && strings.Contains(fmt.Sprint(catalog.Contents.Settings), "compact")
		})
	})

	c := start(t, store)
	c.create("own", nil)
	if result, got := c.restore(Options{From: id, TakeOver: true}); result.Failures != nil {
		t.Fatalf("%s\n%v", got, result.Failures)
	}
	c.awaitUpload("orders", 1)

	for key, want := range map[string]string{"retention.ms": "604800000", "cleanup.policy": "delete"} {
		if got := c.value(kmsg.ConfigResourceTypeTopic, "own", key); got != want {
			t.Errorf("the cluster's own topic has %s=%s", key, got)
		}
	}
}

func TestAnIDAloneNeverChoosesADrillWithThatID(t *testing.T) {
	drill := tiering.StoredCluster{ID: "c", Generation: "2", DrillOf: []string{"c"}}
	if checkGeneration(drill, "c") == nil || checkGeneration(drill, "c/2") != nil {
		t.Error("it has to be refused exactly without its generation")
	}
}
