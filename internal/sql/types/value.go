package types

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Row holds a value for each column.
type Row = []any

// Struct holds a value for each field of its type.
type Struct []any

// Map holds entries with distinct keys, in the order in which they were added.
type Map []Entry

// Entry is an entry of a Map.
type Entry struct{ Key, Value any }

// Get returns the value of a key, or nil.
func (m Map) Get(key any) any {
	for _, e := range m {
		if Equal(e.Key, key) {
			return e.Value
		}
	}
	return nil
}

// Distinct makes a Map of entries whose keys may repeat, in place. The last value of a key wins.
func (m Map) Distinct() Map {
	const linearUpTo = 16
	var seen map[string]int
	if len(m) > linearUpTo {
		seen = make(map[string]int, len(m))
	}
	out := m[:0]
	for _, e := range m {
		var position int // counted from 1
		if seen == nil {
			position = 1 + slices.IndexFunc(out, func(other Entry) bool { return Equal(other.Key, e.Key) })
		} else if key := string(AppendValue(nil, e.Key)); seen[key] == 0 {
			seen[key] = len(out) + 1
		} else {
			position = seen[key]
		}
		if position > 0 {
			out[position-1].Value = e.Value
		} else {
			out = append(out, e)
		}
	}
	return out
}

// Equal reports whether two values are the same. Numbers of different types may be equal, and NULL equals NULL.
func Equal(a, b any) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	switch a := a.(type) {
	case string:
		return a == b.(string)
	case []any:
		return slices.EqualFunc(a, b.([]any), Equal)
	case Struct:
		return slices.EqualFunc(a, b.(Struct), Equal)
	case Map:
		return len(a) == len(b.(Map)) && slices.EqualFunc(a.sorted(), b.(Map).sorted(), func(x, y Entry) bool {
			return Equal(x.Key, y.Key) && Equal(x.Value, y.Value)
		})
	}
	return Compare(a, b) == 0
}

func (m Map) sorted() Map {
	return slices.SortedFunc(slices.Values(m), func(a, b Entry) int { return Compare(a.Key, b.Key) })
}

// Compare orders two values of one type, two numbers, or a date and a timestamp. NULL comes last. Arrays and structs are ordered by
// their first difference, and maps by their size.
func Compare(a, b any) int {
	if a == nil || b == nil {
		return compareBools(a == nil, b == nil)
	}
	switch a := a.(type) {
	case string:
		return strings.Compare(a, b.(string))
	case int64:
		if b, ok := Int(b); ok {
			return cmp.Compare(a, b)
		}
		return compareNumbers(a, b)
	case float64:
		if b, ok := b.(float64); ok {
			return compareFloats(a, b)
		}
		return compareNumbers(a, b)
	case int32, Decimal:
		return compareNumbers(a, b)
	case bool:
		return compareBools(a, b.(bool))
	case []byte:
		return bytes.Compare(a, b.([]byte))
	case Date, Time, Timestamp, MicroTime, MicroTimestamp:
		return compareTimes(a, b)
	case Interval:
		return a.Compare(b.(Interval))
	case []any:
		return slices.CompareFunc(a, b.([]any), Compare)
	case Struct:
		return slices.CompareFunc(a, b.(Struct), Compare)
	case Map:
		return cmp.Compare(len(a), len(b.(Map)))
	}
	panic(fmt.Sprintf("types: %T is not a value", a))
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// compareFloats puts NaN after all numbers, as Postgres and Java do. cmp.Compare puts it first, and so last in reverse.
func compareFloats(a, b float64) int { return cmp.Compare(-b, -a) }

func compareNumbers(a, b any) int {
	x, aIsInt := Int(a)
	y, bIsInt := Int(b)
	if aIsInt && bIsInt {
		return cmp.Compare(x, y)
	}
	_, aIsFloat := a.(float64)
	_, bIsFloat := b.(float64)
	if aIsFloat || bIsFloat {
		return compareFloats(Float(a), Float(b))
	}
	return exact(a).Compare(exact(b))
}

// Int returns the value of an INTEGER or a BIGINT.
func Int(v any) (n int64, ok bool) {
	switch v := v.(type) {
	case int64:
		return v, true
	case int32:
		return int64(v), true
	}
	return 0, false
}

// Float returns the DOUBLE that is nearest to a number.
func Float(v any) float64 {
	switch v := v.(type) {
	case float64:
		return v
	case Decimal:
		return v.Float()
	}
	n, _ := Int(v)
	return float64(n)
}

// exact returns an integer or a decimal as a decimal.
func exact(v any) Decimal {
	if n, ok := Int(v); ok {
		return DecimalFromInt(n)
	}
	return v.(Decimal)
}
