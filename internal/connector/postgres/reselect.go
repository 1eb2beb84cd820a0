package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/klamm/klamm/connect"
)

// A row is read again until queries see its transaction, but not for long: the commit may be waiting for this very task.
const (
	reselectAttempts = 100
	reselectPause    = 10 * time.Millisecond
)

// needsWholeRow reports whether an update lacks a large value that consumers cannot have: the row's key is new, or an
// incremental snapshot has yet to copy the row, or will leave it out because of this update.
func (d *decoder) needsWholeRow(t *table, before, after tuple) bool {
	if !slices.ContainsFunc(after, func(c cell) bool { return c.unchanged }) {
		return false
	}

	return before != nil && t.changesKey(before, after) || d.incremental.Copies(t.name)
}

// reselect fills in the large values that an update has not changed, from the row as it is now. If they have changed since, the
// log has that change too. They stay unknown if the row or the column is gone.
func (d *decoder) reselect(ctx context.Context, t *table, row tuple) error {
	var wanted []int
	var selected, conditions []string
	var parameters [][]byte
	for i, c := range t.columns {
		switch {
		case row[i].unchanged && c.identity:
			return nil
		case row[i].unchanged && c.codec != nil:
			wanted = append(wanted, i)
			selected = append(selected, quote(c.Name))
		case c.identity:
			parameters = append(parameters, []byte(row[i].text))
			conditions = append(conditions, fmt.Sprintf("%s = $%d", quote(c.Name), len(parameters)))
		}
	}
	if wanted == nil || conditions == nil {
		return nil
	}

	values, err := d.selectRow(ctx, t, selected, conditions, parameters)
	if _, unreadable := errors.AsType[unreadableError](err); unreadable {
		return d.loseValue(t, err)
	}

	for n, value := range values {
		row[wanted[n]] = value
	}
	return err
}

// loseValue is for a large value that could not be read. Nobody misses one whose table or column no longer exists.
func (d *decoder) loseValue(t *table, cause error) error {
	const undefinedTable, undefinedColumn = "42P01", "42703"
	refusal, ok := errors.AsType[*pgconn.PgError](cause)
	if ok && (refusal.Code == undefinedTable || refusal.Code == undefinedColumn) {
		return nil
	}

	loss := connect.Loss{
		Position: fmt.Sprintf("%s in transaction %d", t.name, d.begin.Xid),
		Cause: fmt.Sprintf("the log lacks a large value of %s that consumers need, and it could not be read: %v", t.name,
			cause),
		Remedy: "REPLICA IDENTITY FULL puts such values into the log",
	}
	if err := d.events.Lose(loss); err != nil {
		return err
	}

	d.warnOnce("a large value could not be read, and stays unavailable", "event", "connect_value_unavailable", "error",
		cause.Error())
	return nil
}

// unreadableError is the reason why a row cannot be read again, other than an outage.
type unreadableError struct{ error }

// Unwrap returns the reason.
func (e unreadableError) Unwrap() error { return e.error }

// selectRow reads from the row that meets all conditions, once the current transaction is visible. It returns nil without one.
func (d *decoder) selectRow(ctx context.Context, t *table, selected, conditions []string, parameters [][]byte) (tuple, error) {
	from := relation{Schema: t.name.Schema, Table: t.name.Table, Partitioned: t.partitioned}.quoted()
	sql := fmt.Sprintf("SELECT pg_current_snapshot(), r.* FROM (SELECT) one LEFT JOIN (SELECT true, %s FROM %s WHERE %s) r ON true",
		strings.Join(selected, ", "), from, strings.Join(conditions, " AND "))

	for range reselectAttempts {
		result := d.conn.PgConn().ExecParams(ctx, sql, parameters, nil, nil, nil).Read()
		if err := wrap("read a row of "+t.name.String(), result.Err); connect.IsRetriable(err) || err != nil && ctx.Err() != nil {
			return nil, err
		} else if err != nil {
			return nil, unreadableError{err}
		}

		texts := result.Rows[0]
		if !parseVisibility(string(texts[0])).sees(d.begin.Xid) {
			time.Sleep(reselectPause)
			continue
		}
		if found := texts[1] != nil; !found {
			return nil, nil
		}

		var row tuple
		for _, text := range texts[2:] {
			row = append(row, cell{text: string(text), null: text == nil})
		}
		return row, nil
	}
	return nil, unreadableError{errors.New("queries do not see the transaction yet")}
}
