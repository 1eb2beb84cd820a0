package sql_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// randomFrame returns a frame that ends on both sides.
func randomFrame(random *rand.Rand, distances ...string) string {
	bounds := []string{oneOf(random, distances...) + " PRECEDING", "CURRENT ROW", oneOf(random, distances...) + " FOLLOWING"}
	start := oneOf(random, 0, 0, 0, 1, 2)
	end := start + random.IntN(len(bounds)-start)

	return fmt.Sprintf("BETWEEN %s AND %s %s", bounds[start], bounds[end],
		oneOf(random, "", "", "", "EXCLUDE CURRENT ROW", "EXCLUDE GROUP", "EXCLUDE TIES"))
}

func randomWindowQuery(random *rand.Rand) string {
	order, frames := "b", []string{"RANGE " + randomFrame(random, "0", "2", "30")}
	if random.IntN(3) == 0 {
		order = "at"
		frames[0] = "RANGE " + randomFrame(random, "interval '20 hours'", "interval '1 day'", "interval '1 month'")
	}
	frames = append(frames, "ROWS "+randomFrame(random, "0", "1", "3", "45"), "GROUPS "+randomFrame(random, "0", "1", "4"))

	call := func() string {
		function := oneOf(random, "lag(k)", "lead(k, 3)", "count(*)", "sum(k)", "sum(d)", "avg(d)", "max(d)", "stddev(d)")
		return function + " OVER (w " + oneOf(random, frames...) + ")"
	}

	return fmt.Sprintf("SELECT k, %s AS x, %s AS y FROM t0 WINDOW w AS (PARTITION BY a ORDER BY %s %s)",
		call(), call(), order, oneOf(random, "", "DESC", "NULLS FIRST"))
}

// A view that has computed only the rows near each change must have the bytes of one that computes whole partitions. Otherwise
// neither a later step nor release 0.6 could take them back.
func TestAViewOfLargePartitionsEqualsOneThatIsBuiltAtOnce(t *testing.T) {
	count := uint64(*viewCount / 3)
	if testing.Short() {
		count /= 5
	}

	for seed := *viewSeed; seed < *viewSeed+count; seed++ {
		t.Run(fmt.Sprint("views.seed=", seed), func(t *testing.T) {
			t.Parallel()

			random := rand.New(rand.NewPCG(seed, 1))
			r := newViewRun(t, random, randomWindowQuery(random), "SET 'klamm.time.zone'='Europe/Berlin'")
			r.capacity, r.onCommit = 1<<20, func([]kgo.Record) {}

			change := func() {
				at := time.Date(2026, time.January, 25, 0, 0, 0, 0, time.UTC).Add(time.Duration(r.IntN(70*24)) * time.Hour)
				row := fmt.Sprintf(`{"a":%d,"b":%s,"d":%g,"at":%q}`,
					r.IntN(10)/9, oneOf(r.Rand, "null", "0", fmt.Sprint(r.IntN(90)), fmt.Sprint(r.IntN(90))), r.Float64(),
					at.Format(time.RFC3339))
				r.put("t0", r.IntN(160), "%s", oneOf(r.Rand, row, row, row, ""))
			}
			for range 250 {
				change()
			}

			for range 4 {
				r.runWith(10, change)
				if r.IntN(2) == 0 {
					r.forgetDerivedState()
					continue
				}

				written := len(r.logs[r.result])
				r.dropState()
				r.runWith(0, nil)
				if differences := r.read(r.result, int64(written), int64(len(r.logs[r.result]))); len(differences) > 0 {
					r.failf("a rebuild writes %d differences, such as %s", len(differences), differences[0].Value)
				}
			}
		})
	}
}

// windowQueries have one partition.
var windowQueries = map[string]string{
	"lag":   "SELECT k, lag(d) OVER (ORDER BY b) FROM t0",
	"rows":  "SELECT k, avg(d) OVER (ORDER BY b ROWS 99 PRECEDING) FROM t0",
	"range": "SELECT k, sum(d) OVER (ORDER BY b RANGE 50 PRECEDING) FROM t0",
}

// newLongPartition returns a view with some rows in the state of release 0.6, and a function that appends another.
func newLongPartition(t *testing.T, query string, rows int) (_ *viewRun, appendRow func()) {
	r := newView(t, query)
	r.capacity, r.onCommit = 1<<20, func([]kgo.Record) {}

	next := 0
	appendRow = func() {
		r.put("t0", next, `{"b":%d,"d":%g}`, next, r.Float64())
		next++
	}
	for range rows {
		appendRow()
	}

	r.runWith(0, nil)
	r.forgetDerivedState()
	return r, appendRow
}

func TestOneMoreRowCostsTheSameInAPartitionOfTenTimesTheSize(t *testing.T) {
	work := func(query string, rows int) int {
		r, appendRow := newLongPartition(t, query, rows)
		r.runWith(1, func() {
			r.work = 0
			appendRow()
		})
		return r.work
	}

	for name, query := range windowQueries {
		if few, many := work(query, 400), work(query, 4000); many > few*5/4 {
			t.Errorf("%s touches %d entries, and %d with ten times the rows", name, few, many)
		}
	}
}
