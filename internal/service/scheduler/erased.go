package scheduler

import (
	"context"
	"errors"
	"time"
)

// errErased ends a session that may hold erased records, in its queues or in the responses that it has fetched ahead. The next
// one reads the topic from the checkpoints, and no longer gets them.
var errErased = errors.New("records of the delay topic were erased")

// lookForErasures reports whether records were erased since the last call.
func (w *worker) lookForErasures(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()

	w.erasuresSeenAt = time.Now()
	return w.erasures.Changed(ctx, w.cl)
}

// checkErasures returns errErased if the session has to end. It precedes each write.
func (s *session) checkErasures(ctx context.Context) error {
	changed, err := s.lookForErasures(ctx)
	if changed {
		return errErased
	}
	return err
}

// checkErasuresIfDue keeps the count of pending records right while none is due.
func (s *session) checkErasuresIfDue(ctx context.Context) error {
	if s.entries() == 0 || time.Since(s.erasuresSeenAt) < maxSleep {
		return nil
	}

	if err := s.checkErasures(ctx); errors.Is(err, errErased) {
		return err
	}
	return nil // an outage harms nothing until a record is due
}
