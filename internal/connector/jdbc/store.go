package jdbc

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/connector/database"
)

// store writes rows that have one layout, and checks that each has changed its own row and no other.
func (w *writer) store(ctx context.Context, tx *sql.Tx, rows []row) (err error) {
	switch rows[0].operation {
	case opUpsert:
		err = w.upsert(ctx, tx, rows)
	case opUpdate:
		err = w.update(ctx, tx, rows[0])
	case opDelete:
		err = w.delete(ctx, tx, rows)
	case opInsert:
		err = insertRows(ctx, tx, rows)
	case opTruncate:
		_, err = execute(ctx, tx, rows)
	}

	if err != nil {
		return err
	}
	return w.compareGenerated(ctx, tx, rows)
}

func (w *writer) upsert(ctx context.Context, tx *sql.Tx, rows []row) error {
	l := rows[0].layout
	if l.fit.deferrable {
		return w.updateOrInsert(ctx, tx, rows)
	}

	switch err := insertRows(ctx, tx, rows); {
	case err == nil:
	case l.guardsUpsert() && database.IsGuardError(err):
		return l.errCollision()
	case !l.fit.same && strings.Contains(err.Error(), "ON CONFLICT"):
		return l.errKeys(err.Error())
	default:
		return err
	}
	if !l.countsAfterUpsert() {
		return nil
	}

	switch found, err := countRows(ctx, tx, rows, (*statement).ownRow); {
	case err != nil:
		return err
	case found > int64(len(rows)):
		return l.errKeys("a key would have several rows, which only " + keyMatching + "=table allows")
	case found < int64(len(rows)) && l.followsCollation():
		return w.noteOtherSpellings(ctx, tx, rows, int64(len(rows))-found)
	case found < int64(len(rows)) && !l.guardsUpsert():
		return l.errCollision()
	}
	return nil
}

// noteOtherSpellings counts the n upserts after which no row has exactly their key and their identity column.
func (w *writer) noteOtherSpellings(ctx context.Context, tx *sql.Tx, rows []row, n int64) error {
	l := rows[0].layout
	if l.identityColumn() != "" {
		found, err := countRows(ctx, tx, inAnySpelling(rows...), (*statement).ownRow)
		if err != nil {
			return err
		}
		if found < int64(len(rows)) {
			return l.errCollision()
		}
	}

	w.note(l, similarRowChanged, n)
	return nil
}

func (w *writer) updateOrInsert(ctx context.Context, tx *sql.Tx, rows []row) error {
	for _, r := range rows {
		found, err := w.changeRow(r.as(opUpdate)[0], func(r row) (int64, error) { return updateRow(ctx, tx, r) })
		if err == nil && found == 0 {
			err = insertRows(ctx, tx, r.as(opInsert))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// as returns the row with another operation, as an argument for a statement.
func (r row) as(operation string) []row {
	r.layout = new(*r.layout)
	r.operation = operation
	return []row{r}
}

func (w *writer) update(ctx context.Context, tx *sql.Tx, r row) error {
	found, err := w.changeRow(r, func(r row) (int64, error) { return updateRow(ctx, tx, r) })
	switch {
	case err != nil:
	case found == 0:
		w.note(r.layout, noRow, 1)
	case found > 1 && r.options.checksKeys():
		w.note(r.layout, severalRows, 1)
	}
	return err
}

// updateRow returns how many rows have the record's values afterwards. The database's own count lacks those for which
// a trigger has skipped an update that would change nothing.
func updateRow(ctx context.Context, tx *sql.Tx, r row) (int64, error) {
	rows := []row{r}
	if found, err := execute(ctx, tx, rows); err != nil || found > 0 {
		return found, err
	}

	// The key comes first, because the user may lack the right to read the other columns.
	if found, err := countRows(ctx, tx, rows, (*statement).ownRow); err != nil || found == 0 {
		return 0, err
	}
	return countRows(ctx, tx, rows, (*statement).unchangedRow)
}

// unchangedRow writes the condition that a record's row certainly has its values.
func (s *statement) unchangedRow(r row) {
	s.ownRow(r)

	for i := s.keys; i < len(s.fields); i++ {
		s.WriteString(" AND ")
		switch {
		case r.args[i] == nil:
			s.WriteString(s.columns[i] + " IS NULL")
		case database.IsComparable(s.fields[i].column):
			s.equal(r, i)
		default:
			s.WriteString("FALSE")
		}
	}
}

func (w *writer) delete(ctx context.Context, tx *sql.Tx, rows []row) error {
	l := rows[0].layout
	found, err := execute(ctx, tx, rows)
	if err != nil || !l.options.checksKeys() {
		return err
	}

	if found > int64(len(rows)) && l.options.insertMode != opInsert {
		w.note(l, severalRows, 1)
	}

	// Without a unique key, another spelling may be the row of another record, which a repeated delete must not remove.
	switch {
	case found >= int64(len(rows)):
	case l.followsCollation() && l.fit.unique:
		found, err = execute(ctx, tx, inAnySpelling(rows...))
		w.note(l, similarRowChanged, found)
	case l.fit.loose:
		found, err = countRows(ctx, tx, rows, (*statement).similarRow)
		w.note(l, similarRowKept, found)
	}
	return err
}

// compareGenerated notes the rows for which the table has computed something else than their records have. A null does
// not count, because a log of changes may lack generated values.
func (w *writer) compareGenerated(ctx context.Context, tx *sql.Tx, rows []row) error {
	l := rows[0].layout
	for i := l.keys; i < len(l.fields) && l.fit.unique; i++ {
		if !l.fields[i].Generated || !database.IsComparable(l.fields[i].column) {
			continue
		}

		given := slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.args[i] == nil })
		different, err := countRows(ctx, tx, given, func(s *statement, r row) {
			s.ownRow(r)
			s.WriteString(" AND (")
			s.equal(r, i)
			s.WriteString(") IS NOT TRUE")
		})
		if err != nil {
			return err
		}

		for range different {
			w.differences = append(w.differences, l.differenceIn(i, otherGeneratedValue))
		}
	}
	return nil
}

func (w *writer) note(l *layout, kind differenceKind, times int64) {
	for range times {
		w.differences = append(w.differences, difference{kind, l.table, strings.Join(l.keyColumns(), ",")})
	}
}
