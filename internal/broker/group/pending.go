package group

import (
	"container/list"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
)

// Anyone can ask for a member id and never use it: a client that crashes in a loop, or
// one that loses the response. Kafka keeps such ids for the session timeout that the
// client asked for, up to 30 minutes, and no group finishes a rebalance meanwhile.
// These limits keep them from using up memory and from holding back others. When a
// limit is reached, the oldest id is forgotten; a client that still uses it gets
// UNKNOWN_MEMBER_ID and asks again.
const (
	// maxPending is how many unused ids a shard remembers.
	maxPending = 10_000
	// maxPendingPerHost is how many of them may come from one address.
	maxPendingPerHost = 1_000
	// pendingTimeout is how long an id may stay unused, unless the session timeout is
	// shorter.
	pendingTimeout = time.Minute
	// pendingGrace is how long a rebalance that all members have joined waits for a client
	// that was given an id. Clients use them immediately.
	pendingGrace = 3 * time.Second
	// maxIDPrefix limits how much of a client id becomes part of a member id, in bytes.
	maxIDPrefix = 255
)

// pendingMember is a member id that was handed out and has not been used yet (KIP-394).
type pendingMember struct {
	id     string
	group  *classic
	host   string
	expiry deadline
	order  *list.Element // in pendingMembers.oldest
}

// pendingMembers are all unused ids of a shard.
type pendingMembers struct {
	oldest list.List // of *pendingMember, the oldest first
	byHost map[string]int
}

// expect remembers an id that the group's next member from host is to use.
func (m *Machine) expect(g *classic, id, host string, env machine.Env, session time.Duration) {
	all := &m.pending
	p := &pendingMember{id: id, group: g, host: host}
	p.expiry = deadline{Of: func(r *run) { r.expirePending(p) }}
	p.order = all.oldest.PushBack(p)
	all.byHost[host]++
	if g.pending == nil {
		g.pending = make(map[string]*pendingMember, 1)
	}
	g.pending[id], g.lastPending = p, env.Now
	m.deadlines.Set(&p.expiry, env.Now.Add(min(session, pendingTimeout)))
	first := all.oldest.Front()
	switch {
	case all.byHost[host] > maxPendingPerHost:
		for first.Value.(*pendingMember).host != host {
			first = first.Next()
		}
		m.forgetPending(first.Value.(*pendingMember))
	case all.oldest.Len() > maxPending:
		m.forgetPending(first.Value.(*pendingMember))
	}
}

// forgetPending forgets an id, and its group if nothing else is known about that.
func (m *Machine) forgetPending(p *pendingMember) {
	m.usePending(p)
	m.forgetUnused(p.group)
}

// usePending removes an id because it is no longer pending.
func (m *Machine) usePending(p *pendingMember) {
	m.deadlines.Stop(&p.expiry)
	delete(p.group.pending, p.id)
	m.pending.oldest.Remove(p.order)
	if m.pending.byHost[p.host]--; m.pending.byHost[p.host] == 0 {
		delete(m.pending.byHost, p.host)
	}
}

// idPrefix is the start of a member id, which tells people whose it is.
func idPrefix(name string) string {
	if len(name) <= maxIDPrefix {
		return name
	}
	return strings.ToValidUTF8(name[:maxIDPrefix], "")
}
