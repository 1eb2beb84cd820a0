package function_test

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/types"
)

// anyValue returns an ordinary value, NULL, or one that a careless sum would never recover from.
func anyValue(r *rand.Rand, t types.Type) any {
	if r.IntN(8) == 0 {
		return nil
	}

	n := r.Int64N(2000) - 1000
	isOdd := r.IntN(5) == 0
	if isOdd {
		n = []int64{math.MaxInt64, math.MinInt64, math.MaxInt32, r.Int64()}[r.IntN(4)]
	}

	switch t.Kind {
	case types.KindDouble:
		odd := []float64{
			math.NaN(), math.Inf(1), math.Inf(-1), math.MaxFloat64, -math.MaxFloat64, math.SmallestNonzeroFloat64,
			1.8e19, 4001234567890, 1e-300, math.Float64frombits(r.Uint64()),
		}
		if isOdd {
			return odd[r.IntN(len(odd))]
		}
		return float64(n) / 100
	case types.KindInt:
		return int32(n)
	case types.KindBigInt:
		return n
	case types.KindDecimal:
		if t.IsUnconstrained() {
			return types.NewDecimal(n, r.IntN(30)).Trimmed()
		}
		return types.NewDecimal(n%10_000, t.Scale)
	case types.KindInterval:
		return types.Interval{Months: int32(n), Days: int32(n >> 3), Micros: n}
	case types.KindBoolean:
		return n%7 != 0
	case types.KindArray:
		return []any{anyValue(r, *t.Elem), anyValue(r, *t.Elem)}
	}
	return fmt.Sprint(n % 5)
}

// callsThatRemove returns each way to call an aggregate that can take a row back.
func callsThatRemove() (calls []*function.Call) {
	all := []types.Type{types.DecimalOf(4, 2), types.Numeric()}
	for _, kind := range []types.Kind{
		types.KindDouble, types.KindInt, types.KindBigInt, types.KindInterval, types.KindBoolean, types.KindString,
	} {
		all = append(all, types.Of(kind), types.ArrayOf(types.Of(kind)))
	}

	ksql, standard := functionsOf(function.NewLibrary())
	for _, f := range slices.Concat(ksql, standard) {
		for _, t := range all {
			for _, args := range [][]function.Arg{{{Type: t}}, {{Type: t}, {Type: t}}} {
				if f.Kind != function.KindAggregate {
					continue
				}
				if call, err := f.Resolve(args); err == nil && forTables(call).Remove != nil {
					calls = append(calls, call)
				}
			}
		}
	}
	return calls
}

func forTables(call *function.Call) *function.Aggregator {
	a, _ := call.Aggregator()
	if a.Exact != nil {
		return a.Exact
	}
	return a
}

// resultOf returns the result of a state. It sorts a list, whose order is that of arrival.
func resultOf(a *function.Aggregator, state any) any {
	if a.Check != nil && a.Check(state) != nil {
		return nil
	}

	result := a.Result(state)
	if list, isList := result.([]any); isList {
		return slices.SortedFunc(slices.Values(list), types.Compare)
	}
	return result
}

// playHistory inserts, updates and deletes rows, and calls check after each change.
func playHistory(t *testing.T, seed uint64, call *function.Call, check func(state any, present [][]any)) {
	r, a := rand.New(rand.NewPCG(seed, 0)), forTables(call)
	table := make([][]any, 2+r.IntN(7))

	var state any
	for range 60 {
		key := r.IntN(len(table))
		if table[key] != nil {
			state = fold(t, a.Remove, state, table[key:key+1])
			table[key] = nil
		}
		if r.IntN(3) > 0 {
			for _, arg := range call.Args {
				table[key] = append(table[key], anyValue(r, arg))
			}
			state = fold(t, a.Add, state, table[key:key+1])
		}

		check(state, slices.DeleteFunc(slices.Clone(table), func(row []any) bool { return row == nil }))
	}
}

func TestAResultDependsOnlyOnThePresentRows(t *testing.T) {
	calls := callsThatRemove()
	if len(calls) < 100 {
		t.Fatalf("only %d calls can take a row back", len(calls))
	}

	for _, call := range calls {
		a := forTables(call)
		for seed := range uint64(10) {
			playHistory(t, seed, call, func(state any, present [][]any) {
				if got, want := resultOf(a, state), resultOf(a, fold(t, a.Add, nil, present)); !types.Equal(got, want) {
					t.Fatalf("seed %d: %s%v of %v is %v instead of %v", seed, call.Name, call.Args, present, got, want)
				}
			})
		}
	}
}

func TestExactFormsAgreeWithThoseOfPullQueries(t *testing.T) {
	for _, call := range callsThatRemove() {
		a, _ := call.Aggregator()
		if a.Exact == nil {
			continue
		}

		for seed := range uint64(5) {
			playHistory(t, seed, call, func(state any, present [][]any) {
				got, want := resultOf(a.Exact, state), resultOf(a, fold(t, a.Add, nil, present))
				x, isDouble := got.(float64)
				y, _ := want.(float64)
				isClose := isDouble && want != nil && math.Abs(x-y) <= 1e-9*max(1, math.Abs(x))
				if isOrdinary(present) && !isClose && !types.Equal(got, want) {
					t.Fatalf("seed %d: %s%v of %v is %v instead of %v", seed, call.Name, call.Args, present, got, want)
				}
			})
		}
	}
}

// isOrdinary reports whether plain floating point is good enough for some rows.
func isOrdinary(rows [][]any) bool {
	var isOdd func(v any) bool
	isOdd = func(v any) bool {
		f, _ := v.(float64)
		list, _ := v.([]any)
		return f != 0 && !(math.Abs(f) > 1e-3 && math.Abs(f) < 1e3) || slices.ContainsFunc(list, isOdd)
	}
	return !slices.ContainsFunc(rows, func(row []any) bool { return isOdd(row) })
}

func TestASumOfDoublesIsRoundedOnce(t *testing.T) {
	call, err := function.NewLibrary().Lookup("SUM").Resolve([]function.Arg{{Type: types.Of(types.KindDouble)}})
	if err != nil {
		t.Fatal(err)
	}

	for seed := range uint64(100) {
		playHistory(t, seed, call, func(state any, present [][]any) {
			finite, others := new(big.Rat), 0.0
			for _, row := range present {
				f, _ := row[0].(float64)
				if exact := new(big.Rat).SetFloat64(f); exact != nil {
					finite.Add(finite, exact)
				} else {
					others += f
				}
			}

			want, _ := finite.Float64()
			if others != 0 {
				want = others
			}
			if got := forTables(call).Result(state); !types.Equal(got, want) {
				t.Fatalf("seed %d: the sum of %v is %v instead of %v", seed, present, got, want)
			}
		})
	}
}

func TestACollectionIsCompleteOrReportsIt(t *testing.T) {
	for _, name := range []string{"COLLECT_LIST", "HISTOGRAM"} {
		for _, rows := range []int{1100, 5000} { // within the reserve, and beyond it
			call, err := function.NewLibrary().Lookup(name).Resolve([]function.Arg{{Type: types.Of(types.KindString)}})
			if err != nil {
				t.Fatal(err)
			}

			var state any
			var hasReported bool
			call.OnWarning = func(error) { hasReported = true }
			a := forTables(call)
			change := func(step func(any, []any) (any, error), row, present int) {
				hasReported = false
				state, _ = step(state, []any{fmt.Sprint(row)})

				list, _ := a.Result(state).([]any)
				counts, _ := a.Result(state).(types.Map)
				shown := len(list) + len(counts)
				if hasReported != (shown < present) || shown > 1000 || rows == 1100 && shown != min(present, 1000) {
					t.Fatalf("%s shows %d of %d values; reported: %t", name, shown, present, hasReported)
				}
			}

			for row := range rows {
				change(a.Add, row, row+1)
			}
			for row := range rows {
				change(a.Remove, row, rows-row-1)
			}
		}
	}
}
