package sql_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/plan"
)

func TestOnlyAggregatesOfTablesThatChangeTheirMeaningAreExact(t *testing.T) {
	for query, want := range map[string]bool{
		"CREATE TABLE o AS SELECT d, COUNT(*), SUM(k) FROM t GROUP BY d":                         false,
		"CREATE TABLE o AS SELECT a, AVG(k), COLLECT_LIST(k) FROM s GROUP BY a":                  false,
		"CREATE TABLE o AS SELECT d, AVG(k) FROM t GROUP BY d":                                   true,
		"CREATE TABLE o AS SELECT d, COLLECT_LIST(k) FROM t GROUP BY d":                          true,
		"SET 'klamm.dialect'='standard'; CREATE TABLE o AS SELECT d, count(*) FROM t GROUP BY d": true,
	} {
		p := planOf(t, query)
		if isExact := strings.Contains(jsonOf(t, p), `"exact-`); isExact != want || p.RoundingWarning() != "" {
			t.Errorf("%s is exact: %t, and has the warning %q", query, isExact, p.RoundingWarning())
		}
	}
}

func TestAReplacementKeepsTheStatesOfAnEarlierRelease(t *testing.T) {
	const query = "CREATE TABLE o AS SELECT d, AVG(k) FROM t GROUP BY d"
	want := strings.ReplaceAll(jsonOf(t, planOf(t, query)), `"exact-`, `"`)
	stored := strings.Replace(want, `"version":4`, `"version":1`, 1)

	var old plan.Plan
	if err := json.Unmarshal([]byte(stored), &old); err != nil {
		t.Fatal(err)
	}

	p := planOf(t, query)
	if _, err := p.Replace(&old); err != nil || jsonOf(t, p) != want {
		t.Errorf("got %s, %v; want %s", jsonOf(t, p), err, want)
	}
	if warning := p.RoundingWarning(); !strings.Contains(warning, "AVG keeps the rounding errors") {
		t.Errorf("got the warning %q", warning)
	}
}
