package eraser

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// problems are the errors of a round, by erasure.
type problems map[erasing.ID]error

func (p problems) add(all []*erasing.Erasure, err error) {
	if err == nil {
		return
	}
	for _, e := range all {
		p[e.ID] = err
	}
}

// worker does a round when it is woken, and repeats it until nothing fails.
type worker struct {
	wake  chan struct{}
	round func(context.Context) problems

	mu     sync.Mutex
	failed problems
}

const (
	firstRetry   = 250 * time.Millisecond
	longestRetry = 30 * time.Second
)

func (w *worker) run(ctx context.Context, log *slog.Logger) {
	pause := backoff.New(firstRetry, longestRetry)
	logged := false

	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		case <-retry:
		}

		failed := w.round(ctx)
		w.mu.Lock()
		w.failed = failed
		w.mu.Unlock()

		if len(failed) == 0 {
			pause.Reset()
			retry, logged = nil, false
			continue
		}
		retry = time.After(pause.Next())

		// An election or a move ends before the pauses are this long.
		if err := failed.failure(); err != nil && pause.Last() == longestRetry && !logged && ctx.Err() == nil {
			log.Error("erased records cannot be removed; trying again", "event", "erasure_failed", "error", err)
			logged = true
		}
	}
}

// failure returns the error of the oldest erasure that does not merely wait, or nil.
func (p problems) failure() error {
	for _, id := range slices.Sorted(maps.Keys(p)) {
		if !errors.Is(p[id], replica.ErrEraseLater) {
			return p[id]
		}
	}
	return nil
}

func (w *worker) problem(id erasing.ID) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed[id]
}
