package controller

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// KeyDeleteRetention is the key that says how long deleted topics can be restored.
const KeyDeleteRetention = "klamm.delete.retention.ms"

// mostDeleted is how many partitions the deleted topics may have together. Beyond that, the oldest topics go earlier.
const mostDeleted = 10_000

// Restores returns the deleted topic that a client wants to have restored instead of a new one.
func Restores(t *wire.CreateTopicsRequestCreatableTopic) (name string, ok bool) {
	data, ok := t.Tags.Field(tagged.RestoreFrom)
	return string(data), ok
}

// ForGood reports whether topics are to be deleted in such a way that they cannot be restored.
func ForGood(q *wire.DeleteTopicsRequest) bool {
	how, _ := q.Tags.Field(tagged.Restorable)
	return string(how) == "now"
}

// Forget returns the request to delete topics for good that were deleted before.
func Forget(ids []wire.UUID) *wire.DeleteTopicsRequest {
	q := &wire.DeleteTopicsRequest{Tags: wire.OneTag(tagged.Restorable, []byte("now"))}
	for _, id := range ids {
		q.Topics = append(q.Topics, wire.DeleteTopicsRequestDeleteTopicState{TopicId: id})
	}
	return q
}

// deletionRecord returns the record that deletes a topic, and until when the topic can be restored: 0 if it cannot.
func deletionRecord(img *metadata.Image, env *Env, t *metadata.Topic, by string, forGood bool) (*wire.RemoveTopicRecord, int64) {
	keep := env.Keys.Int64(config.Broker, KeyDeleteRetention, env.layers(img, nil))
	partial := img.Backup().Loading(t.ID) // its logs have only a part of a restore point
	if forGood || keep <= 0 || isGrowing(t.Name) || partial {
		return &wire.RemoveTopicRecord{TopicId: t.ID}, 0
	}
	now := env.Now.UnixMilli()
	d := metadata.Deletion{At: now, Until: now + min(keep, math.MaxInt64-now), Offset: env.NextOffset, By: by}
	return metadata.KeepDeleted(t.ID, d), d.Until
}

// isGrowing reports whether a topic is internal. Those are not kept: the state of a coordinator must not come back.
func isGrowing(topic string) bool {
	for _, g := range growing {
		if g.topic == topic {
			return true
		}
	}
	return false
}

// unrestorable returns the records that forget deleted topics whose time is over, or that are too many. next is when the time
// of another one is over.
func unrestorable(img *metadata.Image, env *Env) (recs []metadata.Record, next time.Time) {
	var list []*metadata.DeletedTopic
	for d := range img.DeletedTopics() {
		list = append(list, d)
	}
	slices.SortFunc(list, func(a, b *metadata.DeletedTopic) int { return cmp.Compare(b.Offset, a.Offset) })
	var gone []wire.UUID
	partitions := 0
	for _, d := range list {
		if partitions += len(d.Partitions); d.Until <= env.Now.UnixMilli() || partitions > mostDeleted {
			gone = append(gone, d.ID)
		} else {
			next = sooner(next, time.UnixMilli(d.Until))
		}
	}
	for ids := range slices.Chunk(gone, metadata.MaxForgotten) {
		recs = append(recs, metadata.ForgetDeleted(ids...))
	}
	return recs, next
}

// restore creates a topic with the logs and the configuration of a deleted one. It gets a new id, so that clients and
// brokers treat it as a new topic.
func (c *creation) restore(t *wire.CreateTopicsRequestCreatableTopic, from string, result *wire.CreateTopicsResponseCreatableTopicResult) error {
	old := c.img.FindDeleted(from)
	if old == nil {
		return code.Errorf(code.UnknownTopicOrPartition, "No deleted topic '%s' can be restored; klamm topic list --deleted shows those that can.", from)
	}
	if slices.Contains(c.restored, old.ID) {
		return code.Errorf(code.InvalidRequest, "The deleted topic '%s' comes more than once in the request; name it once.", from)
	}
	if err := checkDelayRestoration(c.img, old, t.Name); err != nil {
		return err
	}
	configs := restoredConfigs(old, t.Name)
	if err := checkMirrorTopic(t.Name, configs); err != nil {
		return err
	}
	epoch := int32(0)
	for _, p := range old.Partitions {
		epoch = max(epoch, p.LeaderEpoch+1)
	}
	id := c.unusedID()
	recs := []metadata.Record{metadata.RestoredTopic(t.Name, id, old.From(epoch, c.env.Now.UnixMilli()))}
	recs = append(recs, metadata.ConfigRecords(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name}, configs)...)
	parts := make([]wire.PartitionRecord, len(old.Partitions))
	for n := range old.Partitions {
		p, err := c.restorePartition(old, n)
		if err != nil {
			return err
		}
		p.TopicId, p.PartitionId, p.LeaderEpoch = id, int32(n), epoch

		was := &old.Partitions[n] // some of its brokers may have been removed since
		noteWanted(c.img, p, max(int(was.Wanted), len(was.Replicas)-max(len(was.Adding), len(was.Removing))))
		parts[n] = *p
		recs = append(recs, &parts[n])
	}
	recs = append(recs, inheritTiers(c.img, old, id)...)
	recs = append(recs, inheritGrowth(old, id)...)
	admit := func() error { return c.teams.restore(t.Name, id, old, c.quota.take) }
	if err := c.capacity.addPartitions(t.Name, parts, admit); err != nil {
		return err
	}
	c.restored = append(c.restored, old.ID)
	c.created(t.Name, recs)
	result.TopicId = id
	result.NumPartitions = int32(len(old.Partitions))
	if len(old.Partitions) > 0 {
		result.ReplicationFactor = int16(len(old.Partitions[0].Replicas))
	}
	result.Configs = c.effective(configs)
	return nil
}

// keptReplica is a replica whose log may be kept, and what it is good for.
type keptReplica struct {
	id    int32
	dir   wire.UUID
	added bool // by a move that was under way when the topic was deleted
	rank  int
}

// The ranks of a keptReplica.
const (
	incomplete = iota // it has to catch up
	restarted         // it had everything when the topic was deleted, but a power failure may have cut its log, unless the topic is durable
	complete
)

// restorePartition returns the record of a partition whose log is kept. Only a replica that had everything when the topic was deleted
// can lead it, preferably one that has not restarted since. All other replicas catch up. A move that was under way is undone,
// unless only a new replica has everything.
func (c *creation) restorePartition(old *metadata.DeletedTopic, n int) (*wire.PartitionRecord, error) {
	was := &old.Partitions[n]
	candidates := completeReplicas(*was)
	var list []keptReplica
	best := incomplete
	for i, id := range was.Replicas {
		b := c.img.Broker(id)
		k := keptReplica{id: id, added: slices.Contains(was.Adding, id)}
		if b == nil || k.added && !slices.Contains(candidates, id) {
			continue
		}
		if b.Active() && !b.HasStore() && tiering.Enabled(old.Configs) {
			return nil, errNoStore(code.ReplicaNotAvailable, old.Name, b)
		}
		lost := missing(b, was.Placement)
		if i < len(was.Directories) && !lost {
			k.dir = was.Directories[i]
		} else {
			k.dir = newDirectory(b)
		}
		lastKnown := len(was.ISR)+len(was.ELR) == 0 // the candidates had already restarted
		switch {
		case !slices.Contains(candidates, id) || lost || !b.Active():
		case !lastKnown && b.Epoch < old.Offset:
			k.rank = complete
		default:
			k.rank = restarted
		}
		best = max(best, k.rank)
		list = append(list, k)
	}
	if best == incomplete {
		return nil, code.Errorf(code.ReplicaNotAvailable,
			"Partition %d of the deleted topic '%s' was complete on the brokers %v, and none of them is up with its disk; "+
				"start one of them, then restore the topic.", n, old.Name, candidates)
	}
	for len(list) > len(was.Replicas)-len(was.Adding) {
		leaders := 0
		for _, k := range list {
			if k.rank == best {
				leaders++
			}
		}
		i := slices.IndexFunc(list, func(k keptReplica) bool { return k.added && (k.rank < best || leaders > 1) })
		if i < 0 {
			i = slices.IndexFunc(list, func(k keptReplica) bool { return k.rank < best })
		}
		list = slices.Delete(list, i, i+1)
	}
	r := &wire.PartitionRecord{Tags: was.Truncations.Tags()} // a replica may have been offline since before one
	for _, k := range list {
		r.Replicas, r.Directories = append(r.Replicas, k.id), append(r.Directories, k.dir)
		if k.rank == best {
			r.Isr = append(r.Isr, k.id)
		}
	}
	if len(r.Replicas) > 1 {
		switch {
		case best == restarted: // any of them may have lost records since, or run on an old copy
			r.Leader, r.Isr, r.LastKnownElr = metadata.NoLeader, nil, r.Isr
			return r, nil
		case len(was.ISR) == 0: // their logs had yet to be compared when the topic was deleted
			r.Leader, r.Isr, r.EligibleLeaderReplicas = metadata.NoLeader, nil, r.Isr
			return r, nil
		}
	}
	r.Leader = r.Isr[0]
	return r, nil
}

// untilTag is the answer to tagged.Restorable.
func untilTag(until int64) *wire.Tags {
	return wire.OneTag(tagged.Restorable, binary.BigEndian.AppendUint64(nil, uint64(until)))
}
