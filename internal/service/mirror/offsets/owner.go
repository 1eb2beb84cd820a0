package offsets

import (
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
)

// keptDoubts is how many commits without an answer a group's record remembers.
const keptDoubts = 4

// nextRecord returns the record of a group after a look at both clusters. It returns r, which may be nil, if that still holds.
//
// A group runs in the source until the home has members of it, or offsets that the mirror has not written, or until the source
// has forgotten it and its topic is reversed. It returns to the source in the same way, but only once the mirror has begun to
// copy its offsets there, or if the home has forgotten it.
func nextRecord(r *mirrors.Group, source, home *presence, topics map[string]*mirrors.Topic) *mirrors.Group {
	reads := topicsOf(source, home)
	reversed := slices.ContainsFunc(reads, func(name string) bool { return topics[name].Reversed })

	switch {
	case source.err != nil || home.err != nil:
		return r
	case source.absent() && home.absent():
		return nil
	case r == nil || !r.Home:
		if home.members || !unseen(r) && home.taken(r) || source.absent() && reversed {
			return &mirrors.Group{Home: true, Topics: reads}
		}
	case home.absent(), !unseen(r) && !home.members && source.taken(r):
		return &mirrors.Group{Left: home.offsets.plain()}
	}
	return r
}

// withSourceOffsets returns the record of a group with the offsets that it has left in the source, if it has moved to the home.
// They are taken again whenever it is seen to run in the home alone. It returns record if that still holds. previous is the
// reading before, or nil.
func (r *Reading) withSourceOffsets(name string, record *mirrors.Group, previous *Reading) *mirrors.Group {
	source, home := r.source[name], r.home[name]
	if record == nil || !record.Home || r.back || source.err != nil || home.err != nil {
		return record
	}

	// Some clients, such as Flink, commit without joining.
	commitsAtHome := previous != nil && previous.source[name].has(source.offsets) &&
		previous.home[name].err == nil && !previous.home[name].has(home.offsets)
	runsAtHome := !source.members && (home.members || commitsAtHome)

	left := source.offsets.plain()
	if record.InSource != nil && (!runsAtHome || slices.Equal(record.InSource, left)) {
		return record
	}

	next := *record
	next.InSource = left
	return &next
}

// returned reports whether a group that has moved to the home runs in the source again, and reads topics that are still copied.
//
// Its offsets are not copied again by themselves. The members in the source may be forgotten ones, and those in the home may only
// be restarting. They would then skip the records that the forgotten ones have read.
func (r *Reading) returned(name string, record *mirrors.Group) bool {
	source, home := r.source[name], r.home[name]
	if record == nil || !record.Home || home.members {
		return false
	}

	return slices.ContainsFunc(source.offsets, func(c client.Commit) bool {
		committed := record.InSource != nil && !record.InSource.Has(offsetOf(c))
		return r.topics[c.Topic].Flows() && (source.members || committed)
	})
}

// sameRecord compares records, which may be nil, as they are stored.
func sameRecord(a, b *mirrors.Group) bool {
	if a == nil || b == nil {
		return a == b
	}

	equal := func(a, b mirrors.Offsets) bool { return slices.Equal(a, b) && (a == nil) == (b == nil) }
	return a.Home == b.Home && equal(a.Left, b.Left) && equal(a.InSource, b.InSource) && slices.EqualFunc(a.Sent, b.Sent, equal)
}

// unseen reports whether the cluster that a group has left still has the group's own old offsets.
func unseen(r *mirrors.Group) bool { return r != nil && r.Left == nil }

// Disown returns the records that give the groups of a topic to the cluster that it has failed over to. Their offsets in the
// other one may stand for work whose results were lost, and must not be copied once the topic is.
func Disown(m *mirrors.Stored, topic string, toHome bool) (records []statelog.Record) {
	for name, r := range m.Groups {
		reads := slices.Concat(r.Topics, r.Left.Topics())
		for _, sent := range r.Sent {
			reads = append(reads, sent.Topics()...)
		}

		slices.Sort(reads)
		if r.Home != toHome && slices.Contains(reads, topic) {
			records = append(records, m.PutGroup(name, &mirrors.Group{Home: toHome, Topics: slices.Compact(reads)}))
		}
	}
	return records
}

// topicsOf returns the sorted topics in which a group has offsets in either cluster.
func topicsOf(source, home *presence) []string {
	topics := slices.Concat(source.offsets.topics(), home.offsets.topics())
	slices.Sort(topics)
	return slices.Compact(topics)
}

func (p *presence) absent() bool { return !p.members && len(p.offsets) == 0 }

// taken reports whether a group uses the cluster that the mirror writes its offsets to.
func (p *presence) taken(r *mirrors.Group) bool {
	var known []mirrors.Offsets
	if r != nil {
		known = append(slices.Clone(r.Sent), r.Left)
	}

	for _, c := range p.offsets {
		if !slices.ContainsFunc(known, func(offsets mirrors.Offsets) bool { return offsets.Has(offsetOf(c)) }) {
			return true
		}
	}
	return p.members
}

// sending returns the record to store before a commit to a cluster that has the present offsets. answered says that the
// record's last commit was this instance's, and has succeeded. Any other may still arrive, even if the cluster has its offsets.
func sending(r *mirrors.Group, answered bool, present, commit commits) *mirrors.Group {
	next := &mirrors.Group{Left: present.plain()}
	if r != nil {
		next.Home = r.Home
		next.Sent = slices.Clone(r.Sent)
		if answered {
			next.Sent = next.Sent[:len(next.Sent)-1]
		}
		next.Sent = next.Sent[max(len(next.Sent)-keptDoubts, 0):]
	}

	if len(commit) > 0 {
		next.Sent = append(next.Sent, commit.plain())
	}
	return next
}
