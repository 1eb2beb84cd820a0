package scheduler

import (
	"context"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/mirrored"
)

// mirrorInterval is how often a worker looks whether its topics are mirrors.
const mirrorInterval = 2 * time.Second

// whileWritable calls serve for as long as neither the delay topic nor its target is a mirror, until ctx ends. The scheduler of
// the mirror's source delivers meanwhile, and its checkpoints are copied only to a group without members.
func (w *worker) whileWritable(ctx context.Context, serve func(context.Context)) {
	for w.awaitWritable(ctx) {
		writable, stop := context.WithCancel(ctx)
		var serving sync.WaitGroup
		serving.Go(func() { serve(writable) })

		// A reversal turns the topics into mirrors.
		for backoff.Sleep(ctx, mirrorInterval) && !mirrored.IsError(w.checkWritable(ctx)) {
		}

		stop()
		serving.Wait()
	}
}

// awaitWritable returns false if ctx ends first.
func (w *worker) awaitWritable(ctx context.Context) bool {
	retry := backoff.New(firstRetry, mirrorInterval)
	for logged := false; ; {
		switch err := w.checkWritable(ctx); {
		case err == nil:
			return true
		case !mirrored.IsError(err):
			w.setGroupFailure(err)
		default:
			w.setGroupFailure(nil)
			if !logged {
				w.logger.Info("this scheduler waits for a promotion", "event", "delay_topic_mirrored", "reason", err)
			}
			logged = true
		}

		if !backoff.Sleep(ctx, retry.Next()) {
			return false
		}
	}
}

func (w *worker) checkWritable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	return mirrored.Check(ctx, w.cl, w.topic.Name, w.topic.Target)
}
