package grow

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/protocol/growth"
)

// No protocol says when a producer has sent its last waiting batch, so these times decide.
const (
	// settleTime is how long a producer gets for its next waiting batch, besides the time that its last one had waited.
	settleTime = 5 * time.Second
	// stallTime is how long it gets at most. It gets all of that while it writes to new partitions, because it may be cut off
	// from the leader of an old one.
	stallTime = time.Minute
	// refreshTime is when every client with default settings has fetched metadata again.
	refreshTime = growth.RefreshTime + 15*time.Second
	// startSlack is how long a new client may collect records before it has any metadata.
	startSlack = time.Second
	// restartTime is how long a group that loses its members during a growth still counts as active.
	restartTime = 30 * time.Second
	// cycleTime is how long a group may stand still, with held records waiting for it, before that counts as a cycle.
	cycleTime = 30 * time.Second
)

// evidence is what all brokers together know about clients. The zero value knows nothing.
type evidence struct {
	sighted  map[Client]time.Duration // the first time
	switched map[int64]Switch
}

func newEvidence(reports map[int32]*Report) evidence {
	e := evidence{sighted: map[Client]time.Duration{}, switched: map[int64]Switch{}}
	for _, r := range reports {
		for _, s := range r.Sightings {
			e.sighted[s.Client] = max(e.sighted[s.Client], s.Ago)
		}
		for id, s := range r.Switched {
			if other, ok := e.switched[id]; ok {
				s = Switch{First: max(s.First, other.First), Last: min(s.Last, other.Last)}
			}
			e.switched[id] = s
		}
	}
	return e
}

// verdict says whether a writer may still put a key into the partition that the key had before.
type verdict int

const (
	done       verdict = iota
	uninformed         // it may use the old number of partitions
	draining           // it may have batches left from then
)

// judge returns the verdict on a writer. watched is for how long its broker has known of the growth.
func (e evidence) judge(w *Writer, watched time.Duration) verdict {
	switched, hasSwitched := e.switched[w.ProducerID]
	stillWrites := hasSwitched && switched.Last < settleTime
	if w.Closed >= settleTime && !stillWrites { // it has not reconnected to send a batch again
		return done
	}

	informed := e.informed(w, watched)
	switch {
	case informed == never && w.Idle && watched >= refreshTime: // Java forgets an idle topic, and asks before it writes again
		return done
	case informed == never:
		return uninformed
	case informed >= refreshTime: // no client keeps a batch for so long by default, whatever its timestamps say
		return done
	case w.Old && informed < settleTime:
		return draining
	}

	if slices.ContainsFunc(w.Batches, func(b Batch) bool { return mayHaveSuccessor(w, b, informed, stillWrites) }) {
		return draining
	}
	return done
}

// informed returns since when a writer is known to have the new number of partitions, or never.
func (e evidence) informed(w *Writer, watched time.Duration) time.Duration {
	since := w.Informed
	if s, ok := e.switched[w.ProducerID]; ok {
		since = max(since, s.First)
	}

	// A client may fetch metadata on any connection, to any broker. But the request may also be that of another client with
	// the same name on the same host, such as a consumer. That is enough for a connection that is new, or that does not
	// write. One that goes on writing has to prove more, until its own refresh must have been due.
	sighted, ok := e.sighted[w.Client]
	switch {
	case !ok:
	case !w.Old || w.Idle:
		since = max(since, sighted)
	case watched >= refreshTime:
		since = max(since, min(sighted, watched-refreshTime))
	}
	return since
}

// mayHaveSuccessor reports whether a writer's last batch in a partition may be followed by one from before it was informed.
// A producer sends a partition's batches in order, so one that was begun afterwards proves that none is left.
func mayHaveSuccessor(w *Writer, b Batch, informed time.Duration, stillWrites bool) bool {
	waited := b.Begun - b.Arrived
	if !w.Old {
		// A new connection that sends such old timestamps replays events. It has no reason to be taken for a stale client.
		if waited >= refreshTime {
			return false
		}
		informed += startSlack
	}

	switch {
	case b.Begun <= informed:
		return false
	case stillWrites:
		return b.Arrived < stallTime
	}
	return b.Arrived < min(settleTime+waited, stallTime)
}

// isActive reports whether new partitions wait for a group. watched is for how long the topic has been growing.
func isActive(r *group.Reader, watched time.Duration) bool {
	empty := time.Duration(r.EmptyMs) * time.Millisecond
	isRestarting := r.EmptyMs >= 0 && empty < min(watched, restartTime)

	return r.Members > 0 || r.Job || isRestarting
}

// standsStill reports whether a group with members has neither rebalanced nor advanced for cycleTime.
func standsStill(r *group.Reader, watched time.Duration) bool {
	return r.Members > 0 && min(time.Duration(r.StillMs)*time.Millisecond, watched) >= cycleTime
}
