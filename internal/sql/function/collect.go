package function

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// Limits on the aggregates that keep values.
const (
	DefaultCollectLimit = 1000    // values in COLLECT_LIST, COLLECT_SET and HISTOGRAM
	MaxKept             = 100_000 // the n of TOPK and its relatives
)

func defineCollectors(s section) {
	s.add("COLLECT_LIST", "Returns the values in the order of their arrival, including NULL. ksqlDB's dialect keeps the "+
		"first 1,000, or as many as ksql.functions.collect_list.limit says, and warns of others.",
		aggregate("value T -> ARRAY<T>", collectList))
	s.add("COLLECT_SET", "Returns the different values in the order of their arrival, including NULL. ksqlDB's dialect "+
		"keeps the first 1,000, or as many as ksql.functions.collect_set.limit says, and warns of others.",
		aggregate("value T -> ARRAY<T>", collectSet))
	s.add("HISTOGRAM", "Counts how often each value occurs. ksqlDB's dialect keeps the first 1,000 different "+
		"values, and warns of others.",
		aggregate("value STRING -> MAP<STRING, BIGINT>", histogram))
	s.add("ATTR", "Returns the value if all rows have the same one, and otherwise NULL.", aggregate("value T -> T", attr))
	s.add("TOPK", "Returns the k highest values, from the highest down. With other columns, it returns structs with the value in "+
		"`sort_col` and the others in `col0`, `col1` and so on.",
		aggregate("value ORDERED, others ANY..., k const INTEGER -> ARRAY<ORDERED>", topK(false)).returning(topKType))
	s.add("TOPKDISTINCT", "Returns the k highest different values, from the highest down.",
		aggregate("value ORDERED, k const INTEGER -> ARRAY<ORDERED>", topK(true)))
	for name, which := range map[string]string{"EARLIEST_BY_OFFSET": "first", "LATEST_BY_OFFSET": "last"} {
		s.add(name, "Returns the value that arrived "+which+", or the "+which+" n. It skips NULL unless ignore_nulls is FALSE.",
			aggregate("value T, ignore_nulls const BOOLEAN? -> T", byOffset(which == "last", false)),
			aggregate("value T, n const INTEGER, ignore_nulls const BOOLEAN? -> ARRAY<T>", byOffset(which == "last", true)))
	}
}

// listAggregator returns an aggregator whose state is its result, an array. Merging adds the elements of the later one.
func listAggregator(add func(list []any, v any) []any) *Aggregator {
	return &Aggregator{
		Grows: true,
		Add:   func(state any, args []any) (any, error) { return add(asList(state), args[0]), nil },
		Merge: func(a, b any) (any, error) {
			list := asList(a)
			for _, v := range asList(b) {
				list = add(list, v)
			}
			return list, nil
		},
		Result: func(state any) any { return append([]any{}, asList(state)...) },
	}
}

func asList(state any) []any {
	list, _ := state.([]any)
	return list
}

func indexOf(list []any, v any) int {
	return slices.IndexFunc(list, func(other any) bool { return types.Equal(other, v) })
}

// collectLimit returns the limit of COLLECT_LIST or COLLECT_SET, and the function that reports a value beyond it.
func (c *Call) collectLimit() (limit int, onDrop func()) {
	limit = cmp.Or(c.Limit, DefaultCollectLimit)
	return limit, c.dropReporter(limit, "raise ksql.functions."+strings.ToLower(c.Name)+".limit, and start the query anew")
}

func collectList(c *Call) (*Aggregator, error) {
	a := listOfValues().limited(c.collectLimit())
	if c.Limit == math.MaxInt {
		a.Keeps = func(args []any) int { return types.Size(args[0]) }
	}
	a.Merge = func(state, later any) (any, error) {
		for _, v := range asList(later) {
			state, _ = a.Add(state, []any{v}) // it cannot fail
		}
		return state, nil
	}
	return a, nil
}

func collectSet(c *Call) (*Aggregator, error) {
	limit, onDrop := c.collectLimit()
	return listAggregator(func(list []any, v any) []any {
		switch {
		case indexOf(list, v) >= 0:
		case len(list) >= limit:
			onDrop()
		default:
			list = append(list, v)
		}
		return list
	}), nil
}

// kept returns an argument that says how many values to keep.
func (c *Call) kept(i int) (int, error) {
	n, _ := types.Int(c.given[i].Value)
	if n < 1 || n > MaxKept {
		return 0, fmt.Errorf("%s can keep from 1 to %d values", c.Name, MaxKept)
	}
	return int(n), nil
}

func topKType(args []types.Type) types.Type {
	if len(args) == 2 {
		return types.ArrayOf(args[0])
	}
	fields := []types.Field{{Name: "sort_col", Type: args[0]}}
	for i, t := range args[1 : len(args)-1] {
		fields = append(fields, types.Field{Name: fmt.Sprint("col", i), Type: t})
	}
	return types.ArrayOf(types.StructOf(fields...))
}

func topK(distinct bool) func(*Call) (*Aggregator, error) {
	key := func(v any) any {
		if s, ok := v.(types.Struct); ok {
			return s[0]
		}
		return v
	}
	return func(c *Call) (*Aggregator, error) {
		k, err := c.kept(len(c.Args) - 1)
		a := listAggregator(func(list []any, v any) []any {
			i := len(list)
			for i > 0 && types.Compare(key(list[i-1]), key(v)) < 0 {
				i--
			}
			if key(v) == nil || i == k || distinct && i > 0 && types.Equal(list[i-1], v) {
				return list
			}
			return slices.Insert(list[:min(len(list), k-1)], i, v)
		})
		if add := a.Add; len(c.Args) > 2 {
			a.Add = func(state any, args []any) (any, error) {
				return add(state, []any{types.Struct(slices.Clone(args[:len(args)-1]))})
			}
		}
		return a, err
	}
}

// byOffset's state is an array of the values that it keeps.
func byOffset(latest, several bool) func(*Call) (*Aggregator, error) {
	return func(c *Call) (_ *Aggregator, err error) {
		n := 1
		if several {
			n, err = c.kept(1)
		}
		last := len(c.given) - 1
		keepNulls := last > 0 && c.given[last].Value == false
		a := listAggregator(func(list []any, v any) []any {
			switch {
			case v == nil && !keepNulls, len(list) == n && !latest:
				return list
			case len(list) == n:
				list = slices.Delete(list, 0, 1)
			}
			return append(list, v)
		})
		if !several {
			a.Result = func(state any) any { return optional[any](asList(state), 0, nil) }
		}
		return a, err
	}
}

// counter returns an aggregator whose state maps up to limit values to their counts.
func counter(c *Call, limit int, result func(types.Map) any) *Aggregator {
	onDrop := c.dropReporter(limit, "add the value to GROUP BY, and use COUNT")

	a := countsOfValues(result).limited(limit, onDrop)
	a.Merge = func(state, later any) (any, error) {
		counts := asMap(state)
		for _, e := range asMap(later) {
			var isKept bool
			if counts, isKept = changeCount(counts, e.Key, e.Value.(int64), len(counts) < limit); !isKept {
				onDrop()
			}
		}
		return counts, nil
	}
	return a
}

func histogram(c *Call) (*Aggregator, error) {
	return counter(c, cmp.Or(c.Limit, DefaultCollectLimit), func(counts types.Map) any { return append(types.Map{}, counts...) }), nil
}

func attr(c *Call) (*Aggregator, error) {
	return counter(c, MaxKept, func(counts types.Map) any {
		if len(counts) != 1 {
			return nil
		}
		return counts[0].Key
	}), nil
}
