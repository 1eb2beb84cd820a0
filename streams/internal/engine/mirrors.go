package engine

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/mirrored"
)

// promotionPause is how often an instance looks whether its topics have been promoted.
const promotionPause = time.Second

// awaitPromotion returns once no topic that the application writes is a mirror. Until then, the application runs in another
// cluster, and its state and offsets here are incomplete. It returns the ids that the topics had there, by their names.
func (in *Instance) awaitPromotion(ctx context.Context) (map[string][][16]byte, error) {
	t := in.o.Topology
	var outputs []string
	for _, sub := range t.Subtopologies {
		outputs = append(outputs, in.writtenTopics(sub)...)
	}
	outputs = slices.Compact(slices.Sorted(slices.Values(outputs)))

	for logged := false; ; logged = true {
		var written mirrored.Topics
		var readOnly error
		err := in.retry(ctx, "describe the topics", func(ctx context.Context) (err error) {
			if written, err = mirrored.CheckMove(ctx, in.admin, t.SourceTopics(), outputs); mirrored.IsError(err) {
				readOnly, err = err, nil
			}
			return err
		})
		if err != nil || readOnly == nil {
			return sourceIDsOf(written), err
		}

		if !logged {
			in.o.Logger.Info("waiting for the cluster", "event", "streams_waiting", "to", "write its topics", "error", readOnly)
		}
		backoff.Sleep(ctx, promotionPause)
	}
}

func sourceIDsOf(topics mirrored.Topics) map[string][][16]byte {
	ids := map[string][][16]byte{}
	for _, t := range topics {
		ids[t.Name] = t.SourceIDs
	}
	return ids
}
