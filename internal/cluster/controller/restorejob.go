package controller

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The lost cluster went on after its point, and its clients remember that. So ids continue far above the point's.
const (
	epochJump      = 100_000
	producerIDJump = 1_000_000 * ProducerIDBlock
)

// beginJob creates the topics of a restore. They serve nobody until noteLoaded has ended the job.
func (b *backupChange) beginJob(asked *points.NewJob, broker int32, brokerEpoch int64) error {
	if err := b.checkJob(asked); err != nil {
		return err
	}

	job := &points.Job{
		Source: asked.Source,
		ID:     points.UUID(b.env.newID()),
		Whole:  asked.Whole,
		Merge:  asked.Merge,
		Groups: asked.Groups,
		Topic:  asked.Topic,
		Topics: map[points.UUID]points.UUID{},
	}
	b.next.Job = job

	epoch, producerID := asked.LeaderEpoch+epochJump, asked.NextProducerID
	img, create := b.img, b.createCopy
	if asked.Whole {
		create = b.createAsItWas
		producerID = max(producerID+producerIDJump, firstProducerID(b.img, b.env, broker))
		b.next.Restored = &points.Restored{
			Source: asked.Source, Incarnation: job.ID, LeaderEpoch: epoch, ProducerID: producerID,
		}
		if err := b.makeRoom(asked); err != nil {
			return err
		}
	} else {
		var err error
		if img, err = b.deleteReplaced(asked); err != nil {
			return err
		}
	}

	c := &creation{
		img: img, env: b.env, quota: b.env.mutation(img, Asker{}, 0), teams: newTeamGrowth(img, b.env),
		left: math.MaxInt32, folded: map[string]string{}, placer: newPlacer(img, b.env.Rand), capacity: newCapacity(img),
	}
	for i := range asked.Topics {
		first := len(c.recs)
		id, err := create(c, &asked.Topics[i])
		if err != nil {
			return err
		}
		b.markRestored(c.recs[first:], asked, &asked.Topics[i])
		job.Topics[points.UUID(id)] = asked.Topics[i].KafkaID
	}

	for _, r := range c.recs {
		if p, ok := r.(*wire.PartitionRecord); ok {
			p.LeaderEpoch = epoch
		}
	}
	b.recs = append(b.recs, c.recs...)

	if producerID > b.img.NextProducerID() {
		b.recs = append(b.recs,
			&wire.ProducerIdsRecord{BrokerId: broker, BrokerEpoch: brokerEpoch, NextProducerId: producerID})
	}
	if err := b.repeatErasures(asked, job); err != nil {
		return err
	}
	b.restoreACLs(asked.ACLs)
	if err := b.restoreGroupConfigs(asked.Topic, asked.GroupConfigs); err != nil {
		return err
	}

	// The state grows while the job runs, and a refusal then would leave the topics unusable.
	_, err := b.img.Admit(b.img.ChangeBackup(withAllLoaded(b.img, &b.next)))
	return err
}

// markRestored adds to the records of a new topic for how long it was in the store, and how many replicas it should have.
func (b *backupChange) markRestored(recs []metadata.Record, asked *points.NewJob, t *points.Topic) {
	origin := metadata.OriginFrom(t.Origin)
	if t.Away > 0 {
		origin.DeletedAt, origin.Away = t.AwaySince, t.Away
	}
	if !asked.Whole { // a copy has a new id, and takes nothing over from the earlier ones
		origin = metadata.Origin{DeletedAt: origin.DeletedAt, Away: origin.Away}
	}
	if asked.TakenAt > 0 {
		origin = origin.FromStore(asked.TakenAt, b.env.Now.UnixMilli())
	}

	for i, r := range recs {
		switch r := r.(type) {
		case *wire.TopicRecord:
			recs[i] = metadata.RestoredTopic(r.Name, r.TopicId, origin)
		case *wire.PartitionRecord:
			noteWanted(b.img, r, int(t.WantedReplicas))
		}
	}
}

// withAllLoaded returns a state as large as it gets by the end of its job, if it has one.
func withAllLoaded(img *metadata.Image, state *points.State) *points.State {
	if state.Job == nil {
		return state
	}

	largest := *state
	largest.Job = new(*state.Job)
	largest.Job.Loaded = map[int32]int64{}
	for _, b := range img.Brokers() {
		largest.Job.Loaded[b.ID] = b.Epoch
	}
	return &largest
}

func (b *backupChange) checkJob(asked *points.NewJob) error {
	switch {
	case b.next.Job != nil:
		return code.Errorf(code.PolicyViolation,
			"A restore from point %s is under way; wait for it, which klamm cluster health shows.", b.next.Job.Point)
	case asked.LeaderEpoch < 0 || asked.LeaderEpoch > math.MaxInt32-2*epochJump,
		asked.NextProducerID < 0 || asked.NextProducerID > math.MaxInt64-2*producerIDJump:
		return code.Errorf(code.InvalidRequest, "The point's leader epochs or producer ids are used up.")
	}

	for _, k := range b.img.Brokers() {
		if k.StoreDiffers() {
			return code.Errorf(code.PolicyViolation,
				"Each replica copies its records from the store, and broker %d has another one. %s", k.ID, otherStoreRemedy)
		}
		if !k.HasStore() {
			return code.Errorf(code.PolicyViolation,
				"Each replica copies its records from the store, and broker %d has none. %s", k.ID, storeRemedy)
		}
	}

	tiered := func(t points.Topic) bool { return tiering.Enabled(t.Configs) }
	if slices.ContainsFunc(asked.Topics, tiered) {
		return checkTierSupport(b.img)
	}
	return nil
}

// makeRoom removes the coordinators' topics, and the unused ones whose names the point has.
func (b *backupChange) makeRoom(asked *points.NewJob) error {
	inUse := func(what string) error {
		return code.Errorf(code.PolicyViolation, "The cluster is in use: %s. Restore into a new one.", what)
	}
	if b.img.Backup().Restored != nil {
		return inUse("it was restored before")
	}
	for range b.img.Tiers() { // their homes would change
		return inUse("it has tiered partitions")
	}

	names, unused := map[string]bool{}, map[points.UUID]bool{}
	for _, t := range asked.Topics {
		if id := wire.UUID(t.KafkaID); b.img.TopicByID(id) != nil || b.img.DeletedTopic(id) != nil {
			return inUse("it has the id of topic " + t.Name)
		}
		names[t.Name] = true
	}
	for _, id := range asked.Unused {
		unused[id] = true
	}

	for t := range b.img.Topics() {
		switch {
		case isGrowing(t.Name), names[t.Name] && unused[points.UUID(t.ID)]:
			b.recs = append(b.recs, &wire.RemoveTopicRecord{TopicId: t.ID})
		case names[t.Name]:
			return code.Errorf(code.TopicAlreadyExists,
				"A client has just created topic '%s'. Keep clients away, and try again.", t.Name)
		}
	}
	return nil
}

// ErrNotRestorable returns the refusal to replace a topic that could not be restored afterwards.
func ErrNotRestorable(topic string) error {
	return code.Errorf(code.PolicyViolation, "The present topic '%s' could not be restored once it is replaced. "+
		"Set %s above 0, or delete the topic first.", topic, KeyDeleteRetention)
}

// deleteReplaced deletes the topics that a job replaces in a running cluster, and returns the image without them.
//
// The deletion and the creation are one change. Between two, a producer could create the topic automatically.
func (b *backupChange) deleteReplaced(asked *points.NewJob) (*metadata.Image, error) {
	var removals []metadata.Record
	partitions := 0
	for i, id := range slices.Concat(asked.Replace, asked.Unused) {
		t := b.img.TopicByID(wire.UUID(id))
		if t == nil { // if another one has its name by now, the creation is refused
			continue
		}

		removal, until := deletionRecord(b.img, b.env, t, "", false)
		removals = append(removals, removal)
		partitions += len(t.Partitions)

		switch hasRecords := i < len(asked.Replace); {
		case !hasRecords:
		case !b.env.Defaults.DeleteTopicEnable:
			return nil, code.Errorf(code.PolicyViolation,
				"Replacing topic '%s' deletes it; set delete.topic.enable=true on the controllers.", t.Name)
		case until == 0 || partitions > mostDeleted:
			return nil, ErrNotRestorable(t.Name)
		}
	}
	if len(removals) == 0 {
		return b.img, nil
	}

	b.recs = append(b.recs, removals...)
	offset, epoch := b.img.Offset()
	img, _, err := b.img.Apply(removals, offset, epoch)
	return img, err
}

// restoreGroupConfigs gives the group of a queue its settings back. It keeps any others.
func (b *backupChange) restoreGroupConfigs(group string, values map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if err := b.env.Keys.Validate(config.Group, key, values[key]); err != nil {
			return err
		}
	}

	b.recs = append(b.recs, metadata.ConfigRecords(metadata.ConfigResource{Type: metadata.GroupResource, Name: group}, values)...)
	return nil
}

// createAsItWas creates a topic with its old id, which offsets, share state and streams' commits contain.
func (b *backupChange) createAsItWas(c *creation, t *points.Topic) (wire.UUID, error) {
	return b.createUnchecked(c, t, wire.UUID(t.KafkaID))
}

// createUnchecked creates a topic that was valid in its cluster, so that limits and defaults which have changed since must
// not refuse it. Only the nodes' memory can.
func (b *backupChange) createUnchecked(c *creation, t *points.Topic, id wire.UUID) (wire.UUID, error) {
	if err := ValidateTopicName(t.Name); err != nil {
		return id, err
	}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		if err := b.env.Keys.Validate(config.Topic, key, t.Configs[key]); err != nil {
			return id, err
		}
	}

	if err := c.capacity.checkCount(t.Name, int(t.Partitions)); err != nil {
		return id, err
	}
	parts, err := place(b.img, c.placer, id, 0, int(t.Partitions), t.ReplicationFactor)
	if err != nil {
		return id, err
	}
	if err := c.capacity.addPartitions(t.Name, parts, func() error { return nil }); err != nil {
		return id, err
	}

	c.recs = append(c.recs, &wire.TopicRecord{Name: t.Name, TopicId: id})
	resource := metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name}
	c.recs = append(c.recs, metadata.ConfigRecords(resource, t.Configs)...)
	for i := range parts {
		c.recs = append(c.recs, &parts[i])
	}
	return id, nil
}

// createCopy creates a new topic by the usual rules.
func (b *backupChange) createCopy(c *creation, t *points.Topic) (wire.UUID, error) {
	if isGrowing(t.Name) || t.Name == ClusterMetadataTopic {
		return wire.UUID{}, code.Errorf(code.InvalidRequest, "Topic '%s' is internal; choose another name.", t.Name)
	}

	// The usual rules want the target of a delay topic to exist, and it may be part of the same job.
	if delay.Target(t.Configs) != "" && c.img.Topic(t.Name) == nil {
		return b.createUnchecked(c, t, c.unusedID())
	}

	asked := &wire.CreateTopicsRequestCreatableTopic{
		Name: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.ReplicationFactor,
	}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		asked.Configs = append(asked.Configs,
			wire.CreateTopicsRequestCreatableTopicConfig{Name: key, Value: new(t.Configs[key])})
	}

	var result wire.CreateTopicsResponseCreatableTopicResult
	err := c.create(asked, &result)
	return result.TopicId, err
}

// restoreACLs creates the entries that the cluster lacks. They come with the topics, so that those are never open to
// everybody, and services are never refused.
func (b *backupChange) restoreACLs(all []tiering.ACL) {
	exists := map[tiering.ACL]bool{}
	for a := range b.img.ACLs() {
		exists[metadata.StoredACL(a)] = true
	}

	for _, a := range all {
		if exists[a] {
			continue
		}
		b.recs = append(b.recs, &wire.AccessControlEntryRecord{
			Id:             b.env.newID(),
			ResourceType:   a.ResourceType,
			ResourceName:   a.ResourceName,
			PatternType:    a.PatternType,
			Principal:      a.Principal,
			Host:           a.Host,
			Operation:      a.Operation,
			PermissionType: a.Permission,
		})
	}
}

// jobTopics returns the topics of the job that nobody has deleted, in the same order on every controller.
func (b *backupChange) jobTopics() (all []*metadata.Topic) {
	for id := range b.img.Backup().Job.Topics {
		if t := b.img.TopicByID(wire.UUID(id)); t != nil {
			all = append(all, t)
		}
	}

	slices.SortFunc(all, func(a, b *metadata.Topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return all
}

// cancelJob gives up the restore of a cluster, and removes the topics that it has created.
func (b *backupChange) cancelJob(id points.UUID) {
	job := b.next.Job
	b.same = job == nil || !job.OfCluster() || job.ID != id
	if b.same {
		return
	}

	for _, t := range b.jobTopics() {
		b.recs = append(b.recs, &wire.RemoveTopicRecord{TopicId: t.ID})
	}
	b.next.Job = nil
	if job.Merge {
		return
	}

	for t := range b.img.Tiers() {
		b.recs = append(b.recs, t.Removal())
	}
	b.next.Restored = nil
}

// noteLoaded ends the job once all in-sync replicas have their records. Other replicas catch up like any follower.
func (b *backupChange) noteLoaded(id points.UUID, broker int32, epoch int64) {
	if b.same = b.next.Job == nil || b.next.Job.ID != id; b.same {
		return
	}

	job := *b.next.Job
	known, ok := job.Loaded[broker]
	job.Loaded = map[int32]int64{}
	maps.Copy(job.Loaded, b.next.Job.Loaded)
	job.Loaded[broker] = epoch

	topics := b.jobTopics()
	if slices.ContainsFunc(topics, func(t *metadata.Topic) bool { return !isLoaded(b.img, &job, t) }) {
		b.next.Job, b.same = &job, ok && known == epoch
		return
	}

	// A new epoch makes every replica take its role. One that has left the ISR meanwhile may lack records.
	for _, t := range topics {
		for i, p := range t.Partitions {
			r := t.WithLeaderEpoch(int32(i), p.LeaderEpoch+1).(*wire.PartitionRecord)
			r.EligibleLeaderReplicas, r.LastKnownElr = nil, nil
			b.recs = append(b.recs, r)
		}
	}
	b.next.Job = nil
}

// isLoaded reports whether all partitions of a topic can begin to serve. A broker copies anew after a restart.
func isLoaded(img *metadata.Image, job *points.Job, t *metadata.Topic) bool {
	waits := func(id int32) bool {
		epoch, ok := job.Loaded[id]
		return !ok || checkEpoch(img, id, epoch) != nil
	}

	for i, p := range t.Partitions {
		unadopted := img.NeedsStore(t.Name) && img.Tier(metadata.PartitionID{Topic: t.ID, Index: int32(i)}) == nil
		if p.Leader == metadata.NoLeader || unadopted || slices.ContainsFunc(p.ISR, waits) {
			return false
		}
	}
	return true
}
