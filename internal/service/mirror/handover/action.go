package handover

import "github.com/klamm/klamm/internal/client/mirrors"

// Offsets has an offset for each of some partitions.
type Offsets = map[mirrors.PartitionID]int64

// Action is one thing to do to some topics, in the cluster that Attempt.ChangesSource tells.
type Action struct {
	Verb Verb
	// Topics are sorted.
	Topics []string

	// The other fields are set only where the Verb says so.
	Records    map[string]*mirrors.Topic
	Offsets    Offsets
	Open       Offsets
	Aborted    Offsets
	SideTopics map[string]string
}

// Verb is the kind of an Action.
type Verb string

// The verbs of all steps.
const (
	// Store replaces the topics' records with Records, unless a command or another instance has changed one.
	Store Verb = "store"
	// Lock makes topics read-only, and Unlock writable.
	Lock   Verb = "lock"
	Unlock Verb = "unlock"
)

// The verbs of a promotion.
const (
	// Flag makes producers that have moved already wait for the promotion, and Unflag takes that back.
	Flag   Verb = "flag"
	Unflag Verb = "unflag"
	// Verify fails unless the originals have the history that was copied, up to Offsets. Equal ends do not prove that.
	Verify Verb = "verify"
	// CopyMetadata copies the settings, and the offsets of groups.
	CopyMetadata Verb = "copy-metadata"
	// ReadBothEnds sets Results.Ends, and then Results.OriginalEnds.
	ReadBothEnds Verb = "read-both-ends"
)

// The verbs of a failover.
const (
	// ReadCopies sets Results.Ends, Results.OriginalEnds and Results.Open, without a request to the originals.
	ReadCopies Verb = "read-copies"
	// FenceProducers makes copies that are no mirror topics refuse the mirror's appends.
	FenceProducers Verb = "fence-producers"
	// ReadCut sets Results.Cut.
	ReadCut Verb = "read-cut"
	// FindTransactions sets Results.Transactional to the part of Offsets whose partitions have a transaction's record or marker
	// from there on.
	FindTransactions Verb = "find-transactions"
	// CommitDecided commits the open transactions that the cut has decided, and sets Results.Open to the others.
	CommitDecided Verb = "commit-decided"
	// SetGroups gives the groups the cut's offsets, and takes those that keep their own back to Offsets.
	SetGroups Verb = "set-groups"
	// BeginIncarnation makes the cluster's services drop their local state.
	BeginIncarnation Verb = "begin-incarnation"
)

// The verbs that take a standby's topics back, in a failover or a reversal.
const (
	// Fence makes mirror topics refuse the appends of their present round.
	Fence Verb = "fence"
	// ReadFinalEnds sets Results.Ends, and fails unless the fence holds. A topic that is gone has none.
	ReadFinalEnds Verb = "read-final-ends"
	// CheckTruncation sets Results.Refused for the topics that cannot be truncated to Offsets. Aborted has where the
	// transactions begin that must be open again then, because their abort markers are going to follow.
	CheckTruncation Verb = "check-truncation"
	// SetAside copies the records from Offsets on to SideTopics. It begins at Open instead where that is earlier.
	SetAside Verb = "set-aside"
	// Truncate truncates partitions to Offsets, and takes Aborted as CheckTruncation does.
	Truncate Verb = "truncate"
)

// The verbs of a reversal.
const (
	// ReadFeatures sets Results.KeepsOffsets.
	ReadFeatures Verb = "read-features"
	// LimitGroups takes all groups back that are beyond Offsets.
	LimitGroups Verb = "limit-groups"
	// NewProducers sets Results.Producers.
	NewProducers Verb = "new-producers"
)

// Results are what actions have found out. The maps are by topic.
type Results struct {
	// Ends are by partition, with -1 for one whose leader has not answered. OriginalEnds are in the other cluster.
	Ends, OriginalEnds map[string][]int64
	// Open are the transactions that are open in the copies.
	Open map[string][]mirrors.Transaction
	// Cut is nil if the standby has none to which the topics could return.
	Cut           *Cut
	Transactional Offsets
	Refused       map[string]string
	// KeepsOffsets says that the cluster can have mirror topics.
	KeepsOffsets bool
	// Producers are the ids with which to write to a cluster that cannot.
	Producers map[string]int64
}

// Cut is a copy of a standby's common cut.
type Cut struct {
	mirrors.CommonCut
	Topics map[string]*mirrors.CutTopic
	Groups map[string]*mirrors.CutGroup
}
