package sql_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/types"
)

// BenchmarkJSON reads some of the members of flat records, as the scan of a pull query does.
func BenchmarkJSON(b *testing.B) {
	rng := rand.New(rand.NewPCG(1, 1))
	records := make([][]byte, 20_000)
	for i := range records {
		const layout = `{"id":%d,"customer":"customer-%d","region":"region-%d","status":%q,"quantity":%d,"price":%v,` +
			`"express":%t,"placed":%d}`

		status := []string{"open", "paid", "shipped", "returned"}[rng.IntN(4)]
		records[i] = fmt.Appendf(nil, layout, 1_000_000+i, rng.IntN(100_000), rng.IntN(50), status, 1+rng.IntN(20),
			float64(rng.IntN(1_000_000))/100, rng.IntN(10) == 0, 1_700_000_000_000+i)
	}

	long, text := types.Of(types.KindBigInt), types.Of(types.KindString)
	columns := []types.Field{
		{Name: "id", Type: long}, {Name: "customer", Type: text}, {Name: "region", Type: text},
		{Name: "status", Type: text}, {Name: "quantity", Type: long}, {Name: "price", Type: types.Of(types.KindDouble)},
	}

	for name, positions := range map[string][]int{"repeated": {-1, -1, 0, 1, 2, 3}, "unique": {0, 1, -1, -1, -1, 2}} {
		b.Run(name, func(b *testing.B) {
			o := format.Options{Spec: format.Spec{Format: format.JSON}, Columns: columns, Positions: positions, Bulk: true}
			codec, row := format.New(o), make(types.Row, len(columns))
			ctx := b.Context()

			for i := 0; b.Loop(); i++ {
				if _, err := codec.Decode(ctx, nil, records[i%len(records)], row); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
