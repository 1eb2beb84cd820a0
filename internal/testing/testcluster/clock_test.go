package testcluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// Nodes' clocks are set forward and back by hours, one after another. Nothing is lost or repeated, clients hardly notice, and the
// members of a group stay in it.
func TestClocksThatJumpLoseNothing(t *testing.T) {
	t.Parallel()
	const jump = 11 * time.Hour
	c := testcluster.Start(t, 3, "log.retention.check.interval.ms=1000")
	c.CreateTopic(t, "events", 3, 3, "min.insync.replicas=2", "message.timestamp.type=LogAppendTime", "segment.ms=1000")
	acked, stop := load(t, c, "events")
	more(t, c, acked, 10)
	member := c.Client(t, kgo.ConsumerGroup("group"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit())
	adm := kadm.NewClient(member)
	commit := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
		defer cancel()
		if f := member.PollFetches(ctx); f.Err() != nil {
			t.Fatal(f.Err())
		}
		if err := member.CommitUncommittedOffsets(ctx); err != nil {
			t.Fatal(err)
		}
	}
	commit()
	_, joined := member.GroupMetadata()
	for id := range int32(3) {
		n := c.Nodes[id+1]
		for _, ahead := range []time.Duration{jump, -jump, 0} {
			n.SetClock(ahead)
			more(t, c, acked, 20)
			commit()
		}
	}
	if _, now := member.GroupMetadata(); now != joined {
		t.Errorf("the group's generation was %d, and is %d", joined, now)
	}

	leader := c.Nodes[c.Leader(t, "events", 0)]
	leader.SetClock(jump)
	c.Until(t, "records get their time from the leader's clock", func(ctx context.Context) bool {
		r, err := adm.ListMaxTimestampOffsets(ctx, "events")
		o, ok := r.Lookup("events", 0)
		return err == nil && ok && time.UnixMilli(o.Timestamp).After(time.Now().Add(jump-time.Hour))
	})
	c.Kill(leader.ID) // its logs have segments from the future when it starts again
	leader.SetClock(-jump)
	more(t, c, acked, 20)
	c.Start(leader.ID)
	c.InSync(t, "events")
	verify(t, c, "events", stop())
}
