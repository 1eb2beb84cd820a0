package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/handover"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// parallelRequests is how many topics an action works on at a time, where each needs its own request.
const parallelRequests = 16

var errNotStored = errors.New("cannot store the step yet")

// advanceSteps takes the promotions further, or the reversals, and notes what they wait for.
func (r *Reconciler) advanceSteps(ctx context.Context, v *clusterView, wanted func(*mirrors.Topic) bool) {
	for _, attempt := range r.steps.Attempts(v.topics, v.observe(ctx, where(v.topics, wanted))) {
		e := &executor{Reconciler: r, attempt: attempt, topics: v.topics, view: v, cl: v.home.Client}
		if attempt.ChangesSource() {
			e.cl = v.source.Client
		}

		e.run(ctx)
		maps.Copy(r.waiting, attempt.Waiting)
	}
}

func isPromotingOrCancelled(t *mirrors.Topic) bool {
	return t.Phase == mirrors.Promoting || t.Phase == mirrors.Copying && t.Flagged
}

// observe returns what the view has of some topics, with the last stable offsets of their originals.
func (v *clusterView) observe(ctx context.Context, names []string) map[string]handover.Observation {
	if len(names) == 0 {
		return nil
	}

	var stopped map[string]bool
	v.handle.View(func(m *mirrors.Stored) { stopped = m.Stopped() })
	stable := v.offsets(ctx, v.partitions(names...), false, layout.Stable)

	observed := map[string]handover.Observation{}
	for _, name := range names {
		original, copied := v.sides(name)
		o := handover.Observation{
			At:       v.at,
			Original: original.presence(name),
			Copy:     copied.presence(name),
			Lacking:  v.lacking[name],
			Stopped:  stopped[name],
		}

		for _, id := range v.partitions(name) {
			p := handover.Partition{End: value(v.ends, id), Stable: value(stable, id), Copied: value(v.copied, id)}
			o.Partitions = append(o.Partitions, p)
		}
		observed[name] = o
	}
	return observed
}

func (s side) presence(name string) handover.Presence {
	if s.lost(name) {
		return handover.Presence{Loss: lossOf(s, name)}
	}
	return handover.Presence{Exists: s.has(name)}
}

// executor carries out the actions of one attempt.
type executor struct {
	*Reconciler
	attempt *handover.Attempt
	topics  map[string]*mirrors.Topic
	// cl reaches the cluster that the attempt changes.
	cl *client.Client
	// view is nil in a failover, which must work without the originals.
	view *clusterView
	// fenced describes the topics from handover.Fence on.
	fenced *layout.Layout
}

func (e *executor) run(ctx context.Context) {
	for {
		action, ok := e.attempt.Next(time.Now())
		if !ok {
			return
		}

		if err := e.perform(ctx, action); err != nil {
			e.attempt.Fail(failure.Text(err))
		}
	}
}

func (e *executor) perform(ctx context.Context, a handover.Action) error {
	// Only a copy of records takes as long as there are records. Anything else that takes longer has got no answer.
	if a.Verb != handover.SetAside && a.Verb != handover.FindTransactions && e.view == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, failoverActionTimeout)
		defer cancel()
	}

	// No request changes a key only if the topic's record is still the same, so the stored state is read just before.
	switch a.Verb {
	case handover.Lock, handover.Unlock, handover.Flag, handover.Unflag, handover.Fence:
		if err := e.confirm(ctx, e.topics, a.Topics...); err != nil {
			return err
		}
	}

	perform := performers[a.Verb]
	if perform == nil {
		panic(fmt.Sprintf("reconciler: no code carries out %q", a.Verb))
	}
	return perform(e, ctx, a)
}

// performers carry out the verbs.
var performers = map[handover.Verb]func(*executor, context.Context, handover.Action) error{
	handover.Store:            (*executor).store,
	handover.Lock:             (*executor).lockTopics,
	handover.Unlock:           (*executor).unlockTopics,
	handover.Flag:             (*executor).flag,
	handover.Unflag:           (*executor).unflag,
	handover.Verify:           (*executor).verify,
	handover.CopyMetadata:     (*executor).copyMetadata,
	handover.ReadBothEnds:     (*executor).readBothEnds,
	handover.ReadCopies:       (*executor).readCopies,
	handover.FenceProducers:   (*executor).fenceProducers,
	handover.ReadCut:          (*executor).readCut,
	handover.FindTransactions: (*executor).findTransactions,
	handover.CommitDecided:    (*executor).commitDecided,
	handover.SetGroups:        (*executor).setGroups,
	handover.BeginIncarnation: (*executor).beginIncarnation,
	handover.Fence:            (*executor).fence,
	handover.ReadFinalEnds:    (*executor).readFinalEnds,
	handover.CheckTruncation:  (*executor).checkTruncation,
	handover.SetAside:         (*executor).setAside,
	handover.Truncate:         (*executor).truncate,
	handover.ReadFeatures:     (*executor).readFeatures,
	handover.LimitGroups:      (*executor).limitGroups,
	handover.NewProducers:     (*executor).newProducers,
}

// store also logs the steps that the records complete.
func (e *executor) store(ctx context.Context, a handover.Action) error {
	before := maps.Clone(e.topics)
	if !e.replace(ctx, e.topics, a.Records) {
		return errNotStored
	}

	for _, name := range a.Topics {
		switch old, t := before[name], a.Records[name]; {
		case t.Round > old.Round:
			e.Logger.Info("a mirror has reversed a topic", "event", "mirror_reversed", "topic", name)
		case t.Phase == mirrors.Promoted && old.Phase != mirrors.Reversing:
			e.Logger.Info("a mirror has promoted a topic", "event", "mirror_promoted", "topic", name, "failover", t.Cut.Failover)
		}
	}
	return nil
}

// forEachTopic calls f for several topics at a time. A topic for which it fails leaves the attempt.
func (e *executor) forEachTopic(names []string, f func(name string) error) {
	var mu sync.Mutex // guards the attempt
	var calls errgroup.Group
	calls.SetLimit(parallelRequests)

	for _, name := range names {
		calls.Go(func() error {
			if err := f(name); err != nil {
				mu.Lock()
				defer mu.Unlock()
				e.attempt.FailTopic(name, failure.Text(err))
			}
			return nil
		})
	}
	_ = calls.Wait() // each topic has its own result
}
