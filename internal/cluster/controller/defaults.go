package controller

import (
	"maps"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// safeReplicas is how many replicas a topic gets by default, if there are so many brokers.
	safeReplicas = 3
	// safeInsync is min.insync.replicas of a topic with at least safeReplicas replicas, unless somebody has chosen another
	// value: every acknowledged record then survives the loss of a node.
	safeInsync = "2"
)

// replicationFactor returns the replication factor of topics that are created without one: what the configuration file
// says, or else 3, or the number of brokers if that is smaller.
func (e *Env) replicationFactor(brokers int) int16 {
	if _, set := e.Static[defaultReplicationFactor]; set {
		return e.Defaults.ReplicationFactor
	}
	return int16(max(1, min(safeReplicas, brokers)))
}

// choseMinISR reports whether somebody has set min.insync.replicas for all topics.
func (e *Env) choseMinISR(img *metadata.Image) bool {
	_, set := img.Config(metadata.BrokerResource, "")[minInsyncReplicas]
	return set
}

// protect returns the record that gives a topic its own min.insync.replicas, if it has enough replicas and nobody has
// chosen a value.
func protect(img *metadata.Image, env *Env, topic string, replicas int) []metadata.Record {
	if _, set := img.Config(metadata.TopicResource, topic)[minInsyncReplicas]; set || replicas < safeReplicas || env.choseMinISR(img) {
		return nil
	}
	value := safeInsync
	return []metadata.Record{&wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: topic, Name: minInsyncReplicas, Value: &value}}
}

// protectMoved is protect for the topics whose partitions have got more replicas by recs.
func protectMoved(img *metadata.Image, env *Env, recs []metadata.Record) (more []metadata.Record) {
	var done []wire.UUID
	for _, r := range recs {
		c, ok := r.(*wire.PartitionChangeRecord)
		if !ok || c.AddingReplicas == nil || len(c.AddingReplicas) > 0 || slices.Contains(done, c.TopicId) {
			continue
		}
		done = append(done, c.TopicId)
		t := img.TopicByID(c.TopicId)
		more = append(more, protect(img, env, t.Name, len(t.Partitions[c.PartitionId].Merge(c).Replicas))...)
	}
	return more
}

// Activate returns what a new active controller writes first, or nothing. In the metadata of an older release it raises the
// old feature levels, and turns on eligible leader replicas.
//
// The first controller of a cluster writes its file's min.insync.replicas, because from then on the value comes from the
// metadata alone: brokers that disagreed on it could elect a leader that lacks records (KIP-966). It also creates
// the first users and ACLs.
func Activate(img *metadata.Image, env *Env) (recs []metadata.Record) {
	recs = raiseOldLevels(img)

	first := len(img.Brokers()) == 0 && img.NumTopics() == 0
	old := img.Feature(metadata.ELRFeature) == 0 && !env.choseMinISR(img)
	if old {
		recs = append(recs, &wire.FeatureLevelRecord{Name: metadata.ELRFeature, FeatureLevel: metadata.MaxELR})
	}
	if value, set := env.Static[minInsyncReplicas]; set && (first || old) && !env.choseMinISR(img) {
		recs = append(recs, &wire.ConfigRecord{ResourceType: metadata.BrokerResource, Name: minInsyncReplicas, Value: &value})
	}
	if first && !hasUsers(img) {
		recs = append(recs, env.FirstUsers...)
	}
	if first {
		recs = append(recs, missingACLs(img, env, env.FirstACLs)...)
	}
	return recs
}

// hasUsers reports whether anybody has a password.
func hasUsers(img *metadata.Image) bool {
	for range img.SCRAM() {
		return true
	}
	return false
}

// WithoutShared returns a configuration file without the values that come from the metadata alone.
func WithoutShared(static map[string]string) map[string]string {
	static = maps.Clone(static)
	delete(static, minInsyncReplicas)
	return static
}

// Differs returns min.insync.replicas as a configuration file has it and as the cluster obeys it, if they differ. The
// file's value counts only when the first controller of a cluster starts.
func Differs(img *metadata.Image, keys *config.Set, static map[string]string) (file, cluster string, differs bool) {
	file, set := static[minInsyncReplicas]
	if !set {
		return "", "", false
	}
	cluster = keys.String(config.Broker, minInsyncReplicas, config.Layers{ClusterDefault: img.Config(metadata.BrokerResource, "")})
	n, err := strconv.Atoi(file)
	return file, cluster, err != nil || strconv.Itoa(n) != cluster
}
