package exec

import (
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// UnfitError ends a query in the standard dialect at a record that gives no row.
type UnfitError struct {
	Fault
	Source *plan.Source
	// setting lets the query skip the record, if it is false.
	setting string
}

// Error names the record, the problem and the remedies.
func (e *UnfitError) Error() string {
	return fmt.Sprintf("a record does not fit the columns of %s: %v; to skip such records, SET '%s'='false'",
		e.Source.Noun(), e.Fault, e.setting)
}

// Unwrap returns the fault.
func (e *UnfitError) Unwrap() error { return e.Fault }

// malformedValue says that a record's value is not valid in its format, whatever the columns are.
type malformedValue struct{ error }

// Unwrap returns the reason.
func (e malformedValue) Unwrap() error { return e.error }

// newReader returns a reader for a pull query or a view. In the standard dialect, it leaves out the key and the time of
// a record if the query does not need them, so that they cannot fail it.
func (p *puller) newReader(s *plan.Read, skimmed ...int) *reader {
	if !p.plan.IsStrict() {
		return p.query.newReader(s, skimmed...)
	}

	needsTime := slices.Contains(s.Used, plan.RowTime) || p.plan.Settings.Bool(settings.FailOnBadTimestamp)
	if s.Source.TimeColumn != "" && !needsTime {
		s = new(*s)
		s.Source = new(*s.Source)
		s.Source.TimeColumn = ""
	}

	r := p.query.newReader(s, skimmed...)
	needsKey := slices.ContainsFunc(r.keyIndexes, func(i int) bool { return r.used[i] })
	if r.Kind == syntax.Stream && r.Window == nil && !needsKey {
		r.keyIndexes, r.keys.width = nil, 0
	}

	return r
}

// report tells the user what is wrong with the last record, if anything. It returns an error if the query must end.
// After an *UnfitError, the reader of a table may go on if d.hasKey, as long as a later record replaces the row.
func (p *puller) report(r *reader, d *decoded) error {
	fault := d.fault
	if d.row != nil && r.Kind == syntax.Table && d.key.Values == nil && p.plan.IsStrict() {
		fault = errNoKey
	}

	if fault == nil {
		if d.row != nil && r.mismatch != nil {
			p.warn(r.mismatch)
		}
		if d.row != nil {
			p.warnAboutFarTime(r, d.row, r.valueIndexes)
		}
		return nil
	}

	// A view writes only valid keys, so any other record in its topic is none of its rows.
	if r.Materialized && !d.hasKey() && !p.plan.Settings.Bool(settings.FailOnBadRecord) {
		p.OnFault(Fault{p.position, Unreadable, fault})
		return nil
	}

	return p.skip(r.Source, fault, d.isAboutTime)
}

// needsValidRecords reports whether the query may not skip a record, although the user has not said so with a setting.
func (q *query) needsValidRecords(s *plan.Source, setting string) bool {
	return !q.plan.Settings.Has(setting) && (q.plan.IsStrict() || s.HasChangeEvents())
}

// hasKey reports whether the record is known to belong to d.key, even if it has a fault.
func (d *decoded) hasKey() bool {
	return d.key.Values != nil && (d.fault == nil || !errors.As(d.fault, new(keyError)))
}

// errUnavailable is the fault of a row whose column no event has had a value for. index is one of Change.Unchanged.
func errUnavailable(s *plan.Source, index int) error {
	return fmt.Errorf("an event leaves out the unchanged value of the column %s, and no earlier event of its key has "+
		"it; give the database's table REPLICA IDENTITY FULL, and copy it again with klamm connect snapshot",
		syntax.Spell(s.Columns[index-plan.FirstColumn].Name))
}
