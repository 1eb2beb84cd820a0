package mysql

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strconv"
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
	noTimeout := "SET max_execution_time = 0"
	if s.mariaDB {
		noTimeout = "SET max_statement_time = 0"
	}
	// Text arrives in each column's own character set, as in the log. A sort must have room for whole keys and large rows.
	tx, err := s.openSession(ctx, "begin the snapshot", noTimeout, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
		"SET character_set_results = NULL, max_sort_length = 16384, sort_buffer_size = 33554432")
	if err != nil {
		return nil, err
	}
	n := &snapshot{server: s, tx: tx, time: time.Now().Truncate(time.Second), from: from, started: from != nil}
	if err := n.begin(ctx); err != nil {
		n.end()
		return nil, err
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
	if !n.mariaDB && !n.DryRun {
		lock, err := n.stopWrites(ctx)
		if err != nil {
			return err
		}
		defer lock.close()
	}
	_, err := n.tx.ExecContext(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT")
	if err != nil {
		return wrap("begin the snapshot", err)
	}
	if !n.mariaDB {
		n.at, err = n.endOfLog(ctx, n.tx)
		return err
	}
	status, err := queryMap(ctx, n.tx, "the snapshot's position", "SHOW STATUS LIKE 'binlog_snapshot_%'")
	if err == nil {
		n.at, err = n.newPosition(ctx, status["binlog_snapshot_file"], status["binlog_snapshot_position"], "")
	}
	return err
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

// precedes reports whether the snapshot has yet to copy all of a table. It is false for nil.
func (n *snapshot) precedes(name debezium.TableName) bool {
	return n != nil && compareNames(name, n.from.name()) > 0 && n.snapshots(name)
}

// ifCopied returns a row from the log, or nil if the snapshot has yet to copy its part of the table.
func (n *snapshot) ifCopied(ctx context.Context, t *table, row [][]byte) ([][]byte, error) {
	if row == nil || n.resumed == nil || t.name != n.resumed.table {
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
	for n.ahead {
		t, o := n.table, n.order
		values, err := t.values(b, n.cells)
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
	if n.table, err = n.newTable(name, d); err != nil {
		return err
	}
	n.progress = connect.Progress{Step: "snapshot of " + name.String()}
	if n.order = n.resumed; n.order == nil || n.order.table != name {
		n.order, _ = newOrder(name, d, nil)
		if estimate, _ := n.lookUp(ctx, name, "table_rows", "tables", ""); len(estimate) > 0 {
			n.progress.Total, _ = strconv.ParseInt(estimate[0][0], 10, 64)
		}
	}
	var selected []string
	for i, a := range d.columns {
		if n.table.codecs[i].parse == nil {
			selected = append(selected, "NULL")
		} else {
			selected = append(selected, a.selected())
		}
	}
	statement := n.order.query(selected)
	if n.DryRun { // sorting a large table would take long
		statement = "SELECT " + strings.Join(append(selected, "UUID()"), ", ") + " FROM " + quoteTable(name) + " t LIMIT 1000"
	}
	if n.rows, err = n.tx.QueryContext(ctx, statement); err != nil {
		return wrap("read "+name.String(), err)
	}
	names, err := n.rows.Columns()
	n.cells, n.targets = make([][]byte, len(names)), make([]any, len(names))
	for i := range n.cells {
		n.targets[i] = (*sql.RawBytes)(&n.cells[i])
	}
	return wrap("read "+name.String(), err)
}
