package engine

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/incarnation"
)

// runInIncarnation ties the local state to the cluster's incarnation, and processes records. Its error wraps
// incarnation.ErrChanged if the cluster is restored meanwhile.
func (in *Instance) runInIncarnation(ctx context.Context) error {
	if err := in.bindState(ctx); err != nil {
		return err
	}

	// A restore also shows as a recreated or a missing topic, which would otherwise end the application.
	err := in.runMatching(ctx)
	if err != nil && !errors.Is(err, incarnation.ErrChanged) && in.wasRestored(ctx) {
		return incarnation.ErrChanged
	}
	return err
}

// bindState waits for a restore that is under way, and drops the local state of any other incarnation, or from before a
// truncation.
func (in *Instance) bindState(ctx context.Context) error {
	err := in.retry(ctx, "list the topics", func(ctx context.Context) error {
		now, err := incarnation.Fetch(ctx, in.admin)
		if now.Restoring {
			return incarnation.ErrRestoring
		}

		in.incarnation = now.History()
		return err
	})
	if err != nil {
		return err
	}

	cleared, err := in.db.Bind(in.incarnation)
	if cleared {
		in.o.Logger.Warn("the local state is from before a restore or a failover, so it is restored from the changelogs",
			"event", "streams_state_outdated", "incarnation", in.incarnation)
	}
	return err
}

// checkIncarnation returns incarnation.ErrChanged if a response is from another incarnation than the local state. Each
// session lists the topics first, and a restore ends all sessions because it removes their members.
func (in *Instance) checkIncarnation(resp *kmsg.MetadataResponse) error {
	now, err := incarnation.Of(resp)
	if now.Rewrites(in.incarnation) {
		return incarnation.ErrChanged
	}

	return err
}

func (in *Instance) wasRestored(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	now, _ := incarnation.Fetch(ctx, in.admin) // without an answer, the run's own error counts
	return now.Rewrites(in.incarnation)
}
