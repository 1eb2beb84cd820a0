package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pglogrepl"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// decoder turns pgoutput's messages into records.
type decoder struct {
	*server
	position    *position
	incremental *debezium.Incremental
	watcher     *watcher
	// expected is the anchor while the server has yet to send it again. Otherwise it is zero.
	expected anchor
	// pending is the snapshot that continues once the log has reached it, or nil. order is for the table that it has begun.
	pending *snapshot
	order   *order
	// tables holds nil for a table that is not captured.
	tables map[uint32]*table

	// The current transaction. Its last change is number count among those at lsn.
	// repeated is set if the position is already past it.
	begin             *pglogrepl.BeginMessage
	current           anchor
	repeated          bool
	origin, originLSN any
	lsn               pglogrepl.LSN
	count             int64
	arrivals          arrivals
}

func (d *decoder) caughtUp() bool { return d.pending != nil && d.position.resume >= d.pending.lsn }

// verified reports whether the log is known to be the one that the topics were written from.
func (d *decoder) verified() bool { return d.expected == anchor{} }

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
		err = d.beginTransaction(m, data.WALStart, b)
	case *pglogrepl.OriginMessage:
		d.origin, d.originLSN = m.Name, int64(m.CommitLSN)
	case *pglogrepl.CommitMessage:
		d.endTransaction(m, b)
	case *pglogrepl.RelationMessage:
		old := d.tables[m.RelationID]
		if d.tables[m.RelationID], err = d.describe(ctx, m); d.tables[m.RelationID] != nil {
			d.watcher.prompt(old, d.tables[m.RelationID])
		}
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
		d.position.anchor = d.current
		d.position.written = max(d.position.written, d.current.lsn+1)
	}
	return err
}

func (d *decoder) beginTransaction(m *pglogrepl.BeginMessage, lsn pglogrepl.LSN, b *debezium.Batch) error {
	d.current = anchor{lsn: m.FinalLSN, xid: m.Xid}
	if !d.verified() && m.FinalLSN >= d.expected.lsn {
		if d.current != d.expected {
			return errDiverged(d.position.written)
		}
		d.expected = anchor{}
	}

	d.begin = m
	d.repeated = m.FinalLSN < d.position.resume
	d.origin, d.originLSN = nil, nil
	d.lsn = 0
	d.arrivals = arrivals{}
	d.streamed.add(m.Xid)
	d.reach(m.FinalLSN)

	if d.events.TracksTransactions() && !d.repeated && !d.caughtUp() {
		d.locate(lsn)
		b.Records = d.events.Begin(b.Records, strconv.FormatUint(uint64(m.Xid), 10), m.CommitTime)
	}
	return nil
}

func (d *decoder) endTransaction(m *pglogrepl.CommitMessage, b *debezium.Batch) {
	if d.events.TracksTransactions() && !d.repeated {
		d.locate(m.TransactionEndLSN)
		b.Records = d.events.End(b.Records, m.CommitTime)
	}

	d.begin = nil
	d.position.commit = m.TransactionEndLSN
	d.reach(m.TransactionEndLSN)

	if d.position.isAtBoundary() {
		b.MarkBoundary(m.CommitTime)
	}
}

// locate sets the LSN that Debezium adds to the id of a transaction in each event.
func (d *decoder) locate(lsn pglogrepl.LSN) {
	d.events.TransactionSuffix = ":" + strconv.FormatUint(uint64(lsn), 10)
}

// isNew counts a change, and advances the position unless an earlier task has written the change.
func (d *decoder) isNew(lsn pglogrepl.LSN, kind string) bool {
	if lsn != d.lsn {
		d.lsn, d.count = lsn, 0
	}
	d.count++
	p := d.position
	if d.repeated || p.covers(d.begin.Xid, lsn, d.count) {
		d.arrivals.unknown = true
		return false
	}
	if d.events.TracksTransactions() {
		d.locate(lsn)
	}
	p.xid, p.lsn, p.count, p.kind, p.micros = d.begin.Xid, lsn, d.count, kind, d.begin.CommitTime.UnixMicro()
	return true
}

// describe combines the columns that a table had at the time of the change with what only today's catalog knows.
func (d *decoder) describe(ctx context.Context, m *pglogrepl.RelationMessage) (*table, error) {
	name := debezium.TableName{Schema: m.Namespace, Table: m.RelationName}
	d.watcher.noteName(m.RelationID, name, d.current.lsn)
	if !d.events.Captures(name) {
		return nil, nil
	}
	if err := d.watcher.vet(ctx, m.RelationID, name); err != nil {
		return nil, err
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
			a.NotNull = current[i].NotNull
			a.Default = current[i].Default
			a.LateDefault = current[i].LateDefault
		}
		if attributes = append(attributes, a); c.Flags == 1 {
			identity = append(identity, c.Name)
		}
	}
	if err := d.withhold(ctx, m.RelationID, name, attributes); err != nil {
		return nil, err
	}

	d.watcher.noteColumns(name, attributes, current)

	key := eventKey(current)
	// The key of that time is known unless the replica identity is the whole row, or another index.
	isStale := key == nil || slices.ContainsFunc(key, func(name string) bool { return findAttribute(attributes, name) < 0 })
	if m.ReplicaIdentity == 'd' && !slices.Equal(slices.Sorted(slices.Values(key)), slices.Sorted(slices.Values(identity))) {
		deferrable, err := isDeferrable(ctx, d.conn, m.RelationID, key) // such a key is no replica identity
		if err != nil {
			return nil, err
		}
		isStale = isStale || identity != nil || !deferrable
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
	if err := d.describeOldRows(ctx, t, m, key); err != nil {
		return nil, err
	}
	if t.deferrable, err = isDeferrable(ctx, d.conn, m.RelationID, t.keyNames()); err != nil {
		return nil, err
	}
	for i, a := range attributes {
		t.columns[i].lateDefault = a.LateDefault && t.columns[i].codec != nil && t.columns[i].Schema.Default != nil
	}
	for _, a := range current {
		if a.Generated && t.find(a.Name) < 0 {
			if err := d.refuseUnloggedColumn(name, a.Name); err != nil {
				return nil, err
			}
		}
	}
	if d.resumesSnapshot() && d.pending.from.Table == t.oid && len(current) > 0 {
		d.order, err = newOrder(name, current, d.pending.from)
	}
	return t, err
}

// describeOldRows finds the columns whose old values the log has. primary is the table's own key.
func (d *decoder) describeOldRows(ctx context.Context, t *table, m *pglogrepl.RelationMessage, primary []string) error {
	parts, err := readPartitioning(ctx, d.conn, m.RelationID)
	if err != nil {
		return err
	}

	t.partitioned = parts.Partitioned
	for i, c := range m.Columns {
		t.columns[i].identity = c.Flags == 1
		if t.partitioned {
			t.columns[i].identity = !slices.Contains(parts.Unlogged, c.Name) && (c.Flags == 1 || slices.Contains(primary, c.Name))
		}
	}

	// A user who skips deletes accepts that old keys remain, and one who names other key columns vouches for them.
	if d.events.Skips(debezium.Delete) || d.events.Skips(debezium.Update) || d.events.ToleratesUnlogged() {
		return nil
	}
	for _, i := range t.key {
		if c := t.columns[i]; !c.identity && slices.Contains(primary, c.Name) {
			t.hiddenKey = c.Name
		}
	}
	return nil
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
		before = t.tuple(old.data, old.whole && !t.partitioned)
	}
	if old != nil && after != nil && t.hiddenKey != "" && (before == nil || before[t.find(t.hiddenKey)].absent) {
		return fmt.Errorf("the log cannot show whether an update of %s has changed the key column %q, which is not in the "+
			"replica identity "+
			"of the table or a partition; name the identity's columns in message.key.columns; %s", t.name, t.hiddenKey, continueAnyway)
	}
	for i := range min(len(before), len(after)) {
		if after[i].unchanged && !before[i].null {
			after[i] = before[i]
		}
	}
	if d.needsWholeRow(t, before, after) {
		if err := d.reselect(ctx, t, after); err != nil {
			return err
		}
	}
	if err := errors.Join(t.dropLateDefaults(before), t.dropLateDefaults(after)); err != nil {
		return err
	}
	// An update can move a row into or out of the part that the snapshot has copied.
	hasAfter, err := d.copied(ctx, t, after)
	hasBefore := old != nil && hasAfter
	if err == nil && before != nil {
		hasBefore, err = d.copied(ctx, t, before)
	}
	op := debezium.Update
	switch {
	case err != nil, !hasBefore && !hasAfter:
		return err
	case !hasAfter:
		op = debezium.Delete
		after = nil
	case !hasBefore:
		op = debezium.Create
		before = nil
	}

	err = t.append(b, op, before, after, d.source(t))
	if err != nil || !t.deferrable || d.events.Skips(op) {
		return err
	}
	return d.followKey(ctx, b, t, before, after)
}

// copied reports whether a row's changes belong in the topic. Otherwise the pending snapshot already includes them.
func (d *decoder) copied(ctx context.Context, t *table, row tuple) (bool, error) {
	switch {
	case row == nil || !d.begun(t):
		return false, nil
	case !d.resumesSnapshot() || d.order == nil || d.pending.from.Table != t.oid, d.events.SnapshotCondition(t.name) != "":
		return true, nil
	}
	return d.order.copied(ctx, d.conn.PgConn(), t, row)
}

// resumesSnapshot reports whether the pending snapshot continues one that was interrupted.
func (d *decoder) resumesSnapshot() bool { return d.pending != nil && d.pending.from != nil }

func (d *decoder) begun(t *table) bool {
	return !d.resumesSnapshot() || t.oid <= d.pending.from.Table || !d.events.Snapshots(t.name) ||
		d.events.SnapshotCondition(t.name) != ""
}

func (d *decoder) truncate(b *debezium.Batch, tables []uint32) {
	for _, oid := range tables {
		d.watcher.noteTruncate(oid)

		switch t := d.tables[oid]; {
		case t == nil || !d.begun(t):
		case d.events.Skips(debezium.Truncate):
			d.events.Differences.Warn(t.name, debezium.SkippedTruncate(t.name),
				"event", "connect_log_inexact", "position", d.lsn.String())
		default:
			b.Records = d.events.Append(b.Records, t.schemas, debezium.Change{Op: debezium.Truncate, Source: d.source(t)})
		}
	}
}

func (d *decoder) source(t *table) *connect.Struct {
	return d.events.Source(d.begin.CommitTime, nil, d.name, sequence(d.position.commit, d.lsn),
		t.name.Schema, t.name.Table, int64(d.begin.Xid), int64(d.lsn), nil, d.origin, d.originLSN)
}

// sequence returns that field of a source: the end of the last transaction, if it is known, and the event's own LSN.
func sequence(commit, lsn pglogrepl.LSN) string {
	last := "null"
	if commit != 0 {
		last = `"` + strconv.FormatUint(uint64(commit), 10) + `"`
	}
	return "[" + last + `,"` + strconv.FormatUint(uint64(lsn), 10) + `"]`
}
