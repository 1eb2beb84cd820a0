package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// snapshot reads tables as they were at one position in the log. The server streams each table, so memory does not depend on it.
type snapshot struct {
	*server
	tx   *pgx.Conn
	lsn  pglogrepl.LSN
	time time.Time
	xid  int64
	// from is where an earlier task has stopped, or nil.
	from     *cursor
	waiting  []relation
	progress connect.Progress

	// The current table. ahead is set while rows is at a row that has not been returned.
	table   *table
	order   *order
	rows    *pgconn.ResultReader
	ahead   bool
	started bool
}

// openSnapshot imports an exported snapshot, or takes its own if the name is empty.
func (s *server) openSnapshot(ctx context.Context, name string, lsn pglogrepl.LSN, viaRoot bool, from *cursor) (*snapshot, error) {
	tx, err := pgx.ConnectConfig(ctx, s.config)
	if err != nil {
		return nil, wrap("connect for the snapshot", err)
	}
	n := &snapshot{server: s, tx: tx, lsn: lsn, time: time.Now().Truncate(time.Microsecond), from: from, started: from != nil}
	if err := n.begin(ctx, name, viaRoot); err != nil {
		hangUp(tx.PgConn())
		return nil, err
	}

	for _, r := range n.waiting {
		s.events.AwaitSnapshot(r.name())
	}
	return n, nil
}

func (n *snapshot) begin(ctx context.Context, name string, viaRoot bool) error {
	begin := "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"
	if name != "" {
		begin += "; SET TRANSACTION SNAPSHOT '" + strings.ReplaceAll(name, "'", "''") + "'"
	}
	if err := n.tx.PgConn().Exec(ctx, begin).Close(); err != nil {
		return wrap("begin the snapshot", err)
	}
	if err := n.tx.QueryRow(ctx, "SELECT txid_snapshot_xmax(txid_current_snapshot())").Scan(&n.xid); err != nil {
		return wrap("begin the snapshot", err)
	}
	remaining := func() (err error) {
		n.waiting, err = readRelations(ctx, n.tx)
		n.waiting = slices.DeleteFunc(namedInLog(n.waiting, viaRoot), func(r relation) bool {
			return !n.events.Snapshots(r.name()) || n.unpublished[r.OID] || n.from != nil && r.OID < n.from.Table
		})
		return err
	}
	if err := remaining(); err != nil || n.DryRun {
		return err
	}
	// A table that ALTER TABLE or TRUNCATE has rewritten looks empty to an older snapshot. The lock stops neither reads nor writes.
	for _, r := range n.waiting {
		if _, err := n.tx.Exec(ctx, "LOCK TABLE "+r.quoted()+" IN ACCESS SHARE MODE"); err != nil {
			return wrap("read "+r.name().String(), err)
		}
	}
	if err := remaining(); err != nil {
		return err
	}
	if slices.ContainsFunc(n.waiting, func(r relation) bool { return r.Rewritten }) {
		return connect.Retriable(errors.New("a table was rewritten or truncated just as the snapshot began"))
	}
	return nil
}

// read fills a batch, and returns the cursor after it, or nil at the end of the snapshot.
func (n *snapshot) read(ctx context.Context, b *debezium.Batch) (*cursor, error) {
	if !n.ahead {
		if err := n.advance(ctx); err != nil {
			return nil, err
		}
	}
	sequence := fmt.Sprintf(`[null,"%d"]`, uint64(n.lsn))
	for n.ahead {
		t, o, texts := n.table, n.order, n.rows.Values()
		row := make(tuple, len(t.columns))
		for i := range row {
			row[i] = cell{text: string(texts[i]), null: texts[i] == nil}
			b.Bytes += len(texts[i])
		}
		var place []string
		if len(b.Records)+1 >= b.Limit || b.Bytes >= debezium.MaxBatchBytes {
			for _, text := range texts[len(row):] {
				place = append(place, string(text))
			}
		}
		first := n.progress.Done == 0 && (n.from == nil || n.from.Table != t.oid)
		n.progress.Done++
		if err := n.advance(ctx); err != nil {
			return nil, err
		}
		marker := debezium.SnapshotRow{First: !n.started, Last: !n.ahead, FirstOfTable: first, LastOfTable: n.table != t}.Marker()
		source := n.events.Source(n.time, marker, n.name, sequence,
			t.name.Schema, t.name.Table, n.xid, int64(n.lsn), nil, nil, nil)
		if err := t.append(b, debezium.Read, nil, row, source); err != nil {
			return nil, err
		}
		n.started = true
		// A cursor cannot point between equal rows.
		same := func(next []byte, last string) bool { return string(next) == last }
		if place != nil && n.ahead && (n.table != t || !slices.EqualFunc(n.rows.Values()[len(row):], place, same)) {
			return &cursor{Table: t.oid, Columns: o.columns, Hashed: o.hashed, After: place}, nil
		}
	}
	return nil, nil
}

// advance moves to the next row, which may be in another table.
func (n *snapshot) advance(ctx context.Context) error {
	for {
		if n.rows != nil {
			if n.ahead = n.rows.NextRow(); n.ahead {
				return nil
			}
			if _, err := n.rows.Close(); err != nil {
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
func (n *snapshot) openTable(ctx context.Context, r relation) error {
	if _, err := n.followColumns(ctx, n.tx, r.OID); err != nil {
		return err
	}
	attributes, err := readAttributes(ctx, n.tx, r.OID)
	if err != nil {
		return err
	}
	if n.table, err = n.newTable(ctx, r.OID, r.name(), attributes, eventKey(attributes)); err != nil {
		return err
	}
	from := n.from
	if from != nil && from.Table != r.OID {
		from = nil
	}
	if n.order, err = newOrder(r.name(), attributes, from); err != nil {
		return err
	}
	selected := n.table.selectList("t")
	condition := n.events.SnapshotCondition(r.name())
	sql, parameters := n.order.query(selected, r.quoted(), condition)
	if n.DryRun { // sorting a large table would take long
		sql = "SELECT " + strings.Join(append(selected, "1"), ", ") + " FROM " + r.quoted() + " t WHERE " + cmp.Or(condition, "true") +
			" LIMIT 1000"
		parameters = nil
	}
	n.rows = n.tx.PgConn().ExecParams(ctx, sql, parameters, nil, nil, nil)
	n.progress = connect.Progress{Step: "snapshot of " + r.name().String()}
	if from == nil {
		n.progress.Total = r.Rows
		n.events.BeginSnapshot(r.name())
	}
	return nil
}
