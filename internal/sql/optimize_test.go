package sql_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/optimize"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

var queries = flag.Int("queries", 150, "how many random queries to run in each dialect")

// fixture is a session with the streams T0 to T3. The last one is empty.
type fixture struct {
	*testing.T
	session *engine.Session
}

func newFixture(t *testing.T, dialect string, random *rand.Rand) *fixture {
	f := &fixture{t, ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})}
	value := func() string { return []string{"NULL", "0", "1", "1", "2", "3"}[random.IntN(6)] }

	for i, rows := range []int{7, 5, 3, 0} {
		f.execute(fmt.Sprintf("CREATE STREAM t%d (a INT, b INT, c BIGINT) "+
			"WITH (KAFKA_TOPIC='t%[1]d', VALUE_FORMAT='JSON', PARTITIONS=1)", i))
		for range rows {
			f.execute(fmt.Sprintf("INSERT INTO t%d VALUES (%s, %s, %s)", i, value(), value(), value()))
		}
	}

	f.execute("SET 'klamm.dialect'='" + dialect + "'")
	return f
}

func (f *fixture) execute(sql string) engine.Result {
	f.Helper()

	result, err := f.session.Run(f.Context(), syntax.Split(sql)[0])
	if err != nil {
		f.Fatalf("%s: %v", sql, err)
	}

	return result
}

// plan returns the plan of a query before it is optimized.
func (f *fixture) plan(sql string) *plan.Plan {
	f.Helper()

	statement, err := f.session.Parse(f.Context(), syntax.Split(sql)[0])
	if err != nil {
		f.Fatalf("%s: %v", sql, err)
	}

	current, _ := f.session.Store.Current()
	settings := f.session.Settings.With(f.session.Overrides)
	planner := &plan.Planner{
		Checker: &check.Checker{Functions: f.session.Functions, Meter: meter.New(f.Context(), ""),
			Standard: settings.IsStandard()},
		Resolve:  func(name syntax.Name) (*plan.Source, int32, error) { return current.Sources[name.Value], 1, nil },
		Settings: settings,
	}

	p, err := planner.Query(statement.Statement.(*syntax.Select))
	if err != nil {
		f.Fatalf("%s: %v", sql, err)
	}

	return p
}

// optimized returns the plan of a query for topics that are said to have some sizes.
func (f *fixture) optimized(sql string, records func(topic string) int64) *plan.Plan {
	f.Helper()

	p := f.plan(sql)
	err := optimize.Plan(p, optimize.Options{
		Functions: f.session.Functions,
		Meter:     meter.New(f.Context(), ""),
		Records:   func(topic string) (int64, error) { return records(topic), nil },
	})
	if err != nil {
		f.Fatal(err)
	}

	return p
}

// rows returns the sorted rows of a plan.
func (f *fixture) rows(sql string, p *plan.Plan) (rows []string) {
	f.Helper()

	q := f.execute(sql).(*engine.Query)
	q.Plan = p

	_, err := q.Run(f.Context(), func(c exec.Change) error {
		rows = append(rows, fmt.Sprint(c.Row))
		return nil
	}, nil)
	if err != nil {
		f.Fatalf("%s: %v\n%s", sql, err, p.Explain())
	}

	slices.Sort(rows)
	return rows
}

func TestAnOptimizedPlanGivesTheRowsOfThePlainOne(t *testing.T) {
	for seed, dialect := range []string{"ksql", "standard"} {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		f := newFixture(t, dialect, random)
		g := &sqltest.NestedQueries{Rand: random, Relations: []string{"t0", "t0", "t0", "t1", "t1", "t1", "t2", "t2", "t3"}}

		for range *queries {
			sql := g.Next()
			p := f.optimized(sql, func(string) int64 { return 1 << random.IntN(24) })

			if got, want := f.rows(sql, p), f.rows(sql, f.plan(sql)); !slices.Equal(got, want) {
				t.Fatalf("in the dialect %s, %s\ngives %v\ninstead of %v\n%s", dialect, sql, got, want, p.Explain())
			}
		}
	}
}

func TestCommonSubqueriesRunOnce(t *testing.T) {
	f := newFixture(t, "standard", rand.New(rand.NewPCG(1, 0)))

	for subquery, want := range map[string]string{
		"WHERE EXISTS (SELECT 1 FROM t1 WHERE t1.a = t0.a AND t1.b <> t0.b)":        "JOIN SEMI on T0.A = T1.A",
		"WHERE NOT EXISTS (SELECT * FROM t1, t2 WHERE t1.a = t2.a AND t2.b = t0.b)": "JOIN ANTI on T0.B = T2.B",
		"WHERE a NOT IN (SELECT a FROM t1 WHERE t1.b = t0.b)":                       "JOIN MARK on T0.B, T0.A = T1.B, T1.A",
		"WHERE a > (SELECT 2 * AVG(a) FROM t1 WHERE t1.b = t0.b)":                   "JOIN INNER on T0.B = T1.B",
		"WHERE 0 = (SELECT COUNT(*) FROM t1 WHERE t1.b = t0.b)":                     "JOIN LEFT on T0.B = T1.B",
		"WHERE a = (SELECT a + t0.c FROM t1 WHERE t1.b = t0.b)":                     "JOIN SINGLE on T0.B = T1.B",
		", LATERAL (SELECT a FROM t1 WHERE t1.b = t0.b ORDER BY c LIMIT 2) top": "OVER ROW_NUMBER() by " +
			"T1.B ORDER BY T1.C",
		", UNNEST(ARRAY[a, b]) n": "EXPLODE",
		", t1 WHERE t0.a = t1.a AND t0.b = 1 AND t1.b = 2 OR t0.a = t1.a AND t0.b = t1.c": "JOIN INNER on T0.A = T1.A",
		"LEFT JOIN t1 ON t0.a = t1.a WHERE t1.b > 0":                                      "JOIN INNER on T0.A = T1.A",
		"JOIN (SELECT a, COUNT(*) FROM t1 GROUP BY a) counts USING (a) WHERE t0.a = 1":    "FILTER (T1.A = 1)",
	} {
		got := f.optimized("SELECT t0.a FROM t0 "+subquery, func(string) int64 { return 10 }).Explain()
		if !strings.Contains(got, want) || strings.Contains(got, "for each row") {
			t.Errorf("%s: want %q in\n%s", subquery, want, got)
		}
	}
}

func TestJoinsStartWithTheSmallestResultAndKeepTheSmallerSide(t *testing.T) {
	f := newFixture(t, "standard", rand.New(rand.NewPCG(1, 0)))
	sizes := map[string]int64{"t0": 2_000, "t1": 10_000_000, "t2": 100_000}

	const sql = "SELECT t1.c FROM t0, t1, t2 WHERE t1.a = t2.a AND t2.b = t0.b AND t0.c = 1"
	p := f.optimized(sql, func(topic string) int64 { return sizes[topic] })

	var topics []string
	for _, source := range p.Sources() {
		topics = append(topics, source.Topic)
	}
	if !slices.Equal(topics, []string{"t1", "t2", "t0"}) || strings.Contains(p.Explain(), "on TRUE") {
		t.Errorf("got\n%s", p.Explain())
	}
}

func TestAReadDecodesOnlyTheColumnsThatReachTheResult(t *testing.T) {
	f := newFixture(t, "ksql", rand.New(rand.NewPCG(1, 0)))

	const sql = "WITH w AS (SELECT *, RANK() OVER (ORDER BY c) FROM t0) SELECT a FROM w UNION ALL SELECT a FROM w"
	f.optimized(sql, nil).Root.Walk(func(s *plan.Step) {
		if read, ok := s.Op.(*plan.Read); ok && !slices.Equal(read.Used, []int{plan.FirstColumn}) {
			t.Errorf("it decodes the columns %v", read.Used)
		}
	})
}

func TestAResultThatIsATableStaysOne(t *testing.T) {
	f := newFixture(t, "ksql", rand.New(rand.NewPCG(1, 0)))
	f.execute("CREATE TABLE latest (k INT PRIMARY KEY, a INT) WITH (KAFKA_TOPIC='latest', FORMAT='JSON', PARTITIONS=1)")

	for sql, want := range map[string]bool{
		"SELECT k, a FROM latest WHERE a > 1":                true,
		"SELECT a, COUNT(*) FROM t0 GROUP BY a":              true,
		"SELECT a, COUNT(*) FROM t0 GROUP BY a ORDER BY a":   true,
		"SELECT k, a + 1 FROM latest WHERE k = 1 LIMIT 5":    true,
		"SELECT a FROM t0 WHERE a IN (SELECT k FROM latest)": false,
	} {
		before, after := f.plan(sql).Root.Table, f.optimized(sql, func(string) int64 { return 1 }).Root.Table
		if before != want || after != want {
			t.Errorf("%s: Table is %t before and %t after, want %t", sql, before, after, want)
		}
	}
}
