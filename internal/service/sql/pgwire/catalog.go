package pgwire

import (
	"context"
	"maps"

	"github.com/klamm/klamm/internal/service/sql/pgcatalog"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// prepareCatalogQuery returns nil unless the statement is a query that needs Postgres's catalog or its functions.
func (c *conn) prepareCatalogQuery(ctx context.Context, text syntax.Text, tokens []syntax.Token) (*statement, error) {
	parsed, err := pgcatalog.Parse(ctx, c.session, text, tokens)
	if parsed == nil {
		return nil, err
	}

	open := func(ctx context.Context, params []check.Param) (*result, error) {
		q, err := parsed.Prepare(ctx, c.catalogClient(), params)
		if err != nil {
			return nil, err
		}

		finish := func() error { return c.setAll(q.TakeAssignments()) }
		return &result{columns: q.Columns, warnings: q.Warnings, faults: q.Faults, produce: q.Run, finish: finish}, nil
	}

	return &statement{params: parsed.Params, open: open}, nil
}

// setAll carries out the calls of set_config.
func (c *conn) setAll(assignments []pgcatalog.Assignment) error {
	for _, a := range assignments {
		c.noteScope(a.Name, a.IsLocal)
		if err := c.set(a.Name, a.Value); err != nil {
			return err
		}
	}

	return nil
}

func (c *conn) catalogClient() pgcatalog.Client {
	parameters := maps.Clone(c.parameters)
	parameters[readOnly] = c.parameter(readOnly)

	return pgcatalog.Client{
		Session:    c.session,
		User:       c.user,
		Database:   c.database,
		Parameters: parameters,
		TypeOf: func(t types.Type) (oid uint32, modifier int32) {
			shown := postgresType(t)
			return shown.oid, shown.modifier
		},
	}
}
