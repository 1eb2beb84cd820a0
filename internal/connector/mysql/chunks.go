package mysql

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// chunkReader reads tables for incremental snapshots.
type chunkReader struct {
	*server
	// position is what the task has read of the log.
	position *position
	session  *session // nil before the first chunk
	// table is the last table, and total the estimate of its rows.
	table *table
	total int64
}

// CapturedTables implements debezium.ChunkReader.
func (c *chunkReader) CapturedTables(ctx context.Context) ([]debezium.TableName, error) {
	return c.listTables(ctx, c.captures)
}

// ReadChunk implements debezium.ChunkReader.
func (c *chunkReader) ReadChunk(ctx context.Context, r debezium.ChunkRequest) (*debezium.Chunk, error) {
	if !c.captures(r.Table) {
		return nil, errors.New("the table is not captured; add it to table.include.list")
	}
	if c.table == nil || c.table.name != r.Table {
		if _, err := c.refresh(ctx, r.Table); err != nil {
			return nil, err
		}
	}

	chunk, err := c.read(ctx, r)
	if err != nil {
		c.close()
	}
	if errorNumber(err) == errLockTimeout || errorNumber(err) == errLockedRow || errorNumber(err) == errTableChanged {
		return nil, nil
	}

	// The rows count only if the table had the same definition before and after they were read.
	changed, catalogErr := c.refresh(ctx, r.Table)
	if changed || catalogErr != nil {
		return nil, catalogErr
	}
	if chunk == nil {
		return nil, err
	}

	end, _, err := c.endOfLog(ctx, c.db)
	chunk.Total = c.total
	chunk.Passed = func() bool { return !c.position.before(end) }
	return chunk, err
}

// refresh reports whether the catalog has another table than the last one.
func (c *chunkReader) refresh(ctx context.Context, name debezium.TableName) (changed bool, err error) {
	d, err := c.describe(ctx, name)
	switch {
	case err != nil:
		return false, err
	case len(d.columns) == 0:
		return false, errors.New("the table does not exist, or the user may not read it")
	case c.table != nil && c.table.name == name && c.table.equal(d):
		return false, nil
	}

	c.total = c.estimateRows(ctx, name)
	c.table, err = c.newTable(ctx, name, d)
	return true, err
}

// read returns nil if the server has logged a transaction that the task has read, but has not finished its commit.
func (c *chunkReader) read(ctx context.Context, r debezium.ChunkRequest) (*debezium.Chunk, error) {
	o, identity, err := c.chooseOrder(r.SurrogateKey)
	if err != nil {
		return nil, err
	}
	locking, current, err := c.begin(ctx)
	if err != nil {
		return nil, err
	}

	var chunk *debezium.Chunk
	if current {
		chunk = &debezium.Chunk{Identity: identity, Cursor: r.Cursor}
		err = c.fill(ctx, chunk, o, r, locking)
	}
	if err == nil {
		_, err = c.session.ExecContext(ctx, "COMMIT")
		err = wrap("end the read of a chunk", err)
	}
	if err != nil {
		return nil, err
	}
	return chunk, nil
}

// chooseOrder also returns the columns that tell the rows apart. A surrogate key matters only if the table has no usable key.
func (c *chunkReader) chooseOrder(surrogate string) (*order, []string, error) {
	t := c.table
	o, _ := newOrder(t.name, t.description, nil)
	if !o.hashed {
		return o, t.key, nil
	}

	if surrogate != "" {
		i := slices.IndexFunc(t.columns, func(a attribute) bool { return strings.EqualFold(a.Name, surrogate) })
		if i >= 0 && t.columns[i].isPaddedInIndex() && !t.columns[i].Nullable {
			o = &order{table: t.name, columns: t.columns[i : i+1], hashed: true, ambiguous: true}
			return o, []string{t.columns[i].Name}, nil
		}
		if i < 0 || t.columns[i].isUnordered() {
			return nil, nil, fmt.Errorf("the surrogate key %q must be a NOT NULL column with numbers, short text or dates", surrogate)
		}
		return &order{table: t.name, columns: t.columns[i : i+1], ambiguous: true}, []string{t.columns[i].Name}, nil
	}

	usable := func(name string) bool {
		return !t.columns[t.find(name)].isUnhashable() && !t.columns[t.find(name)].Nullable
	}
	if t.key == nil || slices.ContainsFunc(t.key, func(name string) bool { return !usable(name) }) {
		return nil, nil, errors.New("the table has no key that tells its rows apart; add a primary key, or give a surrogate-key")
	}
	o.columns = slices.DeleteFunc(o.columns, func(a attribute) bool { return !slices.Contains(t.key, a.Name) })
	return o, t.key, nil
}

// begin starts a transaction, and reports whether it sees all that the task has read. Without GTIDs, MySQL cannot tell, so the rows
// must be read with the returned clause, which fails if a transaction holds one. It never waits, and so causes no deadlock.
func (c *chunkReader) begin(ctx context.Context) (locking string, current bool, err error) {
	if c.session == nil {
		isolation := "REPEATABLE READ"
		if !c.mariaDB {
			isolation = "READ COMMITTED"
		}
		if c.session, err = c.openReader(ctx, "read a chunk", isolation, "SET lock_wait_timeout = 1"); err != nil {
			return "", false, err
		}
	}
	if done, err := c.haveCommitted(ctx); !done {
		return "", false, err
	}
	if _, err := c.session.ExecContext(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY"); err != nil {
		return "", false, wrap("read a chunk", err)
	}

	p := c.position
	switch {
	case c.mariaDB:
		view, err := viewPlace(ctx, c.session)
		return "", p.before(view) || p.place == view && p.events == 0, err
	case c.hasGTIDs() && p.gtids != nil:
		executed, err := c.readGTIDs(ctx, c.session, "gtid_executed")
		open := p.history.unfinished()
		return "", executed.Covers(p.gtids) && (open.Rows == 0 || executed.Contains(open.GTID)), err
	}
	return " FOR SHARE NOWAIT", true, nil
}

func (c *chunkReader) fill(ctx context.Context, chunk *debezium.Chunk, o *order, r debezium.ChunkRequest, locking string) (err error) {
	cursor := &chunk.Cursor
	fresh := debezium.Cursor{Order: fmt.Sprint(o.hashed, o.cursor(nil).Columns)}
	if r.SurrogateKey == "" {
		fresh.JavaTypes = o.javaTypes()
	}
	if cursor.Order == "" && fresh.JavaTypes != "" && cursor.JavaTypes == fresh.JavaTypes { // it is Debezium's
		cursor.Order = fresh.Order
	}
	if cursor.Order != fresh.Order {
		*cursor = fresh
		if cursor.Max, err = c.lastPlace(ctx, o); err != nil {
			return err
		}
	}

	var conditions []string
	if r.Filter != "" {
		conditions = append(conditions, "(\n"+r.Filter+"\n)")
	}
	if o.after, err = o.parsePlace(cursor.Max); err != nil {
		return err
	}
	if o.after != nil { // rows beyond it come from the log, and could keep the snapshot from ending
		conditions = append(conditions, "NOT "+o.follows(o.sortKeys()))
	}
	if o.after, err = o.parsePlace(cursor.After); err != nil {
		return err
	}

	statement := o.query(c.table.selected(), conditions...) + " LIMIT " + strconv.Itoa(r.Limit) + locking
	if err := c.readRows(ctx, chunk, o, statement, r.Limit); err != nil {
		return err
	}
	if o.ambiguous && !chunk.Last {
		return c.checkUnique(ctx, o, cursor.After)
	}
	return nil
}

func (c *chunkReader) readRows(ctx context.Context, chunk *debezium.Chunk, o *order, statement string, limit int) error {
	t := c.table
	rows, err := c.session.QueryContext(ctx, statement)
	if err != nil {
		return wrap("read "+t.name.String(), err)
	}
	defer rows.Close()

	cells, targets := scanTargets(rows)
	b := debezium.Batch{Limit: limit}
	now := time.Now().Truncate(time.Millisecond)
	source := c.events.Source(now, debezium.IncrementalMarker, t.name.Schema, nil,
		t.name.Table, int64(0), nil, c.position.file, c.position.pos, int32(0), nil, nil)

	for !b.Full() && rows.Next() {
		if err := rows.Scan(targets...); err != nil {
			return wrap("read a row", err)
		}
		values, err := t.values(&b, cells, source)
		if err != nil {
			return err
		}
		b.Records = c.events.Append(b.Records, t.schemas, debezium.Change{Op: debezium.Read, After: values, Source: source})
		if b.Full() {
			chunk.Cursor.After = o.spellPlace(cells[len(t.columns):])
		}
	}

	chunk.Records = b.Records
	chunk.Last = !b.Full()
	return wrap("read "+t.name.String(), rows.Err())
}

// lastPlace returns nil for an empty table, and for an order by a hash, which new rows do not prolong.
func (c *chunkReader) lastPlace(ctx context.Context, o *order) ([]string, error) {
	if o.hashed {
		return nil, nil
	}

	statement := fmt.Sprintf("SELECT %s FROM %s t ORDER BY %s DESC LIMIT 1",
		strings.Join(o.place(), ", "), quoteTable(o.table), strings.Join(o.sortKeys(), " DESC, "))
	rows, err := query(ctx, c.session, "the last key of "+o.table.String(), statement)
	if len(rows) == 0 {
		return nil, err
	}

	var cells [][]byte
	for _, text := range rows[0] {
		cells = append(cells, []byte(text))
	}
	return o.spellPlace(cells), nil
}

// checkUnique refuses to end a chunk between rows with the same surrogate key, because the next would skip the others.
func (c *chunkReader) checkUnique(ctx context.Context, o *order, last []string) error {
	cells, _ := o.parsePlace(last)
	column := o.columns[0]
	value := column.literal(cells[0])
	if o.hashed {
		value = fmt.Sprintf("x'%x'", cells[0])
	}

	statement := fmt.Sprintf("SELECT 1 FROM %s t WHERE %s = %s LIMIT 2", quoteTable(o.table), o.sortKeys()[0], value)
	rows, err := query(ctx, c.session, o.table.String(), statement)
	if len(rows) > 1 {
		return fmt.Errorf("several rows have the same surrogate key %s; choose a unique column", column.Name)
	}
	return err
}

// isReadable reports whether a cursor has the value at an index of a place as it is. It has the others in hexadecimal.
func (o *order) isReadable(i int) bool {
	return !o.hashed && (o.columns[i].isExactNumber() || o.columns[i].charset == "utf8mb4")
}

func (o *order) spellPlace(cells [][]byte) (texts []string) {
	for i, cell := range cells {
		if o.isReadable(i) {
			texts = append(texts, string(cell))
		} else {
			texts = append(texts, hex.EncodeToString(cell))
		}
	}
	return texts
}

func (o *order) parsePlace(texts []string) (cells [][]byte, err error) {
	damaged := errors.New("the offset's place in the table is damaged; ask for the snapshot again")
	if len(texts) > 0 && len(texts) != len(o.sortKeys()) {
		return nil, damaged
	}

	for i, text := range texts {
		cell := []byte(text)
		if !o.isReadable(i) {
			if cell, err = hex.DecodeString(text); err != nil {
				return nil, damaged
			}
		}
		cells = append(cells, cell)
	}
	return cells, nil
}

// javaTypes returns [debezium.Cursor.JavaTypes] for the usual types of keys.
func (o *order) javaTypes() (types string) {
	for i, a := range o.columns {
		switch {
		case !o.isReadable(i), a.Unsigned:
			return ""
		case a.Type == binlog.Int:
			types += string(debezium.JavaInteger)
		case a.Type == binlog.BigInt:
			types += string(debezium.JavaLong)
		case a.Type == binlog.VarChar:
			types += string(debezium.JavaString)
		default:
			return ""
		}
	}
	return types
}

func (c *chunkReader) close() {
	if c.session != nil {
		c.session.close()
		c.session = nil
	}
}
