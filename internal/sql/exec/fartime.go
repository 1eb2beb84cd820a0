package exec

import (
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// warnAboutFarTime warns if one of some columns in a row of a source has a time that seems to come from a number in another unit.
func (q *query) warnAboutFarTime(r *reader, row types.Row, columns []int) {
	if err := farTimeWarning(r, row, columns); err != nil {
		q.warn(err)
	}
}

// farTimeWarning returns that warning, or nil. A materialized view tells its readers itself.
func farTimeWarning(r *reader, row types.Row, columns []int) error {
	const remedy = "a number counts milliseconds there, so declare the column as BIGINT, and convert it in the query"

	if r.Materialized {
		return nil
	}

	for _, column := range columns {
		if ms := types.FarTimeIn(row[column]); ms != 0 {
			return types.FarTimeWarning("the column "+syntax.Spell(r.Columns[column-plan.FirstColumn].Name)+" has", ms, remedy)
		}
	}

	if ms, _ := row[plan.RowTime].(int64); r.timeOf != nil && types.IsFarTime(ms) {
		return types.FarTimeWarning("the column "+syntax.Spell(r.TimeColumn)+" gives ROWTIME", ms,
			"it must count milliseconds, so convert it in a stream of its own")
	}
	return nil
}

// timeColumns returns the value columns that a query uses, and that can have a timestamp.
func (r *reader) timeColumns() (columns []int) {
	for _, column := range r.valueIndexes {
		if r.Columns[column-plan.FirstColumn].Type.Has(types.KindTimestamp) {
			columns = append(columns, column)
		}
	}

	return columns
}
