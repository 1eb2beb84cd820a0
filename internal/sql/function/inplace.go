package function

import "github.com/klamm/klamm/internal/sql/types"

// inPlace returns an aggregator whose state is a pointer to a T. It skips a row that has NULL as an argument.
func inPlace[T any](add func(state *T, args []any), merge func(a, b *T), result func(state *T) any) *Aggregator {
	return &Aggregator{
		Add: func(state any, args []any) (any, error) {
			for _, arg := range args {
				if arg == nil {
					return state, nil
				}
			}

			if state == nil {
				state = new(T)
			}
			add(state.(*T), args)
			return state, nil
		},
		Merge: func(a, b any) (any, error) {
			merge(a.(*T), b.(*T))
			return a, nil
		},
		Result: func(state any) any {
			if state == nil {
				return result(new(T))
			}
			return result(state.(*T))
		},
	}
}

func addInPlace[T int32 | int64 | float64](a, b *T) { *a += *b }

func valueAt[T any](state *T) any { return *state }

func countInPlace() *Aggregator {
	return inPlace(func(n *int64, _ []any) { *n++ }, addInPlace, valueAt)
}

// sumInPlace returns nil for the types that have no such form.
func sumInPlace(c *Call) *Aggregator {
	switch c.Args[0].Kind {
	case types.KindInt:
		return integerSum[int32](c)
	case types.KindBigInt:
		return integerSum[int64](c)
	case types.KindDouble:
		return inPlace(func(sum *float64, args []any) { *sum += args[0].(float64) }, addInPlace, valueAt)
	}
	return nil
}

func integerSum[T int32 | int64](c *Call) *Aggregator {
	add := func(sum *T, args []any) { *sum = addIntegers(c, *sum, args[0].(T)) }
	merge := func(a, b *T) { *a = addIntegers(c, *a, *b) }

	return inPlace(add, merge, valueAt)
}

func momentsInPlace(result func(*sums) any) *Aggregator {
	add := func(s *sums, args []any) { s.add(&sums{n: 1, x: args[0].(float64), y: optional(args, 1, 0.0)}) }
	return inPlace(add, (*sums).add, result)
}

// meanOf is moments for AVG, which needs no products in place.
func meanOf(c *Call) (*Aggregator, error) {
	a, err := moments(1, mean)(c)
	a.InPlace = doubleSumInPlace(mean)
	a.Exact = exactMoments(sumX, mean)
	return a, err
}

// doubleSumInPlace is for a result that needs only the count and the sum of some doubles.
func doubleSumInPlace(result func(*sums) any) *Aggregator {
	type total struct{ n, x float64 }

	var read sums // as the argument of a function value, a local one would be allocated for each result
	a := inPlace(nil, func(a, b *total) { a.n, a.x = a.n+b.n, a.x+b.x }, func(t *total) any {
		read.n, read.x = t.n, t.x
		return result(&read)
	})

	// This is the most frequent step of all aggregates, and so saves the call that inPlace would make.
	a.Add = func(state any, args []any) (any, error) {
		x, isPresent := args[0].(float64)
		if !isPresent {
			return state, nil
		}

		t, _ := state.(*total)
		if t == nil {
			t = new(total)
		}
		t.n, t.x = t.n+1, t.x+x
		return t, nil
	}
	return a
}
