package steward

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

// RunFailovers makes copies writable without a look at their originals, until ctx ends. It is a part of Run.
func (s *Steward) RunFailovers(ctx context.Context) {
	for backoff.Sleep(ctx, tick) {
		s.includeLatecomers(ctx)
		topics, _ := s.topics()
		if len(where(topics, in(mirrors.FailingOver))) == 0 {
			continue
		}

		// The instances stop copying meanwhile, so that the cut is where the copies end.
		backoff.Sleep(ctx, mirrors.NoticeTime)

		s.includeLatecomers(ctx)
		topics, _ = s.topics()

		var waiting string
		for _, reversed := range []bool{false, true} {
			names := where(topics, func(t *mirrors.Topic) bool {
				return t.Phase == mirrors.FailingOver && t.Reversed == reversed
			})
			if err := s.failOver(ctx, topics, names, reversed); err != nil {
				waiting = failure.Text(err)
			}
		}
		s.failoverWaiting.Store(&waiting)
	}
}

func (s *Steward) failOver(ctx context.Context, topics map[string]*mirrors.Topic, names []string, reversed bool) (err error) {
	if len(names) == 0 {
		return nil
	}

	cl := s.Home
	if reversed {
		if cl, err = s.connectWithin(ctx, roundTimeout); err != nil {
			return err
		}
	}

	if err := s.returnToCut(ctx, cl, topics, names); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()

	// The cut comes first, because the leaders abort the open transactions as soon as the topics are writable.
	uncut := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return topics[name].Cut != nil })
	cuts, err := s.cutsOf(ctx, cl, uncut)
	if err != nil {
		return err
	}
	if !s.edit(ctx, topics, uncut, func(name string, t *mirrors.Topic) { t.Cut = cuts[name] }) {
		return errNotStored
	}

	if err := s.confirm(ctx, topics, names...); err != nil {
		return err
	}
	keeping := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return topics[name].Producer != nil })
	if err := s.unlock(ctx, cl, keeping); err != nil {
		return err
	}
	for _, name := range names {
		if err := s.fence(ctx, cl, name, topics[name].Producer); err != nil {
			return err
		}
	}

	stored := s.edit(ctx, topics, names, func(_ string, t *mirrors.Topic) {
		t.Phase = mirrors.Promoted
		t.Flagged = false
		t.Stop = ""
	})
	if !stored {
		return errNotStored
	}
	for _, name := range names {
		s.Logger.Info("a mirror has promoted a topic", "event", "mirror_promoted", "topic", name, "failover", true)
	}
	return nil
}

func (s *Steward) connectWithin(ctx context.Context, timeout time.Duration) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return s.Source(ctx)
}

// fence keeps an append that is still on its way out of a copy that has no key to remove. It would follow the records of the
// producers that have moved there. producer is nil for any other copy.
func (s *Steward) fence(ctx context.Context, cl *client.Client, name string, producer *mirrors.Producer) error {
	if producer == nil {
		return nil
	}

	copies, err := layout.Of(ctx, cl, []string{name})
	if err != nil {
		return err
	}

	for id, answer := range copies.Fence(ctx, copies.Partitions(name), producer.ID) {
		switch {
		case answer.Err == nil:
		case kerr.IsRetriable(answer.Err) || !errors.As(answer.Err, new(*kerr.Error)):
			return fmt.Errorf("cannot end the mirror's writes to %s: %w", id, answer.Err)
		default: // most logins may not write markers, and a failover must not depend on that
			s.Logger.Warn("a mirror could not rule out a late append to a topic that has failed over", "event", "mirror_unfenced",
				"topic", name, "error", answer.Err)
			return nil
		}
	}
	return nil
}

// cutsOf returns where some copies end. A partition without a leader has the end -1, since a failover cannot wait for it.
func (s *Steward) cutsOf(ctx context.Context, cl *client.Client, names []string) (map[string]*mirrors.Cut, error) {
	copies, err := layout.Of(ctx, cl, names)
	if err != nil {
		return nil, err
	}

	all := copies.Partitions(names...)
	ends, open := copies.Offsets(ctx, all, layout.End), copies.OpenTransactions(ctx, all)

	var stopped map[string]bool
	s.Ledger.View(func(m *mirrors.Stored) { stopped = m.Stopped() })

	cuts := map[string]*mirrors.Cut{}
	for _, name := range names {
		ids := copies.Partitions(name)
		cut := &mirrors.Cut{Original: values(ends, ids), Copy: values(ends, ids), At: time.Now().UTC(), Failover: true}
		cut.Diverged = stopped[name]
		for _, id := range ids {
			cut.Aborted = append(cut.Aborted, open[id].Value...)
			cut.Original[id.Index] = s.original(id, cut.Copy[id.Index])
		}
		cuts[name] = cut
	}
	return cuts, nil
}

// original returns the offset in the original that the end of a copy stands for.
func (s *Steward) original(id mirrors.PartitionID, end int64) int64 {
	s.Ledger.View(func(m *mirrors.Stored) {
		if t := m.Topics[id.Topic]; t != nil && t.Producer != nil && end >= 0 {
			end, _ = shift.Of(m, id).Original(end)
		}
	})
	return end
}
