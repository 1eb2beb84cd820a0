package lag

import (
	"slices"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

// This file judges the partitions that a member reads, and in which its group has no offset.
//
// A broker does not know where such a member has started. It may hang on the first record, or it may have started at the end, and
// have had nothing to commit. But either way it must read what arrives later. So the end that a survey finds is a baseline, and
// later surveys judge the member as if it had committed that.
//
// That holds only for a group that commits. One without any offset may never commit by design, so it is never called stuck.

// baselines has the offset from which a member must read a partition.
type baselines map[assignment]int64

// assignment is a partition of a group from one rebalance to the next, after which another member may start at the end again.
type assignment struct {
	group, topic string
	index        int32
	rebalancedMs int64
}

func (g *Group) assignmentOf(topic string, index int32) assignment {
	return assignment{group: g.ID, topic: topic, index: index, rebalancedMs: g.rebalanced.UnixMilli()}
}

// addUncommitted adds partitions that are sorted by topic. Without a baseline, the survey asks about the whole partition.
func (g *Group) addUncommitted(partitions []group.AssignedPartition, known baselines) {
	if delay.IsGroup(g.ID) {
		return
	}

	var t *Topic
	for _, a := range partitions {
		if t == nil || t.Name != a.Topic {
			t = g.topic(a.Topic)
		}

		baseline, hasBaseline := known[g.assignmentOf(a.Topic, a.Partition)]
		t.uncommitted = append(t.uncommitted, Partition{
			Index:       a.Partition,
			Offset:      baseline,
			hasBaseline: hasBaseline,
			Lag:         Undefined,
			member:      a.Member,
			starting:    true,
		})
	}
}

// topic returns a topic of the group, which it adds if necessary. The result is valid until the next call.
func (g *Group) topic(name string) *Topic {
	i := slices.IndexFunc(g.Topics, func(t Topic) bool { return t.Name == name })
	if i < 0 {
		i = len(g.Topics)
		g.Topics = append(g.Topics, Topic{Name: name})
	}

	return &g.Topics[i]
}

// judgeUncommitted adds the partitions without an offset to the verdict of a topic.
func (j *judge) judgeUncommitted(g *Group, t *Topic, busy map[int32]bool) {
	assignedFor := j.now.Sub(g.rebalanced)

	for i := range t.uncommitted {
		p := &t.uncommitted[i]
		at := g.assignmentOf(t.Name, p.Index)

		switch {
		case isHeld(j.image, t.Name, p.Index):
		case !g.commits:
			t.UncommittedRecords += max(p.Lag, 0)
		case p.hasBaseline:
			j.baselines[at] = p.Offset
			if p.Lag > 0 {
				t.Verdict = max(t.Verdict, j.ofConsumers(g, t, p, busy))
			}
		case p.Lag >= 0 && !g.isRebalancing() && assignedFor >= stuck.CommitWait: // the member has looked up the end by now
			j.baselines[at] = p.question.answer.EndOffset
		}
	}

	if t.UncommittedRecords > 0 && assignedFor >= stuck.FirstCommitWait {
		t.Verdict = max(t.Verdict, Uncommitted)
	}
}
