package lifecycle

// State is where a replica is in its life.
type State uint8

// The states of a replica.
const (
	// Opening is the state until the log is open.
	Opening State = iota

	// Following copies the leader's log, or waits for a leader.
	Following
	// Diverged is a follower that has refused to truncate committed records in this leader epoch.
	Diverged
	// Truncating is a follower that is removing records from its log.
	Truncating

	// Leading accepts records, and moves the high watermark.
	Leading
	// Frozen is a leader whose high watermark stands still for a restore point.
	Frozen
	// Skipping is the leader of a mirror topic whose empty log is moving to the source's start.
	Skipping
	// SkippingFrozen is Skipping during a restore point.
	SkippingFrozen

	// Unsettled was elected, but does not lead until its log is known to continue the uploaded records.
	Unsettled
	// Settling is an unsettled replica whose log is being made to continue them.
	Settling

	// Filling gets its records from a restore point, and neither leads nor follows.
	Filling
	// FillingElected is Filling on the broker that the controller has elected.
	FillingElected
	// Emptying removes what the log had before the fill.
	Emptying
	// EmptyingElected is Emptying on the broker that the controller has elected.
	EmptyingElected

	// Closed was deleted, or has moved to another broker. No other state follows it.
	Closed

	numStates
)

var stateNames = [numStates]string{
	"Opening", "Following", "Diverged", "Truncating", "Leading", "Frozen", "Skipping", "SkippingFrozen",
	"Unsettled", "Settling", "Filling", "FillingElected", "Emptying", "EmptyingElected", "Closed",
}

// String returns the name of the state's constant.
func (s State) String() string { return stateNames[s] }

// Follows reports whether a fetcher may change the log.
func (s State) Follows() bool { return s == Following || s == Diverged }

// Accepts reports whether producers may append to the log.
func (s State) Accepts() bool { return s == Leading || s == Frozen }

// Commits reports whether the replica moves the high watermark by itself.
func (s State) Commits() bool { return s == Leading || s == Skipping }

// Fills reports whether a fill may append to the log.
func (s State) Fills() bool { return s == Filling || s == FillingElected }

// Restoring reports whether the replica belongs to the restore that is under way.
func (s State) Restoring() bool { return s.Fills() || s == Emptying || s == EmptyingElected }

// Elected reports whether the controller has made this broker the leader, and the replica waits to lead.
func (s State) Elected() bool { return s == Unsettled || s == FillingElected || s == EmptyingElected }

// Busy reports whether records are being removed from the log. That waits for the disk, so it runs without the
// partition's lock, and nothing else may change the log or the replica's role until Resume.
func (s State) Busy() bool {
	switch s {
	case Truncating, Skipping, SkippingFrozen, Settling, Emptying, EmptyingElected:
		return true
	}
	return false
}
