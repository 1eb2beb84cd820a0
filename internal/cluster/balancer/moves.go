package balancer

import (
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// stuckMoves stands for the goal in the stall of moves that do not advance, whatever they are for.
const stuckMoves placement.Goal = "moves"

// moves follows the balancer's running moves from round to round.
type moves struct {
	running []*move // in the order of the partitions, followed by the latest round's
	// sending and receiving are the bytes that producers write in a second to the partitions that each broker is copying.
	sending, receiving map[int32]int64
}

type partitionName struct {
	topic string
	id    int32
}

// move is a running move.
type move struct {
	balancing.Move
	advancedAt time.Time // when Copied last changed
	obstacle   string    // what it probably waits for, if it does not advance
}

// update replaces the moves with those that are running after a round.
func (ms *moves) update(r *Round) {
	known := map[partitionName]*move{}
	for _, m := range ms.running {
		known[partitionName{m.Topic, m.Partition}] = m
	}

	changed := map[partitionName]bool{}
	for _, c := range r.Cancellations {
		changed[partitionName{c.Topic, c.ID}] = true
	}
	for _, m := range r.Moves {
		changed[partitionName{m.Topic, m.ID}] = true
	}

	*ms = moves{sending: map[int32]int64{}, receiving: map[int32]int64{}}
	for i := range r.view.parts {
		part := &r.view.parts[i]
		between := len(part.Adding)+len(part.Removing) > 0
		if between && part.ByClient || !between && part.FutureDirs == nil {
			continue
		}

		if name := (partitionName{part.Topic, part.ID}); !changed[name] {
			ms.follow(r.now, known[name], part, r.view.loads[i])
		}
	}

	ms.addStarted(r)
}

// follow adds a move that was running before the round. m is nil if this controller did not start it.
func (ms *moves) follow(now time.Time, m *move, part *placement.Partition, load *partitionLoad) {
	between := len(part.Adding)+len(part.Removing) > 0
	if m == nil && !between {
		return // a move between directories may be a client's
	}
	if m == nil || between && !slices.Equal(m.Adding, part.Adding) {
		m = &move{Move: balancing.Move{Topic: part.Topic, Partition: part.ID, Since: part.PlacedAt}, advancedAt: now}
	}
	m.Adding, m.Removing = slices.Concat([]int32{}, part.Adding), slices.Concat([]int32{}, part.Removing)

	rate := max(part.BytesIn, load.latestIn)
	var copies, copied int64
	for _, id := range part.Adding {
		ms.sending[part.Leader] += rate
		ms.receiving[id] += rate
		copies++
	}
	for _, r := range load.replicas {
		if slices.Contains(part.Adding, r.broker) {
			copied += r.bytes
		} else if r.futureDir != placement.NoDir {
			ms.receiving[r.broker] += rate
			copies++
			copied += r.futureBytes
		}
	}

	m.obstacle = waitsFor(part)
	if copied != m.Copied && m.obstacle == "" {
		m.advancedAt = now
	}
	m.Bytes = max(copies*part.Bytes, copied)
	m.Copied = copied
	ms.running = append(ms.running, m)
}

// waitsFor returns what keeps a running move from ending, apart from the copying, or "".
func waitsFor(part *placement.Partition) string {
	behind := 0
	for _, id := range part.Replicas {
		if slices.Contains(part.OutOfSync, id) && !slices.Contains(part.Adding, id) {
			behind++
		}
	}

	switch {
	case len(part.OutOfSync) == len(part.Replicas)+len(part.Removing):
		return "there is no leader to copy from"
	case len(part.Adding) > 0 && len(part.Replicas)-behind < min(part.MinISR, len(part.Replicas)):
		return "too few of its other replicas are in sync"
	}
	return ""
}

func (ms *moves) addStarted(r *Round) {
	start := func(m balancing.Move) {
		m.Since = r.now
		m.Adding, m.Removing = slices.Concat([]int32{}, m.Adding), slices.Concat([]int32{}, m.Removing)
		ms.running = append(ms.running, &move{Move: m, advancedAt: r.now})
	}

	for _, m := range r.Moves {
		if len(m.Adding()) > 0 { // another order of the replicas is finished already
			start(balancing.Move{
				Topic: m.Topic, Partition: m.ID, Adding: m.Adding(), Removing: m.Removing(),
				Goal: string(m.Goal), Reason: m.Reason, Bytes: m.Copied(),
			})
		}
	}
	for _, m := range r.DirMoves {
		reason := fmt.Sprintf("%s, so it moves to %s there", m.Reason, r.Path(m))
		start(balancing.Move{Topic: m.Topic, Partition: m.ID, Goal: string(placement.Disks), Reason: reason})
	}
}

// stuck returns the stall of moves that have not advanced for some time, if there are any.
func (ms *moves) stuck(now time.Time, after time.Duration) []balancing.Unmet {
	stuck := slices.DeleteFunc(slices.Clone(ms.running), func(m *move) bool { return now.Sub(m.advancedAt) < after })
	if len(stuck) == 0 {
		return nil
	}

	first := stuck[0]
	reason := fmt.Sprintf("the move of %s/%d has not advanced for %s", first.Topic, first.Partition,
		now.Sub(first.advancedAt).Round(time.Second))
	if len(stuck) > 1 {
		reason += fmt.Sprintf(", like %d more", len(stuck)-1)
	}
	if first.obstacle != "" {
		reason += ": " + first.obstacle
	} else {
		reason += ": check " + balancing.KeyThrottle + ", and the logs of the nodes that take part"
	}
	return []balancing.Unmet{{Goal: string(stuckMoves), Reason: reason, Stall: true}}
}
