package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// parallelReads is how many manifests a query reads at a time.
const parallelReads = 16

// home is what the manifests say about a topic.
type home struct {
	tiering.StoredTopic
	// writtenAt is the time of the newest manifest, which has given the topic its name and configuration.
	writtenAt int64
}

// topics returns the topics of a generation, or those with one name. It leaves out the ids in foreign, which belong to
// other generations.
func (r *reader) topics(
	ctx context.Context, g *generation, foreign map[string]bool, only string,
) ([]tiering.StoredTopic, error) {
	skip := maps.Clone(foreign)
	for id := range topicIDs(g.snapshot) {
		delete(skip, id)
	}
	for _, t := range g.snapshot.Topics {
		skip[t.ID] = only != "" && t.Name != only
	}

	homes, err := r.readHomes(ctx, g.ID, skip)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(merge(g.snapshot, homes), func(t tiering.StoredTopic) bool {
		return IsCoordinators(t.Name) || only != "" && t.Name != only
	}), nil
}

// addOwners says which topics of a cluster were taken over by others than the asking one.
func (r *reader) addOwners(ctx context.Context, cluster string, topics []tiering.StoredTopic) error {
	own := topicIDs(r.own)
	owners := map[string]tiering.Home{}
	err := r.store.List(ctx, tiering.ClaimsOf(cluster), func(o objectstore.Object) error {
		if c, ok := tiering.ParseClaim(o.Key); ok && !own[c.Owner.Topic().String()] {
			owners[c.Source.Topic().String()] = c.Owner
		}
		return nil
	})

	for i := range topics {
		topics[i].Owner = owners[topics[i].ID]
	}
	return err
}

// readHomes reads the newest manifest of each partition, and returns the topics by id.
func (r *reader) readHomes(ctx context.Context, cluster string, skip map[string]bool) (map[string]*home, error) {
	type partition struct {
		topic string
		index int32
	}
	manifests := map[partition][]string{}
	err := r.store.List(ctx, tiering.ManifestsOf(cluster), func(o objectstore.Object) error {
		key, ok := tiering.ParseManifestKey(o.Key)
		if p := (partition{key.Home.Topic().String(), key.Partition}); ok && !skip[p.topic] {
			manifests[p] = append(manifests[p], o.Key)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	var mu sync.Mutex // guards homes
	homes := map[string]*home{}
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallelReads)
	for p, keys := range manifests {
		reads.Go(func() error {
			m, damage, err := readNewest(ctx, r.store, keys, empty[tiering.Manifest])
			r.note(damage...)
			if m == nil {
				return err
			}
			if err := topicOf(p.topic, m).Check(); err != nil {
				r.note(fmt.Sprintf("read %s in %s: %v", keys[len(keys)-1], objectstore.Name(r.store), err))
				return nil
			}

			mu.Lock()
			defer mu.Unlock()
			homes[p.topic] = cmp.Or(homes[p.topic], new(home))
			homes[p.topic].add(p.topic, p.index, m)
			return nil
		})
	}
	return homes, reads.Wait()
}

func topicOf(id string, m *tiering.Manifest) tiering.Topic {
	return tiering.Topic{
		Name:              m.Topic,
		ID:                id,
		Partitions:        m.Partitions,
		ReplicationFactor: m.ReplicationFactor,
		Configs:           copying.Backup.Apply(m.Configs),
	}
}

func (h *home) add(id string, partition int32, m *tiering.Manifest) {
	partitions := max(h.Partitions, m.Partitions)
	if m.WrittenAt >= h.writtenAt {
		h.Topic = topicOf(id, m)
		h.writtenAt = m.WrittenAt
	}
	h.Partitions = partitions

	sum := m.Summary()
	h.Stored = append(h.Stored, tiering.StoredPartition{
		Partition:      partition,
		Start:          m.Start,
		End:            m.End,
		Bytes:          sum.Bytes,
		FirstTimestamp: sum.FirstTimestamp,
		MaxTimestamp:   sum.MaxTimestamp,
		WrittenAt:      m.WrittenAt,
	})
}

// merge joins what a snapshot and the manifests say about topics. The later one wins, because a topic may have been
// created, changed or replaced after the snapshot. Other manifests are what deleted topics have left.
func merge(snapshot *tiering.ClusterSnapshot, homes map[string]*home) []tiering.StoredTopic {
	known := topicIDs(snapshot)
	live := map[string]*home{} // by name
	for _, t := range snapshot.Topics {
		h := cmp.Or(homes[t.ID], new(home))
		partitions := max(h.Partitions, t.Partitions)
		if h.writtenAt <= snapshot.WrittenAt {
			h.Topic = t
			h.Configs = copying.Backup.Apply(t.Configs) // an old snapshot has a controller's note in them
			h.writtenAt = snapshot.WrittenAt
		}
		h.Partitions = partitions

		homes[t.ID] = h
		live[t.Name] = h
	}

	ordered := slices.SortedFunc(maps.Values(homes), func(a, b *home) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(b.writtenAt, a.writtenAt),
			strings.Compare(a.ID, b.ID))
	})
	for _, h := range ordered {
		rival := live[h.Name]
		if !known[h.ID] && h.writtenAt > snapshot.WrittenAt && (rival == nil || h.writtenAt > rival.writtenAt) {
			live[h.Name] = h
		}
	}

	topics := make([]tiering.StoredTopic, len(ordered))
	for i, h := range ordered {
		h.Deleted = live[h.Name] != h
		if !tiering.Enabled(h.Configs) { // tiering was turned off, and the objects are being deleted
			h.Stored = nil
		}
		slices.SortFunc(h.Stored, func(a, b tiering.StoredPartition) int {
			return cmp.Compare(a.Partition, b.Partition)
		})
		topics[i] = h.StoredTopic
	}
	return topics
}
