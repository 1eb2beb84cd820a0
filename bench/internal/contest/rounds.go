package contest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Side is one of the programs that are compared.
type Side struct {
	// Name begins the ids of its applications.
	Name string
	// Command starts its worker.
	Command []string
	// WarmUp is how much CPU time it spends on passes that do not count.
	WarmUp time.Duration
	// Rounds is how many passes count. There is always one.
	Rounds int
}

// Outcome is the median pass of one side, with the results of its last.
type Outcome struct {
	Cost
	// LeastMemory is the lowest peak of any pass.
	LeastMemory int64
	// Results sums up the committed output.
	Results Digest
}

// runner makes the passes of a side.
type runner struct {
	Side
	worker *Worker
	row    Row

	passes  int
	counted []Cost
	outcome Outcome
}

// Compare runs a row in a new process for each side, and returns their outcomes. After their warm-up the sides take turns, so
// that a machine whose speed drifts slows all alike.
func (c *Contest) Compare(ctx context.Context, row Row, sides ...Side) (outcomes []Outcome, err error) {
	var runners []*runner
	for _, side := range sides {
		w, err := c.StartWorker(ctx, side.Command...)
		if err != nil {
			return nil, err
		}
		defer w.Close()

		r := &runner{Side: side, worker: w, row: row}
		if err := r.warmUp(ctx); err != nil {
			return nil, err
		}
		runners = append(runners, r)
	}

	for active := slices.Clone(runners); len(active) > 0; active = slices.DeleteFunc(active, (*runner).isDone) {
		for _, r := range active {
			if err := r.round(ctx); err != nil {
				return nil, fmt.Errorf("%s: %w", r.Name, err)
			}
		}
	}

	for _, r := range runners {
		slices.SortFunc(r.counted, func(a, b Cost) int { return cmp.Compare(row.Took(a), row.Took(b)) })
		r.outcome.Cost = r.counted[len(r.counted)/2]
		outcomes = append(outcomes, r.outcome)
	}
	return outcomes, nil
}

func (r *runner) isDone() bool { return len(r.counted) >= r.Rounds }

func (r *runner) warmUp(ctx context.Context) error {
	for left := r.WarmUp; left > 0; {
		cost, err := r.pass(ctx, nil)
		if err != nil {
			return err
		}
		left -= cost.CPU + cost.Compiling
	}

	return nil
}

// round makes a pass that counts.
func (r *runner) round(ctx context.Context) error {
	var results *Digest
	if len(r.counted)+1 >= r.Rounds {
		results = &r.outcome.Results
	}

	cost, err := r.pass(ctx, results)
	if err != nil {
		return err
	}

	if r.row.Overhead != nil {
		overhead, err := r.worker.pass(ctx, *r.row.Overhead, "few-"+r.id(), nil)
		if err != nil {
			return err
		}
		if overhead.CPU >= cost.CPU {
			return errors.New("the input is too small to measure; raise -scale")
		}
		cost.CPU -= overhead.CPU
	}

	r.counted = append(r.counted, cost)
	return nil
}

func (r *runner) pass(ctx context.Context, results *Digest) (Cost, error) {
	r.passes++
	cost, err := r.worker.pass(ctx, r.row, r.id(), results)

	if r.passes == 1 || cost.Memory < r.outcome.LeastMemory {
		r.outcome.LeastMemory = cost.Memory
	}
	return cost, err
}

// id returns the application of the current pass.
func (r *runner) id() string { return fmt.Sprintf("%s-%s-%d", r.Name, r.row.Name, r.passes) }
