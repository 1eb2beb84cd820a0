package eval

import (
	"math"
	"slices"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// predicate returns the code of an operator with a BOOLEAN result, or nil for another operator. As in ksqlDB, a comparison with
// NULL is false. AND, OR and NOT treat a BOOLEAN that is NULL as unknown.
func (c *Compiler) predicate(e *check.Expr, args []Func) Func {
	switch e.Op {
	case syntax.And, syntax.Or:
		var decisive any = e.Op == syntax.Or
		return func(row types.Row) any {
			a := args[0](row)
			if a == decisive {
				return a
			}
			if b := args[1](row); b == decisive || a != nil {
				return b
			}
			return nil
		}
	case syntax.Not:
		return strict(args[0], func(v any) any { return !v.(bool) })
	case syntax.IsNull:
		return func(row types.Row) any { return args[0](row) == nil }
	case syntax.IsDistinct:
		return func(row types.Row) any { return !types.Equal(args[0](row), args[1](row)) }
	case syntax.Between:
		return func(row types.Row) any {
			v, lowest, highest := args[0](row), args[1](row), args[2](row)
			return isOrdered(v, lowest) && isOrdered(v, highest) && types.Compare(v, lowest) >= 0 && types.Compare(v, highest) <= 0
		}
	case syntax.In:
		return func(row types.Row) any {
			v := args[0](row)
			return isOrdered(v, v) && slices.ContainsFunc(args[1:], func(item Func) bool { return types.Equal(v, item(row)) })
		}
	case syntax.Like:
		escape := rune(-1)
		if len(args) == 3 {
			escape, _ = utf8.DecodeRuneInString(e.Args[2].Value.V.(string))
		}
		return func(row types.Row) any {
			text, pattern := args[0](row), args[1](row)
			if text == nil || pattern == nil {
				return false
			}

			matches, err := like(text.(string), pattern.(string), escape, c.Meter)
			if err != nil {
				return c.Fail("LIKE", err)
			}
			return matches
		}
	}
	return comparison(e.Op, args)
}

// isOrdered reports whether neither value is NULL or NaN.
func isOrdered(a, b any) bool {
	x, _ := a.(float64)
	y, _ := b.(float64)
	return a != nil && b != nil && !math.IsNaN(x) && !math.IsNaN(y)
}

func comparison(op syntax.Operator, args []Func) Func {
	var holds func(a, b any) bool
	switch op {
	case syntax.Equal:
		holds = types.Equal
	case syntax.NotEqual:
		return func(row types.Row) any {
			a, b := args[0](row), args[1](row)
			return a != nil && b != nil && !(isOrdered(a, b) && types.Equal(a, b))
		}
	case syntax.Less:
		holds = func(a, b any) bool { return types.Compare(a, b) < 0 }
	case syntax.LessOrEqual:
		holds = func(a, b any) bool { return types.Compare(a, b) <= 0 }
	case syntax.Greater:
		holds = func(a, b any) bool { return types.Compare(a, b) > 0 }
	case syntax.GreaterOrEqual:
		holds = func(a, b any) bool { return types.Compare(a, b) >= 0 }
	default:
		return nil
	}
	return func(row types.Row) any {
		a, b := args[0](row), args[1](row)
		return isOrdered(a, b) && holds(a, b)
	}
}

// like matches a text against a pattern in which % is any text and _ any character. After a mismatch, only the last % takes more.
// That can take the product of their lengths, so it counts its work.
func like(text, pattern string, escape rune, m *meter.Meter) (bool, error) {
	const stepsPerCount, stepWork = 256, 8

	var retryText, retryPattern string
	canRetry := false
	for step := 1; text != "" || pattern != ""; step++ {
		if step%stepsPerCount == 0 {
			if err := m.Work(stepsPerCount * stepWork); err != nil {
				return false, err
			}
		}

		want, size := utf8.DecodeRuneInString(pattern)
		escaped := want == escape && size < len(pattern)
		if escaped {
			pattern = pattern[size:]
			want, size = utf8.DecodeRuneInString(pattern)
		}
		got, gotSize := utf8.DecodeRuneInString(text)
		switch {
		case want == '%' && !escaped:
			pattern = pattern[size:]
			retryText, retryPattern, canRetry = text, pattern, true
		case size > 0 && gotSize > 0 && (want == got || want == '_' && !escaped):
			text, pattern = text[gotSize:], pattern[size:]
		case canRetry && retryText != "":
			_, skipped := utf8.DecodeRuneInString(retryText)
			retryText = retryText[skipped:]
			text, pattern = retryText, retryPattern
		default:
			return false, nil
		}
	}
	return true, nil
}
