package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// reader answers one query about what the store has. It only lists and reads.
type reader struct {
	store objectstore.Store
	// ownID and own describe the cluster that asks. Without one, own is empty.
	ownID string
	own   *tiering.ClusterSnapshot

	mu     sync.Mutex // guards damage
	damage []string
}

// generation is one of the clusters that have had an id.
type generation struct {
	tiering.StoredCluster
	snapshot *tiering.ClusterSnapshot
}

// Users returns the users of a cluster in the store, with their salted keys. cluster is ID or ID/GENERATION.
func Users(ctx context.Context, store objectstore.Store, cluster string) (*tiering.Catalog, error) {
	r := &reader{store: store, own: new(tiering.ClusterSnapshot)}
	catalog := &tiering.Catalog{Store: objectstore.Name(store)}

	id, name, _ := strings.Cut(cluster, "/")
	all, err := r.generations(ctx, id)
	if err != nil {
		return nil, err
	}

	if g := choose(all, name); g != nil {
		catalog.Contents = &tiering.Contents{Cluster: g.StoredCluster, Users: g.snapshot.Users}
	} else {
		catalog.Clusters, err = r.clusters(ctx)
	}
	catalog.Damage = r.allDamage()
	return catalog, err
}

func (r *reader) answer(ctx context.Context, q tiering.CatalogQuery) (catalog *tiering.Catalog, err error) {
	catalog = &tiering.Catalog{Store: objectstore.Name(r.store)}
	switch {
	case q.Verify != "":
		catalog.Losses, err = r.verify(ctx, q.Verify)
		return catalog, err
	case q.Shard != "":
		catalog.Offsets, err = r.offsets(ctx, q)
	case q.Cluster != "":
		catalog.Contents, err = r.contents(ctx, q)
	}
	if err == nil && q.Shard == "" && catalog.Contents == nil {
		catalog.Clusters, err = r.clusters(ctx)
	}

	catalog.Damage = r.allDamage()
	return catalog, err
}

func (r *reader) note(damage ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.damage = append(r.damage, damage...)
}

func (r *reader) allDamage() []string {
	slices.Sort(r.damage)
	return slices.Compact(r.damage)
}

// clusters returns all generations of all clusters, the latest change first.
func (r *reader) clusters(ctx context.Context) (all []tiering.StoredCluster, err error) {
	ids := map[string]bool{}
	err = r.store.List(ctx, indexPrefix, func(o objectstore.Object) error {
		id, _, _ := strings.Cut(strings.TrimPrefix(o.Key, indexPrefix), "/")
		ids[id] = true
		return nil
	})
	if err != nil {
		return nil, err
	}

	for _, id := range slices.Sorted(maps.Keys(ids)) {
		generations, err := r.generations(ctx, id)
		if err != nil {
			return nil, err
		}
		for _, g := range generations {
			all = append(all, g.StoredCluster)
		}
	}
	slices.SortStableFunc(all, func(a, b tiering.StoredCluster) int { return b.ChangedAt.Compare(a.ChangedAt) })
	return all, nil
}

// generations returns the generations of a cluster that have a readable snapshot, the newest first.
func (r *reader) generations(ctx context.Context, id string) (all []*generation, err error) {
	if !isElement(id) {
		return nil, nil
	}
	folders, err := listSnapshots(ctx, r.store, generationsOf(id))
	if err != nil {
		return nil, err
	}

	for _, name := range slices.Backward(slices.Sorted(maps.Keys(folders))) {
		snapshot, damage, err := readNewest(ctx, r.store, folders[name], empty[tiering.ClusterSnapshot])
		if err != nil {
			return nil, err
		}
		r.note(damage...)
		if snapshot != nil {
			all = append(all, r.describe(id, name, snapshot))
		}
	}
	return all, nil
}

func (r *reader) describe(id, name string, snapshot *tiering.ClusterSnapshot) *generation {
	g := &generation{snapshot: snapshot}
	g.StoredCluster = tiering.StoredCluster{
		ID:         id,
		Generation: name,
		Current:    id == r.ownID && sameCluster(snapshot, r.own),
		ChangedAt:  time.UnixMilli(snapshot.WrittenAt).UTC(),
		Tiered:     []string{},
		DrillOf:    append([]string{}, snapshot.DrillOf...),
	}

	for _, t := range snapshot.Topics {
		if !IsCoordinators(t.Name) {
			g.Topics++
		}
		if tiering.Enabled(t.Configs) {
			g.Tiered = append(g.Tiered, t.Name)
		}
	}
	return g
}

// choose returns the generation with a name, or nil. Without a name it returns the newest one, but prefers
// other clusters to the asking one, and then clusters with tiered or users' topics to attempts that never got any.
func choose(all []*generation, name string) *generation {
	preferences := []func(*generation) bool{
		func(g *generation) bool { return !g.Current && len(g.Tiered) > 0 },
		func(g *generation) bool { return !g.Current && slices.ContainsFunc(g.snapshot.Topics, isUsers) },
		func(g *generation) bool { return !g.Current },
		func(*generation) bool { return true },
	}
	if name != "" {
		preferences = []func(*generation) bool{func(g *generation) bool { return g.Generation == name }}
	}

	for _, prefer := range preferences {
		if i := slices.IndexFunc(all, prefer); i >= 0 {
			return all[i]
		}
	}
	return nil
}

// contents returns what a cluster has in the store, or nil if it has nothing.
func (r *reader) contents(ctx context.Context, q tiering.CatalogQuery) (*tiering.Contents, error) {
	id, name, _ := strings.Cut(q.Cluster, "/")
	all, err := r.generations(ctx, id)
	if err != nil {
		return nil, err
	}

	chosen := choose(all, name)
	if chosen == nil && (name != "" || !isElement(id)) {
		return nil, nil
	}
	if chosen == nil { // the manifests still describe the tiered topics
		chosen = &generation{tiering.StoredCluster{ID: id}, new(tiering.ClusterSnapshot)}
	}

	c := newContents(chosen, r.own.Retention)
	foreign := map[string]bool{}
	if !chosen.Current {
		foreign = topicIDs(r.own)
	}
	for _, other := range all {
		if other != chosen {
			c.Others = append(c.Others, other.Generation)
			maps.Copy(foreign, topicIDs(other.snapshot))
		}
	}

	c.Topics, err = r.topics(ctx, chosen, foreign, q.Topic)
	if err != nil || chosen.Generation == "" && len(c.Topics) == 0 {
		return nil, err
	}
	if err := r.addOwners(ctx, id, c.Topics); err != nil {
		return nil, err
	}
	c.Shards, err = r.shards(ctx, chosen)
	return c, err
}

func newContents(g *generation, here tiering.Retention) *tiering.Contents {
	c := ContentsOf(g.snapshot, here)
	c.Cluster = g.StoredCluster
	if g.Generation == "" {
		c.Retention = nil
	}
	return c
}

// ContentsOf returns what a client may see of a snapshot, without the topics. here is the asked broker's retention.
func ContentsOf(s *tiering.ClusterSnapshot, here tiering.Retention) *tiering.Contents {
	c := &tiering.Contents{Retention: &s.Retention, RetentionHere: here, Settings: s.Settings, ACLs: s.ACLs, Quotas: s.Quotas}
	for _, u := range s.Users {
		c.Users = append(c.Users, tiering.User{Name: u.Name}) // with the keys, a client could guess passwords offline
	}
	return c
}

// shards returns the folders of a generation's snapshots of offsets.
func (r *reader) shards(ctx context.Context, g *generation) (names []string, err error) {
	folders, err := listSnapshots(ctx, r.store, shardsOf(g.ID))
	ids := topicIDs(g.snapshot)
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		if id, _, _ := strings.Cut(folder, "/"); ids[id] {
			names = append(names, folder)
		}
	}
	return names, err
}

func (r *reader) offsets(ctx context.Context, q tiering.CatalogQuery) (*tiering.OffsetsSnapshot, error) {
	id, _, _ := strings.Cut(q.Cluster, "/")
	folders, err := listSnapshots(ctx, r.store, fmt.Sprintf("%s%s/", shardsOf(id), q.Shard))
	if err != nil {
		return nil, err
	}

	snapshot, damage, err := readNewest(ctx, r.store, folders[""], empty[tiering.OffsetsSnapshot])
	r.note(damage...)
	return snapshot, err
}

// isElement reports whether a name that a user has written can be a part of a key.
func isElement(name string) bool {
	return name != "" && len(name) < 256 && name[0] != '.' && !strings.ContainsAny(name, "\\\x00")
}

// isUsers reports whether a topic is none of those that coordinators and services create by default.
func isUsers(t tiering.Topic) bool {
	return !strings.HasPrefix(t.Name, "_") && !strings.HasPrefix(t.Name, "connect-")
}

// IsCoordinators reports whether a topic belongs to a coordinator, which creates it itself.
func IsCoordinators(topic string) bool {
	return topic == coordinator.OffsetsTopic || topic == coordinator.TransactionsTopic ||
		topic == coordinator.SharesTopic
}
