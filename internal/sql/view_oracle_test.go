package sql_test

import (
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	viewCount = flag.Int("views", 150, "how many random queries to run as materialized views")
	viewSeed  = flag.Uint64("views.seed", 0, "the seed of the first one")
)

const viewSources = `SET 'klamm.dialect'='standard';
CREATE TABLE t0 (k int PRIMARY KEY, a int, b int, c bigint, d double precision, e numeric(6, 2), s text, at timestamptz)
	WITH (kafka_topic='t0', format='JSON', partitions=3);
CREATE TABLE t1 (a int PRIMARY KEY, b int, c bigint) WITH (kafka_topic='t1', format='JSON', partitions=1);
CREATE TABLE t2 (a int PRIMARY KEY, b int PRIMARY KEY, c bigint) WITH (kafka_topic='t2', format='JSON', partitions=2);
CREATE TABLE t (id int PRIMARY KEY, n int, large text) WITH (kafka_topic='t', format='DEBEZIUM', partitions=3);
CREATE STREAM s0 (a int, b int, c bigint, s text, at timestamptz) WITH (kafka_topic='s0', format='JSON', partitions=1)`

// viewRun is a materialized view on a host in memory.
type viewRun struct {
	*fixture
	*memoryHost
	query   string
	plan    *plan.Plan
	options materialize.Options
	env     exec.ViewEnv
	// warnings come from CREATE.
	warnings []string

	checked materialize.Progress
	cuts    int
}

// newViewRun creates the view after some more statements.
func newViewRun(t *testing.T, random *rand.Rand, query string, statements ...string) *viewRun {
	return newViewRunWith(t, random, "", query, statements...)
}

// newViewRunWith is newViewRun for a view with a WITH clause.
func newViewRunWith(t *testing.T, random *rand.Rand, with, query string, statements ...string) *viewRun {
	w := &world{Rand: random, now: time.Date(2026, 3, 31, 23, 59, 50, 0, time.UTC), logs: map[partition][]*kgo.Record{}}
	r := &viewRun{fixture: &fixture{t, ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), w)}, query: query}
	for _, text := range syntax.Split(viewSources) {
		r.execute(text.SQL)
	}
	for _, statement := range statements {
		r.execute(statement)
	}

	// The catalog has read the plan back from its stored form.
	r.warnings = r.execute("CREATE MATERIALIZED VIEW v " + with + " AS " + query).(*engine.Status).Warnings
	current, _ := r.session.Store.Current()

	r.env = exec.ViewEnv{
		Env:       exec.Env{Functions: r.session.Functions, Registry: w.Registry(), OnFault: func(exec.Fault) {}},
		Spill:     spill.Options{MemoryBytes: oneOf(random, 4<<10, 1<<24, 1<<24, 1<<24), Disk: spill.NewDisk(t.TempDir(), 1<<30)},
		StepBytes: oneOf(random, 1, 300, 1<<20),
	}
	r.usePlan(current.CreatorOf("V").Plan)
	r.memoryHost = &memoryHost{
		world:     w,
		result:    partition{Topic: r.plan.Sink.Topic},
		capacity:  oneOf(random, 3, 20, 1000),
		committed: map[string][]byte{},
		offsets:   map[partition]materialize.Offset{},
		onCommit:  r.checkCommit,
	}
	return r
}

// usePlan sets the plan of the next run.
func (r *viewRun) usePlan(p *plan.Plan) {
	r.plan, r.options = p, exec.View(r.Context(), p, r.env)
	r.options.Changelog = "v-changelog"
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func (r *viewRun) failf(format string, args ...any) {
	r.Helper()
	r.Fatalf("%s\n%s\n%s", fmt.Sprintf(format, args...), r.query, r.plan.Explain())
}

// change writes a random record. A key of a table is sometimes in another partition than usual.
func (r *viewRun) change() {
	number := func() string { return oneOf(r.Rand, "null", "0", "1", "1", "2", "3") }
	at := r.now.Add(time.Duration(r.IntN(12)-6) * time.Second).Format(`"2006-01-02T15:04:05Z"`)
	value := fmt.Appendf(nil, `{"a":%s,"b":%s,"c":%s,"d":%s,"e":%s,"s":%s,"at":%s}`, number(), number(), number(),
		oneOf(r.Rand, "null", "0.5", "-2.25", "1024", "0"), oneOf(r.Rand, "null", "1.50", "-0.01", "10", "1"),
		oneOf(r.Rand, "null", `""`, `"a"`, `"a\u0000"`, `"ab"`, `"1"`), oneOf(r.Rand, at, at, at, "null"))

	id := r.IntN(8)
	topic := oneOf(r.Rand, "t0", "t0", "t0", "t0", "t1", "t1", "t2", "t2", "s0")
	key := map[string][]byte{
		"t0": fmt.Append(nil, id),
		"t1": fmt.Append(nil, id%4),
		"t2": fmt.Appendf(nil, `{"A":%d,"B":%d}`, id%3, id/4),
	}[topic]

	if r.IntN(4) == 0 {
		value = nil
	}
	if r.IntN(10) == 0 {
		id++
	}
	r.append(partition{Topic: topic, Number: int32(id) % r.Partitions(topic)}, key, value)
}

// runWith runs the view, and calls act some times while it is idle. It returns when the view has caught up.
func (r *viewRun) runWith(times int, act func()) {
	r.Helper()
	if err := r.tryWith(times, act); err != nil {
		r.failf("%v", err)
	}
}

func (r *viewRun) tryWith(times int, act func()) error {
	r.onIdle = func() bool {
		times--
		if times >= 0 {
			act()
			return true
		}

		for p, end := range r.progress.Cut {
			if end < int64(len(r.logs[p])) {
				return true
			}
		}
		return false
	}

	return r.run(r.options)
}

// pull returns the sorted rows of a query at the view's cut. It does not wait for the view.
func (r *viewRun) pull(p *plan.Plan) (rows []string, err error) {
	q := r.execute("SELECT 1").(*engine.Query)
	q.Plan = p

	r.cut = r.progress.Cut
	_, err = q.Run(r.Context(), func(c exec.Change) error {
		rows = append(rows, string(types.TimesAsText.AppendArray(nil, c.Row, p.Fields())))
		return nil
	}, nil)

	slices.Sort(rows)
	return rows, err
}

func (r *viewRun) checkCommit(sent []kgo.Record) {
	keys := map[string]bool{}
	for _, record := range sent {
		if keys[string(record.Key)] {
			r.failf("a transaction writes the key %s twice", record.Key)
		}
		keys[string(record.Key)] = true
	}

	p := r.progress
	for partition, before := range r.checked.Cut {
		if p.Cut[partition] < before || p.Time < r.checked.Time {
			r.failf("the cut has gone back from %v to %v", r.checked, p)
		}
	}

	isSameCut := p.Time == r.checked.Time && maps.Equal(p.Cut, r.checked.Cut)
	if sent != nil || p.Time > 0 && !isSameCut {
		r.checkResult(sent)
	}
	r.checked = p
}

func (r *viewRun) checkResult(sent []kgo.Record) {
	now := time.UnixMilli(r.progress.Time).UTC().Format("timestamptz '2006-01-02 15:04:05.000Z'")
	query := strings.NewReplacer("now()", now, "current_date", "("+now+")::date").Replace(r.query)
	want, err := r.pull(r.execute(query).(*engine.Query).Plan)
	if (err != nil) != (r.progress.Errors > 0) || err != nil && sent != nil {
		r.failf("the query's error is %v, and the view has %+v", err, r.progress.Faults)
	}
	if err != nil {
		return
	}

	got, err := r.pull(r.execute("SELECT * FROM v").(*engine.Query).Plan)
	if err != nil || !slices.Equal(got, want) {
		r.failf("at %v, the view has\n%v (%v) instead of\n%v", r.progress.Cut, got, err, want)
	}
	r.cuts++
}

// stateKeys returns the keys of the operators, and those that should be gone after a cut.
func (r *viewRun) stateKeys() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.committed)), func(key string) bool {
		return strings.Contains("hir", key[:1]) || key[0] == 'p' && r.progress.Errors > 0
	})
}

func (r *viewRun) dropState() {
	r.committed = map[string][]byte{}
	clear(r.offsets)
	r.checked, r.progress = materialize.Progress{}, materialize.Progress{}
}

// forgetDerivedState leaves the state as release 0.6 would have it. Some derived keys may stay, as after a rollback.
func (r *viewRun) forgetDerivedState() {
	var head map[string]any
	if json.Unmarshal(r.committed["h"], &head) != nil {
		return
	}

	prefixes := []string{"s\x00\x03"}
	r.plan.Root.Walk(func(s *plan.Step) {
		if plan.Is[*plan.Over](s) {
			id := binary.AppendUvarint([]byte("s"), uint64(s.State.ID))
			prefixes = append(prefixes, string(id)+"\x02", string(id)+"\x03")
		}
	})

	for _, key := range slices.Sorted(maps.Keys(r.committed)) {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) && r.IntN(4) > 0 {
			head["stateBytes"] = head["stateBytes"].(float64) - float64(len(key)+len(r.committed[key]))
			delete(r.committed, key)
		}
	}

	delete(head, "mark")
	r.committed["h"], _ = json.Marshal(head)
}

// exercise changes the input under crashes, rebuilds the view, and deletes the rows of all tables.
func (r *viewRun) exercise() {
	changes := func() {
		for range oneOf(r.Rand, 0, 1, 1, 3, 8, 20) {
			r.change()
		}
	}

	changes()
	r.crashes = r.IntN(8)
	r.runWith(10, changes)

	if r.IntN(4) == 0 {
		r.dropState()
		changes()
	}
	if r.IntN(4) == 0 {
		r.forgetDerivedState()
	}
	r.runWith(3, changes)

	for _, topic := range []string{"t0", "t1", "t2"} {
		for number := range r.Partitions(topic) {
			p := partition{Topic: topic, Number: number}
			for _, record := range r.logs[p] {
				r.append(p, record.Key, nil)
			}
		}
	}
	r.runWith(0, nil)

	r.now = r.now.Add(27 * time.Hour)
	r.runWith(0, nil)
	left := r.stateKeys()

	// No more may be left than a view has that has only seen the stream.
	maps.DeleteFunc(r.logs, func(p partition, _ []*kgo.Record) bool { return p.Topic[0] == 't' })
	r.now = time.UnixMilli(r.progress.Time)
	r.dropState()
	r.runWith(0, nil)
	if want := r.stateKeys(); !slices.Equal(left, want) || r.cuts == 0 {
		r.failf("after %d cuts, the state has\n%q instead of\n%q", r.cuts, left, want)
	}
}

func TestARandomViewEqualsItsQueryAtEveryCommit(t *testing.T) {
	relations := []string{
		"t0", "t0", "t0", "t0", "t1", "t1", "t1", "t2", "t2", "s0", "s0",
		"(SELECT * FROM t0 WHERE at > now() - interval '4 seconds')",
		"(SELECT * FROM s0 WHERE at BETWEEN now() - interval '9 seconds' AND now())",
	}

	count := uint64(*viewCount)
	if testing.Short() {
		count /= 10
	}

	hasFailed := t.Failed
	for seed := *viewSeed; seed < *viewSeed+count; seed++ {
		t.Run(fmt.Sprint("views.seed=", seed), func(t *testing.T) {
			t.Parallel()
			if hasFailed() {
				t.Skip("another seed has failed")
			}

			random := rand.New(rand.NewPCG(seed, 0))
			g := &sqltest.NestedQueries{Rand: random, Relations: relations}
			r := newViewRun(t, random, g.Next())
			r.options.OwnGroup = seed%5 == 4
			r.exercise()
		})
	}
}

func TestEachKindOfViewEqualsItsQueryAtEveryCommit(t *testing.T) {
	text, err := os.ReadFile("testdata/views.sql")
	if err != nil {
		t.Fatal(err)
	}

	for i, query := range syntax.Split(string(text)) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()

			for n := range uint64(max(*viewCount/100, 1)) {
				t.Logf("views.seed=%d", *viewSeed+n)
				newViewRun(t, rand.New(rand.NewPCG(*viewSeed+n, uint64(i))), query.SQL).exercise()
			}
		})
	}
}
