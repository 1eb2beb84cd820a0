package lag

import (
	"context"
	"sync"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

// Rights say what the reader of a report may describe.
type Rights struct {
	Group, Topic func(name string) bool
	// Cluster lets the reader list all groups. Others must not learn that there is more than they may see.
	Cluster bool
}

// Report surveys the groups and the queues, and returns those that need attention. It fails only if ctx ends.
func (s *Surveyor) Report(ctx context.Context, may Rights) (*stuck.Report, error) {
	var queues []Queue
	var counting sync.WaitGroup
	counting.Go(func() { queues, _ = s.Queues(ctx) }) // ctx.Err has its error
	groups, _ := s.Groups(ctx)
	counting.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	report := new(stuck.Report)
	if groups.Err != nil {
		report.Incomplete = code.Of(groups.Err).Error()
	}

	may.Topic = remembering(may.Topic)
	for i := range groups.All {
		addGroup(report, &groups.All[i], may)
	}
	for _, q := range queues {
		addQueue(report, q, may)
	}

	return report, nil
}

// remembering asks about each name once, because many groups read the same topics.
func remembering(allowed func(string) bool) func(string) bool {
	known := map[string]bool{}
	return func(name string) bool {
		may, ok := known[name]
		if !ok {
			may = allowed(name)
			known[name] = may
		}
		return may
	}
}

func addGroup(report *stuck.Report, g *Group, may Rights) {
	if !may.Group(g.ID) {
		if may.Cluster {
			report.Hidden++
		}
		return
	}

	verdict := Fine
	if g.State == group.NotReady {
		verdict = Stuck
	}

	entry := stuck.Entry{Name: g.ID, Members: g.Members}
	partial := false
	for i := range g.Topics {
		t := &g.Topics[i]
		if !may.Topic(t.Name) {
			partial = true
			continue
		}

		records, _ := t.Lag()
		entry.Records += records + t.UncommittedRecords
		verdict = max(verdict, t.Verdict)
	}

	switch {
	case verdict == Stuck:
		report.Stuck.Add(entry)
	case verdict == Undecided:
		report.Undecided.Add(entry)
	case verdict == Unanswered:
		report.Unknown.Add(entry)
	case verdict == Held:
		report.Held.Add(entry)
	case verdict == Uncommitted:
		report.Uncommitted.Add(entry)
	case partial && may.Cluster:
		report.Hidden++
	}
}

func addQueue(report *stuck.Report, q Queue, may Rights) {
	if !may.Topic(q.Name) {
		return
	}

	if q.Unserved > 0 && may.Group(q.Name) {
		report.Stuck.Add(stuck.Entry{Name: q.Name, Records: q.Unserved})
	}

	switch visible := may.Group(q.Name) && (q.DeadTopic == "" || may.Topic(q.DeadTopic)); {
	case !visible, q.Dead == Unknown:
		report.Uncounted.Add(stuck.Entry{Name: q.Name})
	case q.Dead > 0:
		report.DeadJobs.Add(stuck.Entry{Name: q.Name, Records: q.Dead})
	}
}
