package eval

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// standard returns the code of an operator that has Postgres's meaning, or nil if that is ksqlDB's meaning too.
func (c *Compiler) standard(e *check.Expr, args []Func) Func {
	switch e.Op {
	case syntax.Add, syntax.Subtract, syntax.Multiply, syntax.Divide, syntax.Remainder:
		return c.standardArithmetic(e, args)
	case syntax.Negate:
		return strict(args[0], func(v any) any {
			v, err := function.NegateExactly(v)
			if err != nil {
				return c.Fail("the operator -", err)
			}
			return v
		})
	case syntax.Equal, syntax.NotEqual, syntax.Less, syntax.LessOrEqual, syntax.Greater, syntax.GreaterOrEqual:
		return strictPair(args, comparer(e.Op))
	case syntax.Between:
		return between(args)
	case syntax.In:
		return in(e, args)
	case syntax.Any:
		return anyElement(comparer(syntax.Operator(e.Name)), args)
	case syntax.Like:
		return c.standardLike(e, args)
	case syntax.Index:
		return strictPair(args, func(collection, index any) any {
			if i, _ := index.(int64); i < 0 && e.Args[0].Type.Kind == types.KindArray {
				return nil
			}
			return element(collection, index)
		})
	case check.OpAsUUID:
		return strict(args[0], func(text any) any {
			if id, err := types.ParseUUID(text.(string)); err == nil {
				return id
			}
			return text
		})
	case check.OpCall:
		if e.Name == "COALESCE" {
			return coalesce(args)
		}
	}

	return nil
}

// comparer returns the code of a comparison between values that are not NULL.
func comparer(op syntax.Operator) func(a, b any) any {
	switch op {
	case syntax.Equal:
		return func(a, b any) any { return types.Equal(a, b) }
	case syntax.NotEqual:
		return func(a, b any) any { return !types.Equal(a, b) }
	case syntax.Less:
		return func(a, b any) any { return types.Compare(a, b) < 0 }
	case syntax.LessOrEqual:
		return func(a, b any) any { return types.Compare(a, b) <= 0 }
	case syntax.Greater:
		return func(a, b any) any { return types.Compare(a, b) > 0 }
	}

	return func(a, b any) any { return types.Compare(a, b) >= 0 }
}

func between(args []Func) Func {
	return func(row types.Row) any {
		v, lowest, highest := args[0](row), args[1](row), args[2](row)

		switch {
		case v == nil:
			return nil
		case lowest != nil && types.Compare(v, lowest) < 0, highest != nil && types.Compare(v, highest) > 0:
			return false
		case lowest == nil || highest == nil:
			return nil
		}
		return true
	}
}

// in is NULL instead of false if the list has NULL.
func in(e *check.Expr, args []Func) Func {
	if set := constantSet(e.Args[1:]); set != nil {
		var otherwise any = false
		if set[nil] {
			otherwise = nil
		}

		return strict(args[0], func(v any) any {
			if set[v] {
				return true
			}
			return otherwise
		})
	}

	return func(row types.Row) any {
		v := args[0](row)
		if v == nil {
			return nil
		}

		var result any = false
		for _, arg := range args[1:] {
			if item := arg(row); item == nil {
				result = nil
			} else if types.Equal(v, item) {
				return true
			}
		}
		return result
	}
}

// constantSet returns the values of a long list of integers or texts, or nil for another list.
func constantSet(list []*check.Expr) map[any]bool {
	const linearUpTo = 4

	kind := list[0].Type.Kind
	isHashable := kind == types.KindInt || kind == types.KindBigInt || list[0].Type.IsText()
	isComputed := func(e *check.Expr) bool { return e.Op != check.OpConstant }
	if len(list) <= linearUpTo || !isHashable || slices.ContainsFunc(list, isComputed) {
		return nil
	}

	set := make(map[any]bool, len(list))
	for _, e := range list {
		set[e.Value.V] = true
	}
	return set
}

func anyElement(holds func(a, b any) any, args []Func) Func {
	return func(row types.Row) any {
		v, array := args[0](row), args[1](row)
		if array == nil {
			return nil
		}

		var result any = false
		for _, item := range array.([]any) {
			if v == nil || item == nil {
				result = nil
			} else if holds(v, item) == true {
				return true
			}
		}
		return result
	}
}

// standardLike escapes with a backslash, unless the expression names another character or none.
func (c *Compiler) standardLike(e *check.Expr, args []Func) Func {
	escape := '\\'
	if len(args) == 3 {
		escape, _ = utf8.DecodeRuneInString(e.Args[2].Value.V.(string))
		if e.Args[2].Value.V == "" {
			escape = -1
		}
	}

	if pattern, ok := e.Args[1].Value.V.(string); ok && len(args) == 2 && isSimplePattern(pattern) {
		parts := strings.Split(pattern, "%")
		return strict(args[0], func(text any) any { return hasParts(text.(string), parts) })
	}

	return strictPair(args, func(text, pattern any) any {
		matches, err := like(text.(string), pattern.(string), escape, c.Meter)
		if err != nil {
			return c.Fail("LIKE", err)
		}
		return matches
	})
}

// isSimplePattern reports whether hasParts can match a pattern, in a time that needs no meter.
func isSimplePattern(pattern string) bool {
	const longest = 64

	return len(pattern) <= longest && strings.Contains(pattern, "%") && !strings.ContainsAny(pattern, `_\`)
}

// hasParts reports whether a text starts with the first part, has the others in order, and ends with the last.
func hasParts(text string, parts []string) bool {
	last := len(parts) - 1

	text, found := strings.CutPrefix(text, parts[0])
	for i := 1; found && i < last; i++ {
		_, text, found = strings.Cut(text, parts[i])
	}

	return found && strings.HasSuffix(text, parts[last])
}

// coalesce computes no argument after the one that it returns, because that may fail.
func coalesce(args []Func) Func {
	return func(row types.Row) any {
		for _, arg := range args {
			if v := arg(row); v != nil {
				return v
			}
		}
		return nil
	}
}

// isFoldable reports whether an expression has the same value for all rows.
func isFoldable(e *check.Expr) bool {
	switch e.Op {
	case check.OpConstant:
		return true
	case check.OpCall:
		if len(e.Args) == 0 { // such as RANDOM
			return false
		}
	case check.OpCast, syntax.Negate, syntax.Add, syntax.Subtract, syntax.Multiply, syntax.Divide, syntax.Remainder:
	default:
		return false
	}

	return !slices.ContainsFunc(e.Args, func(arg *check.Expr) bool { return !isFoldable(arg) })
}

// folded computes a constant expression for the first row that needs it. One that fails does so for each row.
func (c *Compiler) folded(f Func) Func {
	var value any

	return func(row types.Row) any {
		if value != nil {
			return value
		}

		before := c.failures
		v := f(row)
		if c.failures == before {
			value = v
		}
		return v
	}
}
