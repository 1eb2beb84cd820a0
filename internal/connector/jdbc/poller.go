package jdbc

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// poller finds the new rows of one table or query.
type poller struct {
	db        *database.DB
	env       connect.Env
	config    connect.Config
	table     database.Table // zero for a query
	name      string         // for errors
	from      string         // the table or the query, with the alias t
	topic     string
	partition map[string]any

	number     string // the expression of the incrementing column, or ""
	time       string // the expression of the timestamp, or ""
	timeColumn database.Column
	timeIsText bool
	// indexedTime is the timestamp in the session's zone if time is an expression that no index serves, or "".
	indexedTime string
	// clock is the time zone of the timestamp's values. It is UTC if they are points in time.
	clock *time.Location

	// lists has the kinds of transactions to wait for, and fence the rows that are waiting, or nil.
	lists []database.TransactionList
	fence *fence
	// blindSpots are the reasons why the lists were not enough. A task's pollers share them, so that it warns once.
	blindSpots map[string]bool
	// checked is when it last looked for them.
	checked time.Time
	// held says why new rows are not copied yet, for the task's status.
	held string
	// ties counts the rows at the position's time, in a database that does not show its transactions.
	ties ties
	// unsaved is set while no offset has the time at which the connector began.
	unsaved bool

	position position
	history  sourceHistory
	due      time.Time
	changed  connect.Tally[string] // the inexact values of each column
	schema   *connect.Schema       // of the last result, kept while it stays the same
}

func newPoller(ctx context.Context, db *database.DB, env connect.SourceEnv, table database.Table) (*poller, error) {
	p := &poller{
		db: db, config: env.Config, table: table, name: "table " + table.String(), from: db.QuoteTable(table) + " t",
		topic: env.Config.String("topic.prefix") + table.Name, partition: map[string]any{"protocol": "1", "table": table.String()},
		env: env.Env, clock: time.UTC,
	}
	offset := env.Offset(p.partition)
	if query := userQuery(env.Config); query != "" {
		p.name, p.from, p.partition = "the query", "(\n"+query+"\n) t", map[string]any{"query": "query"}
		offset = env.Offset(p.partition)
	} else if offset == nil { // from an old version of Confluent's connector
		offset = env.Offset(map[string]any{"table": table.Name})
	}
	columns, err := p.columns(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.checkParameters(columns); err != nil {
		return nil, err
	}
	if err := p.checkZone(ctx, columns); err != nil {
		return nil, err
	}
	if err := p.chooseColumns(ctx, columns); err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	if p.position, err = parsePosition(offset, p.clock); err != nil {
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}

	if initial := env.Config.Int("timestamp.initial"); offset == nil && p.time != "" && initial != 0 {
		start := time.UnixMilli(initial)
		if initial < 0 {
			if start, err = db.Now(ctx); err != nil {
				return nil, err
			}
			p.unsaved = true
		}
		p.position = position{time: earliestReading(start, p.clock), hasTime: true}
	}
	return p, nil
}

// columns returns the columns of the table or query. It runs a SELECT, which also tests the right to read them.
func (p *poller) columns(ctx context.Context) ([]database.Column, error) {
	columns, err := p.describe(ctx, "t.*")
	if err == nil && p.table.Name != "" {
		return p.db.Columns(ctx, p.table)
	}
	return columns, err
}

// checkParameters refuses the connection's parameters that would change one of the columns in Java.
func (p *poller) checkParameters(columns []database.Column) error {
	for _, c := range columns {
		if err := p.db.CheckParameters(c, nil); err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
	}
	return nil
}

// describe returns the names and types of a list of expressions.
func (p *poller) describe(ctx context.Context, list string) (columns []database.Column, err error) {
	rows, err := p.db.QueryContext(ctx, "SELECT "+list+" FROM "+p.from+" WHERE 1 = 0")
	if err != nil {
		return nil, p.db.Wrap("read "+p.name, err)
	}
	defer rows.Close()

	types, err := rows.ColumnTypes()
	for _, t := range types {
		columns = append(columns, database.Column{Name: t.Name(), Type: t.DatabaseTypeName()})
	}
	return columns, p.db.Wrap("read "+p.name, err)
}

// chooseColumns sets the expressions by which the mode finds new rows.
func (p *poller) chooseColumns(ctx context.Context, columns []database.Column) error {
	if usesIncrementing(p.config) {
		names, err := mappedColumns(p.config, keyIncrementingMapping, p.table, []string{p.config.String("incrementing.column.name")})
		if err != nil {
			return err
		}

		name := names[0]
		if keys := slices.DeleteFunc(slices.Clone(columns), func(c database.Column) bool { return !c.IsKey }); name == "" && len(keys) == 1 {
			name = keys[0].Name
		}
		quoted, err := p.quoteColumns(columns, "incrementing.column.name", []string{name})
		if err != nil {
			return err
		}
		p.number = quoted[0]
	}
	if usesTimestamp(p.config) {
		names, err := mappedColumns(p.config, keyTimestampMapping, p.table, p.config.List("timestamp.column.name"))
		if err != nil {
			return err
		}

		quoted, err := p.quoteColumns(columns, "timestamp.column.name", names)
		if err != nil {
			return err
		}
		return p.chooseTime(ctx, quoted)
	}
	return nil
}

// chooseTime sets the timestamp to the first of some columns that is not null.
func (p *poller) chooseTime(ctx context.Context, quoted []string) error {
	// The columns may differ in their types.
	described, err := p.describe(ctx, coalesce(quoted))
	if err != nil {
		return err
	}
	p.timeColumn = described[0]

	switch kind := p.timeColumn.Type; {
	case !p.db.IsZoned(kind):
		p.clock = p.db.Zone
		p.timeIsText = strings.HasSuffix(kind, "CHAR") || strings.HasSuffix(kind, "TEXT")
	case p.db.NeedsUTC():
		p.indexedTime = coalesce(quoted)
		for i, column := range quoted {
			quoted[i] = p.db.InUTC(column)
		}
	}

	p.time = p.db.Instant(coalesce(quoted))
	return nil
}

func coalesce(expressions []string) string {
	if len(expressions) == 1 {
		return expressions[0]
	}
	return "COALESCE(" + strings.Join(expressions, ", ") + ")"
}

// quoteColumns returns the SQL for the columns that a key names.
func (p *poller) quoteColumns(columns []database.Column, key string, names []string) (quoted []string, _ error) {
	var first database.Column
	nullable := true
	for _, name := range slices.Backward(names) {
		i := p.db.FindColumn(columns, name)
		if i < 0 { // a query's keys often have the table's alias
			i = p.db.FindColumn(columns, name[strings.LastIndexByte(name, '.')+1:])
		}
		if i < 0 {
			return nil, fmt.Errorf("it has no column %q; set %s to one of its columns", name, key)
		}
		first, nullable = columns[i], nullable && columns[i].Nullable
		quoted = slices.Insert(quoted, 0, "t."+p.db.Quote(first.Name))
	}
	if nullable && p.config.Bool("validate.non.null") {
		return nil, fmt.Errorf("%s allows NULL, and such rows are never copied; add NOT NULL, or set validate.non.null=false",
			first.Name)
	}
	return quoted, nil
}

// query starts to read the new rows. It returns nil if there are none, or if they have to wait.
func (p *poller) query(ctx context.Context) (*result, error) {
	if err := p.db.FollowZone(ctx); err != nil {
		return nil, err
	}
	if p.time+p.number == "" {
		return p.read(ctx, nil)
	}

	last, err := p.passFence(ctx)
	if err != nil || p.fence != nil {
		return nil, err
	}
	if ok, err := p.checkHistory(ctx, last != nil); !ok || last == nil {
		return nil, err
	}
	return p.read(ctx, last)
}

// read starts to read the rows after the position, up to and including last. If that is nil, it reads all rows.
func (p *poller) read(ctx context.Context, last *position) (_ *result, err error) {
	var columns []database.Column
	switch {
	case p.table.Name != "":
		columns, err = p.db.Columns(ctx, p.table)
	case p.db.NeedsUTC(), p.db.IgnoresParameters():
		columns, err = p.describe(ctx, "t.*")
	}
	if err == nil {
		err = p.checkParameters(columns) // the table may have a new one
	}
	if err != nil {
		return nil, err
	}

	r := &result{poller: p}
	if r.inUTC, err = p.ambiguousColumns(columns); err != nil {
		return nil, err
	}

	ctx, r.cancel = context.WithCancel(ctx)
	query, args := p.selectRows(last, r.inUTC)
	if r.rows, err = p.db.Select(ctx, query, args...); err != nil {
		r.cancel()
		return nil, p.db.Wrap("read "+p.name, err)
	}
	if err := r.start(columns); err != nil {
		r.close()
		return nil, fmt.Errorf("%s: %w", p.name, err)
	}
	return r, nil
}

// positionOf converts the last values of a row, which come from the mode's expressions.
func (p *poller) positionOf(values []any) (at position, err error) {
	if p.number != "" {
		n, err := database.Value(&connect.Schema{Type: connect.TypeInt64}, values[len(values)-1], nil)
		if err != nil {
			return at, fmt.Errorf("incrementing.column.name: %w", err)
		}
		at.number, at.hasNumber = n.(int64)
		values = values[:len(values)-1]
	}

	if p.time != "" {
		zone := time.UTC
		if p.db.IsZoned(p.timeColumn.Type) {
			zone = p.db.ZoneOf(p.timeColumn.Type)
		}

		at.hasTime = true
		if at.time, err = p.db.ReadInstant(values[len(values)-1], zone); err != nil {
			return at, fmt.Errorf("timestamp.column.name: %w", err)
		}
		if p.timeIsText {
			at.text = fmt.Sprintf("%s", values[len(values)-1])
		}
	}
	return at, nil
}

// offsetRecord returns a record that only stores the position.
func (p *poller) offsetRecord() connect.Record {
	return connect.Record{SourcePartition: p.partition, SourceOffset: p.position.offset(p.clock)}
}
