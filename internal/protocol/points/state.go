package points

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// State is what the metadata knows about restore points. The store says which points exist. The zero value is a
// cluster that has never had any.
type State struct {
	// Series keeps this cluster's points apart if another one has had its id.
	Series UUID `json:"series,omitzero"`
	// Latest is the point that was begun last. It never moves back.
	Latest ID `json:"latest,omitempty"`
	// Kept says that the store may have points, which need the tiered objects of their time.
	Kept bool `json:"kept,omitempty"`
	// Purged are the topics that were deleted for good, and have yet to be removed from the points.
	Purged []UUID `json:"purged,omitempty"`

	// Restored is nil unless the whole cluster comes from a point.
	Restored *Restored `json:"restored,omitempty"`
	// Job is the restore that is under way, or nil.
	Job *Job `json:"job,omitempty"`
	// Failover is nil unless a failover has begun an incarnation.
	Failover *Failover `json:"failover,omitempty"`
	// Truncation is random, and changes whenever a failover or the way back from one truncates partitions.
	Truncation UUID `json:"truncation,omitzero"`
}

// Source identifies a point in the store.
type Source struct {
	Folder Folder `json:"folder"`
	Point  ID     `json:"point"`
}

// Restored describes the restore that a cluster has begun with.
type Restored struct {
	Source
	// Incarnation is random, and so differs between two restores of the same point.
	Incarnation UUID `json:"incarnation"`
	// LeaderEpoch is the first leader epoch of all restored partitions. Restored batches have lower ones.
	LeaderEpoch int32 `json:"leader_epoch"`
	// ProducerID is the lowest producer id that this cluster may use. Lower ones belong to the lost cluster.
	ProducerID int64 `json:"producer_id"`
}

// Job is a restore whose topics exist, and serve nobody until their replicas have copied the point.
type Job struct {
	Source
	ID UUID `json:"id"`
	// Whole says that it restores the cluster, and not one topic.
	Whole bool `json:"whole,omitempty"`
	// Merge says that it adds a cluster's topics to one that is in use, with new ids. Whole is false then.
	Merge bool `json:"merge,omitempty"`
	// Groups says that the running coordinators get the groups of its topics.
	Groups bool `json:"groups,omitempty"`
	// Topic is the one that was asked for, if Groups is set and Merge is not. The others are parts of that queue.
	Topic string `json:"topic,omitempty"`
	// Topics has the id that each new topic has in the point.
	Topics map[UUID]UUID `json:"topics"`
	// Loaded are the epochs of the brokers that have copied all their replicas, by their ids.
	Loaded map[int32]int64 `json:"loaded,omitempty"`
}

// OfCluster reports whether the job restores a cluster, in either way.
func (j *Job) OfCluster() bool { return j.Whole || j.Merge }

// Loading reports whether a topic belongs to the restore that is under way.
func (s *State) Loading(topic wire.UUID) bool {
	if s.Job == nil {
		return false
	}

	_, ok := s.Job.Topics[UUID(topic)]
	return ok
}

// Restoring reports whether the whole cluster is being restored.
func (s *State) Restoring() bool { return s.Job != nil && s.Job.Whole }

// IsPurged reports whether a deleted topic has yet to be removed from the points.
func (s *State) IsPurged(topic wire.UUID) bool { return slices.Contains(s.Purged, UUID(topic)) }

// SetOf returns a list of ids as a set.
func SetOf(ids []UUID) map[UUID]bool {
	set := make(map[UUID]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

// StoreID returns the id that a topic has in the names of tiered objects and in snapshots. Restored topics keep their
// ids, and the cluster may have its old one too, so the incarnation keeps their objects apart from the old ones.
func (s *State) StoreID(topic wire.UUID) wire.UUID {
	if s.Restored == nil {
		return topic
	}

	// The first byte stays, because no id may begin with a dash.
	for i := 1; i < len(topic); i++ {
		topic[i] ^= s.Restored.Incarnation[i]
	}
	return topic
}

// Incarnation tells any client that a cluster comes from a restore point. Whatever the client has kept from another
// incarnation may be ahead of the cluster. Each Metadata response of such a cluster has it in tagged.Incarnation.
type Incarnation struct {
	ID UUID `json:"id"`
	// Restoring says that the restored topics serve nobody yet.
	Restoring bool `json:"restoring,omitempty"`
	// From is the id of the lost cluster.
	From  string `json:"from"`
	Point ID     `json:"point"`
	// LeaderEpoch is above the epochs of all restored batches, and at most that of any later one in a restored topic.
	LeaderEpoch int32 `json:"leader_epoch"`
	// Failover is set if the incarnation has begun with one. Point is then its time.
	Failover FailoverEpochs `json:"failover,omitzero"`
}

// Incarnation returns what clients learn about the latest restore or failover of the cluster, or nil if there was none.
func (s *State) Incarnation() *Incarnation {
	if f := s.LatestFailover(); f != nil {
		return f.incarnation(s.Restored)
	}

	r := s.Restored
	if r == nil {
		return nil
	}

	return &Incarnation{
		ID:          r.Incarnation,
		Restoring:   s.Restoring(),
		From:        r.Folder.Cluster(),
		Point:       r.Point,
		LeaderEpoch: r.LeaderEpoch,
	}
}

// History is the value of tagged.Incarnation.
type History struct {
	*Incarnation
	// Truncation repeats State.Truncation. Clients need it because an old primary truncates its topics without beginning a new
	// incarnation.
	Truncation UUID `json:"truncation,omitzero"`
}

// History returns what clients learn. It is zero if the cluster has never gone back in time.
func (s *State) History() History { return History{s.Incarnation(), s.Truncation} }
