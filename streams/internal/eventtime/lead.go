package eventtime

import "slices"

// Results that are far ahead of the slowest writer's keep windows open downstream, so the writers of a topic keep pace with each
// other. That cannot deadlock: a task only waits for one that is getting on, and the slowest task never waits.

const (
	// maxLeadRecords is how many records a task may process beyond a point that its sink's writers have not all reached.
	maxLeadRecords = 20_000
	// leadTime is how long, on top of two commit intervals, a poll may take to show a writer's work.
	leadTime = 2000
	// minLeadLag is the backlog from which a task looks at the other writers.
	minLeadLag = 256
)

// lead is a point in a task's work that the other writers of its sinks have not reached yet.
type lead struct {
	time     int64 // the task's event time then
	at       int64
	records  int    // processed since
	pausedBy string // the writer that the task waits for, or ""
}

// FeedsReaders reports whether the application's own tasks wait for this one.
func (t *Task) FeedsReaders() bool {
	return slices.ContainsFunc(t.sinks, func(s sink) bool { return t.o.Plan.isWritten(s.topic) })
}

func (t *Task) mayLead() bool {
	return slices.ContainsFunc(t.inputs, func(in *Input) bool { return in.Lag() > minLeadLag }) && t.FeedsReaders()
}

// checkLead pauses a task that is far ahead of a writer in another thread, for as long as that one works on a backlog.
func (p *Poller) checkLead(now int64, t *Task, tasks []*Task) {
	maxWait := leadTime + 2*p.backlogInterval
	t.lead.pausedBy = ""

	behind := false
	for _, s := range t.sinks {
		w := p.latest[s.topic]
		if w == nil || w.err != nil || w.idle || w.slowest.clock >= t.lead.time {
			continue
		}
		if w.slowest.Application == p.plan.own.ID && findInput(tasks, w.slowest.Topic, w.slowest.partition) != nil {
			continue
		}
		behind = true

		far := t.lead.records > maxLeadRecords && now-t.lead.at > maxWait
		working := w.slowest.unread > maxLeadRecords/10 && now-p.moved[s.topic] < maxWait
		if far && working {
			t.lead.pausedBy = w.slowest.String()
		}
	}

	if !behind {
		t.lead = lead{time: t.Now(), at: now}
	}
}

// findInput returns nil if none of the tasks reads a partition.
func findInput(tasks []*Task, topic string, partition int32) *Input {
	for _, t := range tasks {
		if t.o.Partition == partition && t.input(topic) != nil {
			return t.input(topic)
		}
	}
	return nil
}
