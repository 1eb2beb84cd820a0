package exec

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// The remedies for a column whose numbers count another unit.
const (
	timeRemedy = "a number counts milliseconds there, so declare the column as BIGINT, and convert it in the query"
	dateRemedy = "a number counts days there, so declare the column as BIGINT, and convert it in the query"
)

// warnAboutFarTime warns if one of some columns in a row of a source has a time that seems to come from a number in another unit.
func (q *query) warnAboutFarTime(r *reader, row types.Row, columns []int) {
	if err := farTimeWarning(r, row, columns); err != nil {
		q.warn(err)
	}
}

// farTimeWarning returns that warning, or nil. A materialized view tells its readers itself.
func farTimeWarning(r *reader, row types.Row, columns []int) error {
	if r.Materialized {
		return nil
	}

	for _, column := range columns {
		if ms := types.FarTimeIn(row[column]); ms != 0 {
			return types.FarTimeWarning(r.describeColumn(column), ms, timeRemedy)
		}
	}

	if ms, _ := row[plan.RowTime].(int64); r.timeOf != nil && types.IsFarTime(ms) {
		return r.farRowTime(ms)
	}
	return nil
}

// checkTimeUnits returns an error if a number has given a row a time that seems to count another unit. The times of a database
// and of a query's result are known to be right, and so is one that its record spells out.
func (r *reader) checkTimeUnits(record *kgo.Record, row types.Row) error {
	if r.HasChangeEvents() || r.Derived || r.Materialized {
		return nil
	}

	for _, column := range r.times {
		ms := types.FarTimeIn(row[column])
		if ms != 0 && !bytes.Contains(record.Value, []byte(time.UnixMilli(ms).UTC().Format("2006-01-"))) {
			return types.FarTimeWarning(r.describeColumn(column), ms, timeRemedy)
		}

		if date, _ := row[column].(types.Date); types.IsFarDate(date) {
			return types.FarTimeWarning(r.describeColumn(column), int64(date)*types.DayMillis, dateRemedy)
		}
	}

	return nil
}

// refuseFarRowTimes leaves a record without a valid time if the number in its TIMESTAMP column seems to count another unit.
func (r *reader) refuseFarRowTimes() {
	timeOf := r.timeOf
	if timeOf == nil || r.Columns[r.Index(r.TimeColumn)-plan.FirstColumn].Type.Kind != types.KindBigInt {
		return
	}

	r.timeOf = func(row types.Row) (int64, error) {
		ms, err := timeOf(row)
		if err == nil && types.IsFarTime(ms) {
			return 0, r.farRowTime(ms)
		}
		return ms, err
	}
}

func (r *reader) describeColumn(column int) string {
	return "the column " + syntax.Spell(r.Columns[column-plan.FirstColumn].Name) + " has"
}

func (r *reader) farRowTime(ms int64) error {
	return types.FarTimeWarning("the column "+syntax.Spell(r.TimeColumn)+" gives ROWTIME", ms,
		"it must count milliseconds, so convert it in a stream of its own")
}

// timeColumns returns the value columns that a query uses, and that can have a timestamp or are a date.
func (r *reader) timeColumns() (columns []int) {
	for _, column := range r.valueIndexes {
		if t := r.Columns[column-plan.FirstColumn].Type; t.Has(types.KindTimestamp) || t.Kind == types.KindDate {
			columns = append(columns, column)
		}
	}

	return columns
}
