package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/group"
)

// maxRestartDelay limits the pause between two sessions.
const maxRestartDelay = 5 * time.Second

// A thread whose sessions are fenced maxFencings times within fencingTime takes it that another instance has its id.
const (
	maxFencings = 4
	fencingTime = 5 * time.Minute
)

// errSameID ends a run, so that the next one has another id.
var errSameID = errors.New("the instance keeps being fenced, perhaps by a copy of its state directory, so it takes a new id")

// thread runs sessions, one after another.
type thread struct {
	in   *Instance
	name string // unique in the application, and the same after a restart
	log  *slog.Logger
	// finished is how many subtopologies have closed their windows at the end of bounded input.
	finished int
	// longestTurn is what earlier sessions have learned about the user's functions, and about waits for a quota.
	longestTurn time.Duration
	commits     commitHistory
	startup     *startup // nil while it is a member of the group
}

// restartError ends a session for a reason that a new one overcomes.
type restartError struct{ error }

func (e restartError) Unwrap() error { return e.error }

// classifyFetch marks the error of a cursor for a new session if that finds out where to continue.
func classifyFetch(err error) error {
	_, grown := errors.AsType[*fetch.GrownError](err)
	_, trimmed := errors.AsType[*fetch.TrimmedError](err)
	_, truncated := errors.AsType[*fetch.TruncatedError](err)
	if grown || trimmed || truncated {
		return restartError{err}
	}

	return err
}

func (t *thread) run(ctx context.Context) error {
	defer t.endStartup()

	delays := backoff.New(retryDelay, maxRestartDelay)
	var fencings []time.Time
	for {
		began := time.Now()
		err := t.runSession(ctx)
		_, restart := errors.AsType[restartError](err)
		if errors.Is(err, fetch.ErrRecreated) && !t.in.o.Topology.IsPool() {
			return fmt.Errorf("%w; a new start continues with the new topic; to discard the state from the old one, first run: "+
				"klamm streams reset %s", err, t.in.o.Topology.ApplicationID)
		}
		if !restart && !errors.Is(err, group.ErrFenced) && !errors.Is(err, serde.ErrUnavailable) {
			return err
		}
		if ctx.Err() != nil {
			return nil // the next start repeats what was not committed
		}

		if errors.Is(err, group.ErrFenced) || errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) {
			fencings = slices.DeleteFunc(fencings, func(at time.Time) bool { return time.Since(at) > fencingTime })
			fencings = append(fencings, time.Now())
		}
		if len(fencings) == maxFencings && t.longestTurn < slowCallTime {
			return restartError{fmt.Errorf("%w: %v", errSameID, err)}
		}

		if errors.Is(err, errMoved) { // that is no failure
			continue
		}

		t.noteFailedStart(err)
		t.in.metrics.restarts.Inc()
		t.log.Warn("going back to the last commit", "event", "streams_session_restarted", "error", err)
		if time.Since(began) > maxRestartDelay {
			delays.Reset()
		}
		delays.Wait(ctx)
	}
}
