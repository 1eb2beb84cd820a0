package postgres

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// decoder turns pgoutput's messages into records.
type decoder struct {
	*server
	position *position
	// pending is the snapshot that continues once the log has reached it, or nil. order is for the table that it has begun.
	pending *snapshot
	order   *order
	// tables holds nil for a table that is not captured.
	tables map[uint32]*table

	// The current transaction. Its last change is number count among those at lsn.
	begin             *pglogrepl.BeginMessage
	origin, originLSN any
	lsn               pglogrepl.LSN
	count             int64
}

func (d *decoder) caughtUp() bool { return d.pending != nil && d.position.resume >= d.pending.lsn }

// reach notes that all transactions that commit before lsn are complete.
func (d *decoder) reach(lsn pglogrepl.LSN) {
	if d.pending != nil {
		lsn = min(lsn, d.pending.lsn)
	}
	d.position.resume = max(d.position.resume, lsn)
}

func (d *decoder) decode(ctx context.Context, data pglogrepl.XLogData, b *debezium.Batch) error {
	if len(data.WALData) == 0 {
		return errors.New("the message is empty")
	}
	message, err := pglogrepl.Parse(data.WALData)
	if err != nil {
		return err
	}
	before := len(b.Records)
	switch m := message.(type) {
	case *pglogrepl.BeginMessage:
		d.begin, d.origin, d.originLSN, d.lsn = m, nil, nil, 0
		d.reach(m.FinalLSN)
	case *pglogrepl.OriginMessage:
		d.origin, d.originLSN = m.Name, int64(m.CommitLSN)
	case *pglogrepl.CommitMessage:
		d.begin, d.position.commit = nil, m.TransactionEndLSN
		d.reach(m.TransactionEndLSN)
	case *pglogrepl.RelationMessage:
		d.tables[m.RelationID], err = d.describe(ctx, m)
	case *pglogrepl.InsertMessage:
		if d.isNew(data.WALStart, "INSERT") {
			err = d.change(ctx, b, d.tables[m.RelationID], nil, m.Tuple)
		}
	case *pglogrepl.UpdateMessage:
		if d.isNew(data.WALStart, "UPDATE") {
			err = d.change(ctx, b, d.tables[m.RelationID], &oldTuple{m.OldTuple, m.OldTupleType == 'O'}, m.NewTuple)
		}
	case *pglogrepl.DeleteMessage:
		if d.isNew(data.WALStart, "DELETE") {
			err = d.change(ctx, b, d.tables[m.RelationID], &oldTuple{m.OldTuple, m.OldTupleType == 'O'}, nil)
		}
	case *pglogrepl.TruncateMessage:
		if d.isNew(data.WALStart, "TRUNCATE") {
			d.truncate(b, m.RelationIDs)
		}
	}
	if len(b.Records) > before {
		b.Bytes += len(data.WALData)
	}
	return err
}

// isNew counts a change, and advances the position unless an earlier task has written the change.
func (d *decoder) isNew(lsn pglogrepl.LSN, kind string) bool {
	if lsn != d.lsn {
		d.lsn, d.count = lsn, 0
	}
	d.count++
	p := d.position
	if p.covers(d.begin.Xid, lsn, d.count) {
		return false
	}
	p.xid, p.lsn, p.count, p.kind, p.micros = d.begin.Xid, lsn, d.count, kind, d.begin.CommitTime.UnixMicro()
	return true
}

// describe combines the columns that a table had at the time of the change with what only today's catalog knows.
func (d *decoder) describe(ctx context.Context, m *pglogrepl.RelationMessage) (*table, error) {
	name := debezium.TableName{Schema: m.Namespace, Table: m.RelationName}
	if !d.events.Captures(name) {
		return nil, nil
	}
	current, err := readAttributes(ctx, d.conn, m.RelationID)
	if err != nil {
		return nil, err
	}
	var attributes []attribute
	var identity []string
	for _, c := range m.Columns {
		a := attribute{Name: c.Name, Type: c.DataType, Modifier: c.TypeModifier, NotNull: c.Flags == 1 && m.ReplicaIdentity != 'f'}
		if i := findAttribute(current, c.Name); i >= 0 && current[i].Type == c.DataType {
			a.NotNull, a.Default = current[i].NotNull, current[i].Default
		}
		if attributes = append(attributes, a); c.Flags == 1 {
			identity = append(identity, c.Name)
		}
	}
	key := primaryKey(current)
	if key == nil {
		key = identityIndex(current)
	}
	// The key of that time is known unless the replica identity is the whole row, or another index.
	isStale := key == nil || slices.ContainsFunc(key, func(name string) bool { return findAttribute(attributes, name) < 0 })
	if m.ReplicaIdentity == 'd' && !slices.Equal(slices.Sorted(slices.Values(key)), slices.Sorted(slices.Values(identity))) {
		isStale = true
	}
	if isStale {
		if key = identity; m.ReplicaIdentity == 'f' {
			key = nil
		}
	}
	t, err := d.newTable(ctx, m.RelationID, name, attributes, key)
	if err != nil {
		return nil, err
	}
	for i, c := range m.Columns {
		t.columns[i].identity = c.Flags == 1
	}
	if d.pending != nil && d.pending.from.Table == t.oid && len(current) > 0 {
		d.order, err = newOrder(name, current, d.pending.from)
	}
	return t, err
}

// oldTuple is the row before an update or a delete. Unless it is whole, it has the replica identity if that has changed.
type oldTuple struct {
	data  *pglogrepl.TupleData
	whole bool
}

// change handles an insert, which has no old tuple, an update, or a delete, which has no new one.
func (d *decoder) change(ctx context.Context, b *debezium.Batch, t *table, old *oldTuple, data *pglogrepl.TupleData) error {
	if t == nil {
		return nil
	}
	var before tuple
	after := t.tuple(data, true)
	if old != nil {
		before = t.tuple(old.data, old.whole)
	}
	for i := range min(len(before), len(after)) {
		if after[i].unchanged && !before[i].absent {
			after[i] = before[i]
		}
	}
	// An update can move a row into or out of the part that the snapshot has copied.
	hasAfter, err := d.copied(ctx, t, after)
	hasBefore := old != nil && hasAfter
	if err == nil && before != nil {
		hasBefore, err = d.copied(ctx, t, before)
	}
	switch {
	case err != nil:
		return err
	case hasBefore && hasAfter:
		return t.append(b, debezium.Update, before, after, d.source(t))
	case hasBefore:
		return t.append(b, debezium.Delete, before, nil, d.source(t))
	case hasAfter:
		return t.append(b, debezium.Create, nil, after, d.source(t))
	}
	return nil
}

// copied reports whether a row's changes belong in the topic. Otherwise the pending snapshot already includes them.
func (d *decoder) copied(ctx context.Context, t *table, row tuple) (bool, error) {
	switch {
	case row == nil || !d.begun(t):
		return false, nil
	case d.pending == nil || d.order == nil || d.pending.from.Table != t.oid:
		return true, nil
	}
	return d.order.copied(ctx, d.conn.PgConn(), t, row)
}

func (d *decoder) begun(t *table) bool {
	return d.pending == nil || t.oid <= d.pending.from.Table || !d.events.Snapshots(t.name)
}

func (d *decoder) truncate(b *debezium.Batch, tables []uint32) {
	for _, oid := range tables {
		if t := d.tables[oid]; t != nil && d.begun(t) {
			b.Records = d.events.Append(b.Records, t.schemas, debezium.Change{Op: debezium.Truncate, Source: d.source(t)})
		}
	}
}

func (d *decoder) source(t *table) *connect.Struct {
	commit := "null"
	if d.position.commit != 0 {
		commit = `"` + strconv.FormatUint(uint64(d.position.commit), 10) + `"`
	}
	sequence := "[" + commit + `,"` + strconv.FormatUint(uint64(d.lsn), 10) + `"]`
	return d.events.Source(d.begin.CommitTime, nil, d.name, sequence,
		t.name.Schema, t.name.Table, int64(d.begin.Xid), int64(d.lsn), nil, d.origin, d.originLSN)
}
