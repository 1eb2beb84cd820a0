package function

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// maxReserveBytes limits the state of a collection that has more values than its result may show. Each change of a group
// writes its whole state, and one that the changelog refuses would cost the other aggregates their row too.
const maxReserveBytes = 128 << 10

// collection describes the values that an aggregate keeps. The zero state is nil.
type collection struct {
	// add returns false if the value is new and may not be kept, and remove if it is not there.
	add    func(values, v any, hasRoom bool) (any, bool)
	remove func(values, v any) (any, bool)
	length func(values any) int
	// result shows the first values.
	result func(values any, count int) any
}

// limited returns an aggregate whose state is up to limit values. It drops the others.
func (c collection) limited(limit int, onDrop func()) *Aggregator {
	return &Aggregator{
		Grows: true,
		Add: func(state any, args []any) (any, error) {
			state, isKept := c.add(state, args[0], c.length(state) < limit)
			if !isKept {
				onDrop()
			}
			return state, nil
		},
		Remove: func(state any, args []any) (any, error) {
			state, _ = c.remove(state, args[0])
			return state, nil
		},
		Result: func(state any) any { return c.result(state, c.length(state)) },
		Exact:  c.withReserve(limit, onDrop),
	}
}

// withReserve returns an aggregate that keeps values beyond its limit, to take the places of those that are taken back. Its
// state is the values and the number of rows that are missing from them. The values are always those of present rows, so
// they are complete whenever that number is 0.
func (c collection) withReserve(limit int, onDrop func()) *Aggregator {
	load := func(state any) (values any, missing int64) {
		return optional[any](asList(state), 0, nil), optional(asList(state), 1, int64(0))
	}

	return &Aggregator{
		Grows: true,
		Add: func(state any, args []any) (any, error) {
			values, missing := load(state)
			hasRoom := c.length(values) < limit || types.Size(values)+types.Size(args[0]) < maxReserveBytes

			values, isKept := c.add(values, args[0], hasRoom)
			if !isKept {
				missing++
			}
			if missing > 0 || c.length(values) > limit {
				onDrop()
			}
			return []any{values, missing}, nil
		},
		Remove: func(state any, args []any) (any, error) {
			values, missing := load(state)

			values, wasKept := c.remove(values, args[0])
			if !wasKept {
				missing--
			}
			if missing > 0 || c.length(values) > limit {
				onDrop()
			}
			return []any{values, missing}, nil
		},
		Result: func(state any) any {
			values, _ := load(state)
			return c.result(values, min(c.length(values), limit))
		},
	}
}

// listOfValues keeps an array in the order of arrival.
func listOfValues() collection {
	return collection{
		add: func(values, v any, hasRoom bool) (any, bool) {
			if !hasRoom {
				return values, false
			}
			return append(asList(values), v), true
		},
		remove: func(values, v any) (any, bool) {
			for i, other := range slices.Backward(asList(values)) {
				if types.Equal(other, v) {
					return slices.Delete(asList(values), i, i+1), true
				}
			}
			return values, false
		},
		length: func(values any) int { return len(asList(values)) },
		result: func(values any, count int) any { return append([]any{}, asList(values)[:count]...) },
	}
}

// countsOfValues keeps a map from the values to their counts.
func countsOfValues(result func(types.Map) any) collection {
	return collection{
		add:    func(values, v any, hasRoom bool) (any, bool) { return changeCount(asMap(values), v, 1, hasRoom) },
		remove: func(values, v any) (any, bool) { return changeCount(asMap(values), v, -1, false) },
		length: func(values any) int { return len(asMap(values)) },
		result: func(values any, count int) any { return result(asMap(values)[:count]) },
	}
}

func asMap(state any) types.Map {
	counts, _ := state.(types.Map)
	return counts
}

// changeCount returns false if the value is new and there is no room for it.
func changeCount(counts types.Map, v any, by int64, hasRoom bool) (types.Map, bool) {
	i := slices.IndexFunc(counts, func(e types.Entry) bool { return types.Equal(e.Key, v) })
	switch {
	case i >= 0 && counts[i].Value.(int64)+by == 0:
		counts = slices.Delete(counts, i, i+1)
	case i >= 0:
		counts[i].Value = counts[i].Value.(int64) + by
	case hasRoom:
		counts = append(counts, types.Entry{Key: v, Value: by})
	default:
		return counts, false
	}
	return counts, true
}

// dropReporter returns the function that tells OnWarning about a result that lacks a value.
func (c *Call) dropReporter(limit int, remedy string) func() {
	err := fmt.Errorf("%s leaves out values, because a group has had more than its limit of %d; %s", c.Name, limit, remedy)
	return func() {
		if c.OnWarning != nil {
			c.OnWarning(err)
		}
	}
}
