package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// replaceMaterialized builds another query for a materialized view, and returns when that has taken over the view's topic. The
// old query stays if the statement fails.
func (x *viewDefinitions) replaceMaterialized(s *syntax.CreateView, v *catalog.View, user auth.Identity) (Result, error) {
	old, next, err := x.planReplacement(s, v, user)
	if err != nil {
		return nil, err
	}
	if x.isUnchanged(old, next, v) {
		return unchanged("%s has this query already", v.Noun())
	}
	if old.Paused {
		return nil, fmt.Errorf("%s is paused, so no replacement could take over; first run: RESUME %s",
			v.Noun(), syntax.Spell(old.ID))
	}

	q := *old
	q.Replacement = &catalog.Replacement{View: v, Query: next, Basis: x.catalog.BasisOf(v)}
	if err := x.catalog.CheckReplacement(&q); err != nil {
		return nil, s.Name.Pos.Failf(sqlstate.DependentObjectsStillExist, "%v", err)
	}
	if err := x.checkRemovedRows(old, next.Plan, forReplacement); err != nil {
		return nil, err
	}
	if err := cmp.Or(x.admitView(old.ID, v, next), x.registerView(next.Plan)); err != nil {
		return nil, err
	}

	if change := old.Plan.Sink.ChangeTo(next.Plan.Sink); change != "" {
		x.warn(fmt.Sprintf("the new query %s, so consumers of topic %s get other records than before",
			change, old.Plan.Sink.Topic))
	}

	status := catalog.Status{Message: "Materialized view is being replaced", QueryID: q.ID}
	result, err := x.writer.commit(entityOf(v.Kind), v.Name, "replace", status, catalog.Put(catalog.QueryRecord, q.ID, &q))
	if err != nil || x.viewWatcher().Connect == nil { // nothing runs on a cluster in memory
		return result, err
	}

	if err := x.viewWatcher().awaitReplacement(x.ctx, &q); err != nil {
		return nil, err
	}

	result.(*Status).Message = "Materialized view replaced"
	return result, nil
}

// planReplacement returns the present query of a materialized view, and the one that a statement would give it.
func (x *viewDefinitions) planReplacement(
	s *syntax.CreateView, v *catalog.View, user auth.Identity,
) (old, next *catalog.Query, err error) {
	if old, err = x.names.changeableView(s.Name); err != nil {
		return nil, nil, err
	}

	if next, err = x.newViewQuery(s, v, user, old.Plan.Sink.Topic); err != nil {
		return nil, nil, err
	}
	if err := cmp.Or(x.inheritOptions(s, old.Plan, next.Plan), x.checkAcyclic(s.Name.Pos, next.Plan)); err != nil {
		return nil, nil, err
	}

	next.Plan.View.Withheld = true
	next.Plan.View.Skip = old.Plan.View.Skip
	next.Application = x.teamPrefixOf(old) + x.applicationOf(next)
	next.Pool = old.Pool
	return old, next, x.guard.checkTeamMayRead(old, next, user)
}

// checkAcyclic refuses a plan that reads its own topic, directly or through other queries.
func (x *viewDefinitions) checkAcyclic(pos syntax.Pos, p *plan.Plan) error {
	seen := map[string]bool{}
	for queue := p.Topics(); len(queue) > 0; queue = queue[1:] {
		topic := queue[0]
		if topic == p.Sink.Topic {
			return pos.Failf(sqlstate.InvalidTableDefinition, "%s would read itself; choose another name", p.Sink.Noun())
		}

		for _, q := range x.catalog.Queries {
			if q.Plan.Sink.Topic == topic && !seen[topic] {
				queue = append(queue, q.Plan.Topics()...)
			}
		}
		seen[topic] = true
	}

	return nil
}

// isUnchanged reports whether a replacement would only compute the view again, which could lose rows. A script can then be
// repeated.
func (x *viewDefinitions) isUnchanged(old, next *catalog.Query, v *catalog.View) bool {
	if old.Replacement != nil || !v.MeansSame(x.catalog.Views[v.Name]) || meaningOf(old) != meaningOf(next) {
		return false
	}

	progress, _ := x.viewWatcher().progress(x.ctx, old)
	return progress.Failure == ""
}

// meaningOf returns a text that is the same for two queries of a view if they compute the same rows.
func meaningOf(q *catalog.Query) string {
	// The plan is plain data, and its JSON gives a copy whose sources can change.
	var p plan.Plan
	text, _ := json.Marshal(q.Plan)
	_ = json.Unmarshal(text, &p)

	p.View.Withheld = false
	p.View.Began = nil
	for _, source := range p.Sources() {
		*source = *source.WithoutChecks()
	}

	text, _ = json.Marshal([]any{p.Root, p.Columns, p.Settings, p.View, q.Owner})
	return string(text)
}

// SettleReplacement lets the replacement of a view's query take over if it has a result, and abandons it if it cannot get one.
// Otherwise it does nothing. Any server may call it; it returns catalog.ErrStale unless c is the latest catalog.
func (w ViewWatcher) SettleReplacement(ctx context.Context, c *catalog.Catalog, q *catalog.Query) error {
	if err := cmp.Or(c.CheckReadable(), w.Store.Mirror()); err != nil || q.Paused {
		return err
	}

	p, err := w.progress(ctx, q.Replacement.Query)
	if err != nil {
		return err
	}

	reason := cmp.Or(c.CheckReplacement(q), failureOfReplacement(p.Status))
	if reason == nil && q.Plan.View.Skip != nil && p.Skipped > 0 {
		old, err := w.progress(ctx, q)
		if err != nil || old.Time == 0 && old.Errors == 0 && !old.Lost {
			return err
		}

		// The new query inherits the offsets of the skip, but not the user's consent to lose other rows before them.
		if p.Skipped > old.Skipped {
			reason = fmt.Errorf("the new query fails for %d records, and SKIP ERRORS has covered only %d; "+
				"run its SELECT to see why", p.Skipped, old.Skipped)
		}
	}

	switch {
	case reason != nil:
		return w.Store.Commit(ctx, c, catalog.AbandonReplacement(q, reason))
	case p.Time > 0 && p.Failure == "":
		return w.Store.Commit(ctx, c, c.FinishReplacement(q))
	}

	return nil
}

func failureOfReplacement(s materialize.Status) error {
	switch {
	case s.Lost:
		return errors.New(s.Failure)
	case s.Errors > 0:
		return fmt.Errorf("the new query fails for %d %s: %s", s.Errors, plural(s.Errors, "row"), s.Error)
	}

	return nil
}

// awaitReplacement waits until the replacement of a query has taken over. If it returns an error, the replacement is abandoned.
func (w ViewWatcher) awaitReplacement(ctx context.Context, q *catalog.Query) error {
	const timeout = 10 * time.Second

	reason := w.watchReplacement(ctx, q)

	// The replacement may take over at this very moment, so only the catalog can say what has happened.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()

	for {
		c, err := w.Store.Read(ctx)
		if err == nil && !isPending(c, q) {
			return outcomeOfReplacement(c, q, reason)
		}
		if err == nil {
			err = w.Store.Commit(ctx, c, catalog.AbandonReplacement(c.Queries[q.ID], reason))
		}

		if err != nil && !errors.Is(err, catalog.ErrStale) {
			return fmt.Errorf("%w; the replacement could not be withdrawn, and may still take over: %v", reason, err)
		}
	}
}

// watchReplacement returns why it no longer waits for the replacement of a query, or nil if the catalog has an outcome.
func (w ViewWatcher) watchReplacement(ctx context.Context, q *catalog.Query) error {
	next, pauses := q.Replacement.Query, backoff.New(shortestViewPause, longestViewPause)

	for hoped := time.Now(); ctx.Err() == nil; pauses.Wait(ctx) {
		c, _ := w.Store.Current()
		if c.Head.Sequence < next.Revision {
			continue
		}
		if !isPending(c, q) {
			return nil
		}
		if c.Queries[q.ID].Paused {
			return errors.New("it was paused")
		}

		p, err := w.progress(ctx, next)
		switch obstacle := cmp.Or(err, w.obstacle(next, p), w.checkServer(ctx, next)); {
		case obstacle == nil:
			hoped = time.Now()
		case time.Since(hoped) > viewTimeout:
			return obstacle
		}
	}

	return context.Cause(ctx)
}

// isPending reports whether a catalog still has the replacement of a query.
func isPending(c *catalog.Catalog, q *catalog.Query) bool {
	current := c.Queries[q.ID]
	return current != nil && current.Replacement != nil && current.Replacement.Query.ID == q.Replacement.Query.ID
}

// outcomeOfReplacement returns an error unless the replacement of a query has taken over. own is the statement's own reason
// for giving up, or nil.
func outcomeOfReplacement(c *catalog.Catalog, q *catalog.Query, own error) error {
	noun, next := q.Plan.Sink.Noun(), q.Replacement.Query
	status := c.Statuses[catalog.ReplacementCommand(q.Replacement.View.Name)]

	switch current := c.Queries[q.ID]; {
	case current == nil:
		return sqlstate.UndefinedTable.Errorf("%s was dropped", noun)
	case current.Application == next.Application:
		return nil
	case own != nil:
		return fmt.Errorf("%s keeps its old query: %w", noun, own)
	case status.QueryID == next.ID:
		return fmt.Errorf("%s keeps its old query: %s", noun, status.Message)
	}

	return fmt.Errorf("another statement has changed %s in the meantime; check its query with DESCRIBE EXTENDED", noun)
}

// checkUnreplaced returns an error if a query was planned for columns that one of its views no longer has.
func (w ViewWatcher) checkUnreplaced(p *plan.Plan, view *catalog.Query) error {
	current, _ := w.Store.Current()
	now := current.Queries[view.ID]
	if now == nil || !slices.Contains(p.Topics(), view.Plan.Sink.Topic) {
		return nil
	}

	if change := view.Plan.Sink.ChangeTo(now.Plan.Sink); change != "" {
		return fmt.Errorf("%s was replaced, and its new query %s; run this query again", now.Plan.Sink.Noun(), change)
	}
	return nil
}
