package exec

import (
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Some steps give their results later than they get their records: at a commit, or when time moves on. If such a result fails,
// there is no record to stop at, or only one that has nothing to do with it. So the query stops at the result itself, and leaves
// out only that once the loss is accepted.

// isDeferred reports whether a step of a query that stops at losses may give such results.
func (b *builder) isDeferred(s *plan.Step) bool {
	if b.OnLoss == nil {
		return false
	}

	switch op := s.Op.(type) {
	case *plan.Aggregate:
		return op.Window != nil && op.Window.Kind != syntax.Counting || b.plan.KeepsVersions()
	case *plan.Top:
		return op.Window != nil || op.OfClosed || b.plan.KeepsVersions()
	case *plan.KeyJoin:
		return !s.Table && (op.Within != nil && op.Kind != syntax.InnerJoin || op.Grace > 0)
	}

	return false
}

// stoppingAtResults applies tryResult to all that follows a step.
func (b *builder) stoppingAtResults(s *plan.Step, in pipeline) pipeline {
	return in.then(func(_ *taskContext, next handler) handler {
		return func(r *record) error { return b.tryResult(s, r.Key, r.Time, func() error { return next(r) }) }
	})
}

// computeResult is tryResult for a function of package streams, which cannot return an error.
func (b *builder) computeResult(s *plan.Step, k Key, compute func()) {
	if k.End == 0 || !b.isDeferred(s) {
		compute()
		return
	}

	err := b.tryResult(s, k, time.Time{}, func() error {
		compute()
		return nil
	})
	if err != nil {
		panic(&meter.Abort{Err: err})
	}
}

// tryResult calls process for a result of a step. If that fails for the result's values, it returns what OnLoss does.
func (b *builder) tryResult(s *plan.Step, k Key, at time.Time, process func() error) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *meter.Abort:
			if !isAboutValues(p.Err) {
				panic(p)
			}
			err = p.Err
		default:
			panic(p)
		}

		if err != nil && isAboutValues(err) {
			err = b.OnLoss(lossOfResult(s, k, at, err))
		}
	}()

	return process()
}

// isAboutValues reports whether an error would happen again for the same row, and is not the stop of a later step.
func isAboutValues(err error) bool {
	return (errors.As(err, new(*eval.Failure)) || errors.As(err, new(Fault))) && !errors.As(err, new(*loss.Error))
}

// lossOfResult names a result in a way that each attempt repeats. A cache merges the updates of a window at any moments, so only
// the window identifies those.
func lossOfResult(s *plan.Step, k Key, at time.Time, reason error) loss.Loss {
	position := "a result with the time "
	if k.End != 0 {
		position, at = "a result of the window from ", time.UnixMilli(k.Start)
	}
	position += at.UTC().Format(time.RFC3339Nano)

	if fault, ok := errors.AsType[Fault](reason); ok {
		reason = fault.Err // the fault only points at the last record that was read
	}

	return loss.Loss{
		Position: position,
		Detail:   fmt.Sprintf("%s %x", s.Name, types.AppendRow(nil, k.Values)),
		Cause:    "it cannot be computed or written, for a reason that the query's status has",
		Err:      fmt.Errorf("%s: %w", position, reason),
	}
}
