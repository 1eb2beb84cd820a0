package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// A Balancer starts to work on a broker when a load is 20 % from its share, and stops when all are within 10 %.
const (
	startDeviation = 0.2
	stopDeviation  = 0.1
)

// Policy is what the operator lets a Balancer do.
type Policy struct {
	// RebuildAfter is how long a broker may be fenced before its replicas are rebuilt. If it is negative, they never are.
	RebuildAfter time.Duration
	// MaxDiskLoad is the part of a disk above which it is relieved. It is relieved to 0.05 less, and only a rebuild fills a
	// disk beyond that.
	MaxDiskLoad float64
	// EmptyBrokersOnly evens out the load only to fill brokers without replicas.
	EmptyBrokersOnly bool
	// Lasting is how long a broker's bytes or traffic must be off its share before they are evened out.
	Lasting time.Duration

	MaxMoves          int // running in the cluster, with the changes of leaders that a round starts
	MaxMovesPerBroker int // that one broker sends or receives
}

// DefaultPolicy returns the policy of a cluster whose operator has set nothing.
func DefaultPolicy() Policy {
	return Policy{RebuildAfter: 15 * time.Minute, MaxDiskLoad: 0.85, MaxMoves: 200, MaxMovesPerBroker: 4}
}

// Round is what a Balancer wants done now. It names each partition at most once.
type Round struct {
	// Moves replace one replica or change the preferred leader. Only a rebuild may replace several, or add any.
	Moves         []Move
	DirMoves      []DirMove
	Cancellations []Cancellation // never of a client's move
	Unmet         []Unmet        // in the order of the goals
}

// Balancer keeps a cluster balanced, a few moves at a time. It stores no plan, and remembers only which brokers and directories
// it is working on or watching. A new Balancer may therefore stop that work early, but it
// starts none that the old one would not.
type Balancer struct {
	rand *rand.Rand
	work map[int32]work
	full map[dirKey]bool
	// draining are the brokers that were being drained in the last round.
	draining map[int32]bool

	trends  map[int32]trend
	planned time.Time // the last round
}

type dirKey struct {
	broker int32
	path   string
}

// NewBalancer returns a Balancer that draws its samples from random.
func NewBalancer(random *rand.Rand) *Balancer { return &Balancer{rand: random} }

// Plan returns the next round for a cluster. The caller need not carry all of it out. Plan neither keeps nor changes its arguments.
func (b *Balancer) Plan(now time.Time, policy Policy, brokers []Broker, parts []Partition) Round {
	p := newPlan(brokers, parts, rules{Policy: policy, start: startDeviation, stop: stopDeviation, round: true, now: now}, b.rand)
	for _, broker := range p.brokers {
		overdue := !broker.FencedAt.IsZero() && now.Sub(broker.FencedAt) >= policy.RebuildAfter
		broker.lost = broker.Fenced && overdue && policy.RebuildAfter >= 0
	}
	b.recall(p)

	cancellations := p.cancellations()
	p.rebuild()
	p.drain()
	p.replenish()
	p.spread()
	p.relieve()

	// What the earlier goals have yet to move will change the loads.
	if why := p.unsettled(); why != "" {
		p.unmet = append(p.unmet, Unmet{Goal: Bytes, Reason: "the load is not evened out while " + why, Paused: true})
	} else if !p.deferred {
		p.ignorePassing(now.Sub(b.planned))
		p.even()
	}

	b.planned = now
	b.remember(p)
	return Round{Moves: p.Moves(), DirMoves: p.dirMoves, Cancellations: cancellations, Unmet: p.unmet}
}

// Watch is for a round that cannot be planned yet. It notes which brokers are empty, so that they are filled even if a new topic
// reaches them first.
func (b *Balancer) Watch(brokers []Broker, parts []Partition) {
	p := newPlan(brokers, parts, rules{Policy: DefaultPolicy()}, b.rand)
	b.recall(p)
	b.remember(p)
}

func (b *Balancer) recall(p *Plan) {
	for _, broker := range p.brokers {
		broker.work = b.work[broker.ID]
		broker.trend = b.trends[broker.ID]
		broker.undrained = b.draining[broker.ID] && !broker.Draining
		if broker.Open() && broker.load[replicaCount] == 0 {
			broker.work = working // now, because an earlier goal may give it a replica before its turn comes
			broker.trend.filling = len(p.parts) > 0
		}
		for _, d := range broker.dirs {
			d.full = b.full[dirKey{broker.ID, d.Path}]
		}
	}
}

func (b *Balancer) remember(p *Plan) {
	b.work = map[int32]work{}
	b.full = map[dirKey]bool{}
	b.trends = map[int32]trend{}
	b.draining = map[int32]bool{}
	for _, broker := range p.brokers {
		b.draining[broker.ID] = broker.Draining
		b.work[broker.ID] = broker.work
		broker.trend.filling = broker.trend.filling && broker.work == working
		b.trends[broker.ID] = broker.trend
		for _, d := range broker.dirs {
			b.full[dirKey{broker.ID, d.Path}] = d.full
		}
	}
}

// unsettled returns why the loads cannot be trusted now, or "" if they can.
func (p *Plan) unsettled() string {
	for _, b := range p.brokers {
		switch {
		case b.Fenced && b.load[replicaCount] > 0:
			return fmt.Sprintf("node %d is down", b.ID)
		case b.Slow && b.load[replicaCount] > 0:
			return fmt.Sprintf("node %d has a slow disk", b.ID)
		case b.Stale && !b.Fenced:
			return fmt.Sprintf("node %d has not reported its load", b.ID)
		}
	}

	for i := range p.parts {
		if part := &p.parts[i]; part.ByClient && len(part.Adding)+len(part.Removing) > 0 {
			return fmt.Sprintf("a client moves %s", part)
		}
	}
	return ""
}

// cancellations returns the balancer's own moves that should not continue.
func (p *Plan) cancellations() (all []Cancellation) {
	for i := range p.parts {
		part := &p.parts[i]
		if part.ByClient || !part.mayCancel() {
			continue
		}

		if reason := p.hopeless(part); reason != "" {
			all = append(all, Cancellation{Topic: part.Topic, ID: part.ID, Reason: reason})
			p.deferred = true
		}
	}
	return all
}

// hopeless returns why a running move should not continue, or "" if it should.
func (p *Plan) hopeless(part *partition) string {
	for _, id := range part.Removing {
		if p.broker(id).undrained && !part.outOfSync(id) { // otherwise the move replaces a replica that has failed
			return fmt.Sprintf("node %d is no longer drained", id)
		}
	}

	limit := p.rules.MaxDiskLoad
	if slices.ContainsFunc(part.Removing, func(id int32) bool { return part.lostOn(p.broker(id)) }) {
		limit = 1
	}

	for _, r := range part.current {
		switch {
		case !slices.Contains(part.Adding, r.broker.ID):
		case r.broker.Fenced:
			return fmt.Sprintf("node %d is down", r.broker.ID)
		case part.lacksStore(r.broker):
			return fmt.Sprintf("node %d has no store", r.broker.ID)
		case r.broker.Draining:
			return fmt.Sprintf("node %d is being drained", r.broker.ID)
		case slices.Contains(part.Failed, r.broker.ID):
			return fmt.Sprintf("its log directory on node %d has failed", r.broker.ID)
		case r.dir.fill(r.dir.used) > limit && !r.broker.Stale:
			return describeDir(r.broker, r.dir)
		}
	}
	return ""
}
