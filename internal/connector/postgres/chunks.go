package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// chunkReader reads the chunks of incremental snapshots, each in a short transaction of its own.
type chunkReader struct {
	*server
	position *position
	// table is the version of the last chunk's table that has these attributes.
	table      *table
	attributes []attribute
}

// chunkView is what the transaction of a chunk knows before it reads rows.
type chunkView struct {
	OID         uint32
	Partitioned bool
	Rows        int64
	Snapshot    string
	// End is where the log ended after the snapshot was taken.
	End pglogrepl.LSN
	// Publishers are the transactions that have added the table to the publication.
	Publishers []uint32
}

// CapturedTables implements debezium.ChunkReader.
func (r *chunkReader) CapturedTables(ctx context.Context) (names []debezium.TableName, err error) {
	c, err := r.readCoverage(ctx)
	if err != nil {
		return nil, err
	}

	for _, m := range c.tables {
		if c.isLogged(m) || c.hasTopic(m) && !m.Unlogged && (c.publication.OID == 0 || c.isFiltered()) { // the task will add it
			names = append(names, m.name())
		}
	}
	return names, nil
}

// ReadChunk implements debezium.ChunkReader.
func (r *chunkReader) ReadChunk(ctx context.Context, request debezium.ChunkRequest) (*debezium.Chunk, error) {
	if !r.events.Captures(request.Table) {
		return nil, errors.New("the table no longer passes the filters")
	}

	// The lock precedes the snapshot, to which a table that is rewritten later would look empty.
	begin := "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL lock_timeout = " + lockTimeout +
		"; LOCK TABLE " + quote(request.Table.Schema, request.Table.Table) + " IN ACCESS SHARE MODE"
	err := wrap("lock the table", r.conn.PgConn().Exec(ctx, begin).Close())

	var chunk *debezium.Chunk
	if err == nil {
		chunk, err = r.read(ctx, request)
	}
	if endErr := r.conn.PgConn().Exec(ctx, "ROLLBACK").Close(); endErr != nil {
		return nil, errors.Join(err, wrap("end the transaction of a chunk", endErr))
	}

	if isLockTimeout(err) {
		return nil, nil
	}
	return chunk, err
}

func (r *chunkReader) read(ctx context.Context, request debezium.ChunkRequest) (*debezium.Chunk, error) {
	views, err := query[chunkView](ctx, r.conn, "the table", `
		SELECT c.oid, c.relkind = 'p', greatest(c.reltuples, 0)::bigint, pg_current_snapshot()::text,
			(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END)::text,
			ARRAY(SELECT e.xmin FROM pg_publication_rel e JOIN pg_publication p ON p.oid = e.prpubid WHERE p.pubname = $2
				AND e.prrelid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_ancestors(c.oid))))
		FROM pg_class c WHERE c.oid = $1::text::regclass`,
		quote(request.Table.Schema, request.Table.Table), r.Config.String(keyPublication))
	if err != nil {
		return nil, err
	}
	view := views[0]

	if err := r.describe(ctx, view.OID, request.Table); err != nil {
		return nil, err
	}
	q, err := r.newChunkQuery(view, request)
	if err != nil {
		return nil, err
	}

	// A transaction that is older than the table's entry in the publication may have changes that the log will never show.
	visible := parseVisibility(view.Snapshot)
	if !r.streamed.visibleIn(visible) || slices.ContainsFunc(view.Publishers, visible.hasOlderThan) {
		return nil, nil
	}

	if q.cursor.Max == nil {
		if err := q.begin(ctx, r.conn.PgConn()); err != nil {
			return nil, err
		}
	}

	chunk := &debezium.Chunk{Identity: q.identity, Cursor: q.cursor, Last: true}
	chunk.Passed = func() bool { return r.position.resume >= view.End }
	if request.Filter == "" {
		chunk.Total = view.Rows
	}
	if q.cursor.Max == nil {
		return chunk, nil
	}

	r.position.written = max(r.position.written, view.End)
	return chunk, r.readRows(ctx, q, chunk)
}

func (r *chunkReader) describe(ctx context.Context, oid uint32, name debezium.TableName) error {
	attributes, err := readAttributes(ctx, r.conn, oid)
	if err != nil || r.table != nil && r.table.oid == oid && r.table.name == name && slices.Equal(attributes, r.attributes) {
		return err
	}

	if _, err := r.followColumns(ctx, r.conn, oid); err != nil {
		return err
	}

	t, err := r.newTable(ctx, oid, name, attributes, eventKey(attributes))
	if err == nil {
		r.table = t
		r.attributes = attributes
	}
	return err
}

func (r *chunkReader) readRows(ctx context.Context, q *chunkQuery, chunk *debezium.Chunk) error {
	t := r.table
	sql, parameters := q.rows(t)
	rows := r.conn.PgConn().ExecParams(ctx, sql, parameters, nil, nil, nil)
	source := r.events.Source(time.Now().Truncate(time.Microsecond), debezium.IncrementalMarker, r.name,
		sequence(r.position.commit, r.position.resume), t.name.Schema, t.name.Table, nil, nil, nil, nil, nil)

	b := debezium.Batch{Limit: q.limit}
	var err error
	for err == nil && !b.Full() && rows.NextRow() {
		texts := rows.Values()
		row := make(tuple, len(t.columns))
		for i := range row {
			row[i] = cell{text: string(texts[i]), null: texts[i] == nil}
			b.Bytes += len(texts[i])
		}

		chunk.Cursor.After = toStrings(texts[len(row):])
		err = t.append(&b, debezium.Read, nil, row, source)
	}
	_, readErr := rows.Close()

	chunk.Records = b.Records
	chunk.Last = !b.Full()
	return errors.Join(err, wrap("read the rows", readErr))
}

// chunkQuery spells the statements for a chunk. The server does all comparisons, because only it knows the collations.
type chunkQuery struct {
	from, filter string
	limit        int
	// identity names the unique columns. columns and casts are for those that order the rows.
	identity, columns, casts []string
	// unproven is set if nothing guarantees that the identity is unique.
	unproven bool
	cursor   debezium.Cursor
}

func (r *chunkReader) newChunkQuery(view chunkView, request debezium.ChunkRequest) (*chunkQuery, error) {
	attributes := r.attributes
	table := relation{Schema: request.Table.Schema, Table: request.Table.Table, Partitioned: view.Partitioned}
	q := &chunkQuery{from: table.quoted(), filter: request.Filter, limit: request.Limit, identity: identityIndex(attributes)}
	if q.identity == nil {
		q.identity = primaryKey(attributes)
	}

	order := q.identity
	surrogate := strings.Trim(request.SurrogateKey, `"`)
	switch i := findAttribute(attributes, surrogate); {
	case surrogate == "" && order == nil:
		return nil, errors.New("the table has no primary key; add one, or name a unique column as the surrogate-key")
	case surrogate == "":
	case i < 0:
		return nil, fmt.Errorf("the table has no column %q for the surrogate-key", surrogate)
	case order == nil:
		order = []string{surrogate}
		q.identity = order
		q.unproven = true
	case attributes[i].NotNull:
		// The key breaks ties, between which a chunk could otherwise end.
		order = append([]string{surrogate}, order...)
	}

	for _, name := range order {
		q.columns = append(q.columns, quote(table.Table, name))
		q.casts = append(q.casts, attributes[findAttribute(attributes, name)].Cast)
	}

	fresh := debezium.Cursor{Order: fmt.Sprint(view.OID, order, q.casts), JavaTypes: r.javaTypes(order, surrogate)}
	q.cursor = request.Cursor
	if q.cursor.Order == "" && fresh.JavaTypes != "" && q.cursor.JavaTypes == fresh.JavaTypes {
		q.cursor.Order = fresh.Order
	}
	if q.cursor.Order != fresh.Order || len(q.cursor.Max) != len(order) || len(q.cursor.After) != len(order) {
		q.cursor = fresh
	}
	return q, nil
}

// javaTypes returns that field of a cursor. Debezium orders a table by the surrogate key alone, or else by the event's key.
func (r *chunkReader) javaTypes(order []string, surrogate string) string {
	theirs := []string{surrogate}
	if surrogate == "" {
		theirs = r.table.keyNames()
	}
	if !slices.Equal(order, theirs) {
		return ""
	}

	var types []byte
	for _, name := range order {
		switch r.attributes[findAttribute(r.attributes, name)].Type {
		case pgtype.Int2OID, pgtype.Int4OID:
			types = append(types, debezium.JavaInteger)
		case pgtype.Int8OID:
			types = append(types, debezium.JavaLong)
		case pgtype.TextOID, pgtype.VarcharOID:
			types = append(types, debezium.JavaString)
		default:
			return ""
		}
	}
	return string(types)
}

// begin finds the last key, unless the table is empty. Later rows come from the log, so the snapshot ends despite inserts.
func (q *chunkQuery) begin(ctx context.Context, conn *pgconn.PgConn) error {
	columns := strings.Join(q.columns, ", ")
	if q.unproven {
		result := conn.ExecParams(ctx, "SELECT count(*) = count(DISTINCT "+columns+") FROM "+q.from, nil, nil, nil, nil).Read()
		if result.Err != nil {
			return wrap("check the surrogate-key", result.Err)
		}
		if string(result.Rows[0][0]) != "t" {
			return fmt.Errorf("the surrogate-key %q has nulls or duplicates; name a unique column", q.identity[0])
		}
	}

	sql := "SELECT " + columns + " FROM " + q.from + " ORDER BY " + strings.Join(q.columns, " DESC, ") + " DESC LIMIT 1"
	result := conn.ExecParams(ctx, sql, nil, nil, nil, nil).Read()
	if len(result.Rows) > 0 {
		q.cursor.Max = toStrings(result.Rows[0])
	}
	return wrap("read the last key", result.Err)
}

// rows returns the statement whose rows have the table's columns, followed by the values that order them.
func (q *chunkQuery) rows(t *table) (sql string, parameters [][]byte) {
	columns := strings.Join(q.columns, ", ")
	compare := func(operator string, key []string) string {
		var values []string
		for i, text := range key {
			parameters = append(parameters, []byte(text))
			values = append(values, fmt.Sprintf("$%d%s", len(parameters), q.casts[i]))
		}
		return "(" + columns + ") " + operator + " (" + strings.Join(values, ", ") + ")"
	}

	conditions := []string{compare("<=", q.cursor.Max)}
	if q.cursor.After != nil {
		conditions = append(conditions, compare(">", q.cursor.After))
	}
	if q.filter != "" {
		conditions = append(conditions, "("+q.filter+"\n)") // it may end with a comment
	}

	selected := append(t.selectList(quote(t.name.Table)), columns)
	return fmt.Sprintf("SELECT %s FROM %s WHERE %s ORDER BY %s LIMIT %d",
		strings.Join(selected, ", "), q.from, strings.Join(conditions, " AND "), columns, q.limit), parameters
}

func toStrings(values [][]byte) []string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = string(value)
	}
	return texts
}
