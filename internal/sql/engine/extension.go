package engine

import (
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// Extension is what one pull query can use besides the sources and the engine's functions.
type Extension struct {
	// Functions replaces the engine's library.
	Functions *function.Library
	// Builtin is as in plan.Planner.
	Builtin func(schema, name syntax.Name) *plan.Builtin
}

// Extended returns the statement for a pull query in the standard dialect that uses an extension.
func Extended(query *syntax.Select, sql string, e Extension) *Statement {
	return &Statement{Statement: query, SQL: sql + ";", dialect: settings.Standard, extension: e}
}
