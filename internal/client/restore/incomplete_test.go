package restore

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func connect(t *testing.T, nodes *testcluster.Cluster) cluster {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": "node1:9092"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	config.Timeout = 2 * time.Minute
	config.UseDialer(nodes.Dial)

	cl, err := config.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cluster{cl, t}
}

func TestOnlyItsNameChoosesAnIncompletePoint(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	nodes := testcluster.StartWithOneVoter(t, 2,
		"remote.log.storage.system.enable=true", "rsm.config.storage.root="+store, onRequest)
	nodes.CreateTopic(t, "orders", 2, 1, points.KeyInclude+"=true")
	old := connect(t, nodes)
	old.takePoint()

	nodes.Stop(2)
	var point backups.Point
	old.until("a point is incomplete", func() bool {
		var err error
		point, err = backups.Create(t.Context(), old.Client, backups.CreateOptions{})
		old.must(err)
		return !point.Complete
	})
	expectFailure(t, point.Incompleteness(), failure.CodeUnhealthy, "orders:")

	c := start(t, store, withPoints)
	result, _ := c.restore(Options{From: old.id(), DryRun: true})
	expectText(t, result.Notes, "incomplete, up to "+point.Name)

	listing, err := backups.List(t.Context(), old.Client, "")
	old.must(err)
	complete := client.Map(listing.Complete(), func(p backups.Point) points.ID { return p.ID })
	old.must(backups.Delete(t.Context(), old.Client, complete))
	_, err = Cluster(t.Context(), c.Client, Options{From: old.id()})
	expectFailure(t, err, failure.CodeUnhealthy, "has no complete point", "orders:", "--at ", "--latest")

	result, got := c.restore(Options{From: old.id(), Point: point.ID})
	expectText(t, got, "topic orders damaged")
	expectText(t, result.Notes, "need not agree")
	if !slices.Contains(client.AllTopics(t.Context(), c.Client), "orders") {
		t.Errorf("it is not restored: %v", result.Failures)
	}
}
