package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// stopsMaxAge is how long readers rely on a stop log in which no query had stopped. It spares lookups a request.
	stopsMaxAge = time.Second
	// stopsTimeout limits their wait for the stop log.
	stopsTimeout = 2 * time.Second
)

// errViewChanged says that an accepted loss belongs to an earlier revision of its view.
var errViewChanged = errors.New("the view has changed since its loss was accepted")

// stops is what an engine knows about queries that have stopped at a loss, on any server.
type stops struct {
	log *loss.StopLog
	// noneAt is when the stop log last had no stop of a query, in ns since 1970.
	noneAt atomic.Int64
}

// JobOf returns the name under which a persistent query or a materialized view stops.
func (e *Engine) JobOf(q *catalog.Query) loss.Name {
	if q.Plan.View != nil {
		return loss.Name{Kind: loss.View, Name: q.ID, Scope: e.ServiceID}
	}

	return loss.Name{Kind: loss.Query, Name: q.ID, Scope: e.ServiceID}
}

// checkWriters returns an error if a plan reads, directly or not, the result of a persistent query that has stopped at a
// loss, or for lack of a right. That result lacks everything since. A materialized view reports its own losses.
func (x *selects) checkWriters(p *plan.Plan) error {
	writers := slices.DeleteFunc(writersOf(x.catalog, p), func(q *catalog.Query) bool { return q.Plan.View != nil })
	if len(writers) == 0 || !p.Settings.Bool(settings.FailOnStaleRows) {
		return nil
	}

	stored := x.storedStops()
	for _, q := range writers {
		if q.Paused {
			x.warn(fmt.Sprintf("%s is not current, because query %s is paused", q.Plan.Sink.Noun(), q.ID))
		}

		if i := slices.IndexFunc(stored, func(s loss.Stop) bool { return s.Job == x.JobOf(q) }); i >= 0 {
			return sqlstate.DataException.Errorf("%s is incomplete, because %v", q.Plan.Sink.Noun(), stored[i])
		}

		// This server's own query fails also if it could not store its stop.
		if x.StoppedAt == nil {
			continue
		}
		if own := x.StoppedAt(q); own != nil {
			return sqlstate.DataException.Errorf("%s is incomplete, because query %s has stopped at %s: %s; %s",
				q.Plan.Sink.Noun(), q.ID, own.Position, own.Cause, own.Advice)
		}

		// Each server checks the rights of every query, so its own verdict is enough.
		if stopped := x.StateOf(q).Stopped; !q.Paused && errors.Is(stopped, ErrForbidden) {
			return errStale(fmt.Sprintf("query %s has stopped: %v", q.ID, stopped))
		}
	}

	return nil
}

// storedStops returns none if the stop log cannot be read. A result is then as old as its query's last commit, but not wrong.
func (x *selects) storedStops() []loss.Stop {
	connect, began := x.viewWatcher().Connect, time.Now()
	if connect == nil || began.Sub(time.Unix(0, x.stops.noneAt.Load())) < stopsMaxAge {
		return nil
	}

	ctx, cancel := context.WithTimeout(x.ctx, stopsTimeout)
	defer cancel()

	cl, err := connect(ctx)
	if err != nil {
		return nil
	}

	stored, _ := x.stops.log.Stops(ctx, cl.Client)
	stored = slices.DeleteFunc(stored, func(s loss.Stop) bool { return s.Job.Kind != loss.Query })
	if len(stored) == 0 {
		x.stops.noneAt.Store(began.UnixNano())
	}
	return stored
}

// writersOf returns the queries and views from whose results a plan reads, directly or not.
func writersOf(c *catalog.Catalog, p *plan.Plan) (writers []*catalog.Query) {
	topics := p.Topics()
	for i := 0; i < len(topics); i++ {
		for _, q := range c.Queries {
			if q.Plan.Sink.Topic == topics[i] && q.Plan.Version <= plan.Version && !slices.Contains(writers, q) {
				writers = append(writers, q)
				topics = append(topics, q.Plan.Topics()...)
			}
		}
	}

	return writers
}

// ViewLoss returns the loss that keeps a materialized view from having a result, if its status has one. Each revision of the
// view can have one of each kind, because accepting it makes a new revision.
func ViewLoss(q *catalog.Query, s materialize.Status) (l loss.Loss, exists bool) {
	l.Position = q.Plan.Sink.Noun()

	switch {
	case s.Lost:
		l.Detail = fmt.Sprint("state ", q.Revision)
		l.Cause = s.Failure + "; the view would be computed from the records that its topics have now"
	case s.Errors > 0:
		l.Detail = fmt.Sprint("rows ", q.Revision)
		l.Cause = fmt.Sprintf("its query fails for %d %s, which would be left out; a read of the view says why", s.Errors,
			plural(s.Errors, "row"))
		l.Remedy = "it recovers when a table's row is corrected or deleted"
	}

	return l, l.Cause != ""
}

// AcceptViewLoss runs the statement that lets a view continue past its ViewLoss. It does nothing if the view has changed
// since, so that only one server acts.
func (s *Session) AcceptViewLoss(ctx context.Context, q *catalog.Query, status materialize.Status) error {
	action := "SKIP ERRORS"
	if status.Lost {
		action = "REBUILD"
	}

	statement, err := s.Parse(ctx, syntax.Text{SQL: "ALTER MATERIALIZED VIEW " + syntax.Spell(q.Plan.Sink.Name) + " " + action})
	if err != nil {
		return err
	}

	statement.precondition = func(c *catalog.Catalog) error {
		if now := c.Queries[q.ID]; now == nil || now.Revision != q.Revision || now.Plan.Sink.Name != q.Plan.Sink.Name {
			return errViewChanged
		}
		return nil
	}
	if _, err = s.Execute(ctx, statement, nil); errors.Is(err, errViewChanged) {
		return nil
	}
	return err
}
