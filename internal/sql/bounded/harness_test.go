package bounded_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	bigInt  = types.Of(types.KindBigInt)
	boolean = types.Of(types.KindBoolean)
)

// trial is one seed of a property test.
type trial struct {
	*testing.T
	*rand.Rand
	seed      int
	dir       string
	functions *function.Library
	// spilled says that some query of the test has used the disk.
	spilled *bool
}

func forSeeds(t *testing.T, seeds int, test func(*trial)) {
	tr := &trial{T: t, dir: t.TempDir(), functions: function.NewLibrary(), spilled: new(bool)}
	for tr.seed = 0; tr.seed < seeds && !t.Failed(); tr.seed++ {
		tr.Rand = rand.New(rand.NewPCG(uint64(tr.seed), 0))
		test(tr)
	}

	if seeds > 1 && !*tr.spilled {
		t.Error("no query has used the disk")
	}
}

// randomRows returns up to some rows of three columns, with repeats and NULL.
func (t *trial) randomRows(most int) []types.Row {
	values := 1 + t.Int64N(12)
	rows := make([]types.Row, t.IntN(most+1)*min(t.IntN(10), 1))
	for i := range rows {
		rows[i] = make(types.Row, 3)
		for j := range rows[i] {
			if t.IntN(8) > 0 {
				rows[i][j] = t.Int64N(values)
			}
		}
	}
	return rows
}

func (t *trial) flip() bool { return t.IntN(2) == 0 }

func (t *trial) run(root *plan.Step, o spill.Options, each bounded.Consumer) error {
	compiler := &eval.Compiler{
		Functions: t.functions,
		OnError:   func(err error) { t.Error(err) },
		Meter:     meter.New(t.Context(), ""),
	}

	aggregator := func(e *check.Expr) *function.Aggregator {
		a, _ := compiler.Resolve(e).Aggregator()
		if a.InPlace != nil && t.flip() {
			return a.InPlace
		}
		return a
	}
	return bounded.Run(t.Context(), root, bounded.Env{Compiler: compiler, Aggregator: aggregator, Spill: o}, each)
}

// results runs a plan in memory, with room for a few rows, and with room for none.
func (t *trial) results(root *plan.Step, verify func(rows []types.Row, err error)) {
	keepsRows := false
	root.Walk(func(s *plan.Step) {
		keepsRows = keepsRows || plan.Is[*plan.Shared](s) || plan.Is[*plan.DependentJoin](s) ||
			plan.Is[*plan.Recursive](s)
	})

	for _, memory := range []int{1 << 30, 4000, 0} {
		disk, reserved := spill.NewDisk(t.dir, 1<<30), 0
		reserve := func(bytes int) error {
			reserved += bytes
			*t.spilled = *t.spilled || disk.Used() > 0
			return nil
		}

		var rows []types.Row
		err := t.run(root, spill.Options{Reserve: reserve, MemoryBytes: memory, Disk: disk}, func(row types.Row) error {
			if len(row) != root.Width {
				t.Fatalf("seed %d: a row has %d columns, want %d", t.seed, len(row), root.Width)
			}
			rows = append(rows, slices.Clone(row))
			return nil
		})

		verify(rows, err)
		if reserved != 0 && !keepsRows || disk.Used() != 0 {
			t.Errorf("seed %d: %d bytes of memory and %d on disk are left", t.seed, reserved, disk.Used())
		}
	}
}

func (t *trial) wantInOrder(root *plan.Step, want []types.Row) {
	t.results(root, func(got []types.Row, err error) { t.compare(root, textsOf(got), textsOf(want), err) })
}

func (t *trial) want(root *plan.Step, want []types.Row) {
	sorted := func(rows []types.Row) []string { return slices.Sorted(slices.Values(textsOf(rows))) }
	t.results(root, func(got []types.Row, err error) { t.compare(root, sorted(got), sorted(want), err) })
}

func (t *trial) compare(root *plan.Step, got, want []string, err error) {
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("seed %d, %+v: %v\n got %v\nwant %v", t.seed, root.Op, err, got, want)
	}
}

func textsOf(rows []types.Row) (texts []string) {
	for _, row := range rows {
		texts = append(texts, fmt.Sprint(row))
	}
	return texts
}

func step(op plan.Operator, width int, inputs ...*plan.Step) *plan.Step {
	return &plan.Step{Op: op, Width: width, Inputs: inputs}
}

func rowsStep(rows []types.Row) *plan.Step {
	return step(&plan.Rows{Load: func(context.Context, *plan.Rows) ([]types.Row, error) { return rows, nil }}, 3)
}

func column(i int) *check.Expr { return check.ColumnAt(i, bigInt) }

func constant(n int64) *check.Expr {
	return &check.Expr{Op: check.OpConstant, Type: bigInt, Value: check.Constant{V: n}}
}

func less(a, b *check.Expr) *check.Expr {
	return &check.Expr{Op: syntax.Less, Type: boolean, Args: []*check.Expr{a, b}, Standard: true}
}

func plus(a, b *check.Expr) *check.Expr {
	return &check.Expr{Op: syntax.Add, Type: bigInt, Args: []*check.Expr{a, b}}
}

// isLess is less with three-valued logic.
func isLess(a, b any) any {
	if a == nil || b == nil {
		return nil
	}
	return a.(int64) < b.(int64)
}

// compareKeys is ORDER BY for one column.
func compareKeys(a, b any, descending, nullsFirst bool) int {
	switch {
	case a == b:
		return 0
	case a == nil && nullsFirst, b == nil && !nullsFirst, a != nil && b != nil && isLess(a, b) != descending:
		return -1
	}
	return 1
}

func (t *trial) randomKey(i int) plan.SortKey {
	return plan.SortKey{Expr: column(i), Descending: t.flip(), NullsFirst: t.flip()}
}

func sortedBy(rows []types.Row, key plan.SortKey) []types.Row {
	return slices.SortedStableFunc(slices.Values(rows), func(a, b types.Row) int {
		return compareKeys(a[key.Expr.Index], b[key.Expr.Index], key.Descending, key.NullsFirst)
	})
}
