package mirrors

import (
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/statelog"
)

// Step is a change of topics that a command asks for, and the service carries out.
type Step struct {
	// Verb is the command's name.
	Verb string

	// from are the phases in which it can begin. The topic is in phase meanwhile, and then in goal.
	from        []Phase
	phase, goal Phase
	// needsSource says that it cannot finish while the mirror is paused.
	needsSource bool
	// plain says that a failover does not return to a standby's cut.
	plain bool
}

// The steps.
var (
	// Promote makes copies writable once nothing is missing.
	Promote = Step{Verb: "promote", from: []Phase{Copying}, phase: Promoting, goal: Promoted, needsSource: true}
	// CancelPromotion takes back a Promote that has not finished.
	CancelPromotion = Step{Verb: "cancel the promotion of", from: []Phase{Promoting}, phase: Copying, goal: Copying}
	// Failover makes copies writable at once, and aborts the transactions that are open in them.
	Failover = Step{Verb: "fail over", from: []Phase{Copying, Promoting}, phase: FailingOver, goal: Promoted}
	// PlainFailover is Failover without the return to a standby's cut. It can replace one that has removed nothing yet.
	PlainFailover = Step{Verb: Failover.Verb, from: Failover.from, phase: FailingOver, goal: Promoted, plain: true}
	// Reverse keeps the originals of promoted topics up to date.
	Reverse = Step{Verb: "reverse", from: []Phase{Promoted}, phase: Reversing, goal: Copying, needsSource: true}
	// Resync deletes copies, and copies them again. Without names, it takes the topics that have stopped.
	Resync = Step{Verb: "resync", from: []Phase{Copying, Promoting}, phase: Resyncing, goal: Copying, needsSource: true}
)

// Taken reports whether a topic that Await has described is no longer on its way.
func (step Step) Taken(t TopicDescription) bool {
	if step.goal == Promoted {
		return t.State == StatePromoted
	}
	return step.phase == step.goal || t.State != string(step.phase)
}

// AwaitTopics waits until a new mirror has found the named topics, or all of its topics. waiting gets the reason for the mirror's
// state, which may be empty, whenever it has looked in vain. It does not wait for a mirror that is paused or unreadable.
func (s *Store) AwaitTopics(ctx context.Context, mirror string, names []string, waiting func(reason string)) error {
	return s.await(ctx, func() (bool, error) {
		m, err := s.findUsable(mirror)
		if err != nil {
			return false, err
		}

		named := len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool { return m.Topics[name] == nil })
		if status := m.Status(); named || m.Mirror.Paused || m.Mirror.Counterpart || status != nil && status.Listed {
			return true, nil
		}

		waiting(Describe(m, s.cl.Now()).Reason)
		return false, nil
	})
}

// Select returns the topics that a step would change. Without names, those are all that it applies to. A named topic that has
// taken the step already is no error, so that a command can be repeated.
func (s *Store) Select(ctx context.Context, mirror string, step Step, names []string) (topics []string, err error) {
	err = s.view(ctx, func() error {
		_, topics, err = s.selectTopics(mirror, step, names)
		return err
	})
	return topics, err
}

// Begin asks the service for a step, and returns the topics to wait for.
func (s *Store) Begin(ctx context.Context, mirror string, step Step, names []string) (topics []string, err error) {
	command := rand.Text()
	err = s.update(ctx, func() (records []statelog.Record, err error) {
		var m *Stored
		if m, topics, err = s.selectTopics(mirror, step, names); err != nil {
			return nil, err
		}

		for _, name := range topics {
			if t := *m.Topics[name]; step.begins(&t) {
				t.Phase = step.phase
				t.Command = command
				t.Plain = step.plain
				t.Refusal = nil
				records = append(records, m.PutTopic(name, &t))
			}
		}
		return records, nil
	})
	return topics, err
}

// Await waits until topics have taken a step, and returns them. progress, which may be nil, gets them whenever it has looked. The
// step continues if ctx ends. A topic that has stopped is an error, once the others are done.
func (s *Store) Await(ctx context.Context, mirror string, step Step, topics []string, progress func([]TopicDescription)) (
	described []TopicDescription, err error,
) {
	err = s.await(ctx, func() (bool, error) {
		m, err := s.findUsable(mirror)
		if err != nil {
			return false, err
		}
		if i := slices.IndexFunc(topics, func(name string) bool { return m.Topics[name] == nil }); i >= 0 {
			return false, refuse("klamm mirror describe "+mirror,
				"could not %s topic %s: it has left the mirror", step.Verb, topics[i])
		}

		d := Describe(m, s.cl.Now())
		described = slices.DeleteFunc(d.Topics, func(t TopicDescription) bool {
			_, wanted := slices.BinarySearch(topics, t.Name)
			return !wanted
		})
		if progress != nil {
			progress(described)
		}
		return step.outcome(m, described)
	})
	return described, err
}

// outcome reports whether no topic is on its way any more, and returns the first failure then.
func (step Step) outcome(m *Stored, topics []TopicDescription) (done bool, err error) {
	for _, t := range slices.Backward(topics) {
		what := fmt.Sprintf("could not %s topic %s", step.Verb, t.Name)
		try := "klamm mirror describe " + m.Name

		refusal := m.Topics[t.Name].Refusal
		switch phase := m.Topics[t.Name].Phase; {
		case refusal != nil && (step.phase == Reversing || step.phase == Resyncing):
			err = &failure.Error{Code: failure.CodeUnhealthy, What: what, Why: refusal.What, Try: refusal.Try}
		case phase == step.goal:
		case phase != step.phase:
			err = &failure.Error{
				Code: failure.CodeStopped,
				What: what,
				Why:  "another command has changed it to " + string(phase),
				Try:  try,
			}
		case t.State == StateStopped && phase == Promoting, m.Mirror.Paused && step.needsSource:
			err = &failure.Error{Code: failure.CodeUnhealthy, What: what, Why: "it is " + t.State + ": " + t.Reason, Try: try}
		default:
			return false, nil
		}
	}
	return true, err
}

// begins reports whether a topic can begin the step.
func (step Step) begins(t *Topic) bool {
	if t.Phase == Promoted && step.phase == Resyncing {
		return t.Refusal != nil // only a reversal that was refused justifies deleting the old original
	}

	if step.plain && t.Phase == FailingOver {
		return t.Cut == nil
	}

	// A promotion with a Cut is decided, because the copy may be writable already.
	return slices.Contains(step.from, t.Phase) && (t.Phase != Promoting || t.Cut == nil)
}

func (s *Store) selectTopics(mirror string, step Step, names []string) (*Stored, []string, error) {
	m, err := s.findUsable(mirror)
	if err == nil && step.phase != FailingOver {
		err = m.refuseCounterpart()
	}
	if err != nil {
		return nil, nil, err
	}

	if m.Mirror.Paused && step.needsSource {
		return nil, nil, refuse("klamm mirror resume "+mirror, "cannot %s topics while mirror %s is paused", step.Verb, mirror)
	}
	if len(names) == 0 {
		topics, err := step.all(m)
		return m, topics, err
	}

	for _, name := range names {
		t := m.Topics[name]
		if t == nil {
			return nil, nil, failure.Missing("mirrored topic", name, "klamm mirror describe "+mirror,
				slices.Sorted(maps.Keys(m.Topics)))
		}
		if !step.accepts(t) {
			return nil, nil, refuse("klamm mirror describe "+mirror,
				"cannot %s topic %s, because it is %s", step.Verb, name, t.Phase)
		}
	}
	return m, slices.Compact(slices.Sorted(slices.Values(names))), nil
}

// accepts reports whether a topic can take the step, is taking it, or has just taken it.
func (step Step) accepts(t *Topic) bool {
	if step.phase == Reversing && t.Phase == Copying {
		return t.Round > 0
	}
	return step.begins(t) || t.Phase == step.phase || t.Phase == step.goal
}

// all returns the topics that the step takes if none is named.
func (step Step) all(m *Stored) ([]string, error) {
	topics := topicsWhere(m, func(t *Topic) bool { return step.begins(t) || t.Phase == step.phase })

	switch step.phase {
	case Resyncing:
		stopped := m.Stopped()
		return slices.DeleteFunc(topics, func(name string) bool {
			phase := m.Topics[name].Phase
			return phase != Resyncing && phase != Promoted && !stopped[name]
		}), nil
	case Copying:
		return topicsWhere(m, step.begins), nil
	case Promoting:
		if status := m.Status(); status == nil || !status.Listed {
			return nil, refuse("klamm mirror describe "+m.Name+", and try again",
				"mirror %s has not found all of its topics yet", m.Name)
		}
	}
	return oneDirection(m, topics), nil
}

// oneDirection leaves out the reversed topics if there are others. Otherwise promoting the rest of a mirror would also send the
// topics that have moved earlier back to the source.
func oneDirection(m *Stored, topics []string) []string {
	forward := slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return m.Topics[name].Reversed })
	if len(forward) > 0 {
		return forward
	}
	return topics
}

func topicsWhere(m *Stored, wanted func(*Topic) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Topics)), func(name string) bool { return !wanted(m.Topics[name]) })
}
