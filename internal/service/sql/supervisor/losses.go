package supervisor

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
)

// stoppedAt returns the loss at which this server's latest attempt to run a query has failed, or nil.
func (s *Supervisor) stoppedAt(q *catalog.Query) *loss.Error {
	if j := s.jobOf(q); j != nil {
		return j.losses.Stopped()
	}

	return nil
}

// beginLosses is loss.Job.Begin for an attempt of a persistent query. A view's stops follow its report instead.
func (j *job) beginLosses(ctx context.Context) (end func(), err error) {
	if j.query.Plan.View != nil {
		return func() {}, nil
	}

	cl, err := j.OwnClient(ctx)
	if err != nil {
		return nil, err
	}
	return j.losses.Begin(ctx, cl.Client), nil
}

// checkLoss is loss.Job.Check for a loss that the query's own operators have found.
func (j *job) checkLoss(ctx context.Context, l loss.Loss) error {
	cl, err := j.OwnClient(ctx)
	if err != nil {
		return &loss.Error{Loss: l, Advice: "the next attempt says how to accept this loss"}
	}

	return j.losses.Check(ctx, cl.Client, l)
}

// adviseAcceptance adds the command that skips a bad record, which exec.Reason has removed with the advice for programs in Go.
func (j *job) adviseAcceptance(reason error) error {
	if stopped := j.losses.Stopped(); stopped != nil && stopped.Err != nil {
		return fmt.Errorf("%w; %s", reason, stopped.Advice)
	}

	return reason
}

// pause waits before the next attempt, and reports false if ctx has ended.
func (j *job) pause(ctx context.Context, delay time.Duration) bool {
	if cl := j.own.Load(); cl != nil {
		return j.losses.Wait(ctx, cl.Client, delay)
	}

	return backoff.Sleep(ctx, delay)
}

// clearStops removes the stops of a job that has ended because its query is gone.
func (j *job) clearStops(ctx context.Context) {
	if current, _ := j.o.Store.Current(); current.Queries[j.query.ID] != nil {
		return
	}

	if cl := j.own.Load(); cl != nil {
		_ = j.losses.Clear(ctx, cl.Client) // otherwise they expire
	}
}

// viewStops keeps the stops of a materialized view in line with its reports. One goroutine may use it.
type viewStops struct {
	*job
	// hadLoss says that the last report had one. isClear says that the stop log has had no stop of the view since.
	hadLoss, isClear bool
}

// follow stores or removes the view's stop, and lets the view continue once its loss is accepted.
func (v *viewStops) follow(ctx context.Context, status materialize.Status) error {
	q := v.renamed()
	l, hasLoss := engine.ViewLoss(q, status)

	// The first report after a restart may be older than the statement that has removed the cause.
	isLasting := hasLoss && v.hadLoss
	v.hadLoss = hasLoss
	if q.Revision != v.query.Revision || hasLoss && !isLasting || !hasLoss && v.isClear {
		return nil
	}

	cl, err := v.OwnClient(ctx)
	if err != nil {
		return err
	}

	v.isClear = !hasLoss
	if !hasLoss {
		return v.losses.Clear(ctx, cl.Client)
	}

	if v.losses.Check(ctx, cl.Client, l) != nil {
		return nil // readers get the view's own error
	}
	return v.engine.NewSession(engine.NewCluster(cl, v.o.Registry)).AcceptViewLoss(ctx, q, status)
}
