package points

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Query has exactly one of its parts, and gets an [Answer] from any broker with a store; others answer INVALID_CONFIG. It
// travels in the field tagged.Points of AlterPartitionReassignments, which needs alter on the cluster, or create to
// take, verify and restore single topics from its own points. A query for the
// status, or for the asked cluster's own list, may also travel in ListPartitionReassignments, which needs describe.
type Query struct {
	// Status asks for Answer.Status. It does not wait for the store.
	Status bool `json:"status,omitempty"`
	// List asks for Answer.Listing. It uses only the field Cluster.
	List *Choice `json:"list,omitempty"`
	// Create asks for Answer.Creation.
	Create *CreateQuery `json:"create,omitempty"`
	// Verify asks for Answer.Verification.
	Verify *VerifyQuery `json:"verify,omitempty"`
	// Delete deletes points of the asked cluster. One that does not exist is no error. The answer is empty.
	Delete []ID `json:"delete,omitempty"`
	// Release deletes the pins of points of the asked cluster. The answer is empty.
	Release []ID `json:"release,omitempty"`
	// Restore asks for Answer.Plan.
	Restore *RestoreQuery `json:"restore,omitempty"`
}

// Answer has the part that its query has asked for.
type Answer struct {
	// Store names the store.
	Store        string        `json:"store"`
	Status       *Status       `json:"status,omitempty"`
	Listing      *Listing      `json:"listing,omitempty"`
	Creation     *Creation     `json:"creation,omitempty"`
	Verification *Verification `json:"verification,omitempty"`
	Plan         *Plan         `json:"plan,omitempty"`
}

// Choice selects a point. With neither Point nor At, it is the newest complete one.
type Choice struct {
	// Cluster is ID or ID/GENERATION, as in tiering.CatalogQuery. It is empty for the asked cluster.
	Cluster string `json:"cluster,omitempty"`
	// Point names a point, which may be incomplete.
	Point ID `json:"point,omitempty"`
	// At chooses the newest complete point that was taken at that time or earlier.
	At time.Time `json:"at,omitzero"`
	// Name is that of a [Pin]. The client looks it up and sends Point.
	Name string `json:"-"`
}

// Summary describes a point.
type Summary struct {
	ID ID `json:"id"`
	// TakenAt is a moment after its instant, so the point has nothing that happened later.
	TakenAt time.Time `json:"taken_at"`
	// HoldMicros is the longest time for which a broker held back acknowledgements for it.
	HoldMicros int64 `json:"hold_micros"`
	// Topics counts those whose records it has, and LeftOut the others. The coordinators' topics count as neither.
	Topics  int `json:"topics"`
	LeftOut int `json:"left_out"`
	// Bytes is the size of its records, including the tiered ones, and Uploaded what was written for it.
	Bytes    int64 `json:"bytes"`
	Uploaded int64 `json:"uploaded"`
	// Erased is the erasure of its cluster up to which it has no erased records, or 0.
	Erased int64 `json:"erased,omitempty"`
	// Lacking counts the partitions that are not as of its instant, and Gaps has the first few.
	Lacking int   `json:"lacking,omitempty"`
	Gaps    []Gap `json:"gaps,omitempty"`
}

// Complete reports whether all included partitions are as of the point's instant.
func (s *Summary) Complete() bool { return s.Lacking == 0 }

// Gap is a partition whose latest records a point lacks.
type Gap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

// Status says how far a cluster's points have come.
type Status struct {
	// Off says why the cluster takes no points, with the remedy. It is empty if it does.
	Off string `json:"off,omitempty"`
	// Broker takes the points, after at most IntervalMs if anything has changed, and keeps them for RetentionMs.
	Broker      int32 `json:"broker"`
	IntervalMs  int64 `json:"interval_ms"`
	RetentionMs int64 `json:"retention_ms"`

	// Newest is the newest complete point, or nil if there is none or the broker has yet to find it.
	Newest *Summary `json:"newest,omitempty"`
	// UnsavedMs is for how long there may have been changes that Newest lacks. It stays small in an idle cluster.
	UnsavedMs int64 `json:"unsaved_ms"`
	// Late says why the next point is overdue. It is empty while all is well.
	Late string `json:"late,omitempty"`
	// Taking is the progress of the point that is being stored, or nil.
	Taking *Progress `json:"taking,omitempty"`
	// Cleanup says why expired points cannot be deleted, or is nil.
	Cleanup *tiering.Failure `json:"cleanup_failure,omitempty"`
	// Archived are the tiered topics that cannot be restored, because a lifecycle rule has archived their objects.
	Archived Names `json:"archived,omitzero"`

	// Restored is nil unless the whole cluster comes from a point, or is being restored from one.
	Restored *Restored `json:"restored,omitempty"`
	// Restore is the restore that is under way, of the cluster or of a topic, or nil.
	Restore *RestoreStatus `json:"restore,omitempty"`
}

// Names stands for a list of topics of any length.
type Names struct {
	Count int `json:"count"`
	// First has the first few.
	First []string `json:"first"`
}

// NamesOf shortens a list. An empty one becomes the zero value.
func NamesOf(all []string) Names {
	const named = 3
	return Names{Count: len(all), First: append([]string(nil), all[:min(len(all), named)]...)}
}

// Progress says how many bytes of a transfer are done. Total is an estimate.
type Progress struct {
	Bytes int64 `json:"bytes"`
	Total int64 `json:"total"`
}

// RestoreStatus describes a restore that is under way. It ends by itself, whether or not a client waits for it.
type RestoreStatus struct {
	Source
	Whole bool `json:"whole"`
	// Merge says that a cluster's topics are being added to this one.
	Merge bool `json:"merge,omitempty"`
	// Topic is the name of the new topic, unless Whole or Merge is set.
	Topic string `json:"topic,omitempty"`
	// Progress counts the bytes of all replicas.
	Progress
	// Waiting are the brokers that are not done.
	Waiting []int32 `json:"waiting"`
	// Problems say why brokers make no progress just now. They keep trying.
	Problems []string `json:"problems,omitempty"`
	// Damage has the objects among the causes that are missing or damaged, so that waiting does not help.
	Damage []Damage `json:"damage,omitempty"`
}

// Listing has the points of a cluster.
type Listing struct {
	// Points are sorted from the oldest on. An old store may have none.
	Points []Summary `json:"points"`
	// LeftOut are the topics whose records the newest point lacks on purpose, sorted.
	LeftOut []string `json:"left_out,omitempty"`
	// Damage has the points that cannot be read.
	Damage []Damage `json:"damage,omitempty"`
	// Pins are those of existing points.
	Pins []Pin `json:"pins,omitempty"`
	// Scheduled has Daily or Weekly for the points that the asked cluster's own schedule keeps.
	Scheduled map[ID]string `json:"scheduled,omitempty"`
}

// The values of Listing.Scheduled.
const (
	Daily  = "daily"
	Weekly = "weekly"
)

// CreateQuery asks for a new point. The client repeats it with the ticket of each answer, until the point is stored.
type CreateQuery struct {
	// Ticket is nil at first.
	Ticket *ID `json:"ticket,omitempty"`
	// Full uploads all untiered records again, so that the point shares no damaged object with earlier ones.
	Full bool `json:"full,omitempty"`
	// Pin is nil for a point that expires as usual.
	Pin *PinQuery `json:"pin,omitempty"`
}

// PinQuery asks for a [Pin] on a new point.
type PinQuery struct {
	// Name may be empty. No other point may have it.
	Name string `json:"name,omitempty"`
	// KeepMs is for how long the point is kept, or 0 for until it is released.
	KeepMs int64 `json:"keep_ms,omitempty"`
}

// Creation is the answer to a [CreateQuery], which waits up to a second. A cluster that takes no points answers
// POLICY_VIOLATION instead, with the reason and the remedy.
type Creation struct {
	Ticket ID `json:"ticket"`
	// Point was taken after the first query, and is stored. It may be incomplete. It is nil until then.
	Point *Summary `json:"point,omitempty"`
	// Pin comes with Point if it was asked for, unless the point is incomplete.
	Pin *Pin `json:"pin,omitempty"`
	// Progress is nil unless records are being uploaded.
	Progress *Progress `json:"progress,omitempty"`
	// Failure says why the last attempt since the first query has failed. The cluster tries again.
	Failure string `json:"failure,omitempty"`
}

// VerifyQuery has a broker read a part of a point, for about a second. The client continues with the next cursor.
type VerifyQuery struct {
	Choice
	// Cursor is 0 at first. With any other, Choice must name the point.
	Cursor int `json:"cursor,omitempty"`
}

// Verification is the answer to a [VerifyQuery].
type Verification struct {
	// Point is nil if the cluster has no such point. If it cannot be read, it has only its ID, and Damage says why.
	Point *Summary `json:"point,omitempty"`
	// Cursor is where to continue, or 0 at the end.
	Cursor int `json:"cursor,omitempty"`
	// Progress counts from the first query.
	Progress
	// Damage is what this part has found.
	Damage []Damage `json:"damage,omitempty"`
}

// Damage is an object that is missing, or does not have the bytes that were written.
type Damage struct {
	// Object is its key.
	Object string `json:"object"`
	Reason string `json:"reason"`
	// Topic and Partition say whose records it has. Topic is empty if it describes the point.
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition,omitempty"`
}

// RestoreQuery plans a restore, and may begin it.
type RestoreQuery struct {
	Choice
	// Topic is the name of the only topic to restore, or NAME/ID, and As its new name if it gets one.
	Topic string `json:"topic,omitempty"`
	As    string `json:"as,omitempty"`
	// Configs override the configuration of that topic. For a whole cluster they apply to the topics whose records
	// are restored, except for internal and compacted ones.
	Configs map[string]string `json:"configs,omitempty"`
	// Groups asks that a topic which keeps its name comes back with its groups, and a queue with all its topics. Replace lets
	// them take the place of existing ones. Both apply only if Plan.Groups says so.
	Groups  bool `json:"groups,omitempty"`
	Replace bool `json:"replace,omitempty"`
	// Merge asks that a whole cluster is also restored into one that is in use. Skip are topics to leave out of it.
	Merge bool     `json:"merge,omitempty"`
	Skip  []string `json:"skip,omitempty"`
	// KeepExisting says that a topic with records is no conflict, because an earlier run has restored it.
	KeepExisting bool `json:"keep_existing,omitempty"`
	// Avoid are objects that are known to be damaged. They count as missing.
	Avoid []string `json:"avoid,omitempty"`
	// Begin starts the restore, unless the plan has an obstacle. It replaces the unfinished restore of a whole cluster
	// from another point.
	Begin bool `json:"begin,omitempty"`
}

// Plan says what a restore brings back. Making it lists the point's objects, and reads no records.
type Plan struct {
	// Point is nil if the cluster has no such point. Oldest then has its oldest complete one, if there is any.
	Point  *Summary `json:"point,omitempty"`
	Oldest *Summary `json:"oldest,omitempty"`
	// Source identifies the point in Status.
	Source Source `json:"source"`

	// Topics are sorted by name, without the coordinators'. If one was asked for, it comes first, and the list is empty if
	// the point lacks it.
	Topics []PlannedTopic `json:"topics"`
	// Contents has the point's settings, ACLs, quotas, users and retention. The restore of a whole cluster creates the
	// ACLs together with the topics, and leaves the rest to the client.
	Contents *tiering.Contents `json:"contents,omitempty"`

	// Groups says that the running coordinators get the groups of the topics. Merge says that a cluster's topics are added
	// to this one in that way, with new ids, and that its ACLs are left to the client too.
	Groups bool `json:"groups,omitempty"`
	Merge  bool `json:"merge,omitempty"`

	// Conflicts are an obstacle for a whole cluster: topics whose records cannot come back.
	Conflicts []Conflict `json:"conflicts,omitempty"`
	// InUse is an obstacle for a whole cluster: it says what the asked one has that a restore would replace.
	InUse string `json:"in_use,omitempty"`
	// Damage is the last obstacle. Whole is then the newest complete point that lacks no object, or nil.
	Damage []Damage `json:"damage,omitempty"`
	Whole  *Summary `json:"whole,omitempty"`

	// Begun says that this restore is under way, or has ended. A cluster is never restored from a point twice.
	Begun bool `json:"begun,omitempty"`
}

// PlannedTopic is a topic in a [Plan].
type PlannedTopic struct {
	// Topic has the id of its home, as in tiering.StoredTopic, and the configuration that it will get.
	tiering.Topic
	// Replicas is its replication factor here, which is lower if there are too few brokers.
	Replicas int16 `json:"replicas"`
	// LeftOut says that it comes back empty, at its old end offsets.
	LeftOut bool `json:"left_out,omitempty"`
	// Stored has all its partitions. Their timestamps are -1 if there is none, and WrittenAt is the point's time.
	Stored []tiering.StoredPartition `json:"stored"`
	// WasDelayed says that it is a delay topic in the point. It may come back as a plain one.
	WasDelayed bool `json:"was_delayed,omitempty"`
	// Action is empty for a topic that is simply created.
	Action string `json:"action,omitempty"`
}

// The actions of a [PlannedTopic].
const (
	// ActionReplace deletes the cluster's topic with that name, in a way that it can be restored.
	ActionReplace = "replace"
	// ActionKeep leaves the cluster's topic with that name as it is.
	ActionKeep = "keep"
	// ActionSkip leaves the topic out, because the query says so.
	ActionSkip = "skip"
)

// ComesBack reports whether the restore creates the topic.
func (t *PlannedTopic) ComesBack() bool { return t.Action != ActionKeep && t.Action != ActionSkip }

// HasRecords reports whether the point has records of the topic.
func (t *PlannedTopic) HasRecords() bool {
	return slices.ContainsFunc(t.Stored, func(p tiering.StoredPartition) bool { return p.End > p.Start })
}

// Conflict is a topic whose records a restore cannot bring back.
type Conflict struct {
	Topic  string `json:"topic"`
	Reason string `json:"reason"`
}
