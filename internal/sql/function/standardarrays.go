package function

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

var errZeroStep = sqlstate.InvalidParameterValue.Errorf("the step is 0")

func defineStandardArrays(s section) {
	s.add("CARDINALITY", "Counts the elements.",
		variant("array ARRAY<T> -> INTEGER", withOne(func(a []any) int32 { return int32(len(a)) }))).inConstantTime()
	s.addNames("ARRAY_LENGTH ARRAY_UPPER", "Counts the elements, and returns NULL for none. The dimension is 1.",
		cost{constant: true},
		variant("array ARRAY<T>, dimension INTEGER? -> INTEGER", body(func(args []any) (any, error) {
			if len(asList(args[0])) == 0 || optional(args, 1, int32(1)) != 1 {
				return nil, nil
			}
			return int32(len(asList(args[0]))), nil
		})))
	s.add("ARRAY_POSITION", "Returns the position of the first element that equals a value, or NULL.",
		variant("array ARRAY<T>, value T -> INTEGER", body(func(args []any) (any, error) {
			if i := indexOf(asList(args[0]), args[1]); i >= 0 {
				return int32(i + 1), nil
			}
			return nil, nil
		})).withNulls()).readOnly()

	s.add("ARRAY_CAT", "Returns the elements of both arrays, as || does.",
		variant("a ARRAY<T>, b ARRAY<T> -> ARRAY<T>", body(func(args []any) (any, error) {
			if args[0] == nil && args[1] == nil {
				return nil, nil
			}
			return append(append([]any{}, asList(args[0])...), asList(args[1])...), nil
		})).withNulls())
	s.add("ARRAY_APPEND", "Adds an element at the end.",
		variant("array ARRAY<T>, value T -> ARRAY<T>", body(func(args []any) (any, error) {
			return slices.Concat(asList(args[0]), args[1:]), nil
		})).withNulls())
	s.add("ARRAY_PREPEND", "Adds an element at the start.",
		variant("value T, array ARRAY<T> -> ARRAY<T>", body(func(args []any) (any, error) {
			return slices.Concat(args[:1], asList(args[1])), nil
		})).withNulls())

	s.add("ARRAY_TO_STRING", "Joins the elements as text. It skips NULL, unless it is given a text for it.",
		variant("array ARRAY<T>, delimiter STRING, null STRING? -> STRING", withCall(arrayToString)).withNulls(),
	).expanding(joinedSize)
	s.add("STRING_TO_ARRAY", "Splits a text at each delimiter, or into characters if that is NULL.",
		variant("text STRING, delimiter STRING, null STRING? -> ARRAY<STRING>", body(stringToArray)).withNulls(),
	).expanding(splitSize)

	s.add("ARRAY_SLICE", "Returns the elements from one position to another, as array[from:to] does.",
		variant("array ARRAY<T>, from BIGINT, to BIGINT? -> ARRAY<T>", body(arraySlice)))
	s.add("ARRAY_POSITIONS", "Returns the positions of all elements that equal a value.",
		variant("array ARRAY<T>, value T -> ARRAY<INTEGER>", body(arrayPositions)).withNulls())
	s.add("ARRAY_REPLACE", "Replaces each element that equals a value.",
		variant("array ARRAY<T>, old T, new T -> ARRAY<T>", withCall(arrayReplace)).withNulls())

	s.add("NUM_NULLS", "Counts the arguments that are NULL.",
		variant("values ANY... -> INTEGER", body(func(args []any) (any, error) {
			return int32(countNulls(args)), nil
		})).withNulls()).inConstantTime()
	s.add("NUM_NONNULLS", "Counts the arguments that are not NULL.",
		variant("values ANY... -> INTEGER", body(func(args []any) (any, error) {
			return int32(len(args) - countNulls(args)), nil
		})).withNulls()).inConstantTime()
}

func defineStandardTableFunctions(s section) {
	s.add("UNNEST", "Returns a row for each element.",
		variant("array ARRAY<T> -> T", withOne(func(a []any) []any { return a }))).inConstantTime()
	s.add("GENERATE_SERIES", "Returns a row for each value from start to end, in steps of 1 unless a step is given.",
		variant("start INTEGER, end INTEGER, step INTEGER? -> INTEGER", withCall(integerSeries[int32])),
		variant("start BIGINT, end BIGINT, step BIGINT? -> BIGINT", withCall(integerSeries[int64])),
		variant("start DATETIME, end DATETIME, step INTERVAL -> DATETIME", onMoments(withCall(timeSeries))))

	s.add("STRING_TO_TABLE", "Returns a row for each element of STRING_TO_ARRAY.",
		variant("text STRING, delimiter STRING, null STRING? -> STRING", body(stringToArray)).withNulls(),
	).expanding(splitSize)

	defineJSONRows(s)
	defineMatchRows(s)
}

func arrayToString(c *Call, args []any) (any, error) {
	if args[0] == nil || args[1] == nil {
		return nil, nil
	}

	texts := make([]any, len(asList(args[0])))
	for i, v := range asList(args[0]) {
		if v == nil {
			texts[i] = optional[any](args, 2, nil)
		} else {
			texts[i] = types.OutputText(v, c.Args[0].Elem)
		}
	}

	return join(args[1].(string), texts)
}

func stringToArray(args []any) (any, error) {
	switch {
	case args[0] == nil:
		return nil, nil
	case args[0] == "":
		return []any{}, nil
	}

	parts := []any{args[0]}
	if args[1] != "" {
		parts = anys(strings.Split(args[0].(string), optional(args, 1, "")))
	}

	for i, part := range parts {
		if len(args) > 2 && part == args[2] {
			parts[i] = nil
		}
	}
	return parts, nil
}

func splitSize(c *Call, args []any) int {
	return asParts(c, []any{optional(args, 0, ""), optional(args, 1, "")})
}

func arraySlice(args []any) (any, error) {
	array := asList(args[0])
	end := min(max(clamped(optional(args, 2, int64(len(array)))), 0), len(array))
	start := min(max(clamped(args[1].(int64))-1, 0), end)

	return append([]any{}, array[start:end]...), nil
}

func arrayPositions(args []any) (any, error) {
	if args[0] == nil {
		return nil, nil
	}

	positions := []any{}
	for i, v := range asList(args[0]) {
		if types.Equal(v, args[1]) {
			positions = append(positions, int32(i+1))
		}
	}
	return positions, nil
}

func arrayReplace(c *Call, args []any) (any, error) {
	if args[0] == nil {
		return nil, nil
	}

	array, replaced := slices.Clone(asList(args[0])), 0
	for i, v := range array {
		if types.Equal(v, args[1]) {
			array[i] = args[2]
			replaced++
		}
	}
	return array, c.holdResult(replaced * types.Size(args[2]))
}

func integerSeries[T int32 | int64](c *Call, args []any) (any, error) {
	step := optional(args, 2, T(1))
	if step == 0 {
		return nil, errZeroStep
	}

	return seriesOf(c, args[0].(T), args[1].(T), step > 0, func(n T) (T, bool) {
		return n + step, n+step > n == (step > 0)
	})
}

func timeSeries(c *Call, args []any) (any, error) {
	step := args[2].(types.Interval)
	direction := step.Compare(types.Interval{})
	if direction == 0 {
		return nil, errZeroStep
	}

	series, err := seriesOf(c, args[0].(moment), args[1].(moment), direction > 0, func(t moment) (moment, bool) {
		next, err := t.Add(step.For(&c.Result), c.Result.Zone())
		return next, err == nil
	})

	values := asList(series)
	for i := 0; i < len(values) && err == nil; i++ {
		values[i], err = values[i].(moment).As(&c.Result)
	}
	return values, err
}

// seriesOf returns the values from start to end. next reports false when the type has no further value.
func seriesOf[T ~int32 | ~int64](c *Call, start, end T, rising bool, next func(T) (T, bool)) (any, error) {
	values := []any{}
	for v, ok := start, true; ok && (v == end || v < end == rising); v, ok = next(v) {
		if len(values) >= maxElements {
			return nil, errTooLarge
		}

		c.hold(2 * partBytes)
		values = append(values, v)
	}

	return values, c.meter.Work(len(values))
}
