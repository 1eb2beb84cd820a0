package queues

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// PauseOptions configure Pause and Resume.
type PauseOptions struct {
	// DryRun only asks the brokers whether they would accept it.
	DryRun bool
}

// Pause makes a queue deliver no more jobs. Running ones finish, and new ones wait. It reports whether that is a change.
func Pause(ctx context.Context, cl *client.Client, name string, o PauseOptions) (changed bool, err error) {
	paused, err := isPaused(ctx, cl, name)
	if err != nil || paused {
		return false, err
	}

	return true, Spec{Group: map[string]string{queue.KeyPaused: "true"}, DryRun: o.DryRun}.setConfigs(ctx, cl, name)
}

// Resume makes a paused queue deliver jobs again. It reports whether that is a change.
func Resume(ctx context.Context, cl *client.Client, name string, o PauseOptions) (changed bool, err error) {
	paused, err := isPaused(ctx, cl, name)
	if err != nil || !paused {
		return false, err
	}

	changes := []settings.Change{{Key: queue.KeyPaused, Op: kmsg.IncrementalAlterConfigOpDelete}}
	outcome := settings.Alter(ctx, cl, kmsg.ConfigResourceTypeGroupConfig, []string{name}, changes, o.DryRun)[0]
	if outcome.Err != nil {
		return false, outcome.Failure("could not resume queue %s", name)
	}
	return true, nil
}

func isPaused(ctx context.Context, cl *client.Client, name string) (bool, error) {
	if err := checkIsQueue(ctx, cl, topicConfigs(ctx, cl, name)); err != nil {
		return false, err
	}

	group := groupConfigs(ctx, cl, name)
	if group.Err != nil {
		return false, group.Failure("could not read the configuration of group %s", name)
	}
	return shares.IsPaused(group), nil
}
