package reconciler

import (
	"cmp"
	"context"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
)

// lateTopics returns the topics that got their copies just too late for a failover of all others, and that failover's command.
//
// The mirror may store a new topic's record after the command has chosen its topics. Its copy then has parts of transactions that
// are after the cut, whose other parts the failover removes. It would also stay read-only, and keep the mirror from being
// reversed.
func lateTopics(m *mirrors.Stored) (names []string, command string) {
	if !m.HasCut() {
		return nil, ""
	}

	for name, t := range m.Topics {
		switch {
		case t.Reversed:
		case t.Flows() && (t.Round > 0 || m.CutTopics[name] != nil): // the operator has left topics out
			return nil, ""
		case t.Flows():
			names = append(names, name)
		case t.Phase == mirrors.FailingOver && !t.Plain:
			command = t.Command
		case t.Phase == mirrors.Promoted && t.Cut.Rewind != nil && t.Cut.Rewind.To.Equal(m.CommonCut.At):
			command = cmp.Or(command, t.Command, m.CommonCut.At.String())
		}
	}

	if command == "" {
		return nil, ""
	}
	return names, command
}

// includeLateTopics begins the failover of the late topics among this cluster's copies. The source's counterpart does that for
// its own.
func (r *Reconciler) includeLateTopics(ctx context.Context) {
	begin := func(m *mirrors.Stored) (records []statelog.Record) {
		names, command := lateTopics(m)
		for _, name := range names {
			t := *m.Topics[name]
			t.Phase, t.Command, t.Plain = mirrors.FailingOver, command, false
			records = append(records, m.PutTopic(name, &t))
		}
		return records
	}

	var due bool
	r.Handle.View(func(m *mirrors.Stored) { due = len(begin(m)) > 0 })
	if due {
		_ = r.Handle.Update(ctx, begin) // the next tick tries again
	}
}
