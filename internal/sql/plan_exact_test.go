package sql_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/plan"
)

func TestOnlyAggregatesOfTablesThatChangeTheirMeaningNeedVersion4(t *testing.T) {
	for query, want := range map[string]int{
		"CREATE TABLE o AS SELECT d, COUNT(*), SUM(k) FROM t GROUP BY d":                         1,
		"CREATE TABLE o AS SELECT a, AVG(k), COLLECT_LIST(k) FROM s GROUP BY a":                  1,
		"CREATE TABLE o AS SELECT d, AVG(k) FROM t GROUP BY d":                                   4,
		"CREATE TABLE o AS SELECT d, COLLECT_LIST(k) FROM t GROUP BY d":                          4,
		"SET 'klamm.dialect'='standard'; CREATE TABLE o AS SELECT d, count(*) FROM t GROUP BY d": 4,
	} {
		if p := planOf(t, query); p.Version != want || p.RoundingWarning() != "" {
			t.Errorf("%s has version %d instead of %d, and the warning %q", query, p.Version, want, p.RoundingWarning())
		}
	}
}

func TestAReplacementKeepsTheStatesOfAnEarlierRelease(t *testing.T) {
	const query = "CREATE TABLE o AS SELECT d, AVG(k) FROM t GROUP BY d"
	stored := strings.NewReplacer(`"exact-`, `"`, `"version":4`, `"version":1`).Replace(jsonOf(t, planOf(t, query)))

	var old plan.Plan
	if err := json.Unmarshal([]byte(stored), &old); err != nil {
		t.Fatal(err)
	}

	p := planOf(t, query)
	if _, err := p.Replace(&old); err != nil || jsonOf(t, p) != stored {
		t.Errorf("got %s, %v; want %s", jsonOf(t, p), err, stored)
	}
	if warning := p.RoundingWarning(); !strings.Contains(warning, "AVG keeps the rounding errors") {
		t.Errorf("got the warning %q", warning)
	}
}
