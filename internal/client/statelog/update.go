package statelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/mirrored"
)

const (
	// The pause before another attempt is random, so that one of two instances that fence each other gets ahead.
	minBackoff = 10 * time.Millisecond
	maxBackoff = 500 * time.Millisecond
)

var (
	// ErrTooLarge says that a write exceeds what the topic accepts.
	ErrTooLarge = errors.New("the records are too large for the topic")

	errConflict = errors.New("another instance wrote first")
	errAborted  = errors.New("the transaction was aborted")
)

// permanentError is a failure that another attempt would not fix.
type permanentError struct{ error }

func (e *permanentError) Unwrap() error { return e.error }

// Update calls decide with the current state and writes its records, all or none. No other write comes in between: if one does,
// Update calls decide again. When it returns nil, the state has the records of the last call. An error of decide is returned as it
// is, and so are a *TopicError and a *mirrored.Error. Other failures are retried until ctx ends; the records may have been
// written then.
func (l *Log) Update(ctx context.Context, decide func() ([]Record, error)) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return fmt.Errorf("wait for earlier writes to topic %s: %w", l.o.Topic, ctx.Err())
	}
	u := &update{log: l, decide: decide, inDoubt: -1}
	var last error
	delays := backoff.New(minBackoff, maxBackoff)
	for {
		err := u.attempt(ctx)
		if err == nil {
			return u.refusal
		}
		l.dropWriter()
		if isPermanent(err) {
			return err
		}
		if ctx.Err() == nil {
			last = err
		}

		delay := delays.Next()
		if !backoff.Sleep(ctx, delay/2+rand.N(delay)) {
			return fmt.Errorf("write to topic %s: %w", l.o.Topic, errors.Join(ctx.Err(), last))
		}
	}
}

// update is one call of Update.
type update struct {
	log     *Log
	decide  func() ([]Record, error)
	refusal error // what decide returned
	inDoubt int64 // the offset of a write whose commit had no clear answer, or -1
}

func (u *update) attempt(ctx context.Context) error {
	l := u.log
	if u.inDoubt >= 0 {
		if committed, err := u.resolve(ctx); err != nil || committed {
			return err
		}
	}
	if err := l.sync(ctx, syncRequest{verify: true}); err != nil {
		return err
	}
	var records []Record
	var revision int64
	l.View(func() {
		revision = l.revision
		records, u.refusal = u.decide()
	})
	if u.refusal != nil || len(records) == 0 {
		return nil
	}
	if err := cmp.Or(l.Problem(), l.Mirror()); err != nil {
		return err
	}
	if l.writer == nil {
		// Fencing only now leaves other instances alone as long as there is nothing to write.
		if err := l.fence(ctx); err != nil {
			return err
		}
		return u.attempt(ctx)
	}
	return u.write(ctx, records, revision)
}

// write commits records unless the state has changed since revision.
func (u *update) write(ctx context.Context, records []Record, revision int64) error {
	l := u.log
	ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
	defer cancel()
	// Some of the library's requests end only with their client.
	defer context.AfterFunc(ctx, l.writer.Close)()
	first, last, err := l.writer.produce(ctx, records)
	if err != nil {
		return err
	}

	// If the topic was replaced since the decision, the records are in the new one, and must not be committed.
	if err := l.Sync(ctx); err != nil {
		return err
	}
	if err := l.await(ctx, first); err != nil {
		return err
	}
	l.mu.Lock()
	conflict := l.revision != revision
	l.pending, l.applied = first, false
	l.mu.Unlock()
	if conflict {
		return errConflict // the next writer aborts the transaction
	}
	u.inDoubt = last
	if err := l.writer.Commit(ctx); err != nil {
		return err
	}
	if committed, err := u.outcome(ctx); err != nil || committed {
		return err
	}
	return errAborted
}

// resolve finds out whether the write in doubt was committed. Fencing ends its transaction one way or the other.
func (u *update) resolve(ctx context.Context) (committed bool, err error) {
	if err := u.log.fence(ctx); err != nil {
		return false, err
	}
	return u.outcome(ctx)
}

// outcome waits until the write in doubt has ended, and reports whether it was committed. Only the topic decides that.
func (u *update) outcome(ctx context.Context) (committed bool, err error) {
	l := u.log
	if err := l.await(ctx, u.inDoubt+1); err != nil {
		return false, err
	}
	u.inDoubt = -1
	l.View(func() { committed = l.applied })
	return committed, nil
}

// fence makes this instance the writer.
func (l *Log) fence(ctx context.Context) (err error) {
	l.writer, err = openWriter(ctx, l.o, l.guard)
	return err
}

func (l *Log) dropWriter() {
	if l.writer != nil {
		l.writer.Close()
		l.writer = nil
	}
}

func isPermanent(err error) bool {
	_, marked := errors.AsType[*permanentError](err)
	return marked || errors.Is(err, ErrTooLarge) || IsTopicError(err) || mirrored.IsError(err) || errclass.IsPermanent(err)
}
