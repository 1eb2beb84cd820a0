package jsonpath

import (
	"cmp"
	"fmt"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf16"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// condition tests the value that @ stands for.
type condition func(e *evaluation, current any) outcome

type outcome struct {
	holds   bool
	missing bool // it depends on a field that is missing or null
}

// operand is a path, or else a literal.
type operand struct {
	path     *Path
	fromRoot bool
	literal  any
}

// undefined is the value of a path that does not exist. It equals nothing.
type undefined struct{}

func (o operand) value(e *evaluation, current any) any {
	if o.path == nil {
		return o.literal
	}
	if o.fromRoot {
		current = e.root
	}

	result := o.path.apply(e, current)
	switch {
	case len(result.Values) == 0 && (result.Missing || !o.path.indefinite):
		return undefined{}
	case o.path.indefinite:
		return result.Values
	}
	return result.Values[0]
}

func (o operand) isNull() bool { return o.path == nil && o.literal == nil }

func exists(o operand) condition {
	return func(e *evaluation, current any) outcome { return outcome{holds: o.value(e, current) != undefined{}} }
}

func not(c condition) condition {
	return func(e *evaluation, current any) outcome {
		result := c(e, current)
		result.holds = !result.holds
		return result
	}
}

// or does not depend on a missing field if its other side holds.
func or(a, b condition) condition {
	return func(e *evaluation, current any) outcome {
		left := a(e, current)
		if left.holds && !left.missing {
			return left
		}
		right := b(e, current)
		if right.holds && !right.missing {
			return right
		}
		return outcome{holds: left.holds || right.holds, missing: left.missing || right.missing}
	}
}

func and(a, b condition) condition { return not(or(not(a), not(b))) }

func comparison(left operand, operator func(a, b any) bool, right operand) condition {
	testsNull := left.isNull() || right.isNull()

	return func(e *evaluation, current any) outcome {
		a := left.value(e, current)
		b := right.value(e, current)
		result := outcome{holds: operator(a, b)}

		for _, v := range []any{a, b} {
			switch v.(type) {
			case undefined:
				result.missing = true
			case nil:
				result.missing = result.missing || !testsNull
			case time.Time, []byte:
				if !testsNull {
					e.err = fmt.Errorf("a condition cannot compare %s; add a Cast before it", values.Describe(v))
				}
			}
		}
		return result
	}
}

// operators are the comparisons, by their names in lower case.
var operators = map[string]func(a, b any) bool{
	"==":       equal,
	"!=":       func(a, b any) bool { return !equal(a, b) },
	"===":      identical,
	"!==":      func(a, b any) bool { return !identical(a, b) },
	"<":        ordered(-1),
	"<=":       ordered(-1, 0),
	">":        ordered(1),
	">=":       ordered(0, 1),
	"=~":       matches,
	"in":       isIn,
	"nin":      func(a, b any) bool { return !isIn(a, b) },
	"contains": contains,
	"subsetof": overlap(func(shared, all int) bool { return shared == all }),
	"anyof":    overlap(func(shared, _ int) bool { return shared > 0 }),
	"noneof":   overlap(func(shared, _ int) bool { return shared == 0 }),
	"size":     func(a, b any) bool { return size(a) >= 0 && identical(int64(size(a)), b) },
	"empty":    func(a, b any) bool { return size(a) >= 0 && b == (size(a) == 0) },
}

// equal converts its right side to the type of its left, if one is a number and the other a string.
func equal(a, b any) bool {
	if text, ok := a.(string); ok && isNumber(b) {
		return text == values.String(b)
	}
	if text, ok := b.(string); ok && isNumber(a) {
		n, ok := parseNumber(text)
		return ok && identical(a, n)
	}
	return identical(a, b)
}

func identical(a, b any) bool {
	if order, ok := compare(a, b); ok {
		return order == 0
	}
	if left, ok := a.([]any); ok {
		right, ok := b.([]any)
		return ok && slices.EqualFunc(left, right, identical)
	}
	return a != undefined{} && reflect.DeepEqual(a, b)
}

func ordered(accepted ...int) func(a, b any) bool {
	return func(a, b any) bool {
		order, ok := compare(a, b)
		return ok && slices.Contains(accepted, order)
	}
}

// compare orders two strings or two numbers. A float counts as the shortest decimal that prints it.
func compare(a, b any) (order int, ok bool) {
	if left, ok := a.(string); ok {
		right, ok := b.(string)
		return cmp.Compare(left, right), ok
	}
	if !isNumber(a) || !isNumber(b) {
		return 0, false
	}

	if left, ok := values.Int(a); ok {
		if right, ok := values.Int(b); ok {
			return cmp.Compare(left, right), true
		}
	}

	left, leftOK := new(big.Rat).SetString(values.String(a))
	right, rightOK := new(big.Rat).SetString(values.String(b))
	if !leftOK || !rightOK {
		return 0, false // NaN or infinite
	}
	return left.Cmp(right), true
}

func isNumber(v any) bool {
	switch v.(type) {
	case int8, int16, int32, int64, float32, float64, connect.Decimal:
		return true
	}
	return false
}

func matches(a, pattern any) bool {
	if elements, ok := a.([]any); ok {
		return slices.ContainsFunc(elements, func(element any) bool { return matches(element, pattern) })
	}

	text, _ := a.(string)
	if isNumber(a) || a == true || a == false {
		text = values.String(a)
	}
	return pattern.(*regexp.Regexp).MatchString(text)
}

func isIn(a, list any) bool {
	elements, _ := list.([]any)
	return slices.ContainsFunc(elements, func(element any) bool { return equal(a, element) })
}

func contains(a, b any) bool {
	if text, ok := a.(string); ok {
		part, ok := b.(string)
		return ok && strings.Contains(text, part)
	}
	return isIn(b, a)
}

// overlap returns an operator that counts how many elements of its left side are in its right side.
func overlap(test func(shared, all int) bool) func(a, b any) bool {
	return func(a, b any) bool {
		elements, ok := a.([]any)
		shared := 0
		for _, element := range elements {
			if isIn(element, b) {
				shared++
			}
		}
		return ok && test(shared, len(elements))
	}
}

// size returns Java's length of a string, an array or an object, or -1.
func size(v any) int {
	if text, ok := v.(string); ok {
		return len(utf16.Encode([]rune(text)))
	}
	if all, ok := children(v); ok {
		return len(all)
	}
	return -1
}
