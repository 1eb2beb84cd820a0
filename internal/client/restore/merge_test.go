package restore

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
)

// withOrders starts a cluster whose point has records of orders, and leaves out those of logs.
func withOrders(t *testing.T, store string) cluster {
	old := start(t, store, withPoints, onRequest)
	old.create("orders", included)
	old.create("logs", nil)
	old.produce("orders", 5)
	old.produce("logs", 9)
	old.commit("billing", "orders", 4, "note")
	old.set(kmsg.ConfigResourceTypeBroker, "", "message.max.bytes", "2000000")
	old.takePoint()
	return old
}

func (c cluster) isIncarnation() bool {
	status, err := backups.Status(c.t.Context(), c.Client)
	c.must(err)
	return status.Restored != nil
}

func TestAnEarlyProducerDoesNotSpoilARestore(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := withOrders(t, store)

	c := start(t, store, withPoints)
	c.create("logs", nil)
	c.produce("logs", 1)

	_, got := c.restore(Options{From: old.id()})
	expectText(t, got, "topic orders restored", "topic logs exists")
	c.until("the group is back", func() bool { return c.offset("billing", "orders") == "4/note" })
	if spans := c.span("orders") + " " + c.span("logs"); spans != "0:5 0:1" || !c.isIncarnation() {
		t.Errorf("the topics have %s", spans)
	}
}

func TestAClusterInUseGetsThePointsTopicsOnce(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := withOrders(t, store)

	c := start(t, store, withPoints)
	c.create("own", nil)
	c.produce("own", 2)
	c.commit("billing", "own", 1, "")

	result, got := c.restore(Options{From: old.id()})
	expectText(t, got, "topic orders restored", "topic logs empty", "group billing restored")
	state := c.span("orders") + " " + c.span("own") + " " + c.offset("billing", "orders") + " " + c.offset("billing", "own")
	if state != "0:5 0:2 4/note 1/" || result.Failures != nil || c.isIncarnation() {
		t.Errorf("it has %s: %v", state, result.Failures)
	}

	c.produce("orders", 1)
	_, err := c.Admin.DeleteTopic(t.Context(), "logs")
	c.must(err)
	old.produce("orders", 3)
	old.takePoint()

	_, got = c.restore(Options{From: old.id()})
	expectText(t, got, "topic orders exists", "topic logs skipped")
	_, got = c.restore(Options{From: old.id(), Again: true})
	expectText(t, got, "topic orders exists", "topic logs empty")
	if got := c.span("orders"); got != "0:6" {
		t.Errorf("further runs have left %s", got)
	}
}

func TestAConflictChangesNothingAndNamesTheWayOn(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	old := withOrders(t, store)
	old.create("connect-configs", included)
	old.produce("connect-configs", 1)
	old.takePoint()

	c := start(t, store, withPoints)
	c.create("orders", nil)
	c.produce("orders", 1)
	c.commit("billing", "orders", 1, "")
	limit := c.value(kmsg.ConfigResourceTypeTopic, "orders", "max.message.bytes")

	_, err := Cluster(t.Context(), c.Client, Options{From: old.id()})
	expectFailure(t, err, failure.CodeExists, "klamm topic delete", "--skip connect-configs --skip orders", "would start at once")
	names := slices.DeleteFunc(client.AllTopics(t.Context(), c.Client), func(name string) bool { return name[0] == '_' })
	if len(names) != 1 || c.value(kmsg.ConfigResourceTypeTopic, "orders", "max.message.bytes") != limit {
		t.Errorf("the failure has changed the settings, or left the topics %v", names)
	}

	_, err = Cluster(t.Context(), c.Client, Options{From: old.id(), Skip: []string{"typo", "orders", "connect-configs"}})
	expectFailure(t, err, failure.CodeNotFound, "--skip typo")
	_, got := c.restore(Options{From: old.id(), Skip: []string{"orders", "connect-configs"}, DryRun: true})
	expectText(t, got, "topic orders skipped", "topic connect-configs skipped", "topic logs empty")

	_, err = c.Admin.DeleteTopic(t.Context(), "orders")
	c.must(err)
	c.restore(Options{From: old.id()})
	if got := c.span("orders") + " " + c.span("connect-configs"); got != "0:5 0:1" {
		t.Errorf("after the deletion, the topics have %s", got)
	}
}
