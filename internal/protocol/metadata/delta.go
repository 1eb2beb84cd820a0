package metadata

import (
	"bytes"
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// Delta is the difference between two images. Topics are identified by their ids, so a topic that was deleted
// and created again with the same name is both in Deleted and in Created. What a Delta points to belongs to the
// images and must not be changed.
type Delta struct {
	Created []*Topic      // sorted by name
	Deleted []*Topic      // in their last state, sorted by name
	Changed []TopicChange // sorted by name

	Configs     []ConfigResource // whose configs changed; sorted
	Brokers     []int32          // registered, changed or unregistered; sorted
	ACLs        []wire.UUID      // created or deleted; sorted
	Tiers       []PartitionID    // whose entries changed; sorted
	Growths     []wire.UUID      // topics whose Growth changed
	Features    bool
	Controllers bool
	ProducerIDs bool
	Quotas      bool
	SCRAM       bool
	Tokens      bool
	Kept        bool // the deleted topics that can be restored
	Backup      bool // the state of restore points
	Erasures    bool

	// DeletedUsers have lost their last password, even if later records of the delta have given them a new one. Only records
	// tell that from a change of password, so it is empty if Compared is set.
	DeletedUsers []string

	// Compared says that the delta is the difference between two images, and not made of records. What is
	// missing in the second one may have been deleted, or lost with the metadata.
	Compared bool
}

// TopicChange is a topic with partitions that changed or are new.
type TopicChange struct {
	Before, After *Topic
	Partitions    []int32 // changed and new ones, ascending; new are those from len(Before.Partitions) on
}

// Empty reports whether the delta has no changes.
func (d *Delta) Empty() bool {
	return len(d.Created)+len(d.Deleted)+len(d.Changed)+len(d.Configs)+len(d.Brokers)+len(d.ACLs)+len(d.Tiers) == 0 &&
		len(d.Growths) == 0 &&
		!(d.Features || d.Controllers || d.ProducerIDs || d.Quotas || d.SCRAM || d.Tokens || d.Kept || d.Backup || d.Erasures)
}

// Whole returns the delta from an empty image to this one.
func (i *Image) Whole() *Delta { return Diff(New(i.clusterID), i) }

// Diff returns the delta between any two images of a cluster. It takes time in proportion to the number of
// topics.
func Diff(before, after *Image) *Delta {
	d := &Delta{Compared: true}
	for t := range before.Topics() {
		if after.TopicByID(t.ID) == nil {
			d.Deleted = append(d.Deleted, t)
		}
	}
	for t := range after.Topics() {
		old := before.TopicByID(t.ID)
		switch {
		case old == nil:
			d.Created = append(d.Created, t)
		case old != t:
			c := TopicChange{Before: old, After: t}
			for n, p := range t.Partitions {
				if n >= len(old.Partitions) || !p.Equal(old.Partitions[n]) {
					c.Partitions = append(c.Partitions, int32(n))
				}
			}
			if len(c.Partitions) > 0 {
				d.Changed = append(d.Changed, c)
			}
		}
	}
	for r, values := range after.ConfigResources() {
		if !maps.Equal(values, before.Config(r.Type, r.Name)) {
			d.Configs = append(d.Configs, r)
		}
	}
	for r := range before.ConfigResources() {
		if after.Config(r.Type, r.Name) == nil {
			d.Configs = append(d.Configs, r)
		}
	}
	for b := range allItems(&after.brokers) {
		if !reflect.DeepEqual(b.Broker, before.Broker(b.ID)) {
			d.Brokers = append(d.Brokers, b.ID)
		}
	}
	for b := range allItems(&before.brokers) {
		if after.Broker(b.ID) == nil {
			d.Brokers = append(d.Brokers, b.ID)
		}
	}
	d.Features = !same(&before.features, &after.features)
	d.Controllers = !same(&before.controllers, &after.controllers)
	d.ProducerIDs = before.nextProducerID != after.nextProducerID
	d.ACLs = compareACLs(before, after)
	d.Tiers = compareTiers(before, after)
	d.Growths = compareGrowths(before, after)
	d.Quotas = !same(&before.quotas, &after.quotas)
	d.SCRAM = !same(&before.scrams, &after.scrams)
	d.Tokens = !same(&before.tokens, &after.tokens)
	d.Kept = !same(&before.deleted, &after.deleted)
	d.Backup = !reflect.DeepEqual(before.Backup(), after.Backup())
	d.Erasures = !sameErasures(before, after)
	d.sort()
	return d
}

func (d *Delta) sort() {
	byTopic := func(a, b *Topic) int { return cmp.Or(strings.Compare(a.Name, b.Name), bytes.Compare(a.ID[:], b.ID[:])) }
	slices.SortFunc(d.Created, byTopic)
	slices.SortFunc(d.Deleted, byTopic)
	slices.SortStableFunc(d.Changed, func(a, b TopicChange) int { return byTopic(a.After, b.After) })
	slices.SortStableFunc(d.Configs, ConfigResource.compare)
	slices.Sort(d.Brokers)
	slices.SortFunc(d.ACLs, func(a, b wire.UUID) int { return bytes.Compare(a[:], b[:]) })
	d.ACLs = slices.Compact(d.ACLs)
	slices.SortFunc(d.Growths, func(a, b wire.UUID) int { return bytes.Compare(a[:], b[:]) })
	d.Growths = slices.Compact(d.Growths)
	slices.SortFunc(d.Tiers, PartitionID.compare)
	d.Tiers = slices.Compact(d.Tiers)
}

// same reports whether two indexes have equal items.
func same[K any, V item[K]](a, b *index[K, V]) bool {
	if a.size != b.size {
		return false
	}
	var left, right []V
	for v := range allItems(a) {
		left = append(left, v)
	}
	for v := range allItems(b) {
		right = append(right, v)
	}
	return reflect.DeepEqual(left, right)
}

// Equal reports whether two images have the same content, offset and epoch.
func (i *Image) Equal(o *Image) bool {
	if i.offset != o.offset || i.epoch != o.epoch || i.nextProducerID != o.nextProducerID || i.partitions != o.partitions ||
		!reflect.DeepEqual(i.producerIDs, o.producerIDs) || !reflect.DeepEqual(i.zkMigration, o.zkMigration) || i.topics.size != o.topics.size {
		return false
	}
	return Diff(i, o).Empty()
}

// Snapshot calls emit with records that make this image when they are applied to an empty one: features, then
// brokers, controllers, deleted topics, topics, configs and the rest, each sorted. Equal images have equal records. emit may
// keep and change the records.
func (i *Image) Snapshot(emit func(Record)) {
	i.snapshotFeatures(emit)
	for b := range allItems(&i.brokers) {
		emit(b.record())
	}
	for c := range allItems(&i.controllers) {
		emit(CloneRecord(c.RegisterControllerRecord))
	}
	i.snapshotDeleted(emit)
	for t := range i.Topics() {
		snapshotTopic(t, emit)
	}
	for r, values := range i.ConfigResources() {
		emitAll(ConfigRecords(r, values), emit)
	}
	for t := range i.Tiers() {
		emit(t.Record())
	}
	if i.backup != nil {
		emitAll(i.backupRecords(&noBackup, i.backup), emit)
	}
	i.snapshotErasures(emit)
	for q := range allItems(&i.quotas) {
		for _, name := range slices.Sorted(maps.Keys(q.values)) {
			emit(&wire.ClientQuotaRecord{Entity: slices.Clone(q.entity), KeyField: name, Value: q.values[name]})
		}
	}
	if i.producerIDs != nil {
		emit(CloneRecord(i.producerIDs))
	}
	for a := range i.ACLs() {
		emit(CloneRecord(a))
	}
	for s := range i.SCRAM() {
		emit(CloneRecord(s))
	}
	for t := range allItems(&i.tokens) {
		emit(CloneRecord(t.DelegationTokenRecord))
	}
	if i.zkMigration != nil {
		emit(CloneRecord(i.zkMigration))
	}
}

// snapshotFeatures emits metadata.version first, as Kafka requires.
func (i *Image) snapshotFeatures(emit func(Record)) {
	if level := i.Feature(VersionFeature); level != 0 {
		emit(&wire.FeatureLevelRecord{Name: VersionFeature, FeatureLevel: level})
	}
	for name, level := range i.Features() {
		if name != VersionFeature {
			emit(&wire.FeatureLevelRecord{Name: name, FeatureLevel: level})
		}
	}
}

func (b *Broker) record() *wire.RegisterBrokerRecord {
	r := wire.NewRegisterBrokerRecord()
	r.BrokerId, r.BrokerEpoch, r.IncarnationId, r.Rack = b.ID, b.Epoch, b.Incarnation, b.Rack
	r.Fenced, r.InControlledShutdown = b.Fenced, b.InControlledShutdown
	r.LogDirs, r.CordonedLogDirs = b.Directories, b.Cordoned
	for _, e := range b.Endpoints {
		r.EndPoints = append(r.EndPoints, wire.RegisterBrokerRecordBrokerEndpoint{Name: e.Listener, Host: e.Host, Port: e.Port, SecurityProtocol: e.SecurityProtocol})
	}
	for _, f := range b.Features {
		r.Features = append(r.Features, wire.RegisterBrokerRecordBrokerFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	return CloneRecord(r).(*wire.RegisterBrokerRecord)
}

func (p *Partition) record(topic wire.UUID, n int32) *wire.PartitionRecord {
	r := &wire.PartitionRecord{PartitionId: n, TopicId: topic, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		LeaderRecoveryState: p.RecoveryState, Replicas: slices.Clone(p.Replicas), Isr: slices.Clone(p.ISR),
		RemovingReplicas: slices.Clone(p.Removing), AddingReplicas: slices.Clone(p.Adding), Directories: slices.Clone(p.Directories)}
	r.Tags = p.tags()
	if len(p.ELR) > 0 {
		r.EligibleLeaderReplicas = slices.Clone(p.ELR)
	}
	if len(p.LastKnownELR) > 0 {
		r.LastKnownElr = slices.Clone(p.LastKnownELR)
	}
	return r
}
