package integration_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// restartWith restarts a broker with another store.
func (w *world) restartWith(id int32, store objectstore.Store) {
	w.Stop(id)
	w.Store = store
	w.Start(id)
	w.Store = w.store
}

// awaitDiffering waits until exactly some brokers are registered with a store that differs. It asks every running node, because
// each applies the metadata at its own pace, and a client may ask any of them next.
func (w *world) awaitDiffering(want ...int32) {
	w.t.Helper()
	w.Until(w.t, "the brokers have compared their stores", func(context.Context) bool {
		for _, n := range w.Nodes {
			if running := n.Run(); running != nil && !slices.Equal(differing(running.Metadata()), want) {
				return false
			}
		}
		return true
	})
}

func differing(image *metadata.Image) (ids []int32) {
	for _, b := range image.Brokers() {
		if b.StoreDiffers() {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

func TestABrokerWithAnotherStoreGetsNoTieredPartitions(t *testing.T) {
	for _, odd := range []int32{1, 3} {
		t.Run("", func(t *testing.T) {
			w := start(t, 3)
			w.restartWith(odd, objectstore.NewMemory())
			w.awaitDiffering(odd)

			w.create(6, 2)
			_, err := w.admin.UpdatePartitions(w.ctx, 12, topic)
			w.must(err)
			w.Until(t, "the topic has grown", func(context.Context) bool { return len(w.image().Topic(topic).Partitions) == 12 })
			for n, p := range w.image().Topic(topic).Partitions {
				if slices.Contains(p.Replicas, odd) {
					t.Errorf("partition %d has the replicas %v", n, p.Replicas)
				}
			}

			tiered := map[string]*string{"remote.storage.enable": new("true")}
			created, _ := w.admin.CreateTopic(w.ctx, 1, 3, tiered, "wide")
			if !strings.Contains(created.ErrMessage, "differs from the other brokers'") {
				t.Errorf("a topic for all three: %v, %s", created.Err, created.ErrMessage)
			}

			w.CreateTopic(t, "plain", 1, 3)
			altered, err := w.admin.AlterTopicConfigs(w.ctx, []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}, "plain")
			if err != nil || !strings.Contains(altered[0].ErrMessage, "differs from the other brokers'") {
				t.Errorf("tiering a topic that it has: %v, %+v", err, altered)
			}

			w.restartWith(odd, w.store)
			w.awaitDiffering()
			w.CreateTopic(t, "wide", 1, 3, "remote.storage.enable=true")
		})
	}
}

func TestNewBrokersDoNotOutvoteTheOneWithTheRecords(t *testing.T) {
	w := start(t, 1)
	w.create(1, 1)
	all := w.write(w.client, 0, 20)
	w.evict(0)

	w.Store = objectstore.NewMemory()
	w.addBroker()
	w.Add(3, append(slices.Clone(w.Nodes[1].Config), "node.id=3", "process.roles=broker",
		"listeners=PLAINTEXT://node3:9092,REPLICATION://node3:9094")...)
	w.Start(3)
	w.awaitDiffering(2, 3)

	w.restartWith(1, w.store)
	w.awaitDiffering(2, 3)
	w.expect(0, all)
}

// mount is a store that a test can replace under a running broker.
type mount struct {
	atomic.Pointer[objectstore.Memory]
}

func (m *mount) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	return m.Load().Put(ctx, key, body, size)
}

func (m *mount) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	return m.Load().GetRange(ctx, key, offset, into)
}

func (m *mount) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	return m.Load().Get(ctx, key, limit)
}

func (m *mount) List(ctx context.Context, prefix string, visit func(objectstore.Object) error) error {
	return m.Load().List(ctx, prefix, visit)
}

func (m *mount) Delete(ctx context.Context, key string) error { return m.Load().Delete(ctx, key) }

func (m *mount) GetVersion(ctx context.Context, key string, limit int64) ([]byte, string, error) {
	return m.Load().GetVersion(ctx, key, limit)
}

func (m *mount) Replace(ctx context.Context, key, version string, data []byte) error {
	return m.Load().Replace(ctx, key, version, data)
}

func TestARunningBrokerThatLosesTheStoreStopsLeading(t *testing.T) {
	w := start(t, 3)
	shared := new(mount)
	shared.Store(w.store.Memory)
	w.restartWith(1, shared)

	w.create(1, 3)
	w.move(1, 2, 3)
	all := w.write(w.client, 0, 20)
	w.evict(0)

	shared.Store(objectstore.NewMemory())
	w.awaitDiffering(1)
	if leader := w.Leader(t, topic, 0); leader == 1 {
		t.Error("it still leads")
	}
	w.expect(0, all)

	shared.Store(w.store.Memory)
	w.awaitDiffering()
}
