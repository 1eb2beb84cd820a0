package engine

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// Visible returns the part of the catalog that SHOW lists for the user. It charges the account of ctx.
func (s *Session) Visible(ctx context.Context) (*catalog.Catalog, error) {
	c, err := s.Store.Read(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the command topic %s: %w", catalog.Topic(s.ServiceID), err)
	}

	x := s.newExecution(ctx, c)
	return x.guard.visible()
}

func (x *inspector) showViews(s *syntax.Show) (Result, error) {
	c, err := x.guard.visible()
	if err != nil {
		return nil, err
	}

	l := x.newListing("views", "name", "materialized", "topic", "status")
	entries := []object{}
	for _, v := range sorted(c.Views) {
		if s.Only != "" && v.Kind != syntax.MaterializedView {
			continue
		}

		entity := x.viewEntity(c, v)
		l.add(v.Name, entity["materialized"], entity["topic"], entity["status"])
		entries = append(entries, entity)
	}

	return l.with("views", entries)
}

// viewEntity describes a view, and how a materialized one is doing. visible is what the user may see.
func (x *inspector) viewEntity(visible *catalog.Catalog, v *catalog.View) object {
	entity := object{
		"name":         v.Name,
		"materialized": v.Kind == syntax.MaterializedView,
		"owner":        v.Owner,
		"statement":    v.Statement(),
		"fields":       x.fieldEntities(viewSource(v).Columns),
	}

	q := x.catalog.CreatorOf(v.Name)
	if q == nil {
		return entity
	}

	state := x.stateOf(q)
	if visible.Queries[q.ID] == nil {
		state = state.withoutDetails()
	}

	maps.Copy(entity, state.viewEntity(v.Name))
	entity["topic"] = q.Plan.Sink.Topic
	entity["queryId"] = q.ID
	entity["server"] = state.Server
	if q.Pool != nil {
		entity["pool"] = q.Pool.Name
	}
	entity["state"] = state.State
	entity["status"] = state.String()
	entity["error"] = state.RowError
	if state.State == QueryError {
		entity["error"] = fmt.Sprint(state.Failure)
	}

	return entity
}

// viewEntity returns the numbers of a materialized view.
func (s QueryState) viewEntity(name string) object {
	return object{
		"name":       name,
		"building":   s.Building,
		"lag":        s.Lag,
		"ageMs":      s.Age.Milliseconds(),
		"stateBytes": s.StateBytes,
		"rowErrors":  s.RowErrors,
	}
}

// withoutDetails returns the state for a user who may not see the query's inputs. Messages can have their values.
func (s QueryState) withoutDetails() QueryState {
	s.Failure = fmt.Errorf("the reason needs the right to describe its inputs: %w", ErrForbidden)
	s.RowError = ""
	s.Stall = ""
	s.Warnings = nil

	return s
}

// viewProgress returns what String says about a materialized view that has not failed.
func (s QueryState) viewProgress() string {
	text := ""
	if s.Building {
		text = ", building"
	}
	if s.Lag != UnknownLag {
		text += fmt.Sprintf(", lag %d", s.Lag)
	}

	text += fmt.Sprintf(", state %s, rows with errors %d", humanize.Bytes(s.StateBytes), s.RowErrors)
	if s.RowErrors > 0 {
		text += " (" + cmp.Or(s.RowError, "no example") + ")"
	}
	if s.Skipped > 0 {
		text += fmt.Sprintf(", unreadable records %d", s.Skipped)
	}
	if s.Age >= time.Second {
		text += fmt.Sprintf(", age %s", s.Age.Truncate(time.Second))
	}
	if s.pool != "" {
		text += ", pool " + s.pool
	}

	return text
}
