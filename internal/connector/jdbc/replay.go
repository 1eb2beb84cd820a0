package jdbc

import (
	"context"
	"database/sql"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// withoutRepeats writes a batch whose beginning the tables may have already, as after a crash. Its old changes can
// conflict with its later ones, for example if a unique value has moved to another row.
//
// It finds how far the tables reflect each partition, and up to there writes only the last values of each key. The rows
// end up the same wherever that point is, so a wrong guess loses nothing, and no offsets have to be kept in the
// database.
func (w *writer) withoutRepeats(ctx context.Context, tx *sql.Tx, rows []row) error {
	ends, err := reflectedEnds(ctx, tx, rows)
	if w.isBadRow(err) {
		return errBadRow
	} else if err != nil {
		return w.db.Wrap("look for the rows of repeated records", err)
	}

	var needed []row
	later := map[string][]row{} // the needed changes of each key, latest first
	for i, r := range slices.Backward(rows) {
		if r.refusal == nil && i < ends[r.record.Origin.TopicPartition] {
			id := r.identity()
			if slices.ContainsFunc(later[id], r.isReplacedBy) {
				continue
			}

			r.takeValues(later[id])
			later[id] = append(later[id], r)
		}
		needed = append(needed, r)
	}

	slices.Reverse(needed)
	return w.inBatches(ctx, tx, needed)
}

// reflectedEnds returns, for each partition, the last index before which the tables have the last change of every key.
func reflectedEnds(ctx context.Context, tx *sql.Tx, rows []row) (map[connect.TopicPartition]int, error) {
	ends := map[connect.TopicPartition]int{}
	different := map[connect.TopicPartition]map[string]bool{}

	for i, r := range rows {
		if r.refusal != nil {
			continue
		}

		found, err := countRows(ctx, tx, rows[i:i+1], (*statement).sameConstrainedValues)
		if err != nil {
			return nil, err
		}

		partition := r.record.Origin.TopicPartition
		if different[partition] == nil {
			different[partition] = map[string]bool{}
		}

		if (found == 0) == (r.operation == opDelete) {
			delete(different[partition], r.identity())
		} else {
			different[partition][r.identity()] = true
		}
		if len(different[partition]) == 0 {
			ends[partition] = i + 1
		}
	}
	return ends, nil
}

// sameConstrainedValues writes the condition that a row has those values of r that can conflict with other rows.
func (s *statement) sameConstrainedValues(r row) {
	s.ownRow(r)

	for i := s.keys; i < len(s.fields); i++ {
		switch f := s.fields[i]; {
		case f.Generated || !s.isConstrained(f) || !database.IsComparable(f.column):
		case r.args[i] == nil:
			s.WriteString(" AND " + s.columns[i] + " IS NULL")
		default:
			s.WriteString(" AND ")
			s.equal(r, i)
		}
	}
}

// isConstrained assumes that a condition, an expression or a generated column in a key depends on every field.
func (l *layout) isConstrained(f field) bool {
	mayUse := func(column string) bool {
		return column == f.column.Name || column == "" || l.shape.Traits[column].Generated
	}
	return f.Related || slices.ContainsFunc(l.shape.Keys, func(key database.UniqueKey) bool {
		return key.Partial || slices.ContainsFunc(key.Columns, mayUse)
	})
}

// isReplacedBy reports whether a later change of the same key leaves nothing of r.
func (r row) isReplacedBy(later row) bool {
	lacks := func(f field) bool { return !hasField(later.fields, f.name) }
	return later.operation == opDelete || later.operation == r.operation && !slices.ContainsFunc(r.fields, lacks)
}

// takeValues gives r the values that later changes of its key write.
func (r *row) takeValues(later []row) {
	r.args = slices.Clone(r.args)
	for _, other := range later {
		for i, f := range r.fields {
			if j := slices.IndexFunc(other.fields, func(o field) bool { return o.name == f.name }); j >= 0 {
				r.args[i] = other.args[j]
			}
		}
	}
}
