package mirrors

import (
	"cmp"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/security/acl"
)

// Mirror is the record of a mirror. Commands write it.
type Mirror struct {
	// ID tells it from an earlier mirror of the same name.
	ID         string            `json:"id"`
	Properties map[string]string `json:"properties"`
	Created    time.Time         `json:"created"`
	// SourceCluster is the id that the source had at first. Another cluster at the same address is not the source.
	SourceCluster string `json:"source_cluster"`
	Paused        bool   `json:"paused,omitempty"`
	// Counterpart says that the mirror runs in SourceCluster, and copies to this one. It then has no Properties.
	Counterpart bool `json:"counterpart,omitempty"`
	// Restored says that it is paused because the record comes from a restore point. It is not stored.
	Restored bool `json:"-"`
}

// Phase is where a topic is on its way from one cluster to the other.
type Phase string

// A command sets one of the phases that end in "ing", and the service leads on from there.
const (
	Copying     Phase = "copying"
	Promoting   Phase = "promoting"
	FailingOver Phase = "failing over"
	Promoted    Phase = "promoted"
	Reversing   Phase = "reversing"
	Resyncing   Phase = "resyncing"
)

// Topic is the record of a mirror's topic.
type Topic struct {
	Phase Phase `json:"phase"`
	// Reversed says that the home has the original, and the source the copy. A promotion leaves it as it is.
	Reversed bool `json:"reversed,omitempty"`
	// Round counts the reversals and resyncs. What is stored about the partitions holds for one round.
	Round int `json:"round"`
	// SourceID and HomeID are the topic's ids. The first is zero before Kafka 2.8.
	SourceID TopicID `json:"source_id"`
	HomeID   TopicID `json:"home_id"`
	// FormerIDs are the ids of the latest copies that a resync has replaced.
	FormerIDs []TopicID `json:"former_ids,omitempty"`
	// Producer is set while the source has the copy and cannot keep offsets.
	Producer *Producer `json:"producer,omitempty"`
	// Cut is set from the promotion until the topic is copied again.
	Cut *Cut `json:"cut,omitempty"`
	// Since is when the copy was last complete before this round. It is zero if the round began with an empty copy.
	Since time.Time `json:"since,omitzero"`
	// Command is the same for the topics that one command has named. They are promoted together.
	Command string `json:"command,omitempty"`
	// Plain says that a failover does not return to a standby's cut.
	Plain bool `json:"plain,omitempty"`
	// SideTopic is in the cluster that was failed away from. It has what the reversal has removed from the old original.
	SideTopic string `json:"side_topic,omitempty"`
	// Flagged says that a step may have set a key that has to go if the step is taken back.
	Flagged bool `json:"flagged,omitempty"`
	// Stop says that the original or the copy is gone, or is empty.
	Stop string `json:"stop,omitempty"`
	// Refusal says why the latest step was not taken, or is nil.
	Refusal *Note `json:"refusal,omitempty"`
}

// Flows reports whether the original's records are still meant to be copied.
func (t *Topic) Flows() bool { return t.Phase == Copying || t.Phase == Promoting && t.Cut == nil }

func (t *Topic) consistent() bool {
	needsCut := t.Phase == Promoted || t.Phase == Reversing
	return (t.Cut == nil && !needsCut || t.Cut != nil && len(t.Cut.Original) == len(t.Cut.Copy)) &&
		(t.Producer == nil || len(t.Producer.Starts) == len(t.Producer.From))
}

// Producer writes to a cluster that cannot keep offsets. A record's sequence number is its distance from Starts, so that the log
// refuses a record that it has already, whichever instance sends it.
type Producer struct {
	ID int64 `json:"id"`
	// Starts are the ends that the partitions of the copy had before its first record. Later partitions begin at 0.
	Starts []int64 `json:"starts"`
	// From are the offsets in the original that Starts stand for.
	From []int64 `json:"from"`
}

// Cut is where the partitions ended when the copy became writable.
type Cut struct {
	// Original is the offset up to which the original was copied, and Copy the end of the copy.
	Original []int64   `json:"original"`
	Copy     []int64   `json:"copy"`
	At       time.Time `json:"at"`
	// Failover says that the original may have had more.
	Failover bool `json:"failover,omitempty"`
	// Diverged says that the topic had stopped, so that equal ends prove nothing.
	Diverged bool          `json:"diverged,omitempty"`
	Aborted  []Transaction `json:"aborted,omitempty"`
	// Rewind is set if a failover returns to a standby's common cut.
	Rewind *Rewind `json:"rewind,omitempty"`
}

// Rewind is what a failover removes from a topic of a standby.
type Rewind struct {
	// To is the time of the common cut.
	To time.Time `json:"to"`
	// Removed are the offsets that are in SideTopic instead. Both may be empty.
	Removed   []Range `json:"removed,omitempty"`
	SideTopic string  `json:"side_topic,omitempty"`
	// Done says that the partitions, the transactions and the groups are at the cut.
	Done bool `json:"done,omitempty"`
}

// Range is the offsets of a partition from From up to To.
type Range struct {
	Partition int32 `json:"partition"`
	From      int64 `json:"from"`
	To        int64 `json:"to"`
}

// PartitionID names a partition.
type PartitionID struct {
	Topic string
	Index int32
}

// String returns the partition as commands print it.
func (p PartitionID) String() string { return p.Topic + "/" + strconv.Itoa(int(p.Index)) }

// Compare orders partitions by topic and number.
func (p PartitionID) Compare(other PartitionID) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Index, other.Index))
}

// Partition is the record of a mirror's partition. The instance that copies it writes it.
type Partition struct {
	// Round is the topic's at the time of writing. A record of another round means nothing.
	Round int `json:"round"`
	// Epochs are the latest leader epochs of the original. Each is stored before its first batch is copied.
	Epochs []Epoch `json:"epochs,omitempty"`
	// Began is when its first record was fetched.
	Began time.Time `json:"began,omitzero"`
	// Whole says that the copy has had everything once. Until then, it may skip what the original deletes meanwhile.
	Whole bool `json:"whole,omitempty"`
	// Skipped counts the offsets that it has skipped, and SkippedTo is the offset after the last of them.
	Skipped   int64 `json:"skipped,omitempty"`
	SkippedTo int64 `json:"skipped_to,omitempty"`
	// CompactedBy is where the original ended when a standby last met a gap in it. What caused the gap is before that.
	CompactedBy int64 `json:"compacted_by,omitempty"`
	// Finished says that Klamm had deleted them itself, from a queue or a delay topic.
	Finished bool `json:"finished,omitempty"`
	// Stop says how the original has lost or changed its history, or is empty.
	Stop string `json:"stop,omitempty"`
}

// Epoch is a leader epoch, and the first offset of it that was copied.
type Epoch struct {
	Epoch  int32 `json:"epoch"`
	Offset int64 `json:"offset"`
}

// Shifts is the record of some consecutive shifts of a partition. Its key has the Copy of the first.
type Shifts struct {
	Round int `json:"round"`
	// Pairs hold, for each shift, an offset of the copy and the offset of the original that it stands for. They increase together
	// until the next shift.
	Pairs [][2]int64 `json:"pairs"`
}

// Group is the record of a group. It tells the offsets that the mirror has written from those that the group has committed.
type Group struct {
	// Home says that the group has moved to the home.
	Home bool `json:"home,omitempty"`
	// Left are the offsets in the cluster that the group does not run in, as the mirror has last seen them. They are nil if it
	// has not looked since the group moved.
	Left Offsets `json:"left"`
	// Sent are the offsets of the commits that the mirror has sent there last, and of earlier ones that got no answer.
	Sent []Offsets `json:"sent,omitempty"`
	// Topics are those that it reads. They are stored only while Left does not tell.
	Topics []string `json:"topics,omitempty"`
	// InSource are the offsets that a group has left in the source when it moved to the home. If they change, it runs in the
	// source again. They are nil if the mirror has not looked since.
	InSource Offsets `json:"in_source,omitzero"`
}

// ACLs is the record of the ACLs that a mirror has created.
type ACLs struct {
	Created []acl.Entry `json:"created"`
}

// Users is the record of the passwords that a standby has copied, and may therefore change and delete.
type Users struct {
	Copied []Credential `json:"copied"`
}

// Credential identifies a user's password by its salt, which a broker tells everybody who tries to log in.
type Credential struct {
	User      string `json:"user"`
	Mechanism int8   `json:"mechanism"`
	// Salt is in hexadecimal.
	Salt string `json:"salt"`
}

// Waits is the record of what holds up the partitions of one instance.
type Waits struct {
	Waits []Wait `json:"waits"`
}

// Wait is a cause that holds up some partitions of a topic.
type Wait struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
	Reason     string  `json:"reason"`
}

// Status is the record of what the service has last seen of a mirror.
type Status struct {
	At time.Time `json:"at"`
	// Problem says why the service cannot work on the mirror as a whole, or is nil.
	Problem *Note `json:"problem,omitempty"`
	// Listed says that Topics has all topics that the source had, and not only the first ones.
	Listed bool                   `json:"listed,omitempty"`
	Topics map[string]TopicStatus `json:"topics"`
	Groups []GroupDescription     `json:"groups"`
	Notes  []Note                 `json:"notes"`
	// Cut is nil unless the mirror is a standby whose topics flow.
	Cut *CutStatus `json:"cut,omitempty"`
	// MissingTopics are the source's topics that the mirror includes, and has no copy of.
	MissingTopics []string `json:"missing_topics,omitempty"`
	// ExcludedTopics are the source's topics that the user's patterns leave out.
	ExcludedTopics Excluded `json:"excluded_topics,omitzero"`
	// SourceLacks and HomeExcluded say the same about the home's topics. They are set only while topics are reversed.
	SourceLacks  []string `json:"source_lacks,omitempty"`
	HomeExcluded Excluded `json:"home_excluded,omitzero"`
	// MissingUsers are the SCRAM users that only the cluster with the originals has.
	MissingUsers []string `json:"missing_users,omitempty"`
	// UsersCompared says that both clusters have revealed their users.
	UsersCompared bool `json:"users_compared,omitempty"`
	// Deliveries has the target of each delay topic that a scheduler of the cluster with the originals delivers.
	Deliveries map[string]string `json:"deliveries,omitempty"`
	// SourceErasures and HomeErasures say how far the erasures of those clusters are repeated in the copies.
	SourceErasures ErasureProgress `json:"source_erasures,omitzero"`
	HomeErasures   ErasureProgress `json:"home_erasures,omitzero"`
}

// ErasureProgress is how far a mirror has followed the erasures of one cluster.
type ErasureProgress struct {
	// Through is the erasure up to which nothing is left to do.
	Through erasing.ID `json:"through"`
	// Missed is the last one that the cluster had forgotten before the mirror saw it, or 0.
	Missed erasing.ID `json:"missed,omitempty"`
}

func (s *Status) consistent() bool {
	for _, t := range s.Topics {
		if len(t.Copied) != len(t.Ends) || len(t.Complete) != len(t.Ends) {
			return false
		}
	}
	return true
}

// TopicStatus is what the service has last seen of a topic.
type TopicStatus struct {
	// Phase and Round are those that the rest is about.
	Phase Phase `json:"phase"`
	Round int   `json:"round"`
	// Waiting says what its phase waits for, or is empty.
	Waiting string `json:"waiting,omitempty"`
	// Ends and Copied are PartitionDescription's, by partition.
	Ends   []int64 `json:"ends"`
	Copied []int64 `json:"copied"`
	// Complete is, for each partition, the latest time in Unix seconds by which everything that the original had is copied now.
	// It is 0 while there is no lag.
	Complete []int64 `json:"complete"`
}

// Check is the record of a dry run. A command asks, and the service answers, because only it has the secrets and the rights.
type Check struct {
	Name       string            `json:"name"`
	Properties map[string]string `json:"properties"`
	Asked      time.Time         `json:"asked"`
	// Plan is the answer, or nil.
	Plan *Plan `json:"plan,omitempty"`
}
