// Package exec runs plans: a pull query on the records that exist, and a push or persistent query as a topology of package streams.
package exec

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
)

// Env is what a query runs with.
type Env struct {
	Functions *function.Library
	// Registry may be nil.
	Registry format.Registry
	// Tables makes lookups by key fast. It may be nil.
	Tables *TableCache
	// FindKeys answers the lookups in tables that Tables has no room for. It may be nil.
	FindKeys KeyFinder
	// HasErased keeps erased rows out of Tables. It may be nil.
	HasErased ErasureCheck
	// Views has the indexes of the materialized views that a pull query reads, by their topics. It may lack some.
	Views map[string]ViewIndex
	// OnFault is told about each record that the query skips, drops or changes, and each expression that fails and gives NULL.
	OnFault func(Fault)
	// OnLoss returns nil if a persistent query may leave out a result, and otherwise the error that stops it. It may be nil.
	OnLoss func(loss.Loss) error
	// Meter is charged for rows, and can abort the query with a panic. If it is nil, only the limits for one row apply.
	Meter *meter.Meter
	// Limits describe a persistent query's topics.
	Limits TopicLimits
	// Colocations lets the threads and restarts of a persistent query share what they know about its keys. It may be nil.
	Colocations *Colocations
	// Profile measures the steps of a pull query. It may be nil.
	Profile *bounded.Profile
}

// query is what the operators of one running query share. One goroutine uses it.
type query struct {
	Env
	*eval.Compiler
	meter    *meter.Meter
	plan     *plan.Plan
	position Position
	// current is the record of a source that a topology is processing.
	current *kgo.Record
	// queuedBytes is what a push query has passed to its repartition topics for the current record.
	queuedBytes int
	// bulk is the format.Options.Bulk of its readers.
	bulk bool
}

func newQuery(p *plan.Plan, env Env) (*query, error) {
	if p.Version > plan.Version {
		return nil, fmt.Errorf("the query has a plan of version %d, and this server knows only %d; upgrade it", p.Version, plan.Version)
	}

	q := &query{Env: env, plan: p, meter: env.Meter}
	if q.meter == nil {
		q.meter = meter.New(context.Background(), "")
	}

	q.Compiler = &eval.Compiler{
		Functions: env.Functions,
		OnError:   func(err error) { env.OnFault(Fault{q.position, FailedExpression, err}) },
		OnWarning: q.warn,
		Meter:     q.meter,
		Strict:    p.IsStrict(),
	}
	return q, nil
}

// skip reports an unreadable record of a source. It returns an error if the query must not go on without it.
func (q *query) skip(s *plan.Source, err error, isAboutTime bool) error {
	setting := settings.FailOnBadRecord
	if isAboutTime {
		setting = settings.FailOnBadTimestamp
	}

	fault := Fault{q.position, Unreadable, err}
	switch {
	case format.IsOutage(err), q.plan.Settings.Bool(settings.FailOnBadRecord), q.plan.Settings.Bool(setting):
		return fault
	case q.needsValidRecords(s, setting) && (q.plan.IsStrict() || !errors.As(err, new(malformedValue))):
		return &UnfitError{fault, s, setting}
	}

	q.OnFault(fault)
	return nil
}

// drop reports a row that cannot be written or stored. It returns an error if the query must not go on without it.
func (q *query) drop(err error) error {
	fault := Fault{q.position, Dropped, err}
	if q.plan.Fails(settings.FailOnBadResult) {
		return fault
	}

	q.OnFault(fault)
	return nil
}

var errNullGroup = errors.New("a row is in no group, because a value of GROUP BY is NULL; " +
	"to keep such rows, group by IFNULL(column, value), and to drop them without this warning, use WHERE")

// dropNullGroup reports a row whose group has a NULL in its key. It never stops a query, as in ksqlDB.
func (q *query) dropNullGroup() { q.OnFault(Fault{q.position, Dropped, errNullGroup}) }

// warn reports a row that is processed in spite of a problem.
func (q *query) warn(err error) { q.OnFault(Fault{q.position, Warning, err}) }

// explode calls each for the rows of an Explode step.
func explode(calls []eval.Func, row types.Row, each func(types.Row) error) error {
	lists, longest := make([][]any, len(calls)), 0
	for i, call := range calls {
		lists[i], _ = call(row).([]any)
		longest = max(longest, len(lists[i]))
	}
	for n := range longest {
		out := make(types.Row, len(row)+len(calls))
		for i, list := range lists {
			if n < len(list) {
				out[len(row)+i] = list[n]
			}
		}
		copy(out, row)
		if err := each(out); err != nil {
			return err
		}
	}
	return nil
}

// joined returns the row of a Join step. A side without a match is nil.
func joined(s *plan.Step, left, right, key types.Row) types.Row {
	return joinInto(make(types.Row, s.Width), s, left, right, key)
}

// joinInto is joined for a row of NULLs that the caller supplies.
func joinInto(row types.Row, s *plan.Step, left, right, key types.Row) types.Row {
	copy(row, left)
	copy(row[s.Inputs[0].Width:], right)
	copy(row[s.Inputs[0].Width+s.Inputs[1].Width:], key)
	return row
}
