package sql_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

func newView(t *testing.T, query string) *viewRun {
	return newViewRun(t, rand.New(rand.NewPCG(1, 1)), query)
}

// put writes a row to the first partition of a table, or a tombstone for "".
func (r *viewRun) put(topic string, key int, format string, args ...any) {
	r.append(partition{Topic: topic}, fmt.Append(nil, key), fmt.Appendf(nil, format, args...))
}

// wantRows lets the view catch up, and checks its topic.
func (r *viewRun) wantRows(want ...string) {
	r.Helper()
	r.runWith(0, nil)

	if got, err := r.pull(r.execute("SELECT * FROM v").(*engine.Query).Plan); err != nil || !slices.Equal(got, want) {
		r.failf("the view has %v (%v), want %v", got, err, want)
	}
}

func TestAViewRefusesByNameWhatItCannotKeepUpToDate(t *testing.T) {
	r := newView(t, "SELECT 1")

	for query, want := range map[string]string{
		"SELECT k, random() FROM t0":                                               "random()",
		"SELECT gen_random_uuid()::text":                                           "gen_random_uuid()",
		"SELECT k, now() - at AS age FROM t0":                                      "now()",
		"SELECT k FROM t0 WHERE at > (SELECT now())":                               "now()",
		"SELECT k, unix_timestamp() FROM t0":                                       "now()",
		"SELECT latest_by_offset(k) FROM t0, t1":                                   "LATEST_BY_OFFSET",
		"SELECT a, count(*) FROM s0 WINDOW SESSION (1 MINUTE) GROUP BY a":          "WINDOW SESSION",
		"WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i FROM n) SELECT * FROM n": "WITH RECURSIVE",
	} {
		_, err := r.session.Run(t.Context(), syntax.Split("CREATE MATERIALIZED VIEW w AS " + query)[0])
		if err == nil || !strings.Contains(err.Error(), "cannot keep") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want a refusal of %s", query, err, want)
		}
	}
}

func TestAViewHasAShortKeyAndExplainsItsState(t *testing.T) {
	for query, want := range map[string][2]string{
		"SELECT k, t1.c FROM t0 LEFT JOIN t1 USING (a)":                            {"k", "keeps both inputs)"},
		"SELECT t1.b, t1.a, count(*) FROM t1 JOIN s0 USING (a) GROUP BY t1.a":      {"a", "growing with the stream"},
		"SELECT a, max(b) FROM s0 GROUP BY a":                                      {"a", "keeps each group)"},
		"SELECT max(b) FROM t0":                                                    {"ROWCOPY", "the values of MAX)"},
		"SELECT DISTINCT ON (a) b, a FROM s0 ORDER BY a, at DESC":                  {"a", "the first 1 of each"},
		"SELECT a, b FROM s0 WHERE rowtime > now() - interval '1 day'":             {"a b ROWCOPY", "until the time passes"},
		"SELECT rowpartition, rowoffset, a FROM s0 WHERE at >= current_date - 7":   {"ROWPARTITION ROWOFFSET", "the time passes"},
		"SELECT k, (SELECT count(*) FROM t1 WHERE t1.b < t0.b) AS smaller FROM t0": {"k", "SHARED"},
	} {
		p := newView(t, query).plan

		var names []string
		keys, _ := p.Sink.Part(plan.KeyRole)
		for _, key := range keys {
			names = append(names, key.Name)
		}
		if strings.Join(names, " ") != want[0] || !strings.Contains(p.Explain(), want[1]) {
			t.Errorf("%s: want %q in\n%s", query, want, p.Explain())
		}
	}
}

func TestAChangeTouchesNoMoreStateWithTenTimesTheRows(t *testing.T) {
	work := func(query string, rows int) int {
		r := newView(t, query)
		r.capacity = 1 << 20
		r.onCommit = func([]kgo.Record) {}
		for i := range rows {
			r.put("t0", i, `{"a":%d,"b":%d,"at":"2026-03-31T23:50:00Z"}`, i/4, i)
			r.put("t1", i, `{"b":%d}`, i)
		}

		r.runWith(1, func() {
			r.work = 0
			r.put("t0", 0, `{"a":9,"b":7}`)
			r.put("t1", 3, "")
		})
		return r.work
	}

	for _, query := range []string{
		"SELECT t1.b, sum(t0.b) FROM t0 JOIN t1 USING (a) GROUP BY 1 ORDER BY 2 DESC LIMIT 10",
		"SELECT min(b), count(DISTINCT a) FROM t0",
		"SELECT k FROM t0 WHERE b > (SELECT avg(b) FROM t0)",
		"SELECT k FROM t0 WHERE a NOT IN (SELECT b FROM t1)",
		"SELECT k, lag(b) OVER (PARTITION BY a ORDER BY b) FROM t0",
		"SELECT k, lag(b) OVER (ORDER BY b), lead(b, 2) OVER (ORDER BY b) FROM t0",
		"SELECT k, sum(b) OVER (ORDER BY k ROWS BETWEEN 5 PRECEDING AND 5 FOLLOWING) FROM t0",
		"SELECT k, max(b) OVER (ORDER BY b RANGE 10 PRECEDING), count(*) OVER (ORDER BY b GROUPS 2 PRECEDING) FROM t0",
		"SELECT count(*) FROM t0 WHERE at > now() - interval '1 hour'",
	} {
		if few, many := work(query, 200), work(query, 2000); many > few*5/4 {
			t.Errorf("%s touches %d entries, and %d with ten times the rows", query, few, many)
		}
	}
}

func TestAViewKeepsTheCaseOfQuotedNames(t *testing.T) {
	r := newView(t, `SELECT a AS "ID", b AS id FROM t1`)
	r.put("t1", 1, `{"b":2}`)
	r.wantRows("[1,2]")

	if columns := r.execute("SELECT * FROM v").(*engine.Query).Plan.Columns; columns[0].Name != "ID" || columns[1].Name != "id" {
		t.Errorf("the columns are %v", columns)
	}
}

func TestAGroupIsSpelledAsOneOfItsRowsAndFoundByAnySpelling(t *testing.T) {
	for _, query := range []string{
		"SELECT s::interval AS span FROM t0 GROUP BY 1",
		"SELECT DISTINCT s::interval AS span FROM t0",
		"SELECT s::interval AS span FROM t0 INTERSECT SELECT interval '720 hours'",
	} {
		r := newView(t, query)

		for _, span := range []string{"30 days", "1 mon", "30 days"} {
			r.put("t0", 1, `{"s":%q}`, span)
			r.runWith(0, nil)

			got, err := r.pull(r.execute("SELECT span::text FROM v WHERE span = '720 hours'").(*engine.Query).Plan)
			if want := fmt.Sprintf("[%q]", span); err != nil || !slices.Equal(got, []string{want}) {
				t.Errorf("%s has %v (%v), want %s", query, got, err, want)
			}
		}
	}
}

func TestAViewTakesDoublesBackWithoutATrace(t *testing.T) {
	r := newView(t, "SELECT sum(d), max(d) FROM t0")
	r.put("t0", 1, `{"d":0.1}`)

	for _, value := range []string{"1e300", `"Infinity"`, `"NaN"`} {
		r.put("t0", 2, `{"d":%s}`, value)
		r.runWith(0, nil)
	}

	r.put("t0", 2, "")
	r.wantRows("[0.1,0.1]")
}

func TestAViewSortsNaNLast(t *testing.T) {
	r := newView(t, "SELECT min(d), max(d) FROM t0")
	r.put("t0", 1, `{"d":"NaN"}`)
	r.put("t0", 2, `{"d":-1}`)
	r.put("t0", 3, `{"d":"Infinity"}`)
	r.wantRows(`[-1.0,"NaN"]`)
}

func TestOnlyAViewWithANaNInAnotherOrderHasToBeRebuilt(t *testing.T) {
	for value, wantLost := range map[string]bool{`1.5`: false, `"NaN"`: true} {
		r := newView(t, "SELECT count(*) FROM t0 WHERE d > 1 OR d < 0 OR d = 'NaN' GROUP BY d")
		r.put("t0", 1, `{"d":%s}`, value)
		r.runWith(0, nil)

		for key, stored := range r.committed {
			r.committed[key] = bytes.Replace(stored, []byte(`"sortsNaNLast"`), []byte(`"unknownField"`), 1)
		}

		r.put("t0", 2, `{"d":2}`)
		if err := r.tryWith(0, nil); errors.As(err, new(*materialize.LostError)) != wantLost {
			t.Errorf("with %s, the error is %v", value, err)
		}
	}
}

func TestARecordThatDoesNotFitFailsAViewUntilItIsReplaced(t *testing.T) {
	r := newView(t, "SELECT a, b FROM t1")
	r.put("t1", 1, `{"b":1}`)
	r.wantRows("[1,1]")

	r.put("t1", 2, `not JSON`)
	r.put("t1", 1, `{"b":"many"}`)
	r.put("t1", 3, `{"b":3}`)
	r.wantRows("[1,1]")
	if f := r.progress.Faults; f.Errors != 2 || f.Skipped != 0 || !strings.Contains(f.Error, "offset 1") {
		t.Errorf("the faults are %+v", f)
	}

	r.put("t1", 1, `{"b":2}`)
	r.put("t1", 2, "")
	r.wantRows("[1,2]", "[3,3]")
}

func TestAViewOfChangeEventsEqualsTheDatabase(t *testing.T) {
	for seed := range uint64(8) {
		t.Logf("seed=%d", seed)
		r := newViewRun(t, rand.New(rand.NewPCG(seed, 0)), "SELECT * FROM t")
		c := &capturedTable{random: r.Rand, rows: map[int]capturedRow{}, partitions: 2}
		r.crashes = 10

		for round := range 10 {
			c.partitions = 2 + round/6
			for range 25 {
				c.change()
			}
			for number, log := range c.topic {
				r.logs[partition{Topic: "t", Number: int32(number)}] = log
			}
			if round == 8 {
				r.dropState()
			}

			var want []string
			for id, row := range c.rows {
				want = append(want, fmt.Sprintf("[%d,%d,%q]", id, row.n, row.large))
			}
			slices.Sort(want)
			r.wantRows(want...)
		}
	}
}

func TestAViewStopsIfItsStateNoLongerFollowsFromItsInput(t *testing.T) {
	input := partition{Topic: "t1"}

	for want, damage := range map[string]func(*viewRun){
		"no longer has the records": func(r *viewRun) {
			r.logs[input] = nil
			for i := range 3 {
				r.put("t1", i, `{"b":7}`)
			}
		},
		"partition 0 of topic t1": func(r *viewRun) { r.logs[input] = r.logs[input][:1] },
		"deletions may be missing": func(r *viewRun) {
			r.now, r.hasGaps = r.now.Add(2*time.Hour), true
			r.logs[input][0] = nil
			r.put("t1", 5, `{"b":5}`)
		},
		"other functions or time zones": func(r *viewRun) { r.options.Rules += "x" },
		"changelog has lost records":    func(r *viewRun) { delete(r.committed, r.stateKeys()[1]) },
	} {
		r := newView(t, "SELECT a, b FROM t1")
		r.put("t1", 1, `{"b":1}`)
		r.put("t1", 8, `{"b":8}`)
		r.runWith(0, nil)

		damage(r)
		err := r.tryWith(0, nil)
		if !errors.As(err, new(*materialize.LostError)) || !r.progress.Lost || !strings.Contains(r.progress.Failure, want) {
			t.Errorf("got %v with the status %+v, want %q", err, r.progress.Status, want)
		}

		r.dropState()
		r.runWith(0, nil)
	}
}

func TestAViewPassesGapsAfterALongPauseIfAllThatItHasReadStillExists(t *testing.T) {
	r := newView(t, "SELECT a, b FROM t1")
	r.put("t1", 1, `{"b":1}`)
	r.wantRows("[1,1]")

	r.now, r.hasGaps = r.now.Add(2*time.Hour), true
	r.put("t1", 5, `{"b":5}`)
	r.wantRows("[1,1]", "[5,5]")
}

func TestAViewRepairsItsTopic(t *testing.T) {
	for seed := range uint64(30) {
		t.Logf("seed=%d", seed)
		r := newViewRun(t, rand.New(rand.NewPCG(seed, 0)), "SELECT a, b FROM t1")
		for i := range 3 {
			r.put("t1", i, `{"b":%d}`, i)
		}

		for range 8 {
			r.crashes = 3
			r.wantRows("[0,0]", "[1,1]", "[2,2]")

			if r.IntN(3) == 0 {
				r.logs[r.result] = r.logs[r.result][:r.IntN(len(r.logs[r.result]))]
			}
			for range r.IntN(5) {
				key := fmt.Appendf(nil, oneOf(r.Rand, `{"a":%d}`, `{"a": %d}`, `{"a":%d} `, `junk%d`), r.IntN(5))
				r.append(r.result, oneOf(r.Rand, key, key, key, nil), oneOf(r.Rand, nil, []byte{}, []byte(`{"b":9}`)))
			}
		}
	}
}

// countedTopics counts the offsets that a query reads.
type countedTopics struct {
	*world
	offsets int64
}

func (*countedTopics) ID(string) [16]byte { return [16]byte{} }

func (*countedTopics) Replaced(string) map[uint32]int64 { return nil }

func (c *countedTopics) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	for _, s := range spans {
		c.offsets += s.End - s.Start
	}

	return c.world.ReadBatches(ctx, spans, each)
}

func TestAReadOfAViewIsRightAtEveryCommitAndReadsNoRecordAtRest(t *testing.T) {
	queries := []string{"SELECT * FROM v WHERE s IN ('a', '', 'ab') AND a IN (0, 1, 2)", "SELECT * FROM v WHERE a > 0"}

	for seed := range uint64(10) {
		r := newViewRun(t, rand.New(rand.NewPCG(seed, 0)), "SELECT s, a, count(*) FROM t0 GROUP BY s, a")
		r.options.Index = new(materialize.Index)
		p := r.execute(queries[seed%2]).(*engine.Query).Plan

		// Nothing else runs while the view commits, so a wait for its snapshot would be in vain.
		noWait, cancel := context.WithCancel(t.Context())
		cancel()

		read := func() (offsets int64) {
			env := exec.Env{Functions: r.session.Functions}
			reading, err := materialize.OpenReading(noWait, map[*materialize.Index]int64{r.options.Index: r.progress.Written})
			if err == nil {
				defer reading.Close()
				env.Views = map[string]exec.ViewIndex{r.result.Topic: engine.LocalIndex(reading, r.options.Index)}
			}

			var got []string
			topics := &countedTopics{world: r.world}
			unlimited := spill.Options{Reserve: func(int) error { return nil }}
			err = exec.Pull(t.Context(), p, env, topics, unlimited, func(row types.Row) error {
				got = append(got, string(types.TimesAsText.AppendArray(nil, row, p.Fields())))
				return nil
			})

			slices.Sort(got)
			if want, _ := r.pull(p); err != nil || !slices.Equal(got, want) {
				t.Fatalf("seed=%d: the index gives %v (%v), and the topic %v", seed, got, err, want)
			}
			return topics.offsets
		}

		r.onCommit = func([]kgo.Record) { read() }
		r.runWith(20, func() {
			if offsets := read(); offsets > 0 {
				t.Fatalf("seed=%d: the query has read %d offsets", seed, offsets)
			}
			for range 5 {
				r.change()
			}
		})
	}
}
