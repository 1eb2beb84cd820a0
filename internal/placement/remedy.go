package placement

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// storeRemedy is what to do about a node without a store.
const storeRemedy = "restart node %d with remote.log.storage.system.enable=true and the rsm.config keys of the others"

// remedy returns what an operator can do about an obstacle of a partition, or "" if the obstacle says it all.
func (p *Plan) remedy(part *partition, why obstacle) string {
	switch why {
	case noLeader:
		return p.leaderRemedy(part)
	case deadMove:
		return p.moveRemedy(part)
	case noStore:
		return fmt.Sprintf(storeRemedy, p.storelessTarget(part).ID)
	}
	return ""
}

// leaderRemedy says how a partition gets a leader again. The balancer leaves that to the operator, because it may lose
// records.
func (p *Plan) leaderRemedy(part *partition) string {
	running, intact := false, false
	for _, id := range slices.Concat(part.Replicas, part.Removing) {
		b := p.broker(id)
		if b.Fenced {
			continue
		}
		if part.lacksStore(b) {
			return fmt.Sprintf(storeRemedy, id)
		}
		running = true
		intact = intact || !part.lostOn(b)
	}

	const start = "start a node that has the records"
	commands := fmt.Sprintf("klamm partition elect %s:%d --unclean --confirm %s", part.Topic, part.ID, part)
	if move := p.moveCommand(part); !intact && move != "" {
		commands = move + " && " + commands
	} else if !running {
		return start + ", or add one that can take the partition"
	}

	outcome := "without the records that only they have"
	if part.Tiered {
		outcome = "from the store, without the records that were not uploaded"
	}
	return fmt.Sprintf("%s. If those nodes are gone for good, continue %s: %s", start, outcome, commands)
}

// moveRemedy says how to end a client's move that cannot end by itself.
func (p *Plan) moveRemedy(part *partition) string {
	blocker := part.moveBlocker()
	problem := fmt.Sprintf("the replica on node %d is lost", blocker.ID)
	if !part.goneFrom(blocker) {
		problem = fmt.Sprintf("node %d has no store", blocker.ID)
	}

	// The controller refuses to cancel a move whose new replicas are the only ones in sync.
	if len(without(part.Adding, part.OutOfSync)) == part.inSync() {
		return fmt.Sprintf("%s, so choose other nodes: %s", problem, p.moveCommand(part))
	}
	return fmt.Sprintf("%s, so cancel the move: klamm partition cancel %s:%d", problem, part.Topic, part.ID)
}

// moveCommand returns the command that moves a partition to working brokers, or "" if there are none. It keeps the
// replicas that work, and adds the emptiest brokers.
func (p *Plan) moveCommand(part *partition) string {
	var brokers []*broker
	for _, r := range part.current {
		if !r.broker.Fenced && !part.lostOn(r.broker) && !part.lacksStore(r.broker) {
			brokers = append(brokers, r.broker)
		}
	}

	n := need{part: part}
	byReplicas := func(x, y *broker) int { return cmp.Compare(x.load[replicaCount], y.load[replicaCount]) }
	for _, b := range slices.SortedStableFunc(slices.Values(p.open), byReplicas) {
		if len(brokers) < len(part.current) && n.accepts(b) {
			brokers = append(brokers, b)
		}
	}
	if len(brokers) == 0 {
		return ""
	}

	var to []string
	for _, b := range brokers {
		to = append(to, strconv.Itoa(int(b.ID)))
	}
	return fmt.Sprintf("klamm partition move %s:%d --to %s", part.Topic, part.ID, strings.Join(to, ","))
}
