package explain

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
)

const (
	// commitWait is how long a group is watched for a commit. Consumers commit every five seconds by default.
	commitWait = 6 * time.Second
	// commitPoll is the pause between two looks at its offsets.
	commitPoll = 250 * time.Millisecond
)

// isOld reports whether the oldest unread record has waited for long.
func isOld(o groups.Offset) bool { return o.Lag > 0 && client.Deref(o.LagSeconds) > slow.Seconds() }

// watchCommits tells a slow member from one that hangs. It returns the partitions with old records whose member commits a later
// offset, in one of them, within commitWait. It returns at once if no member has old records.
func watchCommits(ctx context.Context, cl *client.Client, g groups.Description) map[groups.Partition]bool {
	wait := commitWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	old := slices.DeleteFunc(slices.Clone(g.Offsets), func(o groups.Offset) bool { return o.MemberID == "" || !isOld(o) })
	advancing := map[groups.Partition]bool{}
	for len(advancing) < len(old) && client.Sleep(ctx, commitPoll) {
		committed, err := cl.Admin.FetchOffsets(ctx, g.Group)
		if err != nil {
			break
		}

		// A member with a backlog may read one partition for a long time before it turns to the next.
		busy := map[string]bool{}
		for _, o := range g.Offsets {
			if now, ok := committed.Lookup(o.Topic, o.Partition); ok && now.Err == nil && now.At > o.Committed && isOld(o) {
				busy[o.MemberID] = true
			}
		}
		for _, o := range old {
			if busy[o.MemberID] {
				advancing[o.Key()] = true
			}
		}
	}
	return advancing
}
