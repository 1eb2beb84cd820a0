package sql_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func TestABoundInTimeFreesTheStateOfOldRows(t *testing.T) {
	conditions := []string{
		"at > now() - interval '7 days'",
		"now() - interval '1 month' <= at",
		"at >= now() - interval '1 month' + interval '2 days'",
		"at::date = current_date",
		"at::date >= current_date - 7",
		"at <= now() AND a > 0 AND at > now() - interval '1 hour'",
		"at BETWEEN now() - interval '1 month' AND now()",
		"at >= date_trunc('month', now())",
		"date_trunc('week', at) = date_trunc('week', now())",
		"at::timestamp > now()::timestamp - interval '1 hour'",
		"(at AT TIME ZONE 'Pacific/Apia')::date = (now() AT TIME ZONE 'Pacific/Apia')::date",
		"now() - at < interval '2 days'",
		"c > extract(epoch FROM now() - interval '1 month') * 1000",
		"c / 1000 > date_part('epoch', now()) - 24 * 3600",
	}

	for _, zone := range []string{"UTC", "Europe/Berlin", "Pacific/Kiritimati", "America/Los_Angeles"} {
		for i, condition := range conditions {
			t.Run(fmt.Sprint(zone, i), func(t *testing.T) {
				t.Parallel()

				query := "SELECT count(*), sum(b) FROM s0 WHERE " + condition
				r := newViewRun(t, rand.New(rand.NewPCG(uint64(i), 0)), query, "SET 'klamm.time.zone'='"+zone+"'")
				if r.warnings != nil {
					r.failf("the warnings are %q", r.warnings)
				}

				// The clocks change, and a month ago moves back, while rows are near each bound.
				r.now = time.Date(2026, time.March, 28, 0, 0, 0, 0, time.UTC)
				for hours := -33 * 24; hours < 5*24; hours += 7 {
					at := r.now.Add(time.Duration(hours) * time.Hour)
					row := fmt.Appendf(nil, `{"a":1,"b":%d,"c":%d,"at":%q}`, hours, at.UnixMilli(), at.Format(time.RFC3339))
					r.append(partition{Topic: "s0"}, nil, row)
				}
				r.runWith(24, func() { r.now = r.now.Add(5 * time.Hour) })

				r.now = r.now.Add(60 * 24 * time.Hour)
				r.runWith(0, nil)
				if keys := r.stateKeys(); len(keys) > 6 {
					r.failf("the state still has %d keys", len(keys))
				}
			})
		}
	}
}

func TestAViewWarnsOfWhatFreesNoStateOrHasNoEffect(t *testing.T) {
	const window = "SELECT a, count(*) FROM s0 WINDOW TUMBLING (SIZE 1 MINUTE%s) GROUP BY a"

	for _, c := range []struct{ query, statement, want string }{
		{query: fmt.Sprintf(window, "")},
		{query: fmt.Sprintf(window, ", RETENTION 2 DAYS"), want: "ignores RETENTION"},
		{query: fmt.Sprintf(window, ", GRACE PERIOD 1 MINUTE"), want: "ignores the GRACE PERIOD"},
		{query: "SELECT count(*) FROM s0 x JOIN s0 y WITHIN 1 MINUTE ON x.a = y.a", want: "WITHIN alone frees no state"},
		{query: "SELECT count(*) FROM s0 x JOIN s0 y WITHIN 1 MINUTE GRACE PERIOD 1 MINUTE ON x.a = y.a", want: "the GRACE"},
		{query: "SELECT count(*) FROM s0 JOIN t1 GRACE PERIOD 1 MINUTE ON s0.a = t1.a", want: "ignores the GRACE"},
		{query: "SELECT count(*) FILTER (WHERE at > now() - interval '1 hour') FROM s0", want: "frees no state"},
		{query: "SELECT count(*) FROM s0 WHERE at > now() - interval '1 hour' OR a = 1", want: "frees no state"},
		{query: "SELECT count(*) FILTER (WHERE at > now() - interval '1 hour') FROM s0 WHERE at > now() - interval '1 month'"},
		{query: "SELECT count(*) FILTER (WHERE at > now() - interval '1 hour') FROM t0"},
		{query: "SELECT count(*) FROM s0 WHERE at <= now()"},
		{query: "SELECT count(*) FROM s0", statement: "SET 'auto.offset.reset'='latest'", want: "ignores auto.offset.reset"},
		{query: "SELECT count(*) FROM s0", statement: "SET 'auto.offset.reset'='earliest'"},
	} {
		r := newViewRun(t, rand.New(rand.NewPCG(1, 1)), c.query, cmp.Or(c.statement, "SELECT 1"))
		if got := strings.Join(r.warnings, "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s warns %q, want %q", c.query, got, c.want)
		}
	}
}
