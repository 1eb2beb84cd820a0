package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Query is a pull or push query that is ready to run. It holds nothing until then. A push query that starts at the end of its
// topics sees every record that was written after Execute returned it.
type Query struct {
	// ID begins with "query_" or "transient_".
	ID       string
	Plan     *plan.Plan
	Warnings []string

	engine    *Engine
	functions *function.Library
	cluster   Cluster
	replan    replanner // may be nil
	analysis  *analysis // nil unless the statement is EXPLAIN ANALYZE
	topicIDs  map[string][16]byte
	spans     map[string][]records.Span // for a push query: what each topic had at the start

	// views has the materialized views below it, and viewNotes what its user should know about them.
	views     []*catalog.Query
	watcher   ViewWatcher
	viewNotes atomic.Pointer[[]string]
	// captureNotes has what the connectors say about the captured tables that it reads itself.
	captureNotes atomic.Pointer[[]string]
	// web logs in to other servers as the user. It may be nil.
	web *http.Client

	faults   exec.Faults
	first    atomic.Pointer[exec.Fault]
	reserved int64
	memory   budget.Reservation // covers reserved
}

// IsResult implements Result.
func (*Query) IsResult() {}

// selects prepares pull and push queries.
type selects struct {
	*attempt
	guard    *guard
	resolver *resolver
}

func (x *selects) query(s *syntax.Select) (Result, error) {
	start := time.Now()
	p, err := x.resolver.plan(s)
	if err != nil {
		return nil, err
	}

	if err := x.checkWriters(p); err != nil {
		return nil, err
	}

	x.resolver.warnAboutVersions(p)
	q := &Query{ID: "query_" + rand.Text()[:12], Plan: p, Warnings: x.planner.Warnings, engine: x.Engine, cluster: x.Cluster}
	q.topicIDs, q.functions = x.guard.topicIDs, x.Functions
	q.views, q.watcher = x.catalog.ViewsBelow(p), x.viewWatcher()
	if p.IsStrict() {
		q.views = x.catalog.ViewsUpstream(p)
	}

	if p.Mode == plan.Pull {
		if own := x.ownRows(p); own != nil {
			q.cluster = own
		}

		q.web = x.Connect.Client
		if note := differentCutsNote(x.catalog, p, nil); note != "" {
			q.Warnings = append(q.Warnings, note)
		}

		x.resolver.allowWidening(q, s)
		if s.Analysis != nil {
			q.explainAfterRunning(*s.Analysis, time.Since(start))
		}
		return q, nil
	}

	if err := x.resolver.checkTablesAreWhole(p); err != nil {
		return nil, err
	}
	q.ID, q.spans = "transient_"+rand.Text()[:12], map[string][]records.Span{}

	// A stream's backlog needs all that its tables had by then, so their ends are taken last.
	tables, _ := p.JoinedTables()
	others := slices.DeleteFunc(p.Sources(), func(s *plan.Source) bool { return slices.Contains(tables, s) })
	for _, source := range append(others, tables...) {
		if q.spans[source.Topic], err = x.Cluster.Spans(x.ctx, source.Topic, exec.Everything()); err != nil {
			return nil, err
		}
	}
	pinWholeTables(x.ctx, x.Cluster, p, q.spans)

	return q, nil
}

// Run runs the query once, and passes its rows to each, which may keep them. idle, which may be nil, is called when a push query has
// no more rows for the moment. Run returns their errors, and ctx's when that ends. limited says that LIMIT has ended the query.
func (q *Query) Run(ctx context.Context, each func(exec.Change) error, idle func() error) (limited bool, err error) {
	defer recoverAsError(&err)
	defer func() { q.engine.reserved.Add(-q.reserved) }()

	ctx, account := budget.Scope(ctx)
	defer account.Close()
	q.memory = budget.NewReservation(account)

	env := exec.Env{
		Functions: q.functions,
		Registry:  q.cluster.Registry(),
		Tables:    q.engine.tables,
		FindKeys:  q.cluster.FindKeys,
		HasErased: q.cluster.HasErased,
		OnFault:   q.onFault,
		Meter:     meter.New(ctx, "a row of the query"),
	}
	if _, inTransaction := q.cluster.(*withOwnRows); inTransaction {
		env.Tables = nil // all sessions share the copies of tables
	}

	views, closeViews, err := q.openViews(ctx)
	if err != nil {
		return false, err
	}
	defer closeViews()

	env.Views = views
	each = q.weighed(env.Meter, each)

	eachRow := func(row types.Row) error { return each(exec.Change{Row: row}) }
	switch {
	case q.Plan.Mode == plan.Push:
		err = q.push(ctx, env, each, idle)
	case q.analysis != nil:
		err = q.analyze(ctx, env, q.spillOptions(account), eachRow)
	default:
		_, err = q.pull(ctx, q.Plan, env, q.spillOptions(account), eachRow)
	}
	if errors.Is(err, exec.ErrLimit) {
		return true, nil
	}
	return false, err
}

// weighed wraps each so that it charges for sending a row.
func (q *Query) weighed(m *meter.Meter, each func(exec.Change) error) func(exec.Change) error {
	columns := q.Plan.Columns

	return func(c exec.Change) error {
		size := 0
		for i := 0; i < len(columns) && size <= eval.MaxRowBytes; i++ {
			size += types.TextSize(c.Row[i], &columns[i].Type)
		}
		if size > eval.MaxRowBytes {
			return eval.ErrRowTooLarge
		}

		m.Hold(rowCopies * size)
		defer m.Release(rowCopies * size)

		return each(c)
	}
}

// Faults returns a sentence about the records that were skipped, dropped or changed and the expressions that have failed so far,
// or "" if there are none. Any goroutine may call it.
func (q *Query) Faults() string {
	var notes []string
	for _, note := range slices.Concat(client.Deref(q.viewNotes.Load()), client.Deref(q.captureNotes.Load())) {
		if !slices.Contains(notes, note) { // several views may have one connector
			notes = append(notes, note)
		}
	}
	if own := q.ownFaults(); own != "" {
		notes = append(notes, own)
	}

	return strings.Join(notes, "; ")
}

func (q *Query) ownFaults() string {
	first := q.first.Load()
	if first == nil {
		return ""
	}

	var counts []string
	examples := "the first: " + first.Error()
	for _, wording := range []struct {
		kind         exec.FaultKind
		format, noun string
	}{
		{exec.Unreadable, "skipped %d unreadable %s", "record"},
		{exec.FailedExpression, "%d %s failed", "expression"},
		{exec.Late, "dropped %d late %s", "row"},
		{exec.Dropped, "dropped %d %s", "row"},
		{exec.Warning, "%d %s had a warning", "record"},
	} {
		n := q.faults.Count(wording.kind)
		if n == 0 {
			continue
		}
		counts = append(counts, fmt.Sprintf(wording.format, n, plural(n, wording.noun)))
		for _, example := range q.faults.Examples(wording.kind) {
			if example != first.Error() {
				examples += "; also: " + example
			}
		}
	}
	return strings.Join(counts, ", and ") + "; " + examples
}

func plural(n int64, noun string) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

func (q *Query) onFault(f exec.Fault) {
	q.faults.Add(f)
	if q.first.Load() == nil {
		q.first.Store(&f)
	}
	if q.engine.OnFault != nil {
		q.engine.OnFault(q.ID, f)
	}
}

// spillOptions makes a query spill before it exhausts the process's budget too, which its reading needs as well.
func (q *Query) spillOptions(account *budget.Account) spill.Options {
	most := min(q.engine.QueryMemoryBytes, q.engine.TotalMemoryBytes, math.MaxInt)
	bytes := most
	if pool := account.Pool(); pool != nil {
		most, bytes = min(most, pool.Limit()), min(bytes, pool.Limit()/2)
	}
	return spill.Options{Reserve: q.reserve, MemoryBytes: int(bytes), MaxBytes: int(most), Disk: q.engine.disk}
}

// reserve takes bytes from the budgets, or gives them back if they are negative.
func (q *Query) reserve(bytes int) error {
	if err := q.count(bytes); err != nil {
		return err
	}

	return q.memory.Resize("the rows that the query holds", int(q.reserved))
}

// count adds bytes to what the query holds, and checks the engine's own limits.
func (q *Query) count(bytes int) error {
	q.reserved += int64(bytes)
	switch total := q.engine.reserved.Add(int64(bytes)); {
	case bytes <= 0:
	case q.reserved > q.engine.QueryMemoryBytes:
		return spill.NeverFits(fmt.Errorf("%w: it holds more than %s of rows that cannot go to disk; add WHERE or LIMIT, "+
			"or raise klamm.query.memory.bytes", exec.ErrMemory, humanize.Bytes(q.engine.QueryMemoryBytes)))
	case total > q.engine.TotalMemoryBytes && !budget.IsContended(total-q.reserved, q.engine.TotalMemoryBytes):
		return spill.NeverFits(fmt.Errorf("%w: it needs more than the %s that all queries together may hold; "+
			"add WHERE or LIMIT, or raise klamm.total.memory.bytes", exec.ErrMemory, humanize.Bytes(q.engine.TotalMemoryBytes)))
	case total > q.engine.TotalMemoryBytes:
		return fmt.Errorf("%w: all queries together hold more than %s; try again later, or raise klamm.total.memory.bytes",
			exec.ErrMemory, humanize.Bytes(q.engine.TotalMemoryBytes))
	}

	return nil
}
