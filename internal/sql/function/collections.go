package function

import (
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// maxElements limits an array that a function builds from smaller arguments.
const maxElements = MaxResultBytes / 32

func defineCollections(s section) {
	const twoArrays = "a ARRAY<T>, b ARRAY<T> -> ARRAY<T>"
	s.add("ARRAY_LENGTH", "Counts the elements.",
		variant("array ARRAY<ANY> -> INTEGER", withOne(func(a []any) int32 { return int32(len(a)) }))).inConstantTime()
	s.add("ARRAY_CONTAINS", "Reports whether an array has a value.", variant("array ARRAY<T>, value T -> BOOLEAN",
		body(func(args []any) (any, error) { return indexOf(asList(args[0]), args[1]) >= 0, nil })).withNulls()).readOnly()
	s.add("ARRAY_CONCAT", "Returns the elements of both arrays. It skips an array that is NULL.",
		variant(twoArrays, body(func(args []any) (any, error) {
			if args[0] == nil && args[1] == nil {
				return nil, nil
			}
			if len(asList(args[0]))+len(asList(args[1])) > maxElements {
				return nil, errTooLarge
			}
			return slices.Concat(asList(args[0]), asList(args[1])), nil
		})).withNulls())
	s.add("ARRAY_DISTINCT", "Keeps the first of equal elements.", variant("array ARRAY<T> -> ARRAY<T>", withOne(distinct)))
	s.add("ARRAY_UNION", "Returns the different elements that are in either array.",
		variant(twoArrays, withTwo(func(a, b []any) []any { return distinct(slices.Concat(a, b)) })))
	s.add("ARRAY_INTERSECT", "Returns the different elements that are in both arrays.",
		variant(twoArrays, withTwo(func(a, b []any) []any { return slices.DeleteFunc(distinct(a), setOf(b).lacks) })))
	s.add("ARRAY_EXCEPT", "Returns the different elements of a that are not in b.",
		variant(twoArrays, withTwo(func(a, b []any) []any { return slices.DeleteFunc(distinct(a), setOf(b).has) })))
	s.add("ARRAY_REMOVE", "Removes all elements that equal a value, which may be NULL.",
		variant("array ARRAY<T>, value T -> ARRAY<T>", body(func(args []any) (any, error) {
			if args[0] == nil {
				return nil, nil
			}
			return slices.DeleteFunc(slices.Clone(args[0].([]any)), func(v any) bool { return types.Equal(v, args[1]) }), nil
		})).withNulls())
	s.add("ARRAY_MIN", "Returns the lowest element that is not NULL.",
		variant("array ARRAY<ORDERED> -> ORDERED", withOne(func(a []any) any { return extremeOf(a, -1) }))).readOnly()
	s.add("ARRAY_MAX", "Returns the highest element that is not NULL.",
		variant("array ARRAY<ORDERED> -> ORDERED", withOne(func(a []any) any { return extremeOf(a, 1) }))).readOnly()
	s.add("ARRAY_SORT", "Sorts the elements in the direction 'ASC', which is the default, or 'DESC'. NULL comes last.",
		variant("array ARRAY<ORDERED>, direction STRING? -> ARRAY<ORDERED>", body(arraySort)))
	s.add("ARRAY_JOIN", "Joins the elements as text, with a comma or another delimiter between them.",
		variant("array ARRAY<ORDERED>, delimiter STRING? -> STRING", arrayJoin).withNulls()).expanding(joinedSize)
	s.add("SLICE", "Returns the elements from one position to another. Both are included, the first is 1, and NULL means the end.",
		variant("array ARRAY<T>, from INTEGER, to INTEGER -> ARRAY<T>", body(func(args []any) (any, error) {
			a := asList(args[0])
			if from, to := int(optional(args, 1, int32(1)))-1, int(optional(args, 2, int32(len(a)))); args[0] != nil && from >= 0 && from <= to && to <= len(a) {
				return a[from:to:to], nil
			}
			return nil, nil
		})).withNulls()).inConstantTime()
	s.add("GENERATE_SERIES", "Returns the numbers from start to end, both included, in steps of 1 or -1 unless a step is given.",
		variant("start INTEGER, end INTEGER, step INTEGER? -> ARRAY<INTEGER>", withCall(series[int32])),
		variant("start BIGINT, end BIGINT, step INTEGER? -> ARRAY<BIGINT>", withCall(series[int64])))
	defineMaps(s)
}

func defineMaps(s section) {
	s.add("AS_MAP", "Pairs each key with the value at its position.",
		variant("keys ARRAY<STRING>, values ARRAY<V> -> MAP<STRING, V>", withTwo(func(keys, values []any) types.Map {
			m := make(types.Map, len(keys))
			for i, key := range keys {
				m[i] = types.Entry{Key: key, Value: optional[any](values, i, nil)}
			}
			return m.Distinct()
		})))
	s.add("MAP_KEYS", "Returns the keys.", variant("map MAP<K, V> -> ARRAY<K>", withOne(func(m types.Map) []any {
		return mapEntries(m, func(e types.Entry) any { return e.Key })
	})))
	s.add("MAP_VALUES", "Returns the values.", variant("map MAP<K, V> -> ARRAY<V>", withOne(func(m types.Map) []any {
		return mapEntries(m, func(e types.Entry) any { return e.Value })
	})))
	s.add("MAP_UNION", "Returns the entries of both maps. If both have a key, the value of b wins. It skips a map that is NULL.",
		variant("a MAP<K, V>, b MAP<K, V> -> MAP<K, V>", body(func(args []any) (any, error) {
			if args[0] == nil && args[1] == nil {
				return nil, nil
			}
			return slices.Concat(optional(args, 0, types.Map{}), optional(args, 1, types.Map{})).Distinct(), nil
		})).withNulls())
	s.add("ENTRIES", "Returns the entries as structs with the fields K and V, sorted by key on request.",
		variant("map MAP<K, V>, sorted BOOLEAN -> ARRAY<STRUCT>", withTwo(func(m types.Map, sorted bool) []any {
			entries := mapEntries(m, func(e types.Entry) any { return types.Struct{e.Key, e.Value} })
			if sorted {
				slices.SortFunc(entries, types.Compare)
			}
			return entries
		})).returning(func(args []types.Type) types.Type {
			return types.ArrayOf(types.StructOf(types.Field{Name: "K", Type: *args[0].Key}, types.Field{Name: "V", Type: *args[0].Elem}))
		}))
}

func defineLambdas(s section) {
	s.add("TRANSFORM", "Replaces each element of an array, or each key and value of a map.",
		variant("array ARRAY<T>, f (T) => U -> ARRAY<U>", body(func(args []any) (any, error) {
			out, size := slices.Clone(args[0].([]any)), 0
			for i, v := range out {
				out[i] = args[1].(Lambda)(v, nil, nil)
				if size += types.Size(out[i]); size > MaxResultBytes {
					return nil, errTooLarge
				}
			}
			return out, nil
		})),
		variant("map MAP<K, V>, key (K, V) => T, value (K, V) => U -> MAP<T, U>", body(func(args []any) (any, error) {
			out, size := slices.Clone(args[0].(types.Map)), 0
			for i, e := range out {
				out[i] = types.Entry{Key: args[1].(Lambda)(e.Key, e.Value, nil), Value: args[2].(Lambda)(e.Key, e.Value, nil)}
				if size += types.Size(out[i].Key) + types.Size(out[i].Value); size > MaxResultBytes {
					return nil, errTooLarge
				}
			}
			if len(out.Distinct()) < len(out) {
				return nil, errors.New("two entries have got the same key")
			}
			return out, nil
		})))
	s.add("FILTER", "Keeps the elements or entries for which a condition is true.",
		variant("array ARRAY<T>, keep (T) => BOOLEAN -> ARRAY<T>", withTwo(func(a []any, keep Lambda) []any {
			return slices.DeleteFunc(slices.Clone(a), func(v any) bool { return keep(v, nil, nil) != true })
		})),
		variant("map MAP<K, V>, keep (K, V) => BOOLEAN -> MAP<K, V>", withTwo(func(m types.Map, keep Lambda) types.Map {
			return slices.DeleteFunc(slices.Clone(m), func(e types.Entry) bool { return keep(e.Key, e.Value, nil) != true })
		})))
	s.add("REDUCE", "Folds the elements or entries into a state. It returns the initial state for a collection that is NULL.",
		variant("array ARRAY<T>, state U, f (U, T) => U -> U", body(reduce)).withNulls(),
		variant("map MAP<K, V>, state U, f (U, K, V) => U -> U", body(reduce)).withNulls()).readOnly()
}

func defineTableFunctions(s section) {
	s.add("EXPLODE", "Returns a row for each element.",
		variant("array ARRAY<T> -> T", withOne(func(a []any) []any { return a }))).inConstantTime()
	s.add("CUBE_EXPLODE", "Returns a row for each way to replace some elements with NULL.",
		variant("array ARRAY<T> -> ARRAY<T>", withCall(cube)))
}

func defineNulls(s section) {
	coalesce := body(func(args []any) (any, error) {
		if i := slices.IndexFunc(args, func(v any) bool { return v != nil }); i >= 0 {
			return args[i], nil
		}
		return nil, nil
	})
	s.add("COALESCE", "Returns the first argument that is not NULL.",
		variant("first T, rest T... -> T", coalesce).withNulls()).inConstantTime()
	s.add("IFNULL", "Returns the value, or the replacement if it is NULL.",
		variant("value T, replacement T? -> T", coalesce).withNulls()).inConstantTime()
	s.add("NULLIF", "Returns NULL if the arguments are equal, and otherwise the first.", variant("a T, b T -> T", body(func(args []any) (any, error) {
		if types.Equal(args[0], args[1]) {
			return nil, nil
		}
		return args[0], nil
	})).withNulls())
	s.add("AS_VALUE", "Copies a key column into the value of the result.", variant("key T -> T", coalesce)).inConstantTime()
}

// set holds encoded values.
type set map[string]bool

func setOf(values []any) set {
	s := make(set, len(values))
	for _, v := range values {
		s[string(types.AppendValue(nil, v))] = true
	}
	return s
}

func (s set) has(v any) bool { return s[string(types.AppendValue(nil, v))] }

func (s set) lacks(v any) bool { return !s.has(v) }

func distinct(values []any) []any {
	seen := set{}
	return slices.DeleteFunc(slices.Clone(values), func(v any) bool {
		known := len(seen)
		seen[string(types.AppendValue(nil, v))] = true
		return len(seen) == known
	})
}

func mapEntries(m types.Map, f func(types.Entry) any) []any {
	out := make([]any, len(m))
	for i, e := range m {
		out[i] = f(e)
	}
	return out
}

func arraySort(args []any) (any, error) {
	sorted := slices.Clone(args[0].([]any))
	slices.SortStableFunc(sorted, types.Compare)
	switch strings.ToUpper(optional(args, 1, "ASC")) {
	case "ASC", "ASCENDING":
	case "DESC", "DESCENDING":
		slices.Reverse(sorted[:indexOf(append(sorted, nil), nil)])
	default:
		return nil, errors.New("the direction must be ASC or DESC")
	}
	return sorted, nil
}

func joinedSize(c *Call, args []any) int {
	delimiters := len(asList(args[0])) * len(optional(args, 1, ""))
	return asText(c, args) + min(delimiters, MaxResultBytes)
}

func arrayJoin(c *Call) Body {
	return func(args []any) (any, error) {
		if args[0] == nil {
			return nil, nil
		}
		texts := slices.Clone(args[0].([]any))
		for i, v := range texts {
			texts[i] = types.Text(v, *c.Args[0].Elem)
		}
		if len(args) == 1 {
			return join(",", texts)
		}
		return join(optional(args, 1, ""), texts)
	}
}

func series[T int32 | int64](c *Call, args []any) (any, error) {
	start, end := args[0].(T), args[1].(T)
	step, distance := int64(1), uint64(end)-uint64(start)
	if end < start {
		step, distance = -1, -distance
	}
	given := int64(optional(args, 2, int32(step)))
	if given == 0 || distance > 0 && given*step < 0 {
		return nil, errors.New("the step does not lead from the start to the end")
	}
	steps := distance / uint64(max(given, -given))
	if steps >= maxElements {
		return nil, errTooLarge
	}

	c.hold(partBytes * int(steps+1))
	if err := c.meter.Work(int(steps)); err != nil {
		return nil, err
	}

	out := make([]any, steps+1)
	for i := range out {
		out[i] = start + T(int64(i)*given)
	}
	return out, nil
}

func reduce(args []any) (any, error) {
	state, f := args[1], args[2].(Lambda)
	if state == nil {
		return nil, nil
	}
	entries, _ := args[0].(types.Map)
	for _, e := range entries {
		state = f(state, e.Key, e.Value)
	}
	for _, v := range asList(args[0]) {
		state = f(state, v, nil)
	}
	return state, nil
}

func cube(c *Call, args []any) (any, error) {
	values := args[0].([]any)
	rows := []any{make([]any, len(values))}
	for i, v := range slices.Backward(values) {
		if v == nil {
			continue
		}
		if 2*len(rows)*len(values) > maxElements {
			return nil, errTooLarge
		}

		c.hold(len(rows) * partBytes * (len(values) + 1))
		for _, row := range rows {
			with := slices.Clone(row.([]any))
			with[i] = v
			rows = append(rows, with)
		}
	}
	return rows, nil
}
