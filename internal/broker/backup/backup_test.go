package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// flakyStore counts its writes, and can refuse them.
type flakyStore struct {
	objectstore.Store
	down   atomic.Bool
	writes atomic.Int64
}

func (s *flakyStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if s.down.Load() {
		return errors.New("the store is down")
	}
	s.writes.Add(1)
	return s.Store.Put(ctx, key, body, size)
}

// broker is broker 1 of a cluster with the id "c". It needs a synctest bubble.
type broker struct {
	*Engine
	t      *testing.T
	image  atomic.Pointer[metadata.Image]
	offset atomic.Int64 // of the group in each shard
	stop   func()
}

func startBroker(t *testing.T, store objectstore.Store, records ...metadata.Record) *broker {
	keys, err := config.NewSet(objectstore.ConfigKeys(), []config.Key{
		{Name: "retention.ms", Scope: config.Topic, Kind: config.Long, Default: "-1", Doc: "-"},
		{Name: "retention.bytes", Scope: config.Topic, Kind: config.Long, Default: "-1", Doc: "-"},
		{Name: "log.retention.ms", Scope: config.Broker, Kind: config.Long, Default: "-1", Doc: "-"},
	})
	if err != nil {
		t.Fatal(err)
	}

	b := &broker{t: t}
	b.image.Store(metadata.New("c"))
	b.apply(append([]metadata.Record{&wire.RegisterBrokerRecord{BrokerId: 1, BrokerEpoch: 1}}, records...)...)
	positions := func(context.Context, *metadata.Image, int32) ([]tiering.Position, error) {
		return []tiering.Position{{Group: "g", Offsets: []tiering.Offset{{Offset: b.offset.Load()}}}}, nil
	}
	b.Engine = New(Config{
		NodeID:       1,
		ClusterID:    "c",
		Store:        store,
		Interval:     time.Minute,
		Image:        b.image.Load,
		InTouch:      func(time.Time) bool { return true },
		Keys:         keys,
		Layers:       func(*metadata.Image) config.Layers { return config.Layers{} },
		Coordinators: []Coordinator{{Topic: coordinator.OffsetsTopic, Read: positions}},
		Status:       func() tiering.Status { return tiering.Status{} },
		Logger:       slog.New(slog.DiscardHandler),
	})

	ctx, cancel := context.WithCancel(t.Context())
	go func() { _ = b.Run(ctx) }()
	b.stop = func() {
		cancel()
		synctest.Wait()
	}
	synctest.Wait()
	return b
}

func (b *broker) apply(records ...metadata.Record) {
	offset, _ := b.image.Load().Offset()
	image, _, err := b.image.Load().Apply(records, offset+int64(len(records)), 1)
	if err != nil {
		b.t.Fatal(err)
	}
	b.image.Store(image)
}

func (b *broker) catalog(q tiering.CatalogQuery) *tiering.Catalog {
	b.t.Helper()
	catalog, err := b.Catalog(b.t.Context(), q)
	if err != nil {
		b.t.Fatal(err)
	}
	return catalog
}

// topics describes the topics of a cluster as NAME/ID, with the end of the first partition if there is a manifest.
func (b *broker) topics(cluster string) string {
	var names []string
	for _, t := range b.catalog(tiering.CatalogQuery{Cluster: cluster}).Contents.Topics {
		id, _ := wire.ParseUUID(t.ID)
		name := fmt.Sprintf("%s/%d", t.Name, id[0])
		if len(t.Stored) > 0 {
			name += fmt.Sprint("@", t.Stored[0].End)
		}
		if t.Deleted {
			name += "(deleted)"
		}
		names = append(names, name)
	}
	return strings.Join(names, " ")
}

func nextRound() {
	time.Sleep(time.Minute)
	synctest.Wait()
}

func topic(name string, id byte) []metadata.Record {
	return []metadata.Record{
		&wire.TopicRecord{Name: name, TopicId: wire.UUID{id}},
		&wire.PartitionRecord{TopicId: wire.UUID{id}, Replicas: []int32{1}, Isr: []int32{1}, Leader: 1},
		&wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: name, Name: tiering.KeyEnable,
			Value: new("true")},
	}
}

func putManifest(t *testing.T, store objectstore.Store, name string, id byte, end int64) string {
	m := &tiering.Manifest{
		Version:    tiering.Version,
		Topic:      name,
		Partitions: 1,
		Configs:    map[string]string{tiering.KeyEnable: "true"},
		WrittenAt:  time.Now().UnixMilli(),
		Start:      end,
		End:        end,
	}
	key := tiering.ManifestKey{Home: tiering.HomeOf("c", wire.UUID{id}), Name: tiering.Name{Sequence: end}}.String()
	if err := put(t.Context(), store, key, tiering.Encode(m)); err != nil {
		t.Fatal(err)
	}
	return key
}

func keysBelow(t *testing.T, store objectstore.Store, prefix string) (keys []string) {
	err := store.List(t.Context(), prefix, func(o objectstore.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestOnlyChangesAreUploadedAndTwoSnapshotsStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &flakyStore{Store: objectstore.NewMemory()}
		b := startBroker(t, store, topic(coordinator.OffsetsTopic, 9)...)

		before := store.writes.Load()
		nextRound()
		if more := store.writes.Load() - before; more != 0 {
			t.Errorf("%d writes without a change", more)
		}

		for i := range byte(3) {
			b.offset.Add(1)
			b.apply(topic(fmt.Sprint("t", i), i+1)...)
			nextRound()
		}
		shard := b.catalog(tiering.CatalogQuery{Cluster: "c"}).Contents.Shards[0]
		offsets := b.catalog(tiering.CatalogQuery{Cluster: "c", Shard: shard}).Offsets
		if got := b.topics("c"); got != "t0/1 t1/2 t2/3" || offsets.Positions[0].Offsets[0].Offset != 3 {
			t.Errorf("the store has %s and %+v", got, offsets)
		}
		if keys := keysBelow(t, store, "c/snapshots/"); len(keys) != 2*kept {
			t.Errorf("the store has %q", keys)
		}
	})
}

func TestAnOutageIsReportedUntilItEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &flakyStore{Store: objectstore.NewMemory()}
		store.down.Store(true)
		began := time.Now()
		b := startBroker(t, store, topic("t", 1)...)

		nextRound()
		r := b.Report(t.Context(), tiering.ReportQuery{})
		if r.Snapshots == nil || !r.Snapshots.Since.Equal(began) || len(r.Checks) != 1 ||
			!r.Checks[0].Since.Equal(began) {
			t.Errorf("during the outage: %+v", r)
		}

		store.down.Store(false)
		nextRound()
		if r := b.Report(t.Context(), tiering.ReportQuery{}); r.Snapshots != nil || r.Checks != nil ||
			b.topics("c") != "t/1" {
			t.Errorf("after the outage: %+v", r)
		}
	})
}

func TestANewClusterWithTheSameIDLeavesTheOldSnapshotsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objectstore.NewMemory()
		startBroker(t, store, topic("old", 1)...).stop()
		startBroker(t, store, slices.Concat(topic("old", 1), topic("restarted", 2))...).stop()
		lost := keysBelow(t, store, "c/")

		b := startBroker(t, store, topic("new", 3)...)
		for i := range byte(3) {
			b.apply(topic(fmt.Sprint("newer", i), 4+i)...)
			putManifest(t, store, fmt.Sprint("newer", i), 4+i, 1)
			nextRound()
		}

		if now := keysBelow(t, store, generationsOf("c")); !slices.Equal(now[:len(lost)], lost) {
			t.Errorf("%q became %q", lost, now)
		}
		clusters := b.catalog(tiering.CatalogQuery{}).Clusters
		if len(clusters) != 2 || !clusters[0].Current || clusters[1].Current {
			t.Fatalf("the store has %+v", clusters)
		}
		if got := b.topics("c"); got != "old/1 restarted/2" {
			t.Errorf("the lost cluster has %s", got)
		}
		if got := b.topics("c/" + clusters[0].Generation); !strings.HasPrefix(got, "new/3 newer0/4@1") {
			t.Errorf("the new cluster has %s", got)
		}
	})
}

func TestManifestsAddWhatHappenedAfterTheLastSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objectstore.NewMemory()
		putManifest(t, store, "purged", 1, 10)
		putManifest(t, store, "kept", 2, 20)
		putManifest(t, store, "replaced", 3, 30)
		time.Sleep(time.Second)
		startBroker(t, store, slices.Concat(topic("kept", 2), topic("replaced", 3))...).stop()

		time.Sleep(time.Second)
		putManifest(t, store, "kept", 2, 21)
		putManifest(t, store, "replaced", 4, 40)
		putManifest(t, store, "created", 5, 50)

		const want = "created/5@50 kept/2@21 purged/1@10(deleted) replaced/4@40 replaced/3@30(deleted)"
		if got := startBroker(t, store).topics("c"); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	})
}

func TestDamagedObjectsAreNamedAndTheirPredecessorsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := objectstore.NewMemory()
		old := startBroker(t, store, topic("first", 1)...)
		putManifest(t, store, "first", 1, 10)
		old.apply(topic("second", 2)...)
		nextRound()
		old.stop()

		damaged := []string{putManifest(t, store, "first", 1, 11), keysBelow(t, store, generationsOf("c"))[1]}
		for _, key := range damaged {
			if err := put(t.Context(), store, key, []byte("{}")); err != nil {
				t.Fatal(err)
			}
		}

		b := startBroker(t, store)
		damage := b.catalog(tiering.CatalogQuery{Cluster: "c"}).Damage
		if got := b.topics("c"); got != "first/1@10" || !slices.EqualFunc(damage, damaged, strings.Contains) {
			t.Errorf("got %s, with the damage %q", got, damage)
		}
		for _, name := range []string{"other", "../c", "c/1999", `\`} {
			if c := b.catalog(tiering.CatalogQuery{Cluster: name}); c.Contents != nil || len(c.Clusters) != 1 {
				t.Errorf("cluster %s: %+v", name, c)
			}
		}
	})
}

func TestSecretsStayOutOfSnapshotsAndSaltedKeysOutOfCatalogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := func(key, value string) metadata.Record {
			return &wire.ConfigRecord{ResourceType: metadata.BrokerResource, Name: key, Value: &value}
		}
		key := make([]byte, 32)
		store := objectstore.NewMemory()
		b := startBroker(t, store, append(topic("t", 1),
			set("log.retention.ms", "-1"),
			set("rsm.config.storage.aws.secret.access.key", "hunter2"),
			set("plugin.password", "hunter2"),
			&wire.DelegationTokenRecord{TokenId: "hunter2", Owner: "User:bob"},
			&wire.UserScramCredentialRecord{Name: "bob", Mechanism: 1, Salt: key, StoredKey: key, ServerKey: key,
				Iterations: 4096},
		)...)

		stored, err := store.Get(t.Context(), keysBelow(t, store, generationsOf("c"))[0], 1<<20)
		if err != nil || bytes.Contains(stored, []byte("hunter2")) ||
			!bytes.Contains(stored, []byte(`"log.retention.ms":"-1"`)) {
			t.Errorf("the store has %s (%v)", stored, err)
		}
		if users := b.catalog(tiering.CatalogQuery{Cluster: "c"}).Contents.Users; len(users) != 1 ||
			users[0].Keys != nil {
			t.Errorf("clients learn %+v", users)
		}
		if direct, err := Users(t.Context(), store, "c"); err != nil || len(direct.Contents.Users[0].Keys) != 1 {
			t.Errorf("with the store's credentials: %+v, %v", direct, err)
		}
	})
}
