// Package pgcatalog presents topics, streams and tables in the relations of Postgres's pg_catalog and
// information_schema, and has the functions that go with them. The engine runs the queries on them. It shows only what
// the user may see, because it learns everything through the user's own session.
package pgcatalog

import (
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/types"
)

// Schema is the one schema that the catalog lists.
const Schema = "public"

// Client describes the connection that asks.
type Client struct {
	Session        *engine.Session
	User, Database string
	// Parameters are Postgres's, by their names in lower case. They must not change.
	Parameters map[string]string
	// TypeOf returns the type of Postgres in which the client gets a value.
	TypeOf func(types.Type) (oid uint32, modifier int32)
}

// Query is a query on the catalog that is ready to run.
type Query struct {
	Columns  []types.Field
	Warnings []string

	query    *engine.Query
	snapshot *snapshot
}

// Prepare plans the statement. Params are as for engine.Session.Execute.
func (s *Statement) Prepare(ctx context.Context, client Client, params []check.Param) (*Query, error) {
	snapshot := newSnapshot(ctx, client)
	snapshot.library = client.Session.Functions.With(snapshot.functions())
	extension := engine.Extension{
		Functions: snapshot.library,
		Builtin:   s.builtin(snapshot),
	}

	result, err := client.Session.Execute(ctx, engine.Extended(s.query, s.sql, extension), params)
	if err != nil {
		return nil, err
	}

	query := result.(*engine.Query)
	columns := query.Plan.Fields()
	for i, column := range columns {
		if column.Type.Object != types.NoObject {
			columns[i].Type = text
		} else if column.Type.Identifies() != types.NoObject {
			columns[i].Type = types.ArrayOf(text)
		}
	}

	return &Query{Columns: columns, Warnings: query.Warnings, query: query, snapshot: snapshot}, nil
}

// Run runs the query once, and passes its rows to each.
func (q *Query) Run(ctx context.Context, each func(types.Row) error) error {
	q.snapshot.ctx = ctx
	columns := q.query.Plan.Fields()

	_, err := q.query.Run(ctx, func(change exec.Change) (err error) {
		row := slices.Clone(change.Row)
		for i, column := range columns {
			if object := column.Type.Identifies(); object != types.NoObject && err == nil {
				row[i], err = q.snapshot.namesOf(object, row[i])
			}
		}
		if err != nil {
			return err
		}

		return each(row)
	}, nil)

	return err
}

// Faults is like the method of engine.Query, and also tells of relations whose columns could not be found.
func (q *Query) Faults() string {
	faults := []string{q.query.Faults(), q.snapshot.faults()}
	return strings.Join(slices.DeleteFunc(faults, func(s string) bool { return s == "" }), "; ")
}
