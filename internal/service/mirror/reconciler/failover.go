package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/mirror/handover"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

const (
	// failoverTimeout limits one attempt at a failover. The next one continues it.
	failoverTimeout = 10 * time.Minute
	// failoverActionTimeout limits each of its actions that reads no records.
	failoverActionTimeout = 2 * time.Minute
)

// RunFailovers makes copies writable without a request to their originals, until ctx ends. It is a part of Run.
func (r *Reconciler) RunFailovers(ctx context.Context) {
	machine := handover.New(r.Handle.Name, r.isStandby())
	for backoff.Sleep(ctx, tick) {
		r.includeLateTopics(ctx)
		topics, _ := r.topics()
		if len(where(topics, in(mirrors.FailingOver))) == 0 {
			continue
		}

		// The instances stop copying meanwhile, so that the cut is where the copies end.
		backoff.Sleep(ctx, mirrors.NoticeTime)

		r.recordOrphans(ctx)
		r.includeLateTopics(ctx)
		r.failoverWaiting.Store(new(r.failOver(ctx, machine)))
	}
}

// isStandby reports whether topics may have the keys of a standby. A counterpart does not know its mirror's definition.
func (r *Reconciler) isStandby() bool { return r.Definition == nil || r.Definition.Standby }

// failOver makes one attempt for each direction, and returns what the topics wait for.
func (r *Reconciler) failOver(ctx context.Context, machine *handover.Machine) (waiting map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()

	var topics map[string]*mirrors.Topic
	observed := map[string]handover.Observation{}
	r.Handle.View(func(m *mirrors.Stored) {
		topics = maps.Clone(m.Topics)
		stopped := m.Stopped()
		for _, name := range where(topics, in(mirrors.FailingOver)) {
			observed[name] = handover.Observation{Stopped: stopped[name]}
		}
	})

	waiting = map[string]string{}
	for _, attempt := range machine.Attempts(topics, observed) {
		if cl, err := r.connectFor(ctx, attempt); err != nil {
			attempt.Fail(failure.Text(err))
		} else {
			(&executor{Reconciler: r, attempt: attempt, topics: topics, cl: cl}).run(ctx)
		}

		maps.Copy(waiting, attempt.Waiting)
	}
	return waiting
}

func (r *Reconciler) connectFor(ctx context.Context, attempt *handover.Attempt) (*client.Client, error) {
	if !attempt.ChangesSource() {
		return r.Home, nil
	}

	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	return r.Source(ctx)
}

// readCopies gives a partition without a leader the end -1, since a plain failover cannot wait for it.
func (e *executor) readCopies(ctx context.Context, a handover.Action) error {
	copies, err := layout.Of(ctx, e.cl, a.Topics)
	if err != nil {
		return err
	}

	ids := copies.Partitions(a.Topics...)
	ends := copies.Offsets(ctx, ids, layout.End)
	open := copies.OpenTransactions(ctx, ids)

	results := &e.attempt.Results
	results.Ends = byTopic(ends, ids)
	results.OriginalEnds = map[string][]int64{}
	results.Open = map[string][]mirrors.Transaction{}
	for _, id := range ids {
		results.OriginalEnds[id.Topic] = append(results.OriginalEnds[id.Topic], e.original(id, value(ends, id)))
		results.Open[id.Topic] = append(results.Open[id.Topic], open[id].Value...)
	}
	return nil
}

// original returns the offset in the original that the end of a copy stands for.
func (r *Reconciler) original(id mirrors.PartitionID, end int64) int64 {
	r.Handle.View(func(m *mirrors.Stored) {
		if t := m.Topics[id.Topic]; t != nil && t.Producer != nil && end >= 0 {
			end, _ = shift.Of(m, id).Original(end)
		}
	})
	return end
}

// fenceProducers keeps an append that is still on its way out of the copies that have no key to remove. It would follow the
// records of the producers that have moved there.
func (e *executor) fenceProducers(ctx context.Context, a handover.Action) error {
	copies, err := layout.Of(ctx, e.cl, a.Topics)
	if err != nil {
		return err
	}

	for _, name := range a.Topics {
		if err := e.fenceProducer(ctx, copies, name); err != nil {
			return err
		}
	}
	return nil
}

func (e *executor) fenceProducer(ctx context.Context, copies *layout.Layout, name string) error {
	for id, answer := range copies.Fence(ctx, copies.Partitions(name), e.topics[name].Producer.ID) {
		switch {
		case answer.Err == nil:
		case kerr.IsRetriable(answer.Err) || !errors.As(answer.Err, new(*kerr.Error)):
			return fmt.Errorf("cannot end the mirror's writes to %s: %w", id, answer.Err)
		default: // most logins may not write markers, and a failover must not depend on that
			e.Logger.Warn("a mirror could not rule out a late append to a topic that has failed over", "event", "mirror_unfenced",
				"topic", name, "error", answer.Err)
			return nil
		}
	}
	return nil
}
