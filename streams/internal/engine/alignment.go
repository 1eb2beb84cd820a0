package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// Results that are far ahead of the slowest writer's keep windows open downstream, so the writers of a topic keep pace with each
// other. That cannot deadlock: a task only waits for one that is getting on, and the slowest task never waits.

const (
	// maxLeadRecords is how many records a task may process beyond a point that its sink's bound has not reached.
	maxLeadRecords = 20_000
	// leadTime is how long, on top of two commit intervals, a bound may take to follow a writer's work.
	leadTime = 2 * time.Second
)

// lead is a point in a task's work that the bounds of its sinks have not reached yet.
type lead struct {
	time     int64 // the task's event time then
	at       time.Time
	records  int    // processed since
	pausedBy string // the writer that the task waits for, or ""
}

// slowestFirst sorts the active tasks by their subtopology, and then by their event time.
func (s *session) slowestFirst() {
	slices.SortFunc(s.active, func(a, b *slot) int {
		return cmp.Or(cmp.Compare(a.id.Subtopology, b.id.Subtopology), cmp.Compare(a.task.EventTime(), b.task.EventTime()))
	})
}

// hasMore reports whether a task that has just processed n records is about to process more. One that waits for a fetch
// counts while its broker answers. Otherwise the others would get ahead by a whole response each time.
func (sl *slot) hasMore(n int) bool {
	if n > 0 {
		return sl.lag() > 0
	}

	return slices.ContainsFunc(sl.inputs, func(in *input) bool {
		return in.Empty() && in.last.Next < min(in.last.End, in.limit) && time.Since(in.last.At) < freshness
	})
}

// isAhead reports whether a task should leave its turn to slower, which may be nil, or to a writer in another thread. It
// waits for one in its own thread only until the next tick.
func (s *session) isAhead(sl, slower *slot) bool {
	if sl.lead.pausedBy != "" {
		return true
	}

	return slower != nil && slower.id.Subtopology == sl.id.Subtopology && sl.lastTurn == s.ticks &&
		sl.task.EventTime() > slower.task.EventTime() && len(s.boundedSinks(sl)) > 0
}

// boundedSinks returns the topics that a task writes, and whose readers wait for it.
func (s *session) boundedSinks(sl *slot) []string {
	if sl.boundedSinks == nil {
		sl.boundedSinks = []string{}
		for _, sink := range s.subtopology(sl.id).Sinks {
			if name := s.env.Topology.TopicName(sink); len(s.env.Writers[name].Feeders) > 0 {
				sl.boundedSinks = append(sl.boundedSinks, name)
			}
		}
	}

	return sl.boundedSinks
}

// checkLead pauses a task that is far ahead of a writer elsewhere, for as long as that one works on a backlog.
func (s *session) checkLead(sl *slot) {
	patience := leadTime + 2*s.in.o.BacklogCommitInterval
	sl.lead.pausedBy = ""

	behind := false
	for _, topic := range s.boundedSinks(sl) {
		b, known := s.poller.latest[topic]
		if !known || b.idle || b.slowest.clock >= sl.lead.time || s.runsHere(b.slowest) {
			continue
		}
		behind = true

		far := sl.lead.records > maxLeadRecords && time.Since(sl.lead.at) > patience
		working := b.slowest.unread > maxLeadRecords/10 && time.Since(b.moved) < patience
		if far && working {
			sl.lead.pausedBy = b.slowest.String()
		}
	}

	if !behind {
		sl.lead = lead{time: sl.task.EventTime(), at: time.Now()}
	}
}

// runsHere reports whether one of the session's tasks reads a holder's partition.
func (s *session) runsHere(h holder) bool {
	reads := func(in *task.Input) bool { return in.Topic == h.Topic }
	return h.Application == s.env.Topology.ApplicationID && slices.ContainsFunc(s.active, func(sl *slot) bool {
		return sl.id.Partition == h.partition && slices.ContainsFunc(sl.task.Inputs, reads)
	})
}
