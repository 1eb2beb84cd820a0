package incremental

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// plainView is the remedy for most of what a materialized view cannot do.
const plainView = "use it in a query or a plain view, which can read materialized ones"

func refuse(at syntax.Pos, what, remedy string) error {
	return at.Failf(sqlstate.FeatureNotSupported, "a materialized view cannot keep %s up to date; %s", what, remedy)
}

// Check returns an error that names an operator of a pull query that no view can have.
func Check(p *plan.Plan) (err error) {
	p.Root.Walk(func(s *plan.Step) { err = cmp.Or(err, checkOperator(s.Op)) })
	return err
}

func checkOperator(op plan.Operator) error {
	switch op := op.(type) {
	case *plan.Recursive:
		return refuse(syntax.Pos{}, "WITH RECURSIVE", plainView)
	case *plan.Rows:
		return refuse(syntax.Pos{}, "a query of "+op.Name, plainView)
	case *plan.Aggregate:
		if w := op.Window; w != nil && (w.Kind == syntax.Session || w.Kind == syntax.Counting) {
			return refuse(w.Pos, "WINDOW "+string(w.Kind), "use CREATE TABLE AS")
		}
	case *plan.Read:
		if op.Source.Empty {
			return fmt.Errorf("%s has no records and no schema, so its columns are unknown; declare them with CREATE STREAM",
				op.Source.Noun())
		}
	}

	return nil
}

// checkOptimized returns an error for an expression that could not take back what it has computed.
func checkOptimized(s *plan.Step, compiler *eval.Compiler) (err error) {
	for _, root := range s.Exprs() {
		root.Walk(func(e *check.Expr) { err = cmp.Or(err, checkCall(e, compiler)) })
	}

	if op, ok := s.Op.(*plan.Aggregate); ok {
		for _, call := range op.Calls {
			if e := call.Expr; strings.HasSuffix(e.Name, "_BY_OFFSET") && call.OrderBy == nil {
				return refuse(e.Source.Pos, e.Name+" of rows that have no order", "write "+e.Name+"(value ORDER BY time)")
			}
		}
	}

	return err
}

func checkCall(e *check.Expr, compiler *eval.Compiler) error {
	if e.Op != check.OpCall && e.Op != check.OpExplode && e.Op != check.OpAggregate {
		return nil
	}

	alone := *e
	alone.Args = nil
	name := strings.ToLower(e.Name) + "()"

	switch {
	case e.IsNow():
		return refuse(e.Source.Pos, "this use of now()", "only compare it with the columns of one row, as in: created > now() - "+
			"interval '1 hour', or "+plainView)
	case alone.IsVolatile(), len(e.Args) == 0 && strings.HasPrefix(e.Name, "UNIX_"), compiler.Resolve(e) == nil:
		return refuse(e.Source.Pos, name, plainView)
	}

	return nil
}
