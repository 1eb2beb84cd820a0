package function_test

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/types"
)

var rewrite = flag.Bool("rewrite", false, "write docs/reference/sql-functions.md")

const referenceIntroduction = `# SQL functions

This page is generated from the code, and so is the answer to ` + "`DESCRIBE FUNCTION`" + `. [The reference](sql-reference.md) has the operators and the limits.

- A function gives NULL if an argument is NULL, unless it says otherwise. An aggregate skips NULL, unless it says otherwise.
- A function that fails, for example on text that does not match its pattern, gives NULL. The query reports that and goes on.
- T, U, K and V are any types, NUMBER is any numeric one, and ORDERED is any that is not an array, a map or a struct. Where a signature repeats one,
  the arguments are converted to a type that holds them all. An integer or a DECIMAL is converted where a DOUBLE is needed.
- Positions and lengths count Unicode characters. Regular expressions and patterns for times have Java's syntax, and the default zone is UTC.
`

const standardIntroduction = `
## Functions from Postgres

These work in both dialects. Where a name is also listed above, it has the meaning below only in
[the standard dialect](sql-dialects.md), in which a function that fails ends the query.

NUMERIC is a DECIMAL or an integer. DATETIME is a timestamp, a date, ROWTIME or a column of text. JSON can also be text.
`

// tablesOf returns a table for each category that has some of the functions.
func tablesOf(l *function.Library, functions []*function.Function, heading string) (tables string) {
	rows := map[string]string{}
	for _, f := range functions {
		var signatures []string
		for _, v := range f.Variants {
			signatures = append(signatures, "`"+f.Signature(v)+"`")
		}

		doc := strings.NewReplacer("|", `\|`, "*", `\*`).Replace(f.Doc)
		rows[f.Category] += fmt.Sprintf("| %s | %s |\n", strings.Join(signatures, "<br>"), doc)
	}

	for _, category := range l.Categories() {
		if rows[category] != "" {
			tables += fmt.Sprintf("\n%s %s\n\n| function | what it does |\n|---|---|\n%s",
				heading, category, rows[category])
		}
	}
	return tables
}

// functionsOf returns the functions from ksqlDB, and the ones from Postgres.
func functionsOf(l *function.Library) (ksql, standard []*function.Function) {
	for _, name := range l.Names() {
		if f := l.Lookup(name); !f.Standard {
			ksql = append(ksql, f)
		}
		if f := l.LookupStandard(name); f.Standard {
			standard = append(standard, f)
		}
	}

	return ksql, standard
}

func TestTheReferenceIsCurrent(t *testing.T) {
	l := function.NewLibrary()
	ksql, standard := functionsOf(l)
	page := referenceIntroduction + tablesOf(l, ksql, "##") + standardIntroduction + tablesOf(l, standard, "###")

	const path = "../../../docs/reference/sql-functions.md"
	if *rewrite {
		if err := os.WriteFile(path, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if stored, err := os.ReadFile(path); err != nil || string(stored) != page {
		t.Errorf("%s is stale (%v); run: go test ./internal/sql/function -rewrite", path, err)
	}
}

func aggregator(t *testing.T, name string, args ...function.Arg) *function.Aggregator {
	t.Helper()
	call, err := function.NewLibrary().Lookup(name).Resolve(args)
	if err != nil {
		t.Fatal(err)
	}
	a, _ := call.Aggregator()
	return a
}

// fold stores the state after each row, as a query does.
func fold(t *testing.T, step func(any, []any) (any, error), state any, rows [][]any) any {
	t.Helper()
	for _, row := range rows {
		next, err := step(state, row)
		if err != nil {
			t.Fatal(err)
		}
		stored, _ := types.DecodeRow(types.AppendRow(nil, types.Row{next}), 1)
		state = stored[0]
	}
	return state
}

func TestMergingAndRemovingAgreeWithAdding(t *testing.T) {
	const seed = 1
	r := rand.New(rand.NewPCG(seed, 0))
	double, three := function.Arg{Type: types.Of(types.KindDouble)}, function.Arg{Type: types.Of(types.KindInt), Constant: true, Value: int32(3)}
	same := func(a, b any) bool {
		if x, ok := a.(float64); ok && b != nil {
			return math.Abs(x-b.(float64)) < 1e-9
		}
		return types.Equal(a, b)
	}
	for name, args := range map[string][]function.Arg{
		"COUNT": {double}, "COUNT_DISTINCT": {double}, "SUM": {double}, "AVG": {double}, "MIN": {double}, "MAX": {double}, "ATTR": {double},
		"STDDEV_SAMPLE": {double}, "CORRELATION": {double, double}, "COLLECT_LIST": {double}, "COLLECT_SET": {double},
		"TOPK": {double, double, three}, "TOPKDISTINCT": {double, three}, "LATEST_BY_OFFSET": {double, three}, "EARLIEST_BY_OFFSET": {double},
	} {
		a := aggregator(t, name, args...)
		for range 20 {
			rows := make([][]any, 24)
			for i := range rows {
				rows[i] = []any{float64(r.IntN(12)), float64(r.IntN(12)), int32(3)}[:len(args)]
				if i%5 == 4 {
					rows[i][0] = nil
				}
			}
			first, second := rows[:12], rows[12:]
			merged, _ := a.Merge(fold(t, a.Add, nil, first), fold(t, a.Add, nil, second))
			if got, want := a.Result(merged), a.Result(fold(t, a.Add, nil, rows)); !same(got, want) {
				t.Fatalf("seed %d: merged, %s is %v instead of %v", seed, name, got, want)
			}
			if slices.Reverse(second); a.Remove == nil {
				continue
			}
			left := fold(t, a.Remove, merged, second)
			if got, want := a.Result(left), a.Result(fold(t, a.Add, nil, first)); !same(got, want) {
				t.Fatalf("seed %d: after removing, %s is %v instead of %v", seed, name, got, want)
			}
		}
	}
}

func TestCountDistinctIsExactAndThenClose(t *testing.T) {
	a := aggregator(t, "COUNT_DISTINCT", function.Arg{Type: types.Of(types.KindBigInt)})
	var state any
	for n := int64(1); n <= 200_000; n++ {
		if state, _ = a.Add(state, []any{n}); n == 2048 || n%10_000 == 0 {
			got := a.Result(state).(int64)
			if n == 2048 && got != n || math.Abs(float64(got-n)) > 0.025*float64(n) || len(state.([]byte)) > 17<<10 {
				t.Fatalf("%d values are counted as %d in %d bytes", n, got, len(state.([]byte)))
			}
		}
	}
}
