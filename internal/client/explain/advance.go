package explain

import (
	"context"
	"maps"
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

// advancing has the partitions with old records whose member is not overdue, with how long ago its offsets last rose.
type advancing = map[groups.Partition]time.Duration

// advanceText describes a member whose offsets last rose some time ago.
func advanceText(ago time.Duration) string {
	if ago <= 2*commitWait {
		return "It is advancing."
	}

	return "It last advanced " + humanize.Duration(ago.Round(time.Second)) + " ago, so it is slow or has begun to hang."
}

// lastAdvance returns when the offset of a member last rose in one of its partitions.
func lastAdvance(member string, offsets []groups.Offset, paces map[groups.Partition]groups.Pace) (last time.Time) {
	for _, o := range offsets {
		if at := paces[o.Key()].Last; o.MemberID == member && at.After(last) {
			last = at
		}
	}

	return last
}

// isOld reports whether the oldest unread record has waited for long.
func isOld(o groups.Offset) bool { return o.Lag > 0 && client.Deref(o.LagSeconds) > slow.Seconds() }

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
// member may take minutes for one poll, and then watches the others. It returns at once if no member has old records.
func (e *explainer) findAdvancing(ctx context.Context, all []groups.Description) map[string]advancing {
	cl := e.cl
	found := map[string]advancing{}
	suspects := map[string]*suspect{}
	for _, g := range all {
		old := slices.DeleteFunc(slices.Clone(g.Offsets), func(o groups.Offset) bool { return o.MemberID == "" || !isOld(o) })
		if len(old) > 0 {
			found[g.Group] = advancing{}
			suspects[g.Group] = &suspect{old, found[g.Group]}
		}
	}
	if len(suspects) == 0 {
		return nil
	}

	paces := groups.Paces(ctx, cl, slices.Collect(maps.Keys(suspects)))
	maps.DeleteFunc(suspects, func(name string, s *suspect) bool {
		return s.clearIf(func(o groups.Offset) bool { return keepsPace(paces[name][o.Key()], cl.Now()) })
	})

	for _, g := range all {
		for _, o := range g.Offsets {
			if _, cleared := found[g.Group][o.Key()]; cleared {
				found[g.Group][o.Key()] = cl.Now().Sub(lastAdvance(o.MemberID, g.Offsets, paces[g.Group]))
			}
		}
	}

	if e.watch != nil {
		e.watch.compare(suspects, cl.Now())
	} else {
		watchCommits(ctx, cl, suspects)
	}
	return found
}

// keepsPace reports whether the next commit of a member is not overdue, by how long its earlier ones took.
func keepsPace(p groups.Pace, now time.Time) bool {
	return !p.Last.IsZero() && now.Sub(p.Last) < stuck.Overdue(p.Longest)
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
