package reconciler

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/handover"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// keptIDs is how many ids of replaced copies a topic's record has.
const keptIDs = 8

// resync replaces copies with empty ones.
func (r *Reconciler) resync(ctx context.Context, v *clusterView) {
	for _, name := range where(v.topics, in(mirrors.Resyncing)) {
		err := r.resyncOne(ctx, v, name)
		if refused, isRefused := errors.AsType[refusedError](err); isRefused {
			t := *v.topics[name]
			handover.Refuse(name, &t, refused.what, refused.try)
			r.replace(ctx, v.topics, map[string]*mirrors.Topic{name: &t})
		} else if err != nil {
			r.waiting[name] = failure.Text(err)
		}
	}
}

// refusedError says why a resync is taken back. Any other error is waited out.
type refusedError struct{ what, try string }

func (e refusedError) Error() string { return e.what }

func (r *Reconciler) resyncOne(ctx context.Context, v *clusterView, name string) error {
	t := v.topics[name]
	next := &mirrors.Topic{Phase: mirrors.Copying, Reversed: t.Reversed, Round: t.Round + 1}
	original, copied := v.sides(name)
	if t.Cut != nil { // its reversal was refused
		original, copied, next.Reversed = copied, original, !t.Reversed
	}

	next.FormerIDs = append(slices.Clone(t.FormerIDs[max(len(t.FormerIDs)-keptIDs+1, 0):]), copied.id)

	if err := original.Topics[name].Err; original.Topics[name].Missing() {
		return refusedError{"the original does not exist, so the copy was kept",
			fmt.Sprintf("klamm mirror failover %s %s", r.Handle.Name, name)}
	} else if err != nil {
		return fmt.Errorf("the original cannot be described: %w", err)
	}

	keeps, err := mirrors.KeepsOffsets(ctx, copied.Client)
	if err != nil {
		return err
	}

	if err := r.confirm(ctx, v.topics, name); err != nil {
		return err
	}
	if err := deleteCopy(ctx, copied, name, keeps); err != nil {
		return err
	}

	// A topic that somebody else has created in the meantime is refused here, unless it is empty.
	link := v.link(next.Reversed, keeps)
	link.Resyncs = true
	if err := link.CreateTopics(ctx, []string{name})[name]; err != nil {
		return err
	}
	created, err := layout.Of(ctx, copied.Client, []string{name})
	if err != nil {
		return err
	}
	if now := created.Topics[name]; now.Err != nil || now.ID == copied.id && now.ID != (mirrors.TopicID{}) {
		return errors.New("the new copy is being created")
	}

	next.SourceID, next.HomeID = original.Topics[name].ID, created.Topics[name].ID
	if next.Reversed {
		next.SourceID, next.HomeID = next.HomeID, next.SourceID
	}
	if !keeps {
		next.Producer = &mirrors.Producer{}
		if next.Producer.ID, err = newProducerID(ctx, copied.Client); err != nil {
			return err
		}
	}

	if !r.replace(ctx, v.topics, map[string]*mirrors.Topic{name: next}) {
		return errNotStored
	}
	r.Logger.Info("a mirror copies a topic again", "event", "mirror_resynced", "topic", name)
	return nil
}

// deleteCopy deletes a copy by its id, so that a repeated step cannot hit its successor. It deletes nothing in a cluster that
// could not bring it back.
func deleteCopy(ctx context.Context, copied side, name string, keeps bool) error {
	switch {
	case copied.lost(name):
		return nil
	case !keeps:
		return refusedError{
			"the other cluster cannot restore a deleted topic, so the mirror deletes none there",
			"delete topic " + name + " there yourself, and run the command again",
		}
	}

	request := kmsg.NewPtrDeleteTopicsRequest()
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: copied.id}}
	response, err := request.RequestWith(ctx, copied.Client)
	if err != nil {
		return fmt.Errorf("cannot delete the copy: %w", err)
	}

	for _, t := range response.Topics {
		if err := failure.OfCode(t.ErrorCode, t.ErrorMessage); err != nil && !errors.Is(err, kerr.UnknownTopicID) {
			return fmt.Errorf("cannot delete the copy: %w", err)
		}
	}
	return nil
}
