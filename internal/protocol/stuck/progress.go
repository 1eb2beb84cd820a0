package stuck

import "time"

// FirstCommitWait is how long a member may take for its first commit in a partition. It is the default of
// max.poll.interval.ms, which is the time that a consumer has for the records of one poll.
const FirstCommitWait = 5 * time.Minute

// Progress is what the commits of a group say about its reader in one partition. A time that is unknown is zero.
type Progress struct {
	// Rebalanced is when the group's members or their partitions last changed.
	Rebalanced time.Time
	// Since is when the current offset was first committed. Many consumers repeat an offset for as long as they run.
	Since time.Time
	// Rose says that the offset before it was lower, and LongestStep is the longest recent time between two offsets.
	Rose        bool
	LongestStep time.Duration
}

// Advances reports whether the next commit of a member is not overdue, judging by how long the earlier ones took.
func (p Progress) Advances(now time.Time) bool {
	step := p.LongestStep
	if !p.Rose {
		if p.Rebalanced.IsZero() || !p.hasMoved() {
			return false
		}
		step = p.Since.Sub(p.Rebalanced)
	}

	return now.Sub(p.Since) < overdue(step)
}

// IsStarting reports whether a member has got the partition lately, and may still be at work on its first poll.
// atStart says that the offset is the partition's first. A consumer may commit that before it has processed anything.
func (p Progress) IsStarting(now time.Time, atStart bool) bool {
	return now.Sub(p.Rebalanced) < FirstCommitWait && (atStart || !p.hasMoved())
}

// RoseWithoutMembers reports whether the offset of a group without members has risen since the last one left. Then a consumer
// reads the partition without joining the group, as it does after assign().
func (p Progress) RoseWithoutMembers() bool { return p.Rose && p.Since.After(p.Rebalanced) }

// hasMoved reports whether the offset has changed since the last rebalance.
func (p Progress) hasMoved() bool { return !p.Since.Before(p.Rebalanced) }

// overdue returns how long after its last advance a reader is overdue, given the longest time that it has needed for a step.
func overdue(longestStep time.Duration) time.Duration {
	const missedCommits = 3

	return min(max(missedCommits*longestStep, OldRecord), FirstCommitWait)
}
