package mysql

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// snapshot reads tables as they were at one position in the log. The server streams each table, so memory does not depend on it.
type snapshot struct {
	*server
	tx   *session
	at   position
	time time.Time
	// from is where an earlier task has stopped, or nil. resumed is the order of that table, unless it is gone.
	from     *cursor
	resumed  *order
	waiting  []debezium.TableName
	progress connect.Progress

	// The current table. ahead is set while cells has a row that has not been returned.
	table          *table
	order          *order
	rows           *sql.Rows
	cells          [][]byte
	targets        []any
	ahead, started bool
}

func (s *server) openSnapshot(ctx context.Context, from *cursor) (*snapshot, error) {
	tx, err := s.openReader(ctx, "begin the snapshot", "REPEATABLE READ")
	if err != nil {
		return nil, err
	}
	n := &snapshot{server: s, tx: tx, time: time.Now().Truncate(time.Second), from: from, started: from != nil}
	if err := n.begin(ctx); err != nil {
		n.end()
		return nil, err
	}

	for _, name := range n.waiting {
		s.events.AwaitSnapshot(name)
	}
	return n, nil
}

func (n *snapshot) begin(ctx context.Context) (err error) {
	if n.waiting, err = n.remaining(ctx); err != nil {
		return err
	}
	if n.from == nil {
		if err := n.refuseHiddenTables(ctx, n.waiting); err != nil {
			return err
		}
	}
	if err := n.startTransaction(ctx); err != nil {
		return err
	}
	// Having read a table, the transaction keeps others from altering it.
	if err := touch(ctx, n.tx, n.waiting); err != nil {
		return err
	}
	if now, err := n.remaining(ctx); err != nil {
		return err
	} else if !slices.Equal(now, n.waiting) {
		return connect.Retriable(errors.New("a table was created or dropped just as the snapshot began"))
	}
	if n.from == nil || !slices.Contains(n.waiting, n.from.name()) {
		return nil
	}
	d, err := n.describe(ctx, n.from.name())
	if err == nil {
		n.resumed, err = newOrder(n.from.name(), d, n.from)
	}
	return err
}

func (n *snapshot) remaining(ctx context.Context) ([]debezium.TableName, error) {
	tables, err := n.snapshotTables(ctx)
	return slices.DeleteFunc(tables, func(name debezium.TableName) bool {
		return n.from != nil && compareNames(name, n.from.name()) < 0
	}), err
}

// startTransaction finds the transaction's position in the log. MariaDB reports it, and MySQL has to stop writes for a moment.
func (n *snapshot) startTransaction(ctx context.Context) error {
	if n.mariaDB {
		return n.startOnMariaDB(ctx)
	}

	var err error
	if n.Config.String(keyLockingMode) == "none" && !n.DryRun {
		if n.at, err = n.lastPosition(ctx, n.tx); err != nil {
			return err
		}
		// The server logs a transaction just before it shows it to readers.
		_, err = n.tx.ExecContext(ctx, "DO SLEEP(1)")
		return cmp.Or(wrap("begin the snapshot", err), n.startView(ctx))
	}

	if !n.DryRun {
		lock, err := n.stopWrites(ctx)
		if err != nil {
			return err
		}
		defer lock.close()
	}
	if err = n.startView(ctx); err == nil {
		n.at, err = n.lastPosition(ctx, n.tx)
	}
	return err
}

func (n *snapshot) startView(ctx context.Context) error {
	_, err := n.tx.ExecContext(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT")
	return wrap("begin the snapshot", err)
}

// startOnMariaDB stops writes only on a server that uses XA. It moves its position past XA COMMIT before readers see the rows,
// so a snapshot in between would have neither the rows nor their commit.
func (n *snapshot) startOnMariaDB(ctx context.Context) error {
	status, err := queryMap(ctx, n.db, "the server's status",
		"SHOW GLOBAL STATUS WHERE variable_name IN ('Com_xa_prepare', 'Com_xa_commit')")
	if err != nil {
		return err
	}

	usesXA := status["com_xa_prepare"] != "0" || status["com_xa_commit"] != "0"
	if usesXA && n.Config.String(keyLockingMode) != "none" && !n.DryRun {
		lock, err := n.stopWrites(ctx)
		if err != nil {
			return err
		}
		defer lock.close()
	}

	if err := n.startView(ctx); err != nil {
		return err
	}

	at, err := viewPlace(ctx, n.tx)
	if err == nil {
		n.at, err = n.newPosition(ctx, at, "")
	}
	return err
}

// viewPlace returns the place in MariaDB's log at which a session's transaction sees the tables.
func viewPlace(ctx context.Context, q querier) (place, error) {
	status, err := queryMap(ctx, q, "the snapshot's position", "SHOW STATUS LIKE 'binlog_snapshot_%'")
	if err != nil {
		return place{}, err
	}
	return parsePlace(status["binlog_snapshot_file"], status["binlog_snapshot_position"])
}

// stopWrites locks all tables if the user may, and otherwise the captured ones, because hosted servers allow only that.
func (n *snapshot) stopWrites(ctx context.Context) (*session, error) {
	const purpose = "stop writes for the snapshot, which needs the right RELOAD or LOCK TABLES"
	lock, err := n.openSession(ctx, purpose, "FLUSH TABLES WITH READ LOCK")
	if !slices.Contains([]uint16{errNoRight, errLoginDenied, errDatabaseDenied}, errorNumber(err)) {
		return lock, err
	}
	// The position must also be exact for the tables that an earlier task has copied, whose changes are read up to it.
	tables, err := n.snapshotTables(ctx)
	if err != nil {
		return nil, err
	} else if len(tables) == 0 {
		return n.openSession(ctx, purpose)
	}
	var locks []string
	for _, name := range tables {
		locks = append(locks, quoteTable(name)+" READ")
	}
	return n.openSession(ctx, purpose, "LOCK TABLES "+strings.Join(locks, ", "))
}

// touch reads a row of each table.
func touch(ctx context.Context, q querier, tables []debezium.TableName) error {
	for _, name := range tables {
		if _, err := query(ctx, q, name.String(), "SELECT 1 FROM "+quoteTable(name)+" LIMIT 1"); err != nil {
			return err
		}
	}
	return nil
}

// end closes the socket first, because the driver would read the rest of a table.
func (n *snapshot) end() {
	_ = n.tx.socket.Close()
	if n.rows != nil {
		_ = n.rows.Close()
	}
	n.tx.close()
}

// precedes reports whether the snapshot has yet to copy all of a table. It is false for nil, and for a snapshot that
// repeats a complete one.
func (n *snapshot) precedes(name debezium.TableName) bool {
	return n != nil && n.from != nil && compareNames(name, n.from.name()) > 0 && n.snapshots(name) &&
		n.events.SnapshotCondition(name) == ""
}

// ifCopied returns a row from the log, or nil if the snapshot has yet to copy its part of the table.
func (n *snapshot) ifCopied(ctx context.Context, t *table, row [][]byte) ([][]byte, error) {
	if row == nil || n.resumed == nil || t.name != n.resumed.table || n.events.SnapshotCondition(t.name) != "" {
		return row, nil
	}
	if copied, err := n.resumed.copied(ctx, n.db, t, row); !copied {
		return nil, err
	}
	return row, nil
}

// read fills a batch, and returns the cursor after it, or nil at the end of the snapshot.
func (n *snapshot) read(ctx context.Context, b *debezium.Batch) (*cursor, error) {
	if !n.ahead {
		if err := n.advance(ctx); err != nil {
			return nil, err
		}
	}
	anyRow := n.events.Source(n.time, debezium.SnapshotRow{}.Marker(), "", nil) // a row's own depends on the next one
	for n.ahead {
		t, o := n.table, n.order
		values, err := t.values(b, n.cells, anyRow)
		if err != nil {
			return nil, err
		}
		var place [][]byte
		if len(b.Records)+1 >= b.Limit || b.Full() {
			for _, cell := range n.cells[len(values):] {
				place = append(place, bytes.Clone(cell))
			}
		}
		row := debezium.SnapshotRow{First: !n.started, FirstOfTable: n.progress.Done == 0 && o.after == nil}
		n.progress.Done++
		if err := n.advance(ctx); err != nil {
			return nil, err
		}
		row.Last, row.LastOfTable, n.started = !n.ahead, n.table != t, true
		source := n.events.Source(n.time, row.Marker(), t.name.Schema, nil,
			t.name.Table, int64(0), nil, n.at.file, n.at.pos, int32(0), nil, nil)
		b.Records = n.events.Append(b.Records, t.schemas, debezium.Change{Op: debezium.Read, After: values, Source: source})
		// A cursor cannot point between equal rows.
		if place != nil && n.ahead && (n.table != t || !slices.EqualFunc(n.cells[len(values):], place, bytes.Equal)) {
			return o.cursor(place), nil
		}
	}
	return nil, nil
}

// advance moves to the next row, which may be in another table.
func (n *snapshot) advance(ctx context.Context) error {
	for {
		if n.rows != nil {
			if n.ahead = n.rows.Next(); n.ahead {
				return wrap("read a row", n.rows.Scan(n.targets...))
			}
			if err := n.rows.Err(); err != nil {
				return wrap("read "+n.table.name.String(), err)
			}
			n.rows = nil
			n.events.EndSnapshot(n.table.name)
		}
		if len(n.waiting) == 0 {
			return nil
		}
		if err := n.openTable(ctx, n.waiting[0]); err != nil {
			return err
		}
		n.waiting = n.waiting[1:]
	}
}

// openTable starts a query whose rows have the table's columns, followed by the values that order them.
func (n *snapshot) openTable(ctx context.Context, name debezium.TableName) error {
	d, err := n.describe(ctx, name)
	if err != nil {
		return err
	}
	if n.table, err = n.newTable(ctx, name, d); err != nil {
		return err
	}
	n.progress = connect.Progress{Step: "snapshot of " + name.String()}
	if n.order = n.resumed; n.order == nil || n.order.table != name {
		n.order, _ = newOrder(name, d, nil)
		n.progress.Total = n.estimateRows(ctx, name)
		n.events.BeginSnapshot(name)
		n.events.RememberKey(name, n.eventKey(name, d))
	}
	selected := n.table.selected()
	condition := cmp.Or(n.events.SnapshotCondition(name), "TRUE")
	statement := n.order.query(selected, condition)
	if n.DryRun { // sorting a large table would take long
		statement = "SELECT " + strings.Join(append(selected, "UUID()"), ", ") + " FROM " + quoteTable(name) +
			" t WHERE " + condition + " LIMIT 1000"
	}
	if n.rows, err = n.tx.QueryContext(ctx, statement); err != nil {
		return wrap("read "+name.String(), err)
	}
	n.cells, n.targets = scanTargets(n.rows)
	return nil
}

// scanTargets returns the arguments for Scan, and the cells that it then fills without copying them.
func scanTargets(rows *sql.Rows) (cells [][]byte, targets []any) {
	names, _ := rows.Columns()
	cells = make([][]byte, len(names))
	for i := range cells {
		targets = append(targets, (*sql.RawBytes)(&cells[i]))
	}
	return cells, targets
}
