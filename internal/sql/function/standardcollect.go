package function

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

func defineStandardCollectors(s section) {
	s.add("ARRAY_AGG", "Returns all values, including NULL.",
		aggregate("value T -> ARRAY<T>", func(*Call) (*Aggregator, error) {
			return allValues(func(values []any) (any, error) { return slices.Clone(values), nil }), nil
		}))
	s.addNames("JSONB_AGG JSON_AGG", "Returns all values as a JSON array.", cost{},
		aggregate("value ANY -> JSON", func(c *Call) (*Aggregator, error) {
			t := types.ArrayOf(c.Args[0])
			a := allValues(func(values []any) (any, error) { return types.ToJSON(values, &t) })
			a.Limit = jsonLimit()
			return a, nil
		}))
	s.addNames("JSONB_OBJECT_AGG JSON_OBJECT_AGG", "Returns a JSON object. If a key is repeated, the last value wins.",
		cost{}, aggregate("key ANY, value ANY -> JSON", objectAgg))
	s.add("STRING_AGG", "Joins the values with a delimiter between them.",
		aggregate("value STRING, delimiter STRING -> STRING", stringAgg))

	s.addNames("BOOL_AND EVERY", "Reports whether all values are true.", cost{},
		aggregate("value BOOLEAN -> BOOLEAN", countingTruths(func(n, truths int64) bool { return truths == n })))
	s.add("BOOL_OR", "Reports whether any value is true.",
		aggregate("value BOOLEAN -> BOOLEAN", countingTruths(func(_, truths int64) bool { return truths > 0 })))
	s.add("ANY_VALUE", "Returns one of the values.", aggregate("value T -> T", byOffset(false, false)))

	s.add("MIN", "Returns the lowest value.", aggregate("value T -> T", orderedExtreme(-1)))
	s.add("MAX", "Returns the highest value.", aggregate("value T -> T", orderedExtreme(1)))
}

// orderedExtreme is extreme for any type that has an order, which includes arrays.
func orderedExtreme(sign int) func(*Call) (*Aggregator, error) {
	return func(c *Call) (*Aggregator, error) {
		if c.Result.Has(types.KindMap) || c.Result.Has(types.KindJSON) {
			return nil, sqlstate.UndefinedFunction.Errorf(
				"%s has no order, so %s cannot use it; use one of its values", c.Result, c.Name)
		}

		return extreme(sign)(c)
	}
}

// allValues returns an aggregate whose state is an array of all values.
func allValues(result func(values []any) (any, error)) *Aggregator {
	a := listAggregator(func(list []any, v any) []any { return append(list, v) })
	a.Keeps = func(args []any) int { return types.RowSize(args) }
	return a.finishing(func(state any) (any, error) { return result(asList(state)) })
}

// jsonLimit is the limit of an aggregate that makes at least one JSON value of each row.
func jsonLimit() *ResultLimit {
	return &ResultLimit{
		Weight: func([]any) (weight, least int) { return 1, 1 },
		Max:    schema.MaxJSONValues,
		Err:    fmt.Errorf("%w for JSON: the result would have more than %d values", types.ErrOutOfRange, schema.MaxJSONValues),
	}
}

// stringAgg's state is an array with a delimiter before each value.
func stringAgg(*Call) (*Aggregator, error) {
	a := allValues(func(parts []any) (any, error) { return join("", parts[1:]) })
	a.Add = func(state any, args []any) (any, error) {
		if args[0] == nil {
			return state, nil
		}
		return append(asList(state), args[1], args[0]), nil
	}
	a.Keeps = sizeUnlessNull
	a.Limit = &ResultLimit{Weight: joinedBytes, Max: MaxResultBytes, Err: errTooLarge}

	return a, nil
}

// joinedBytes is the Weight of stringAgg. The first row's delimiter is left out.
func joinedBytes(args []any) (weight, least int) {
	value, ok := args[0].(string)
	if !ok {
		return 0, 0
	}

	delimiter, _ := args[1].(string)
	return len(delimiter) + len(value), len(value)
}

// sizeUnlessNull is the Keeps of an aggregate that keeps its first argument, and skips NULL.
func sizeUnlessNull(args []any) int {
	if args[0] == nil {
		return 0
	}
	return types.Size(args[0])
}

// objectAgg's state is an array with a key before each value.
func objectAgg(c *Call) (*Aggregator, error) {
	if c.Args[0].IsNested() {
		return nil, sqlstate.InvalidParameterValue.Errorf(
			"the key of %s cannot be nested; use one of its values", c.Name)
	}

	t := types.MapOf(types.Of(types.KindString), c.Args[1])
	a := allValues(func(parts []any) (any, error) {
		var members types.Map
		for pair := range slices.Chunk(parts, 2) {
			members = append(members, types.Entry{Key: pair[0], Value: pair[1]})
		}
		return types.ToJSON(members, &t)
	})

	a.Add = func(state any, args []any) (any, error) {
		if args[0] == nil {
			return state, errNotPairs
		}
		return append(asList(state), types.JSONKey(args[0], &c.Args[0]), args[1]), nil
	}
	a.Keeps = func(args []any) int { return types.Size(args[1]) }
	a.Limit = jsonLimit()
	return a, nil
}

func countingTruths(holds func(count, truths int64) bool) func(*Call) (*Aggregator, error) {
	t := integerTotals()
	addNumber := t.add
	t.add = func(state, v any, sign int64) any {
		if v.(bool) {
			return addNumber(state, int64(1), sign)
		}
		return addNumber(state, int64(0), sign)
	}

	return summing(t, func(count int64, sum any) (any, error) { return holds(count, sum.(types.Decimal).Int()), nil })
}
