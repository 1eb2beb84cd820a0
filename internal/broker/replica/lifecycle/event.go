package lifecycle

// Event is something that happens to a replica.
type Event uint8

// The events of a replica.
const (
	// Open says that the log is open.
	Open Event = iota

	// Follow begins a leader epoch with another leader, or with none.
	Follow
	// Lead begins a leader epoch in which this broker leads.
	Lead
	// Elect is a decision that makes this broker the leader before its log is ready.
	Elect

	// Refuse says that a follower keeps committed records that its leader lacks.
	Refuse
	// Freeze stops the high watermark for a restore point.
	Freeze
	// Thaw lets it move again.
	Thaw

	// Truncate begins to remove the records of a follower that its leader does not have.
	Truncate
	// Skip begins to move the empty log of a mirror topic to a later offset.
	Skip
	// Settle begins to make the log continue the uploaded records. The election is applied again after Resume.
	Settle
	// Empty begins to remove all records before a fill.
	Empty
	// Resume ends what one of the four events above has begun.
	Resume

	// Restore says that the metadata lists the topic in a restore.
	Restore
	// Restored says that it no longer does.
	Restored

	// Close says that this broker no longer has the partition.
	Close

	numEvents
)

var eventNames = [numEvents]string{
	"Open", "Follow", "Lead", "Elect", "Refuse", "Freeze", "Thaw", "Truncate", "Skip", "Settle", "Empty", "Resume",
	"Restore", "Restored", "Close",
}

// String returns the name of the event's constant.
func (e Event) String() string { return eventNames[e] }
