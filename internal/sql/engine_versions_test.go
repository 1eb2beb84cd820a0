package sql_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	sumsOfS  = "CREATE TABLE sums AS SELECT a, SUM(k) AS total FROM s GROUP BY a;"
	joinSums = "CREATE STREAM o AS SELECT s2.k, total FROM s2 JOIN sums ON s2.k = a;"
)

func runAll(t *testing.T, s *engine.Session, statements string) (last engine.Result) {
	t.Helper()
	for _, text := range syntax.Split(statements) {
		var err error
		if last, err = s.Run(t.Context(), text); err != nil {
			t.Fatalf("%s: %.300v", text.SQL, err)
		}
	}
	return last
}

func queryOf(s *engine.Session, sink string) *catalog.Query {
	current, _ := s.Store.Current()
	_, writers := current.QueriesOf(sink)
	return writers[0]
}

func TestAStoredPlanKeepsItsGracePeriod(t *testing.T) {
	var read plan.Plan
	text := jsonOf(t, planOf(t, "CREATE STREAM o AS SELECT s.k, d FROM s JOIN t GRACE PERIOD 5 SECONDS ON s.k = t.k;"))
	if err := json.Unmarshal([]byte(text), &read); err != nil {
		t.Fatal(err)
	}

	if tables, grace := read.JoinedTables(); len(tables) != 1 || grace != 5*time.Second || read.Version != 4 {
		t.Errorf("got %d tables, the grace period %v and version %d", len(tables), grace, read.Version)
	}
	if got := read.Explain(); !strings.Contains(got, "with a grace period of 5s") {
		t.Errorf("EXPLAIN says:\n%s", got)
	}
}

func TestAJoinWithoutVersionsGetsNoGracePeriod(t *testing.T) {
	const query = "CREATE STREAM o AS SELECT s.k, d FROM s JOIN t %s ON s.k = t.k;"

	old := planOf(t, strings.Replace(query, "%s", "", 1))
	old.Root.Inputs[0].Op.(*plan.KeyJoin).AsOf = false

	_, err := planOf(t, strings.Replace(query, "%s", "GRACE PERIOD 1 SECOND", 1)).Replace(old)
	if err == nil || !strings.Contains(err.Error(), "grace period") {
		t.Errorf("got %v", err)
	}
}

func TestAJoinChangesOnlyTheQueriesThatLeadToItsTable(t *testing.T) {
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})
	runAll(t, s, storedSources+sumsOfS+strings.Replace(sumsOfS, "sums", "others", 1)+"PAUSE ALL;")
	before := queryOf(s, "SUMS")

	runAll(t, s, joinSums)
	after := queryOf(s, "SUMS")
	if !after.Plan.KeepsVersions() || after.Revision == before.Revision || after.Application != before.Application ||
		!after.Paused {
		t.Errorf("the writer is %s", jsonOf(t, after))
	}
	if queryOf(s, "OTHERS").Plan.KeepsVersions() {
		t.Error("another query keeps versions")
	}

	// Its state may have rows that wait for their turn, so it needs that store even when the join is gone.
	runAll(t, s, "TERMINATE "+queryOf(s, "O").ID+"; DROP STREAM o;"+strings.Replace(sumsOfS, "CREATE", "CREATE OR REPLACE", 1))
	if p := queryOf(s, "SUMS").Plan; !p.KeepsVersions() || p.Version != 4 {
		t.Errorf("the replacement has version %d and the settings %v", p.Version, p.Settings)
	}
}

func TestAJoinLeavesPlansAloneThatItCannotRead(t *testing.T) {
	for name, damage := range map[string]func(*plan.Plan){
		"later version": func(p *plan.Plan) { p.Version = plan.Version + 1 },
		"unknown step":  func(p *plan.Plan) { p.Root.Op = &plan.Unknown{Name: "LATER"} },
		"no input":      func(p *plan.Plan) { p.Root.Inputs[0].Inputs = nil },
		"half a join":   func(p *plan.Plan) { p.Root.Inputs[0].Op = &plan.KeyJoin{AsOf: true} },
	} {
		t.Run(name, func(t *testing.T) {
			s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), &sqltest.Cluster{})
			runAll(t, s, storedSources+sumsOfS)
			damage(queryOf(s, "SUMS").Plan)
			before := jsonOf(t, queryOf(s, "SUMS"))

			runAll(t, s, joinSums+"SELECT total FROM s2 JOIN sums ON s2.k = a EMIT CHANGES;")
			if after := jsonOf(t, queryOf(s, "SUMS")); after != before {
				t.Errorf("the query has become\n%s\nfrom\n%s", after, before)
			}
		})
	}
}

// compacting lacks the first record of each table that a push query joins.
type compacting struct{ *sqltest.Cluster }

func (c compacting) ReadWithMarkers(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	spans = slices.Clone(spans)
	spans[0].Start++
	return c.Read(ctx, spans, each)
}

func (compacting) IsCompacted(context.Context, records.Span) (bool, error) { return true, nil }

func TestAPushQueryReportsTheRowsThatNeedCompactedUpdates(t *testing.T) {
	cluster := compacting{&sqltest.Cluster{}}
	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)
	q := runAll(t, s, storedSources+`SET 'auto.offset.reset' = 'earliest';
		INSERT INTO t (ROWTIME, k, d) VALUES (10, 1, 1), (10, 2, 1), (30, 1, 3);
		INSERT INTO s (ROWTIME, k, a) VALUES (20, 1, 0), (40, 1, 0);
		SELECT d FROM s LEFT JOIN t ON s.k = t.k EMIT CHANGES;`).(*engine.Query)

	if _, err := q.Run(t.Context(), func(exec.Change) error { return nil }, nil); err != nil {
		t.Fatal(err)
	}
	if got := q.Faults(); !strings.HasPrefix(got, "1 record had a warning") || !strings.Contains(got, "compaction") {
		t.Errorf("the faults are %q", got)
	}
}

// overtaken gets a new update of the key 1 once a push query has begun, and compaction removes the second record for it.
type overtaken struct {
	*sqltest.Cluster
	update func()
}

func (c overtaken) ReadWithMarkers(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	c.update()
	return c.Read(ctx, spans, func(r *kgo.Record) error {
		if r.Offset == 1 {
			return nil
		}
		return each(r)
	})
}

func (overtaken) IsCompacted(context.Context, records.Span) (bool, error) { return true, nil }

func TestAPushQueryReportsAnUpdateThatIsCompactedAfterItHasBegun(t *testing.T) {
	for name, last := range map[string]string{"amid the backlog": ", (10, 3, 1)", "at its end": ""} {
		t.Run(name, func(t *testing.T) {
			cluster := &overtaken{Cluster: &sqltest.Cluster{}}
			s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)
			q := runAll(t, s, storedSources+`SET 'auto.offset.reset' = 'earliest';
				INSERT INTO t (ROWTIME, k, d) VALUES (10, 2, 1), (10, 1, 1)`+last+`;
				INSERT INTO s (ROWTIME, k, a) VALUES (20, 1, 0);
				SELECT d FROM s LEFT JOIN t ON s.k = t.k EMIT CHANGES;`).(*engine.Query)

			cluster.update = func() {
				update := *cluster.Records("t")[1]
				update.Timestamp = time.UnixMilli(30)
				_ = cluster.Produce(t.Context(), &update)
			}
			if _, err := q.Run(t.Context(), func(exec.Change) error { return nil }, nil); err != nil {
				t.Fatal(err)
			}
			if got := q.Faults(); !strings.Contains(got, "warning") || !strings.Contains(got, "compaction") {
				t.Errorf("the faults are %q", got)
			}
		})
	}
}
