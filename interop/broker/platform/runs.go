//go:build unix

package main

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/interop/broker/platform/business"
)

// countRuns counts the receipts of each job after a step, once the queue has no lag, and returns how many more jobs
// have run again. A job that was finished before the step may never run again, and in a calm step no job may.
func (r *run) countRuns(ctx context.Context, s step) (repeats int, err error) {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()

	before := r.runs
	r.runs = nil

	a := r.audit()
	if err := a.open(ctx); err != nil {
		return 0, err
	}
	defer a.cl.Close()

	r.runs, err = a.countIDs(ctx, business.Receipts, func(int64, time.Time) error { return nil })
	if err != nil || before == nil {
		return 0, err
	}

	for id, runs := range r.runs {
		if runs <= max(before[id], 1) {
			continue
		}

		if before[id] > 0 {
			return 0, fmt.Errorf("job %d was finished after %d runs, and has now run %d times", id, before[id], runs)
		}
		if s.isCalm() {
			return 0, fmt.Errorf("job %d has run %d times, although no process has ended", id, runs)
		}
		repeats += runs - 1
	}

	return repeats, nil
}

// isCalm reports whether the worker and the leaders of its queue go on through the step.
func (s step) isCalm() bool { return s.name == "open" || s.name == "limit" || s.name == "declare" }
