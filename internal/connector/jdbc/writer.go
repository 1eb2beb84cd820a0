package jdbc

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/data/unavailable"
)

const (
	// maxParameters keeps a statement with VALUES within the limit of every database. Larger ones are no faster.
	maxParameters = 2000
	// maxDeletes keeps a DELETE within SQLite's limit on the depth of an expression.
	maxDeletes = 200
	// statementBytes ends a statement early, so that it fits MySQL's max_allowed_packet.
	statementBytes = 1 << 20
)

// row is what a record writes.
type row struct {
	*layout
	record  *connect.Record
	args    []any // for the layout's fields
	refusal error // why the record has no layout
	// whole is the layout with all fields, if some of them are unavailable.
	whole *layout
	// replacedLater is set if the batch goes on to delete the row or to write all of it, and writtenLater if it writes any of it.
	replacedLater, writtenLater bool
}

// writer writes the rows of a task, each batch in one transaction.
type writer struct {
	db      *database.DB
	history *sinkHistory
	// maxRows limits a statement with VALUES, and maxBulkRows any other.
	maxRows, maxBulkRows int
	reject               func(connect.Record, error) error
	report               func(difference)
	moves                unavailable.Moves[storedRow]
	// seenKeys is empty outside batchLength, which reuses it.
	seenKeys map[string]struct{}

	// What the open transaction has found. It counts only if that is the one to be committed.
	refused         []row
	differences     []difference
	checkedPolicies map[*layout]bool
	// streak is about how many rows were good since the last bad one.
	streak int
}

// The reasons to write a batch in another way.
var (
	errBadRow   = errors.New("a row is bad")
	errConflict = errors.New("a row conflicts with another")
	errDeferred = errors.New("a row violates a deferred constraint")
)

// write writes rows in their order, many with each statement. If the database refuses one, it starts over: without the
// changes that the tables have already, if that may help, and then one by one. If it refuses the commit, it
// looks for the rows that violate a deferred constraint.
func (w *writer) write(ctx context.Context, rows []row) error {
	rows = withOldSpellingsFirst(rows)
	noteLaterChanges(rows)

	err := w.transact(ctx, rows, w.inBatches)
	if err == errConflict && mayReorder(rows) {
		err = w.transact(ctx, rows, w.withoutRepeats)
	}
	if err == errConflict || err == errBadRow {
		err = w.transact(ctx, rows, w.oneByOne)
	}
	if errors.Is(err, errDeferred) {
		err = w.transact(ctx, rows, w.withoutViolations)
	}
	if errors.Is(err, errDeferred) {
		err = w.transact(ctx, rows, w.strictlyInOrder)
	}
	return err
}

// strategy writes a batch within a transaction.
type strategy func(context.Context, *sql.Tx, []row) error

// transact repeats a transaction at most once for each layout, because each can change its method only once.
func (w *writer) transact(ctx context.Context, rows []row, write strategy) error {
	for {
		if err := w.transactOnce(ctx, rows, write); !errors.Is(err, errBulkRefused) {
			return err
		}
	}
}

func (w *writer) transactOnce(ctx context.Context, rows []row, write strategy) error {
	tx, err := w.db.BeginWrite(ctx)
	if err != nil {
		return w.db.Wrap("begin a transaction", err)
	}

	before := w.moves.Clone()
	if err = write(ctx, tx, rows); err == nil {
		err = w.history.commit(ctx, tx, rows, func() error { return w.commit(ctx, tx, rows) })
	}
	if err != nil {
		_ = tx.Rollback() // a lost connection rolls back too
		w.moves = before
	}

	w.refused = nil
	w.differences = nil
	w.checkedPolicies = nil
	w.streak = 0
	return err
}

func (w *writer) commit(ctx context.Context, tx *sql.Tx, rows []row) error {
	if err := checkShapes(ctx, tx, rows); err != nil {
		return err
	}

	slices.SortStableFunc(w.refused, func(a, b row) int {
		return cmp.Compare(a.record.Origin.Offset, b.record.Origin.Offset)
	})
	for _, r := range w.refused {
		if err := w.reject(*r.record, r.refusal); err != nil {
			return err
		}
	}

	if err := tx.Commit(); w.db.IsBadRow(err) {
		return fmt.Errorf("%w: %w", errDeferred, err)
	} else if err != nil {
		return w.db.Wrap("commit", err)
	}
	for _, d := range w.differences {
		w.report(d)
	}
	return nil
}

func (w *writer) inBatches(ctx context.Context, tx *sql.Tx, rows []row) error {
	for len(rows) > 0 {
		if rows[0].refusal != nil {
			w.refuse(rows[0], rows[0].refusal)
			rows = rows[1:]
			continue
		}

		n := w.batchLength(rows)
		switch err := w.apply(ctx, tx, rows[:n]); {
		case isConflict(err):
			return errConflict
		case w.isBadRow(err):
			return errBadRow
		case err != nil:
			return rows[0].wrap(err)
		}
		rows = rows[n:]
	}
	return nil
}

// refuse notes that a row is bad, unless reason is nil.
func (w *writer) refuse(r row, reason error) {
	if reason != nil {
		r.refusal = reason
		w.refused = append(w.refused, r)
	}
}

// apply writes rows that batchLength has put together.
func (w *writer) apply(ctx context.Context, tx *sql.Tx, rows []row) error {
	if rows[0].whole != nil {
		return w.writeAroundGaps(ctx, tx, rows[0])
	}
	if rows[0].leavesKey() {
		if err := w.keepMovedRow(ctx, tx, rows[0]); err != nil {
			return err
		}
	}

	return w.store(ctx, tx, rows)
}

func (w *writer) isBadRow(err error) bool {
	_, refused := errors.AsType[refusal](err)
	return refused || isConflict(err) || w.db.IsBadRow(err)
}

func isConflict(err error) bool {
	_, collides := errors.AsType[collision](err)
	return collides || database.IsConflict(err)
}

// wrap names the table in an error of a statement. It returns nil for nil.
func (l *layout) wrap(err error) error {
	action := "write to table " + l.table.String()
	if isMisfit(err) {
		return fmt.Errorf("%s: %w", action, err)
	}
	return l.db.Wrap(action, err)
}

// batchLength returns how many of the first rows one statement can write. PostgreSQL refuses an upsert that has a key twice.
func (w *writer) batchLength(rows []row) int {
	l := rows[0].layout
	limit := min(len(rows), w.maxBulkRows)
	if l.method == withValues {
		limit = min(limit, w.maxRows, max(maxParameters/max(len(l.fields), 1), 1))
	}

	switch l.operation {
	case opUpdate, opTruncate:
		return 1
	case opDelete:
		if !l.fit.unique && l.options.checksKeys() && l.options.insertMode != opInsert && l.isIndexed() {
			return 1 // to see whether it finds several rows
		}
		limit = min(limit, maxDeletes)
	}

	defer clear(w.seenKeys)
	size := 0
	for n := range limit {
		r := &rows[n]
		if r.layout != l || r.refusal != nil || size > statementBytes || n > 0 && r.leavesKey() {
			return n
		}
		if l.operation == opUpsert {
			w.seenKeys[r.keyText()] = struct{}{}
			if len(w.seenKeys) <= n {
				return n
			}
		}
		for _, arg := range r.args {
			text, _ := arg.(string)
			data, _ := arg.([]byte)
			size += len(text) + len(data)
		}
	}
	return limit
}

// keyText is the same for the rows of one layout that have the same key.
func (r *row) keyText() string {
	if text, ok := r.args[0].(string); ok && r.keys == 1 {
		return text
	}

	var buffer [128]byte
	text := buffer[:0]
	for _, arg := range r.args[:r.keys] {
		text = append(database.AppendCopyField(text, arg), '\t')
	}
	return string(text)
}
