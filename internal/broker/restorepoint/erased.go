package restorepoint

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/eraser"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// This file keeps a restore from bringing erased records back.

// homesOf returns the homes that a topic of a point has had in its cluster, beginning with the present one.
func homesOf(cluster string, t *points.Topic) []tiering.Home {
	home := tiering.Home(cluster + "/" + t.ID)
	homes := []tiering.Home{home}
	if t.Origin == nil {
		return homes
	}

	// A cluster changes all ids in the same way for the store, so the topic's two ids tell how.
	stored := home.Topic()
	for _, earlier := range t.Origin.IDs {
		for i := range earlier {
			earlier[i] ^= stored[i] ^ t.KafkaID[i]
		}
		homes = append(homes, tiering.HomeOf(cluster, wire.UUID(earlier)))
	}
	return homes
}

// addErased adds to a job what was erased in its topics, and may still be in its point.
func (p *planner) addErased(ctx context.Context, c *contents, job *points.NewJob) error {
	lists, cluster := eraser.ListsIn(p.engine.cfg.Store), p.series.folder.Cluster()
	unstored := p.unstoredErasures() // before the store is read, so that an erasure is in one of the two
	listed, err := lists.Homes(ctx, cluster)
	if err != nil {
		return fmt.Errorf("look for erased records: %w", err)
	}

	job.Erased = map[points.UUID][]erasure.Part{}
	for i := range job.Topics {
		t := &job.Topics[i]

		var parts []erasure.Part
		for _, home := range homesOf(cluster, t) {
			parts = append(parts, unstored[home]...)
			if !listed[home] {
				continue
			}

			stored, err := lists.Since(ctx, home, erasing.ID(c.point.Erased))
			if err != nil {
				return fmt.Errorf("look for erased records: %w", err)
			}
			parts = append(parts, stored...)
		}

		if parts = withinPoint(c, t, parts); len(parts) > 0 {
			job.Erased[t.KafkaID] = parts
		}
	}
	return nil
}

// unstoredErasures returns what this cluster has erased and not written to the store, by home.
func (p *planner) unstoredErasures() map[tiering.Home][]erasure.Part {
	image, parts := p.engine.image(), map[tiering.Home][]erasure.Part{}
	for e := range image.Erasures() {
		if e.Stored {
			continue
		}
		for _, id := range e.TopicIDs {
			home := image.Home(wire.UUID(id))
			parts[home] = append(parts[home], e.Parts...)
		}
	}
	return parts
}

// withinPoint returns what concerns the records that a point has of a topic.
func withinPoint(c *contents, t *points.Topic, parts []erasure.Part) (within []erasure.Part) {
	for _, part := range parts {
		stored := c.parts[points.PartitionID{Topic: t.KafkaID, Index: part.Partition}]
		if stored != nil && stored.Start < stored.End {
			within = append(within, part.Before(stored.End))
		}
	}
	return erasure.Merge(within)
}

// noteSuccessors tells the store which topics of a job take the place of the point's. Each replica of a first partition does so
// before it reports, so one of them has before anybody can erase in the topic.
func (l *loader) noteSuccessors(ctx context.Context, job *points.Job, c *contents) error {
	e, image := l.engine, l.engine.image()
	sources := make(map[points.UUID]*points.Topic, len(c.metadata.Topics))
	for i := range c.metadata.Topics {
		sources[c.metadata.Topics[i].KafkaID] = &c.metadata.Topics[i]
	}

	var due []*metadata.Topic
	for id, source := range job.Topics {
		topic, was := image.TopicByID(wire.UUID(id)), sources[source]
		if topic == nil || was == nil || was.LeftOut || was.Name != topic.Name {
			continue
		}
		if _, noted := l.successors.Load(topic.ID); !noted && slices.Contains(topic.Partitions[0].Replicas, e.cfg.NodeID) {
			due = append(due, topic)
		}
	}

	return inParallel(ctx, due, func(ctx context.Context, topic *metadata.Topic) error {
		was := sources[job.Topics[points.UUID(topic.ID)]]
		s := erasing.Successor{Home: image.Home(topic.ID), Ends: map[int32]int64{}}
		for _, p := range c.partsOf([]points.Topic{*was}) {
			s.Ends[p.Index] = p.End
		}

		for _, home := range homesOf(job.Folder.Cluster(), was) {
			if err := eraser.ListsIn(e.cfg.Store).AddSuccessor(ctx, home, s); err != nil {
				return fmt.Errorf("note in the store that topic %s is restored: %w", topic.Name, err)
			}
		}
		l.successors.Store(topic.ID, true)
		return nil
	})
}

// erasedKeys removes the records of erased keys from the ranges of a partition, while it is filled. The log itself drops those
// that an erasure names by their offsets.
type erasedKeys struct {
	keys    erasure.Keys
	isTable bool
	codecs  *record.Codecs
	at      time.Time // the point's
	// undeleted has the keys that have lost records and have no later one, with the offset of the last that they lost.
	undeleted map[string]int64
}

// erasedKeysOf returns nil if the erasures have no keys in a partition.
func erasedKeysOf(all []*erasing.Erasure, partition int32, codecs *record.Codecs, at time.Time) *erasedKeys {
	var keys []erasure.Key
	isTable := false
	for _, e := range all {
		part := e.Part(partition)
		keys = append(keys, part.Keys.All()...)
		isTable = isTable || part.IsTable
	}
	if len(keys) == 0 {
		return nil
	}
	return &erasedKeys{keys: erasure.NewKeys(keys...), isTable: isTable, codecs: codecs, at: at, undeleted: map[string]int64{}}
}

// filter returns the next batches of the partition without the erased records.
func (k *erasedKeys) filter(batches []byte) ([]byte, error) {
	if k == nil {
		return batches, nil
	}

	var found []erasure.Record
	err := k.keys.Find(k.codecs, batches, func(r record.Record, at erasure.Record, erased bool) {
		if erased {
			found = append(found, at)
			k.undeleted[string(r.Key)] = at.Offset
		} else {
			delete(k.undeleted, string(r.Key))
		}
	})
	if err != nil {
		return nil, err
	}

	batches, _, err = erasure.NewSet(found...).Filter(k.codecs, batches)
	return batches, err
}

// appendDeletes ends the log of a table with a tombstone for each key whose delete came after the point. The views and sinks
// of the point have its row, and would keep it for ever. All replicas append the same batches.
func (k *erasedKeys) appendDeletes(p *replica.Partition, fill *replica.Fill) error {
	log := p.Log()
	if k == nil || !log.Options().Compact && !k.isTable || log.Mirror() != "" { // a mirror brings the delete, at its own offset
		return nil
	}

	byOffset := func(a, b string) int { return cmp.Compare(k.undeleted[a], k.undeleted[b]) }
	for _, key := range slices.SortedFunc(maps.Keys(k.undeleted), byOffset) {
		end := log.Bounds().End
		b := record.NewBuilder(nil, record.BuilderOptions{BaseOffset: end, LeaderEpoch: log.EpochAt(end - 1)})
		b.Append(k.at.UnixMilli(), []byte(key), nil, record.Header{Key: []byte(erasure.DeleteHeader)})

		tombstone, err := b.Finish()
		if err == nil {
			err = fill.Append(tombstone)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
