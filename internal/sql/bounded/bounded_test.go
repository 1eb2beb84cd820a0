package bounded_test

import (
	"context"
	"errors"
	"math"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

func TestSortsAreStableAndDistinctKeepsTheirOrder(t *testing.T) {
	forSeeds(t, 60, func(t *trial) {
		rows, key := t.randomRows(150), t.randomKey(0)
		op := &plan.Sort{Order: []plan.Order{{Descending: key.Descending, NullsFirst: key.NullsFirst}}}
		want := sortedBy(rows, key)
		if t.flip() {
			op.Top = 1 + t.Int64N(30)
			want = want[:min(len(want), int(op.Top))]
		}

		sort := step(op, 3, rowsStep(rows))
		t.wantInOrder(sort, want)

		distinct, first := &plan.Distinct{}, 0
		if t.flip() {
			distinct.On, first = []int{1, 2}, 1
		}
		t.wantInOrder(step(distinct, 3, sort), withoutRepeats(want, first))
	})
}

// withoutRepeats compares the columns from first on.
func withoutRepeats(rows []types.Row, first int) (out []types.Row) {
	for _, row := range rows {
		if !slices.ContainsFunc(out, func(other types.Row) bool { return slices.Equal(other[first:], row[first:]) }) {
			out = append(out, row)
		}
	}
	return out
}

func TestSetOperationsEqualTheirDefinitions(t *testing.T) {
	forSeeds(t, 40, func(t *trial) {
		a := t.randomRows(50)
		b := slices.Concat(t.randomRows(30), a[:len(a)/2])

		for _, all := range []bool{false, true} {
			first, unused := a, slices.Clone(b)
			if !all {
				first = withoutRepeats(a, 0)
			}

			var common, rest []types.Row
			for _, row := range first {
				i := slices.IndexFunc(unused, func(other types.Row) bool { return slices.Equal(other, row) })
				if i >= 0 {
					common, unused = append(common, row), slices.Delete(unused, i, i+1)
				} else {
					rest = append(rest, row)
				}
			}

			t.want(step(&plan.Intersect{All: all}, 3, rowsStep(a), rowsStep(b)), common)
			t.want(step(&plan.Except{All: all}, 3, rowsStep(a), rowsStep(b)), rest)
		}
	})
}

func TestALimitEndsOnlyItsOwnInput(t *testing.T) {
	forSeeds(t, 20, func(t *trial) {
		rows, loads := t.randomRows(30), 0
		load := func(context.Context, *plan.Rows) ([]types.Row, error) {
			loads++
			return rows, nil
		}

		shared := step(&plan.Shared{}, 3, step(&plan.Rows{Load: load}, 3))
		union := step(&plan.Union{}, 3, step(&plan.Limit{Count: 2, Offset: 1}, 3, shared), shared)
		want := slices.Concat(rows[min(1, len(rows)):min(3, len(rows))], rows)
		t.wantInOrder(union, want)
		if loads != 3 {
			t.Errorf("three queries have loaded the shared rows %d times", loads)
		}

		t.results(step(&plan.Limit{Count: 1}, 3, union), func(got []types.Row, err error) {
			if len(got) != min(len(want), 1) || errors.Is(err, bounded.ErrLimit) != (len(want) > 0) {
				t.Errorf("seed %d: got %v and %v", t.seed, got, err)
			}
		})
	})
}

func TestARecursionEndsWhenARoundGivesNothingNew(t *testing.T) {
	forSeeds(t, 20, func(t *trial) {
		edges := t.randomRows(40)
		start := &plan.Values{Rows: [][]*check.Expr{{constant(0)}, {constant(1)}}}
		join := &plan.Join{Kind: plan.InnerJoin, Keys: []plan.JoinKey{{Left: column(0), Right: column(0)}}}
		targets := step(&plan.Project{Exprs: []*check.Expr{column(2)}}, 1,
			step(join, 4, step(&plan.Previous{}, 1), rowsStep(edges)))

		want := []types.Row{{int64(0)}, {int64(1)}}
		for i := 0; i < len(want); i++ {
			for _, edge := range edges {
				if edge[0] != nil && edge[0] == want[i][0] {
					want = withoutRepeats(append(want, edge[1:2]), 0)
				}
			}
		}
		t.want(step(&plan.Recursive{Distinct: true}, 1, step(start, 1), targets), want)
	})
}

func TestUnnestPadsAndNumbers(t *testing.T) {
	forSeeds(t, 1, func(t *trial) {
		array := types.ArrayOf(bigInt)
		op := &plan.Explode{Exprs: []*check.Expr{check.ColumnAt(0, array), check.ColumnAt(1, array)}, Ordinality: true}
		a, b := []any{int64(7), int64(8)}, []any{int64(9)}

		rows := rowsStep([]types.Row{{nil, []any{}, nil}, {a, b, nil}})
		t.wantInOrder(step(op, 6, rows), []types.Row{{a, b, nil, 7, 9, 1}, {a, b, nil, 8, nil, 2}})
	})
}

func TestEqualValuesAreOneKeyHoweverTheyAreWritten(t *testing.T) {
	forSeeds(t, 1, func(t *trial) {
		decimal := func(n int64, scale int) any { return types.Decimal{Unscaled: big.NewInt(n), Scale: scale} }
		rows := []types.Row{
			{decimal(1, 0), 1.0, nil},
			{decimal(15, 1), math.Copysign(0, -1), math.NaN()},
			{decimal(1500, 3), 0.0, math.Copysign(math.NaN(), -1)},
		}
		t.wantInOrder(step(&plan.Distinct{}, 3, rowsStep(rows)), rows[:2])
	})
}

// manyRows returns different rows that take about 4 MB.
func manyRows() *plan.Step {
	rows := make([]types.Row, 10_000)
	for i := range rows {
		rows[i] = types.Row{int64(i * 7919 % len(rows)), int64(i % 500), strings.Repeat("x", 300)}
	}
	return rowsStep(rows)
}

func TestRowsBeyondTheMemoryStayWithinIt(t *testing.T) {
	const memory = 2 << 20
	text := check.ColumnAt(2, types.Of(types.KindString))
	list := &check.Expr{Op: check.OpAggregate, Name: "COLLECT_LIST", Type: types.ArrayOf(text.Type),
		Args: []*check.Expr{text}}
	lists := []plan.AggregateCall{{Expr: list}}
	rows := manyRows()

	forSeeds(t, 1, func(t *trial) {
		for _, root := range []*plan.Step{
			step(&plan.Sort{Order: []plan.Order{{}}}, 3, rows),
			step(&plan.Distinct{}, 3, rows),
			step(&plan.Intersect{}, 3, rows, rows),
			step(&plan.Aggregate{GroupBy: []*check.Expr{column(0)}, Calls: lists}, 4, rows),
			step(&plan.Aggregate{GroupBy: []*check.Expr{column(1)}, Calls: lists}, 4, rows),
			step(&plan.Join{Kind: plan.FullJoin, Keys: []plan.JoinKey{{Left: column(0), Right: column(0)}}}, 6, rows,
				rows),
			step(&plan.Join{Kind: plan.SemiJoin}, 3, rows, rows),
			step(&plan.Over{OrderBy: []plan.SortKey{{Expr: column(0)}},
				Calls: []plan.WindowCall{{Function: plan.Rank}}}, 4, rows),
		} {
			reserved, peak := 0, 0
			reserve := func(bytes int) error {
				reserved += bytes
				peak = max(peak, reserved)
				return nil
			}

			o := spill.Options{Reserve: reserve, MemoryBytes: memory, Disk: spill.NewDisk(t.dir, 1<<30)}
			err := t.run(root, o, func(types.Row) error { return nil })
			if err != nil || peak > memory || peak < memory/4 {
				t.Errorf("%T has held %d bytes: %v", root.Op, peak, err)
			}
		}
	})
}

func TestAQueryWithoutRoomOnDiskFailsAndLeavesNothing(t *testing.T) {
	forSeeds(t, 1, func(t *trial) {
		notADirectory := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(notADirectory, nil, 0o600); err != nil {
			t.Fatal(err)
		}

		for dir, key := range map[string]string{t.dir: "klamm.spill.bytes", notADirectory: "klamm.spill.dir"} {
			disk := spill.NewDisk(dir, 1<<20)
			o := spill.Options{Reserve: func(int) error { return nil }, MemoryBytes: 1 << 20, Disk: disk}

			err := t.run(step(&plan.Sort{Order: []plan.Order{{}}}, 3, manyRows()), o,
				func(types.Row) error { return nil })
			if !errors.Is(err, spill.ErrDisk) || !strings.Contains(err.Error(), key) || disk.Used() != 0 {
				t.Errorf("got %v, and %d bytes are left", err, disk.Used())
			}
		}

		if left, _ := os.ReadDir(t.dir); len(left) > 0 {
			t.Errorf("the directory has %v", left)
		}
	})
}
