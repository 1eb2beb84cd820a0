package sql_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/plan"
)

// newSkippingView returns a view that is not compared with its query, which would still fail.
func newSkippingView(t *testing.T, seed uint64, query string) *viewRun {
	r := newViewRun(t, rand.New(rand.NewPCG(seed, 0)), query)
	r.onCommit = func([]kgo.Record) {}
	r.crashes = int(seed % 4)

	return r
}

func (r *viewRun) event(value string) { r.append(partition{Topic: "s0"}, nil, []byte(value)) }

// skipErrors gives the view the plan that the statement would.
func (r *viewRun) skipErrors() {
	skip := &plan.Skip{Revision: r.now.UnixMilli()}
	for p, offset := range r.progress.Cut {
		skip.Before.Set(p.Topic, p.Number, offset)
	}

	r.usePlan(r.plan.WithView(func(layout *plan.ViewLayout) { layout.Skip = skip }))
}

// wantFaults lets the view catch up, and checks its counts and its example of an error.
func (r *viewRun) wantFaults(errors, skipped int64, example string) {
	r.Helper()
	r.runWith(0, nil)

	f := r.progress.Faults
	if f.Errors != errors || f.Skipped != skipped || !strings.Contains(f.Error, example) || strings.Contains(f.Error, "SET") {
		r.failf("the faults are %+v, want %d errors, %d skipped and %q", f, errors, skipped, example)
	}
}

func TestAViewSkipsTheBadEventsThatItHasReportedAndNoLaterOnes(t *testing.T) {
	for _, c := range [][2]string{
		{"SELECT sum(b) FROM s0", `{"a":1,"b":"n/a"}`},
		{"SELECT sum(b * s::int) FROM s0", `{"a":1,"b":7,"s":"n/a"}`},
		{"SELECT sum(b) FROM s0 WHERE s::int > 0", `{"a":1,"b":7,"s":"n/a"}`},
		{"SELECT sum(s0.b * (s::int / t1.b)) FROM s0 JOIN t1 ON s0.a = t1.a", `{"a":1,"b":7,"s":"n/a"}`},
		{"SELECT sum(b * s::int) FROM s0 WHERE rowtime > now() - interval '1 year'", `{"a":1,"b":7,"s":"n/a"}`},
	} {
		for seed := range uint64(8) {
			query, bad := c[0], c[1]
			good := func(b int) string { return fmt.Sprintf(`{"a":1,"b":%d,"s":"1"}`, b) }

			r := newSkippingView(t, seed, query)
			r.put("t1", 1, `{"b":1}`)
			r.event(good(1000))
			r.wantRows("[1000]")

			r.event(bad)
			r.event(good(1))
			r.wantFaults(1, 0, "topic s0, partition 0, offset 1: ")
			if seed%2 == 1 {
				r.forgetDerivedState()
			}

			r.skipErrors()
			r.wantFaults(0, 1, "")
			r.wantRows("[1001]")

			r.event(bad)
			r.wantFaults(1, 1, "topic s0, partition 0, offset 3: ")
			r.skipErrors()
			r.event(good(10))
			r.wantRows("[1011]")

			r.dropState()
			r.wantFaults(0, 2, "")
			r.wantRows("[1011]")
		}
	}
}

func TestASkipSparesAnErrorThatHasComeAfterItsStatement(t *testing.T) {
	r := newSkippingView(t, 0, "SELECT sum(6 / b) FROM s0")
	r.event(`{"b":0}`)
	r.wantFaults(1, 0, "offset 0")

	before := r.progress
	r.event(`{"b":"x"}`)
	r.runWith(0, nil)

	r.progress = before
	r.skipErrors()
	r.wantFaults(1, 1, "offset 1")
}

func TestTheErrorsOfATableNameTheirRecordsAndOutlastASkip(t *testing.T) {
	for _, query := range []string{"SELECT a, 6 / b AS c FROM t1", "SELECT a, b * 2 / 3 AS c FROM t1 WHERE 6 / b > 0"} {
		for seed := range uint64(8) {
			r := newSkippingView(t, seed, query)
			r.put("t1", 1, `{"b":3}`)
			r.put("t1", 2, `{"b":0}`)
			r.put("t1", 3, `{"b":0}`)
			r.wantFaults(2, 0, "topic t1, partition 0, offset")

			r.put("t1", 2, "")
			r.wantFaults(1, 0, "topic t1, partition 0, offset 2: ")

			r.skipErrors()
			r.wantFaults(0, 1, "")
			r.wantRows("[1,2]")

			// The skipped row is corrected while another one fails in the same way.
			r.put("t1", 3, `{"b":3}`)
			r.put("t1", 4, `{"b":0}`)
			r.wantFaults(1, 1, "offset 5: ")

			r.put("t1", 4, "")
			r.wantFaults(0, 1, "")
			r.wantRows("[1,2]", "[3,2]")
		}
	}
}
