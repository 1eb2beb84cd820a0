package mysql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// maxRotationBytes is the largest event that names the next file.
const maxRotationBytes = 512

// decoder turns events into records, and advances a position.
type decoder struct {
	*server
	position *position
	// pending is the snapshot that waits for the log to reach it, or nil.
	pending *snapshot
	opened  time.Time
	// incomplete has the tables with rows that the log lacks, until the task asks for their snapshots.
	incomplete []debezium.TableName
	undecided  undecided
	replay     *replay // nil unless an XA transaction commits
	// started is set once the events have reached the position, whose file has firstIdentity.
	started       bool
	firstIdentity string
	// passed is the end of the last event before the position.
	passed int64
	// earlier has the transactions before the position, for an offset that lacks them.
	earlier binlog.GTIDSet
	group   group
	transaction
	includeQuery bool
	lookahead    lookahead
	schemas      *definitions // nil without the topic of schema changes
	// tables has the last version of each captured table, and mapped the tables of this transaction by their numbers.
	tables map[debezium.TableName]*loggedTable
	mapped map[uint64]*loggedTable
	// parents has the tables of this transaction whose changes can cascade, by their numbers.
	parents  map[uint64]*parent
	cascades cascades // nil until they are needed
	// changes counts the statements that may have changed the catalog.
	changes       int
	rows          rowsEvent
	before, after binlog.Row
}

// transaction is what a decoder knows of the current group.
type transaction struct {
	// repeated is set if the previous server has sent the transaction, and begun once its metadata has.
	repeated, begun bool
	// gtid is the text of the group's GTID, once a record has needed it, and query is the current statement.
	gtid, query any
	// captured counts the events with rows of captured tables, and savepoints has that number at each savepoint.
	captured   int
	savepoints map[string]int
	// xid is the id of an XA transaction.
	xid string
}

// loggedTable is a table as an event describes it.
type loggedTable struct {
	*table
	layout     *binlog.Table
	definition string
	// catalog is what the catalog said when decoder.changes had the value checked.
	catalog *description
	checked int
	// unverified has the columns whose defaults verifyDefaults has yet to check. outdated is set if it has removed one.
	unverified []int
	outdated   bool
}

// rowsEvent is what remains of an event with rows.
type rowsEvent struct {
	event  binlog.Event
	table  *loggedTable
	op     debezium.Op
	images []byte
	done   int64
}

func newDecoder(s *server, p *position, pending *snapshot, schemas *definitions) *decoder {
	return &decoder{
		server:       s,
		position:     p,
		pending:      pending,
		opened:       time.Now(),
		transaction:  transaction{savepoints: map[string]int{}},
		includeQuery: s.Config.Bool(keyQuery),
		lookahead:    lookahead{server: s},
		schemas:      schemas,
		tables:       map[debezium.TableName]*loggedTable{},
		mapped:       map[uint64]*loggedTable{},
		parents:      map[uint64]*parent{},
		undecided:    undecided{byID: map[string]*prepared{}},
	}
}

func (d *decoder) caughtUp() bool { return d.pending != nil && !d.position.before(d.pending.at.place) }

// decode takes the next event. It leaves its rows to decodeRows.
func (d *decoder) decode(ctx context.Context, e binlog.Event, b *debezium.Batch) error {
	statement, err := d.group.step(e)
	if err != nil {
		return err
	}
	if !d.started {
		if err := d.seek(e); err != nil || !d.started {
			return err
		}
	}

	p := d.position
	if p.history.Overlap.File != "" && d.group.open {
		d.repeated = d.group.GTID.Source == "" || p.gtids.Contains(d.group.GTID)
	}

	switch id, commits := decision(statement); {
	case d.repeated:
	case id != "":
		err = d.decide(ctx, e, id, commits)
	case d.postpones():
		err = d.postpone(ctx, e, statement)
	default:
		err = d.decodeEvent(ctx, e, statement, b)
	}

	if err == nil && !d.group.open {
		err = d.commit(e, b)
	}
	return err
}

func (d *decoder) decodeEvent(ctx context.Context, e binlog.Event, statement binlog.Statement, b *debezium.Batch) error {
	if d.group.Explicit && !d.begun && d.events.TracksTransactions() {
		d.begun = true
		b.Records = d.events.Begin(b.Records, d.group.id(e.File), d.group.time(e))
	}

	switch e.Type {
	case binlog.FormatDescription:
		d.position.identity = fileIdentity(e)
	case binlog.Query, binlog.LoadQuery:
		if len(statement.SQL) > 0 {
			return d.decodeStatement(ctx, e, statement, b)
		}
	case binlog.RowsQuery, binlog.AnnotateRows:
		if d.includeQuery {
			d.query = strings.ToValidUTF8(string(e.RowsStatement()), "\uFFFD")
		}
	case binlog.TableMap:
		return d.mapTable(ctx, e)
	case binlog.WriteRows, binlog.WriteRowsV1:
		return d.beginRows(e, debezium.Create)
	case binlog.UpdateRows, binlog.UpdateRowsV1:
		return d.beginRows(e, debezium.Update)
	case binlog.DeleteRows, binlog.DeleteRowsV1:
		return d.beginRows(e, debezium.Delete)
	case binlog.XAPrepare:
		if h := &d.position.history; d.captured > 0 && !e.CommitsAtOnce() {
			h.Prepared = append(h.Prepared, d.xid)
		}
	default:
		return d.refuse(e)
	}
	return nil
}

// seek checks the events before the position, and sets started at the first that follows it.
func (d *decoder) seek(e binlog.Event) error {
	p := d.position
	if e.Type == binlog.FormatDescription && e.File == p.file {
		if d.firstIdentity = fileIdentity(e); p.identity != "" && p.identity != d.firstIdentity {
			return lostError{otherFile(p.file)}
		}
	}
	if e.File == p.file && e.End <= p.pos {
		d.passed = e.End
		return d.group.addTo(&d.earlier, e)
	}
	// A rotation, which is not passed on, may be between the last event and the position.
	if e.File == p.file && e.Start != p.pos || e.File != p.file && p.pos-d.passed > maxRotationBytes {
		return fmt.Errorf("no event begins at %s, so the offset is from another server; correct it, or %s", p.place, startAgain)
	}
	if d.started = true; d.group.open { // Debezium points at BEGIN, which follows the GTID
		p.pos, p.events = d.group.start, max(p.events, d.group.index)
	}
	p.identity = d.firstIdentity
	if p.gtids == nil {
		p.gtids = d.earlier
	}
	return nil
}

// refuse returns an error for an event that holds changes in a form that cannot be read.
func (d *decoder) refuse(e binlog.Event) error {
	switch {
	case e.Type == binlog.Incident:
		return fmt.Errorf("the server reports that its log lacks changes; %s", startAgain)
	case e.Type == binlog.PartialUpdateRows && d.mapped[e.TableID()] != nil:
		return errWrittenWith("binlog_row_value_options=PARTIAL_JSON")
	}
	return nil
}

func errWrittenWith(setting string) error {
	return fmt.Errorf("it was written with %s; correct the server's settings, and reconnect its clients; %s", setting, startAgain)
}

// commit moves the position past an event that ends a group, or is outside of one.
func (d *decoder) commit(e binlog.Event, b *debezium.Batch) error {
	p := d.position
	p.place = place{e.File, e.End}
	p.events = 0
	p.rows = 0
	if o := p.history.Overlap; o.File != "" && !p.before(place{o.File, o.Pos}) {
		p.history.Overlap = overlap{}
	}

	var err error
	if !d.repeated {
		err = d.group.addTo(&p.gtids, e)
		if d.group.GTID.Source != "" {
			p.history.commit(&d.group)
		}
		if d.group.Explicit && d.events.TracksTransactions() {
			b.Records = d.events.End(b.Records, d.group.time(e))
		}
	}

	if d.group.Explicit && p.isAtBoundary() {
		b.MarkBoundary(d.group.time(e))
	} else if p.isAtBoundary() {
		b.MarkBoundary(time.Time{})
	}

	d.group = group{}
	d.transaction = transaction{savepoints: d.savepoints}
	clear(d.savepoints)
	clear(d.mapped)
	clear(d.parents)
	return err
}

func (d *decoder) mapTable(ctx context.Context, e binlog.Event) error {
	database, table, definition, err := e.TableName()
	if err != nil {
		return err
	}
	name := debezium.TableName{Schema: string(database), Table: string(table)}
	if err := d.mapParent(ctx, e.TableID(), name, definition); err != nil {
		return err
	}
	d.position.history.fill(name)

	t, known := d.tables[name]
	if !known && !d.captures(name) || d.pending.precedes(name) {
		d.mapped[e.TableID()] = nil
		return nil
	}
	if !known || t.definition != string(definition) || t.checked != d.changes {
		if t, err = d.readTable(ctx, name, definition); err != nil {
			return err
		}
		if err := d.followKey(e, t.table); err != nil {
			return err
		}
		d.tables[name] = t
	}
	if d.mapped[e.TableID()] = t; t.catalog.sequence {
		d.mapped[e.TableID()] = nil
	}
	return nil
}

// readTable keeps the schemas of a table that has not changed, because converters cache their work by them.
func (d *decoder) readTable(ctx context.Context, name debezium.TableName, definition []byte) (*loggedTable, error) {
	catalog, err := d.describe(ctx, name)
	if err != nil {
		return nil, err
	}
	if old := d.tables[name]; old != nil && old.definition == string(definition) && old.catalog.equal(catalog) && !old.outdated {
		old.checked = d.changes
		old.unverified = old.nullableWithDefault()
		return old, nil
	}
	t := &loggedTable{definition: string(definition), catalog: catalog, checked: d.changes}
	if t.layout, err = binlog.ParseTable(definition, d.mariaDB); errors.Is(err, binlog.ErrNoNames) {
		return nil, errWrittenWith("another binlog_row_metadata than FULL")
	} else if err != nil {
		return nil, fmt.Errorf("table %s: %w; rebuild or exclude the table", name, err)
	}

	logged, err := d.describeLogged(ctx, t.layout, catalog)
	if err != nil {
		return nil, err
	}
	if err := d.withhold(ctx, name, logged); err != nil {
		return nil, err
	}
	if t.table, err = d.newTable(ctx, name, logged); err != nil {
		return nil, err
	}
	t.unverified = t.nullableWithDefault()
	return t, nil
}

func (d *decoder) beginRows(e binlog.Event, op debezium.Op) error {
	t, mapped := d.mapped[e.TableID()]
	if !mapped {
		return fmt.Errorf("the offset is within a statement; point it at the start of a transaction, or %s", startAgain)
	}
	if err := d.checkCascades(e, op); err != nil || t == nil {
		return err
	}
	d.captured++
	if d.group.index < d.position.events {
		return nil
	}
	images, err := e.Rows(t.layout)
	if errors.Is(err, binlog.ErrPartialRows) {
		return errWrittenWith("another binlog_row_image than FULL")
	}
	d.rows = rowsEvent{event: e, table: t, op: op, images: images}
	return err
}

// decodeRows continues with the last event until it ends or the batch is full.
func (d *decoder) decodeRows(ctx context.Context, b *debezium.Batch) (err error) {
	r, p := &d.rows, d.position
	for ; len(r.images) > 0 && !b.Full(); r.done++ {
		var before, after [][]byte
		if r.op != debezium.Create {
			r.images, err = r.table.layout.Decode(r.images, &d.before)
			before = d.before.Cells
		}
		if r.op != debezium.Delete && err == nil {
			r.images, err = r.table.layout.Decode(r.images, &d.after)
			after = d.after.Cells
		}
		if err != nil {
			return err
		}
		if d.group.index == p.events && r.done < p.rows {
			continue
		}
		if p.history.countRow(d.group.GTID) {
			if err := d.appendRow(ctx, before, after, b); err != nil {
				return err
			}
		}
		p.events, p.rows, p.serverID, p.seconds = d.group.index, r.done+1, r.event.ServerID, r.event.Seconds
	}
	return nil
}

// appendRow leaves out the rows that the pending snapshot will copy. An update can move a row across its cursor.
func (d *decoder) appendRow(ctx context.Context, before, after [][]byte, b *debezium.Batch) (err error) {
	r, op := &d.rows, d.rows.op
	if t := r.table; t.unverified != nil && (t.mayGiveNull(before) || t.mayGiveNull(after)) {
		if err := d.verifyDefaults(ctx, t, place{r.event.File, r.event.End}); err != nil {
			return err
		}
	}

	if d.pending != nil {
		if before, err = d.pending.ifCopied(ctx, r.table.table, before); err != nil {
			return err
		}
		if after, err = d.pending.ifCopied(ctx, r.table.table, after); err != nil {
			return err
		}
		switch {
		case before == nil && after == nil:
			return nil
		case before == nil:
			op = debezium.Create
		case after == nil:
			op = debezium.Delete
		}
	}
	return r.table.append(b, op, before, after, d.source(r.event, r.table.name.Schema, r.table.name.Table, int32(r.done)))
}

func (d *decoder) source(e binlog.Event, database string, table any, row int32) *connect.Struct {
	return d.sourceAt(d.group.time(e), e, database, table, row)
}

func (d *decoder) sourceAt(at time.Time, e binlog.Event, database string, table any, row int32) *connect.Struct {
	if d.gtid == nil && d.group.GTID.Source != "" {
		d.gtid = d.group.GTID.String()
	}
	return d.events.Source(at, nil, database, nil, table, e.ServerID, d.gtid, e.File, e.Start, row, d.group.thread, d.query)
}
