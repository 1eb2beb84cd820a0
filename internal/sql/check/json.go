package check

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// isDocument reports whether an expression is JSON, or an object of a record, which can stand for JSON.
func isDocument(e *Expr) bool {
	return e.Type.Kind == types.KindJSON || e.Type.Kind == types.KindStruct || e.Type.Kind == types.KindMap
}

// jsonOperation checks an operator that has a meaning of its own for JSON. It returns nil for other operands.
func (c *Checker) jsonOperation(e *Expr) (*Expr, error) {
	if !c.Standard || len(e.Args) != 2 {
		return nil, nil
	}

	a, b := e.Args[0], e.Args[1]
	meetsJSON := func(json, other *Expr) bool {
		return json.Type.Kind == types.KindJSON &&
			(isDocument(other) || other.untyped || other.Type.Kind == types.KindNull)
	}

	switch {
	case e.Op == syntax.Subtract && isDocument(a):
		return c.apply("JSONB_DELETE", e.Source, a, b)
	case e.Op == syntax.Concatenate && (meetsJSON(a, b) || meetsJSON(b, a)):
		return c.apply("JSONB_CONCAT", e.Source, a, b)
	case e.Op == syntax.Index && a.Type.Kind == types.KindJSON:
		if b.Type.IsNumber() {
			b = c.cast(b, types.Of(types.KindString))
		}
		return c.apply("JSONB_EXTRACT_PATH", e.Source, a, b)
	}
	return nil, nil
}

// wholeRow returns the columns of a source as a struct, for a function that writes JSON. It returns nil unless an
// expression names a source, and it can tell where an outer join has found no row.
func (c *Checker) wholeRow(e syntax.Expr) *Expr {
	name, isName := e.(*syntax.Column)
	if !isName || name.Qualifier.Value != "" || !c.Standard || !c.Bounded {
		return nil
	}

	qualifier, err := c.scope.Qualifier(name.Name)
	if err != nil || c.scope.Has(name) {
		return nil
	}

	var partition *Expr
	row := &Expr{Op: OpStruct, Type: types.StructOf(), Source: name.Node}
	for i, column := range c.scope {
		switch {
		case column.Qualifier != qualifier || column.Name == "":
		case column.IsPseudo && column.Name == "ROWPARTITION":
			partition = c.scope.Expr(i)
		case !column.IsPseudo:
			if column.IsStored {
				column.Name = syntax.Lowered(column.Name)
			}
			row.Args = append(row.Args, c.scope.Expr(i))
			row.Type.Fields = append(row.Type.Fields, column.Field)
		}
	}

	switch {
	case !slices.ContainsFunc(c.scope, func(other Column) bool { return other.Qualifier != qualifier }):
		return row
	case partition != nil:
		return If(Not(Predicate(syntax.IsNull, partition)), row, constant(nil, row.Type))
	}
	return nil
}
