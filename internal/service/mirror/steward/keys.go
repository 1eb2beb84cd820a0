package steward

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// flag makes the producers of some mirror topics retry.
func flag(ctx context.Context, cl *client.Client, names []string) error {
	return alter(ctx, cl, names, settings.Change{Key: mirroring.KeyPromoting, Value: new("true")})
}

// unflag takes flag back.
func unflag(ctx context.Context, cl *client.Client, names []string) error {
	return alter(ctx, cl, names, removal(mirroring.KeyPromoting))
}

// unlock makes some mirror topics writable.
func unlock(ctx context.Context, cl *client.Client, names []string) error {
	return alter(ctx, cl, names, removal(mirroring.KeyName), removal(mirroring.KeyPromoting))
}

// lock turns a topic into a mirror topic. sourceID is the id of its new original.
func lock(ctx context.Context, cl *client.Client, name, mirror, sourceID string) error {
	return alter(ctx, cl, []string{name},
		settings.Change{Key: mirroring.KeyName, Value: &mirror},
		settings.Change{Key: mirroring.KeySourceIDs, Op: kmsg.IncrementalAlterConfigOpAppend, Value: &sourceID})
}

func removal(key string) settings.Change {
	return settings.Change{Key: key, Op: kmsg.IncrementalAlterConfigOpDelete}
}

// alter changes those of some topics that exist.
func alter(ctx context.Context, cl *client.Client, names []string, changes ...settings.Change) error {
	if len(names) == 0 {
		return nil
	}

	for i, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeTopic, names, changes, false) {
		if o.Err != nil && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("cannot change the settings of topic %s: %w", names[i], failure.WithMessage(o.Err, o.Message))
		}
	}
	return nil
}
