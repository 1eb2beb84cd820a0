package function_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/types"
)

func TestAPercentileInPlaceAgreesWithTheSortedValues(t *testing.T) {
	_, standard := functionsOf(function.NewLibrary())
	kinds := []types.Kind{types.KindDouble, types.KindDouble, types.KindBigInt, types.KindInt}

	for seed := range uint64(600) {
		r := rand.New(rand.NewPCG(seed, 0))
		name, valueType := "PERCENTILE_DISC", types.Of(kinds[seed%4])
		if seed%4 == 0 {
			name = "PERCENTILE_CONT"
		}

		fraction, descending := float64(r.IntN(21))/20, r.IntN(2) == 0
		f := standard[slices.IndexFunc(standard, func(f *function.Function) bool { return f.Name == name })]
		call, err := f.Resolve([]function.Arg{
			{Type: valueType},
			{Type: types.Of(types.KindDouble), Constant: true, Value: fraction},
			{Type: types.Of(types.KindBoolean), Constant: true, Value: descending},
		})
		if err != nil {
			t.Fatal(err)
		}

		rows := make([][]any, r.IntN(1<<r.IntN(11)))
		for i := range rows {
			rows[i] = []any{anyValue(r, valueType), fraction, descending}
		}

		result := func(a *function.Aggregator) any {
			var state any
			for _, row := range rows {
				state, _ = a.Add(state, row) // collecting cannot fail
			}
			return a.Result(state)
		}

		a, _ := call.Aggregator()
		if got, want := result(a.InPlace), result(a); !types.Equal(got, want) {
			t.Fatalf("seed %d: %s of %d values at %v is %v, want %v", seed, name, len(rows), fraction, got, want)
		}
	}
}
