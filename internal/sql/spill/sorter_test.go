package spill_test

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// columnMakers return the values of a column. Each kind is hard for a radix sort in another way.
func columnMakers(r *rand.Rand) []func() any {
	negativeZero := math.Copysign(0, -1)
	doubles := []float64{0, negativeZero, math.NaN(), math.Inf(1), math.Inf(-1), 1e-300}

	return []func() any{
		func() any { return int32(r.IntN(3)) },
		func() any { return int64(r.Uint64()) >> r.IntN(64) },
		func() any { return r.NormFloat64() },
		func() any { return doubles[r.IntN(len(doubles))] },
		func() any { return fmt.Sprint("a beginning that all have ", r.IntN(5000)) },
		func() any { return strings.Repeat("a", r.IntN(700)) },
		func() any { return string([]byte{byte(r.IntN(3)), byte(r.IntN(3)), 0xff}[:r.IntN(4)]) },
		func() any { return types.NewDecimal(r.Int64N(2000)-1000, r.IntN(4)) },
		func() any { return types.MicroTimestamp(r.Int64N(5000) - 2500) },
		func() any { return []any{doubles[r.IntN(2)], nil, r.Float64()}[:r.IntN(4)] },
	}
}

func randomRows(r *rand.Rand, count int) []types.Row {
	makers := columnMakers(r)
	columns := []func() any{makers[r.IntN(len(makers))], makers[r.IntN(len(makers))]}

	rows := make([]types.Row, count)
	for i := range rows {
		rows[i] = types.Row{nil, nil, int64(i)}
		for j, value := range columns {
			if r.IntN(20) > 0 {
				rows[i][j] = value()
			}
		}
	}
	return rows
}

// isSame also tells the two zeros apart.
func isSame(a, b any) bool {
	switch a := a.(type) {
	case float64:
		b, isDouble := b.(float64)
		return isDouble && math.Float64bits(a) == math.Float64bits(b)
	case []any:
		b, isArray := b.([]any)
		return isArray && slices.EqualFunc(a, b, isSame)
	case types.Decimal:
		return fmt.Sprint(a) == fmt.Sprint(b)
	}
	return a == b
}

func TestASorterAgreesWithAStableSort(t *testing.T) {
	for seed := range uint64(120) {
		r := rand.New(rand.NewPCG(seed, 0))
		count := r.IntN(1 << r.IntN(12))
		if seed%10 == 0 {
			count = 40_000 // enough for several goroutines
		}

		rows := randomRows(r, count)
		top := r.IntN(count+1) * (r.IntN(4) / 3)
		memory := []int{1 << 30, 64 << 20, 100 * count}[r.IntN(3)]

		want := slices.SortedStableFunc(slices.Values(rows), func(a, b types.Row) int {
			return cmp.Or(types.Compare(a[0], b[0]), types.Compare(b[1], a[1]))
		})
		if top > 0 {
			want = want[:top]
		}

		got := sortRows(t, rows, top, memory, r.IntN(2*count+1))
		if !slices.EqualFunc(got, want, func(a, b types.Row) bool { return isSame(a, b) }) {
			t.Fatalf("seed %d: the first %d of %d rows differ with %d bytes", seed, top, count, memory)
		}
	}
}

// sortRows has a later operator take most of the memory once it has got some rows.
func sortRows(t *testing.T, rows []types.Row, top, memory, crowdedAt int) (sorted []types.Row) {
	reserved := 0
	reserve := func(bytes int) error {
		reserved += bytes
		return nil
	}

	o := spill.Options{Reserve: reserve, MemoryBytes: memory, Disk: spill.NewDisk(t.TempDir(), 1<<30)}
	space := spill.NewSpace(t.Context(), o, 64)
	defer space.Close()

	sorter := space.NewSorter(func(dst []byte, row types.Row) []byte {
		return types.AppendReversed(types.AppendOrdered(dst, row[0]), row[1])
	}, top)
	for _, row := range rows {
		if err := sorter.Add(row); err != nil {
			t.Fatal(err)
		}
	}

	later := space.NewHolder()
	err := sorter.Each(func(row types.Row) error {
		sorted = append(sorted, slices.Clone(row))

		switch len(sorted) - crowdedAt {
		case 0:
			return later.Add(memory)
		case 1:
			if held := reserved - memory; held > max(memory/8, 1<<20) {
				t.Errorf("the sorter keeps %d of %d bytes that a later operator needs", held, memory)
			}
		}
		return nil
	})

	if later.Release(); err != nil || reserved != 0 {
		t.Fatalf("%d bytes are left: %v", reserved, err)
	}
	return sorted
}

func TestAStoreReturnsItsRowsPackedOrNot(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		rows := randomRows(r, 25_000)

		var store spill.Store
		for _, row := range rows {
			store.Add(row)
		}

		got := make(types.Row, 3)
		for _, i := range r.Perm(store.Len()) {
			store.Prefetch([]uint32{uint32(i)})

			err := store.Read(i, got, []int{2, 0})
			if err != nil || !isSame(got, types.Row{rows[i][1], nil, rows[i][0]}) {
				t.Fatalf("seed %d: row %d is %v, want %v: %v", seed, i, got, rows[i], err)
			}
		}
	}
}
