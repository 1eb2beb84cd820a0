package steward

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// refusedError says why a step cannot be taken. Any other error is waited out.
type refusedError struct{ what, try string }

func (e refusedError) Error() string { return e.what }

// reverse turns the old originals of promoted topics into their copies.
func (s *Steward) reverse(ctx context.Context, v *survey) {
	maps.DeleteFunc(s.locked, func(name string, _ time.Time) bool {
		return v.topics[name] == nil || v.topics[name].Phase != mirrors.Reversing
	})

	names := where(v.topics, in(mirrors.Reversing))
	stable := v.offsets(ctx, v.partitions(names...), false, layout.Stable)
	rewinding := s.rewindOldOriginals(ctx, v, names)

	for _, name := range names {
		err := rewinding[name]
		if err == nil {
			err = s.reverseOne(ctx, v, name, stable)
		}
		s.conclude(ctx, v, name, err)
	}
}

// isFailback reports whether a reversal follows a standby's failover. The old original then stays read-only in any case, and may
// end with open transactions, whose markers come from its successor.
func (s *Steward) isFailback(t *mirrors.Topic) bool { return s.Definition.Standby && t.Cut.Failover }

// conclude notes what a reversal or a resync waits for, or takes it back if it is refused.
func (s *Steward) conclude(ctx context.Context, v *survey, name string, err error) {
	refused, isRefused := errors.AsType[refusedError](err)
	if !isRefused {
		if err != nil {
			s.waiting[name] = failure.Text(err)
		}
		return
	}

	s.edit(ctx, v.topics, []string{name}, func(_ string, t *mirrors.Topic) {
		t.Refusal = &mirrors.Note{Kind: "topic", Name: name, What: refused.what, Try: refused.try, Problem: true}
		t.Phase = mirrors.Copying
		if t.Cut != nil {
			t.Phase = mirrors.Promoted
		}
	})
}

func (s *Steward) reverseOne(ctx context.Context, v *survey, name string, stable layout.Answers[int64]) error {
	t := v.topics[name]
	old, current := v.sides(name)
	keeps, err := mirrors.KeepsOffsets(ctx, old.Client)
	if err != nil {
		return err
	}

	if err := s.checkReversal(v, name, stable, keeps); err != nil {
		if _, refused := errors.AsType[refusedError](err); refused && keeps && t.Flagged && !s.isFailback(t) {
			// The old topic also grows once another instance has reversed it.
			if err := s.confirm(ctx, v.topics, name); err != nil {
				return err
			}
			if err := s.unlock(ctx, old.Client, []string{name}); err != nil {
				return err
			}
		}
		return err
	}

	// A producer may write until the leaders know the key, so the ends are checked again after that.
	if keeps && s.locked[name].IsZero() {
		if !s.edit(ctx, v.topics, []string{name}, func(_ string, t *mirrors.Topic) { t.Flagged = true }) {
			return errNotStored
		}
		if err := s.lock(ctx, old.Client, name, current.id.String()); err != nil {
			return err
		}
		s.locked[name] = time.Now()
	}
	if keeps && v.at.Sub(s.locked[name]) < hurriedInterval/2 {
		return errors.New("the old topic is being made read-only")
	}

	next := &mirrors.Topic{
		Phase:     mirrors.Copying,
		Reversed:  !t.Reversed,
		Round:     t.Round + 1,
		SourceID:  t.SourceID,
		HomeID:    t.HomeID,
		FormerIDs: t.FormerIDs,
		Since:     t.Cut.At,
		SideTopic: t.SideTopic,
	}
	if !keeps {
		if next.Producer, err = newProducer(ctx, old.Client, t.Cut.Original, t.Cut.Copy); err != nil {
			return err
		}
	}

	if !s.replace(ctx, v.topics, map[string]*mirrors.Topic{name: next}) {
		return errNotStored
	}
	s.Logger.Info("a mirror has reversed a topic", "event", "mirror_reversed", "topic", name)
	return nil
}

// checkReversal refuses an old original that does not end where it was promoted.
func (s *Steward) checkReversal(v *survey, name string, stable layout.Answers[int64], keeps bool) error {
	cut := v.topics[name].Cut
	old, current := v.sides(name)
	refuse := func(format string, args ...any) error { return s.cannotFollow(name, format, args...) }

	switch {
	case current.lost(name):
		return refusedError{what: "the promoted topic " + lossOf(current, name)}
	case old.lost(name):
		return refuse("it %s", lossOf(old, name))
	case !old.has(name) || !current.has(name):
		return errors.New("the topic cannot be described")
	case len(old.Topics[name].Leaders) != len(cut.Original):
		return refuse("it has %d partitions, and had %d at the promotion", len(old.Topics[name].Leaders), len(cut.Original))
	}

	for _, id := range v.partitions(name) {
		end, promoted := v.ends[id], cut.Original[id.Index]
		switch {
		case end.Err != nil || stable[id].Err != nil:
			return fmt.Errorf("partition %d of the old topic does not answer", id.Index)
		case end.Value != promoted:
			return refuse("partition %d ends at offset %d, but was promoted at %d", id.Index, end.Value, promoted)
		case stable[id].Value < end.Value && !s.isFailback(v.topics[name]):
			return refuse("partition %d has an open transaction from offset %d", id.Index, stable[id].Value)
		case keeps && promoted != cut.Copy[id.Index]:
			return refuse("partition %d was promoted at offset %d, which is %d in the other cluster", id.Index, promoted,
				cut.Copy[id.Index])
		}
	}

	if cut.Diverged {
		return refuse("it had changed its history before the failover")
	}
	return nil
}

// cannotFollow refuses the reversal of a topic.
func (s *Steward) cannotFollow(name, format string, args ...any) error {
	try := fmt.Sprintf("save what it has beyond that, then run klamm mirror resync %s %s to replace it", s.Ledger.Name, name)
	return refusedError{"the old topic cannot follow: " + fmt.Sprintf(format, args...), try}
}

// newProducer gets an id for the writes to a cluster that cannot keep offsets.
func newProducer(ctx context.Context, cl *client.Client, starts, from []int64) (*mirrors.Producer, error) {
	response, err := client.Checked(kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, cl))
	if err != nil {
		return nil, fmt.Errorf("cannot get a producer id: %w", err)
	}
	return &mirrors.Producer{ID: response.ProducerID, Starts: starts, From: from}, nil
}
