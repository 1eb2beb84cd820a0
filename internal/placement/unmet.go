package placement

import "fmt"

// Unmet is a goal that a plan does not meet. Goals that only wait for running moves are not listed.
type Unmet struct {
	Goal   Goal
	Reason string // for people: what is wrong, and why no move corrects it
	Paused bool   // the balancer holds back on purpose, and continues by itself
	NoRoom bool   // the obstacle is the limit on the disks' load
}

// obstacle is why a replica cannot move, as the end of a sentence.
type obstacle string

const (
	none       obstacle = ""
	busy       obstacle = "other moves have to end first"
	resting    obstacle = "the partitions that would help have moved recently"
	excluded   obstacle = "the topics that would help are excluded"
	clientMove obstacle = "a client's move is running"
	noLeader   obstacle = "there is no leader to copy from"
	deadMove   obstacle = "a client's move cannot end"
	noStore    obstacle = "a node without a store cannot take tiered partitions"
	fewInSync  obstacle = "too few replicas are in sync"
	noBroker   obstacle = "no other node can take a replica"
	noRoom     obstacle = "no suitable node has enough disk space"
	fewerRacks obstacle = "a move would put more replicas of a partition into one rack"
	outage     obstacle = "a third of the nodes or more are down, so only partitions below min.insync.replicas are rebuilt"
	stale      obstacle = "its node has not reported recently"
	otherFiles obstacle = "most of that is not replicas"
	noGain     obstacle = "no single move would make the nodes more even"
)

// stall collects the partitions for which one obstacle keeps one goal from being met.
type stall struct {
	goal     Goal
	obstacle obstacle
	first    *partition
	count    int
}

// stalled notes that a goal cannot be met for a partition.
func (p *Plan) stalled(goal Goal, part *partition, why obstacle) {
	if why == busy {
		p.deferred = true
		return
	}

	for i := range p.stalls {
		if s := &p.stalls[i]; s.goal == goal && s.obstacle == why {
			s.count++
			return
		}
	}
	p.stalls = append(p.stalls, stall{goal: goal, obstacle: why, first: part, count: 1})
}

// reportStalls turns the stalls of a goal into one Unmet for each obstacle. verb says what the partitions cannot do.
func (p *Plan) reportStalls(verb string) {
	for _, s := range p.stalls {
		names := s.first.String()
		if s.count > 1 {
			names += fmt.Sprintf(" and %d more", s.count-1)
		}
		p.report(s.goal, s.obstacle, names+" cannot "+verb)

		if remedy := p.remedy(s.first, s.obstacle); remedy != "" {
			p.unmet[len(p.unmet)-1].Reason += "; " + remedy
		}
	}
	p.stalls = nil
}

func (p *Plan) report(goal Goal, why obstacle, problem string) {
	paused := why == resting || why == clientMove || why == stale
	p.unmet = append(p.unmet, Unmet{Goal: goal, Reason: problem + ": " + string(why), Paused: paused, NoRoom: why == noRoom})
}
