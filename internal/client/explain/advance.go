package explain

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

const (
	// commitWait is how long a group is watched for a commit.
	commitWait = stuck.CommitWait
	// commitPoll is the pause between two looks at its offsets.
	commitPoll = 250 * time.Millisecond
)

// advancing has the partitions with old records whose member is not overdue, with how long ago its offsets last rose, or
// starting. In a group without members, it has all partitions if a consumer advances without joining the group.
type advancing = map[groups.Partition]time.Duration

// starting is the value in advancing for a member that may still be at work on its first poll.
const starting = time.Duration(math.MinInt64)

// advanceText describes a member whose offsets last rose some time ago.
func advanceText(ago time.Duration) string {
	switch {
	case ago == starting:
		return "It has got the partition in the last " + humanize.Duration(stuck.FirstCommitWait) + ", and has not advanced yet."
	case ago <= 2*commitWait:
		return "It is advancing."
	}

	return "It last advanced " + humanize.Duration(ago.Round(time.Second)) + " ago, so it is slow or has begun to hang."
}

// lastAdvance returns when the offset of a member last rose in one of its partitions.
func lastAdvance(member string, offsets []groups.Offset, pace *groups.Pace) (last time.Time) {
	for _, o := range offsets {
		if at := pace.Progress(o.Key()).Since; o.MemberID == member && at.After(last) {
			last = at
		}
	}

	return last
}

// isOld reports whether the oldest unread record has waited for long. One with a time far ahead may have.
func isOld(o groups.Offset) bool {
	return o.Lag > 0 && (client.Deref(o.LagSeconds) > slow.Seconds() || o.Ahead > slow)
}

// suspect is a group with members that have old records, and that have not been seen to advance yet.
type suspect struct {
	old  []groups.Offset
	seen advancing
}

// clear notes that a member advances. One with a backlog may read one partition for a long time before it turns to the next.
func (s *suspect) clear(member string) {
	s.old = slices.DeleteFunc(s.old, func(o groups.Offset) bool {
		if o.MemberID == member {
			s.seen[o.Key()] = 0
		}
		return o.MemberID == member
	})
}

// clearIf clears the members of the partitions that advance, and reports whether none are left.
func (s *suspect) clearIf(advances func(groups.Offset) bool) bool {
	for _, o := range slices.Clone(s.old) {
		if advances(o) {
			s.clear(o.MemberID)
		}
	}

	return len(s.old) == 0
}

// findAdvancing tells slow members from those that hang, by group. It first asks when they last committed, because a slow
// member may take minutes for one poll, and then watches the others. It returns at once if no group may be stuck.
func (e *explainer) findAdvancing(ctx context.Context, all []groups.Description) map[string]advancing {
	found := map[string]advancing{}
	suspects := map[string]*suspect{}
	for _, g := range all {
		old := slices.DeleteFunc(slices.Clone(g.Offsets), func(o groups.Offset) bool { return o.MemberID == "" || !isOld(o) })
		if len(old) > 0 || len(g.Members) == 0 && g.Lag > 0 {
			found[g.Group] = advancing{}
		}
		if len(old) > 0 {
			suspects[g.Group] = &suspect{old, found[g.Group]}
		}
	}
	if len(found) == 0 {
		return nil
	}

	paces := groups.Paces(ctx, e.cl, slices.Collect(maps.Keys(found)))
	now := e.cl.Now()
	for _, g := range all {
		s := suspects[g.Group]
		switch {
		case s != nil && s.clearByPace(g, paces[g.Group], now):
			delete(suspects, g.Group)
		case len(g.Members) == 0 && advancesStandalone(g, paces[g.Group], now):
			for _, o := range g.Offsets {
				found[g.Group][o.Key()] = now.Sub(lastAdvance("", g.Offsets, paces[g.Group]))
			}
		}
	}

	if e.watch != nil {
		e.watch.compare(suspects, e.cl.Now())
	} else {
		watchCommits(ctx, e.cl, suspects)
	}
	return found
}

// clearByPace clears the members whose next commit is not overdue, and reports whether none are left.
func (s *suspect) clearByPace(g groups.Description, pace *groups.Pace, now time.Time) bool {
	s.clearIf(func(o groups.Offset) bool { return pace.Progress(o.Key()).Advances(now) })
	for _, o := range g.Offsets {
		if _, cleared := s.seen[o.Key()]; cleared {
			s.seen[o.Key()] = now.Sub(lastAdvance(o.MemberID, g.Offsets, pace))
		}
	}

	s.old = slices.DeleteFunc(s.old, func(o groups.Offset) bool {
		isStarting := pace.Progress(o.Key()).IsStarting(now, o.Committed <= o.Start)
		if isStarting {
			s.seen[o.Key()] = starting
		}
		return isStarting
	})

	return len(s.old) == 0
}

// advancesStandalone reports whether a consumer commits the offsets of a group without joining it, and is not overdue.
// As for a member, one partition in which it works through old records excuses the others.
func advancesStandalone(g groups.Description, pace *groups.Pace, now time.Time) bool {
	if !slices.ContainsFunc(g.Offsets, func(o groups.Offset) bool { return pace.Progress(o.Key()).RoseWithoutMembers() }) {
		return false
	}

	isBusy := func(o groups.Offset) bool { return isOld(o) && pace.Progress(o.Key()).Advances(now) }
	return !slices.ContainsFunc(g.Offsets, isOld) || slices.ContainsFunc(g.Offsets, isBusy)
}

// watchCommits clears the suspects that commit a later offset within commitWait.
func watchCommits(ctx context.Context, cl *client.Client, suspects map[string]*suspect) {
	wait := commitWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	for len(suspects) > 0 && client.Sleep(ctx, commitPoll) {
		committed := cl.Admin.FetchManyOffsets(ctx, slices.Collect(maps.Keys(suspects))...)
		maps.DeleteFunc(suspects, func(name string, s *suspect) bool {
			return s.clearIf(func(o groups.Offset) bool {
				now, ok := committed[name].Fetched.Lookup(o.Topic, o.Partition)
				return ok && now.Err == nil && now.At > o.Committed
			})
		})
	}
}
