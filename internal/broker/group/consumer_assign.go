package group

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// assignor returns the name of the assignor that most members want. Members that do not
// care leave the choice to the others, and to the broker's default.
func (g *consumerGroup) assignor(r *run) string {
	votes := make(map[string]int)
	best, _, _ := strings.Cut(r.m.o.Assignors, ",")
	for _, mem := range g.members {
		if name := mem.about.ServerAssignor; name != nil {
			votes[*name]++
		}
	}
	for _, name := range sortedKeys(votes) {
		if votes[name] > votes[best] {
			best = name
		}
	}
	return best
}

// assignIfDue makes a new target assignment, or plans it.
func (g *consumerGroup) assignIfDue(r *run) {
	if g.epoch <= g.targetEpoch {
		return
	}
	if g.assignmentDue(r, r.timeouts(g).assignment) {
		g.assign(r)
		return
	}
	g.plan(r)
}

// plan makes sure that a new target assignment is made when it is due, even if no member
// sends a heartbeat then. Kafka waits for one, so that a group whose members all use the
// classic protocol can wait forever.
func (g *consumerGroup) plan(r *run) {
	if g.epoch <= g.targetEpoch {
		r.m.deadlines.Stop(&g.reassign)
	} else if !g.reassign.IsSet() {
		due := wall.Past(r.env.Now, time.UnixMilli(g.assignedAt)).Add(r.timeouts(g).assignment)
		if due.Before(r.env.Now) {
			due = r.env.Now
		}
		r.m.deadlines.Set(&g.reassign, due)
	}
}

// assign makes the target assignment of the current epoch.
func (g *consumerGroup) assign(r *run) {
	r.m.deadlines.Stop(&g.reassign)
	if len(g.members) > 0 && g.outdated(r) { // no member has sent a heartbeat that says so
		r.because(g.id, "the topics have changed")
		g.bump(r)
		r.m.stats.Rebalances[Consumer]++
	}
	if g.epoch <= g.targetEpoch {
		return
	}
	ids := sortedKeys(g.members)
	members := make([]assignee, len(ids))
	known := make(map[string]*topic)
	for i, id := range ids {
		mem := g.members[id]
		members[i] = assignee{id: id, instance: mem.about.InstanceId, rack: orEmpty(mem.about.RackId), owned: mem.target}
		if i > 0 && sameSubscription(&mem.about, &g.members[ids[i-1]].about) {
			members[i].topics = members[i-1].topics
			continue
		}
		for _, name := range g.subscription(&mem.about) {
			t, ok := known[name]
			if !ok {
				if of := r.env.Image.Topic(name); of != nil {
					t = &topic{id: of.ID, count: int32(len(of.Partitions)), racks: make([][]string, len(of.Partitions))}
					for p := range of.Partitions {
						t.racks[p] = racks(r.env.Image, &of.Partitions[p])
					}
				}
				known[name] = t
			}
			if t != nil {
				members[i].topics = append(members[i].topics, t)
			}
		}
		slices.SortFunc(members[i].topics, func(a, b *topic) int { return bytes.Compare(a.id[:], b.id[:]) })
	}
	targets := make(map[string]partitions, len(ids))
	for i, p := range assignors()[g.assignor(r)](members) {
		targets[ids[i]] = p
	}
	g.retarget(r, targets)
}

func sameSubscription(a, b *wire.ConsumerGroupMemberMetadataValue) bool {
	return orEmpty(a.SubscribedTopicRegex) == orEmpty(b.SubscribedTopicRegex) && slices.Equal(a.SubscribedTopicNames, b.SubscribedTopicNames)
}

// subscription returns the names of the topics that a member subscribes to.
func (g *consumerGroup) subscription(about *wire.ConsumerGroupMemberMetadataValue) []string {
	names := about.SubscribedTopicNames
	if regex := g.regexes[orEmpty(about.SubscribedTopicRegex)]; regex != nil {
		if len(names) == 0 {
			return regex.Topics
		}
		names = slices.Concat(names, regex.Topics)
		slices.Sort(names)
		names = slices.Compact(names)
	}
	return names
}

// Regular expressions are matched again when there are new topics, but not more often
// than regexPause, and every regexRefresh because the client may see other topics then.
const (
	regexPause   = 10 * time.Second
	regexRefresh = 10 * time.Minute
)

// resolve matches the topics with a member's regular expression if it is new, and with
// those of all members if it is time to. It reports whether other topics match now.
func (g *consumerGroup) resolve(r *run, regex string, visible func(string) bool) (changed bool) {
	if regex == "" || visible == nil {
		return false
	}
	offset, _ := r.env.Image.Offset()
	due := []string{regex}
	if known := g.regexes[regex]; known != nil {
		switch age := r.env.Now.Sub(time.UnixMilli(known.Timestamp)); {
		case age < 0, age > regexRefresh, age > regexPause && known.Version < r.env.Image.TopicsOffset():
			due = sortedKeys(g.regexes)
		default:
			return false
		}
	}
	for _, one := range due {
		topics := matching(r, one, visible)
		if known := g.regexes[one]; known == nil || !slices.Equal(known.Topics, topics) {
			changed = true
		}
		r.write(regexKey(g.id, one), &wire.ConsumerGroupRegularExpressionValue{Topics: topics, Version: offset, Timestamp: r.nowMs()})
	}
	return changed
}

// matching returns the topics whose whole name matches regex, sorted.
func matching(r *run, regex string, visible func(string) bool) []string {
	topics := []string{}
	whole, prefix, err := config.Pattern(regex)
	if err != nil { // Kafka accepted it
		return topics
	}
	for t := range r.env.Image.TopicsFrom(prefix) {
		if !strings.HasPrefix(t.Name, prefix) {
			break
		}
		if whole.MatchString(t.Name) && visible(t.Name) {
			topics = append(topics, t.Name)
		}
	}
	return topics
}

// dropRegex forgets a regular expression that no member subscribes to any more.
func (g *consumerGroup) dropRegex(r *run, regex string) {
	if g.regexes[regex] == nil {
		return
	}
	for _, mem := range g.members {
		if orEmpty(mem.about.SubscribedTopicRegex) == regex {
			return
		}
	}
	r.write(regexKey(g.id, regex), nil)
}

// reconcile moves a member towards its target assignment, as far as the others let it.
// owned is what its client has now, if known: partitions are free again when it no longer
// has them. resubscribed says that it subscribes to something else than before, so it has
// to give up other topics immediately.
func (g *consumerGroup) reconcile(r *run, mem *consumerMember, resubscribed bool, owned partitions, known bool) {
	owns := func(p partitions) bool { return p.count() > 0 && (!known || p.overlap(owned)) }
	stays := mem.state == settled && mem.epoch == g.targetEpoch || mem.state == unrevoked && owns(mem.revoking)
	if stays && !resubscribed {
		return
	}
	next := *mem
	switch {
	case stays:
		keep, lost := mem.assigned.split(g.readable(r, mem))
		if len(lost) == 0 {
			return
		}
		next.previous, next.assigned = mem.epoch, keep
		if revoking := mem.revoking.union(lost); owns(revoking) {
			next.state, next.revoking = unrevoked, revoking
		}
	default:
		target, _ := mem.target.split(g.readable(r, mem))
		keep, lost := mem.assigned.divide(func(at topicPartition) bool { _, ok := target.of(at.topic).has(at.index); return ok })
		next.previous, next.assigned, next.revoking = mem.epoch, keep, nil
		if owns(lost) {
			next.state, next.revoking = unrevoked, lost
			break
		}
		missing, _ := target.divide(func(at topicPartition) bool { _, ok := keep.of(at.topic).has(at.index); return !ok })
		free, taken := missing.divide(func(at topicPartition) bool { owner := g.owners[at]; return owner == nil || owner == mem })
		next.epoch, next.state, next.assigned = g.targetEpoch, settled, keep.union(free.since(g.targetEpoch))
		if len(taken) > 0 {
			next.state = unreleased
		}
	}
	if next.epoch == mem.epoch && next.previous == mem.previous && next.state == mem.state && next.assigned.equal(mem.assigned) && next.revoking.equal(mem.revoking) {
		return
	}
	g.writeCurrent(r, &next)
	if next.state == unrevoked && mem.about.ClassicMemberMetadata == nil {
		r.m.deadlines.Set(&mem.rebalance, r.env.Now.Add(milliseconds(mem.about.RebalanceTimeoutMs)))
	} else if mem.about.ClassicMemberMetadata == nil {
		r.m.deadlines.Stop(&mem.rebalance)
	}
}

// readable reports whether a topic is part of the member's subscription.
func (g *consumerGroup) readable(r *run, mem *consumerMember) func(wire.UUID) bool {
	ids := make(map[wire.UUID]struct{})
	for _, name := range g.subscription(&mem.about) {
		if t := r.env.Image.Topic(name); t != nil {
			ids[t.ID] = struct{}{}
		}
	}
	return func(id wire.UUID) bool { _, ok := ids[id]; return ok }
}
