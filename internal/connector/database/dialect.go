package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// errorClass says what to do about an error.
type errorClass int

const (
	failure       errorClass = iota // somebody has to act, for example by granting a right
	outage                          // the same statement may succeed later
	badRow                          // the statement's values will never be accepted
	badDefinition                   // the table would exceed a limit
)

// Dialect is the SQL of one kind of database.
type Dialect struct {
	// Name is the product's name.
	Name string

	// checkSecurity refuses the parameters about security that open cannot honour.
	checkSecurity func(target) error

	open     func(target) (*sql.DB, error)
	classify func(error) errorClass
	typeOf   func(name string) connect.Type // of a column that is no decimal, date or time

	// setZone gives an open connection its time zone. It is nil if open does that.
	setZone func(context.Context, *DB, target) error
	// findBlindSpot returns the reason why rows may commit late without being in the transactionLists, or "".
	findBlindSpot    func(context.Context, *DB, Scope) (string, error)
	transactionLists []TransactionList
	readsUncommitted bool
	// checkDeferred is nil if the database defers no constraints.
	checkDeferred func(context.Context, *sql.Tx) (DeferredCheck, error)
	// limitIdle is the format of a statement that limits the pauses in a transaction, in milliseconds. It is empty if the
	// session has such a limit, or needs none.
	limitIdle string
	// roundsText is set if only prepared statements return all digits of a float.
	roundsText bool

	quote       string
	checkName   func(string) error
	ignoresCase bool // in the names of columns
	hasSchemas  bool
	hasRights   bool
	numbered    bool // parameters are $1, $2 and so on
	bindsText   bool // the server parses each parameter as the type of its column
	// zonedType is the timestamp type that holds points in time, or "" if all do.
	zonedType string
	// types holds the column type for each Connect type and logical type, and keyTypes what differs in a primary key.
	types, keyTypes map[string]string
	// logicalTypes holds the column type for each timeKind, and for Debezium's other logical types by their names.
	logicalTypes map[string]string
	// verbatim is the format of an expression that reads a column without loss, as a parameter that stores it again.
	verbatim string
	// onConflict returns the end of an INSERT that updates the other columns of an existing row. All names are quoted.
	onConflict func(keys, others []string) string
	keys       keyRules
	// fitKey shortens the types of a new primary key's columns to what an index holds. It may be nil.
	fitKey func(types []string)
	// millis returns an expression that turns a timestamp into Unix milliseconds. It is nil if timestamps can be compared.
	millis func(expression string, unit time.Duration) string

	nowQuery     string // Unix milliseconds
	tablesQuery  string // schema, name, TABLE or VIEW
	columnsQuery string // for a schema, or "" for the default one, and a table: the fields of Column
}

// Quote returns a name as an identifier.
func (d *Dialect) Quote(name string) string {
	return d.quote + strings.ReplaceAll(name, d.quote, d.quote+d.quote) + d.quote
}

// QuoteTable returns the identifier of a table.
func (d *Dialect) QuoteTable(t Table) string {
	if t.Schema == "" {
		return d.Quote(t.Name)
	}
	return d.Quote(t.Schema) + "." + d.Quote(t.Name)
}

// CheckName returns an error for a name that the database would refuse or shorten.
func (d *Dialect) CheckName(name string) error {
	if err := d.checkName(name); err != nil {
		return fmt.Errorf("%s needs %w; rename %.80q with a transform", d.Name, err, name)
	}
	return nil
}

// namesUpTo returns the rule of a database that counts names in bytes.
func namesUpTo(maxBytes int) func(string) error {
	return func(name string) error {
		if name == "" || len(name) > maxBytes || strings.ContainsRune(name, 0) {
			return fmt.Errorf("names of 1 to %d bytes without NUL", maxBytes)
		}
		return nil
	}
}

// TableNamed splits a name such as sales.orders at its last dots, if the database has schemas.
func (d *Dialect) TableNamed(name string) Table {
	parts := strings.Split(name, ".")
	if !d.hasSchemas || len(parts) == 1 {
		return Table{Name: name}
	}
	return Table{Schema: parts[len(parts)-2], Name: parts[len(parts)-1]}
}

// Placeholder returns the placeholder of parameter n, which counts from 1.
func (d *Dialect) Placeholder(n int) string {
	if d.numbered {
		return "$" + strconv.Itoa(n)
	}
	return "?"
}

// OnConflict returns the end of an INSERT that updates the other columns of an existing row. All names are quoted.
func (d *Dialect) OnConflict(keys, others []string) string { return d.onConflict(keys, others) }

// standardOnConflict is OnConflict for PostgreSQL and SQLite.
func standardOnConflict(keys, others []string) string {
	clause := " ON CONFLICT (" + strings.Join(keys, ", ") + ") DO "
	if len(others) == 0 {
		return clause + "NOTHING"
	}
	return clause + "UPDATE SET " + joinEach(others, "%[1]s = excluded.%[1]s")
}

func joinEach(names []string, format string) string {
	parts := make([]string, len(names))
	for i, name := range names {
		parts[i] = fmt.Sprintf(format, name)
	}
	return strings.Join(parts, ", ")
}

// ColumnType returns the type of a new column for values of a schema, or "" if there is none.
func (d *Dialect) ColumnType(s *connect.Schema, isKey bool) string {
	kind := s.Name
	if d.types[kind] == "" || !strings.Contains(kind, ".") {
		kind = string(s.Type)
	}
	if isKey && d.keyTypes[kind] != "" {
		return d.keyTypes[kind]
	}
	// The scale comes from a record, so only a number may reach the statement.
	var scale int
	_, _ = fmt.Sscan(s.Parameters["scale"], &scale)
	return strings.ReplaceAll(d.types[kind], "SCALE", fmt.Sprint(max(scale, 0)))
}

// FitKey shortens the types of the columns of a new primary key, if an index could not hold them all.
func (d *Dialect) FitKey(types []string) {
	if d.fitKey != nil {
		d.fitKey(types)
	}
}

// Verbatim returns an expression whose result is a parameter that stores the column's value again.
func (d *Dialect) Verbatim(c Column) string { return fmt.Sprintf(d.verbatim, d.Quote(c.Name)) }

// Instant returns an expression for a timestamp that can be compared with the result of BindInstant.
func (db *DB) Instant(expression string) string {
	if db.millis != nil {
		return db.millis(expression, db.unit)
	}
	return expression
}

// BindInstant returns a parameter to compare with an Instant of the column. For a column without a zone, t is the
// reading of a clock, labelled as UTC.
func (db *DB) BindInstant(t time.Time, c Column) any {
	if db.millis != nil {
		return t.UnixMilli()
	}
	if !db.IsZoned(c.Type) {
		return db.formatWithEra(t.UTC(), timestampLayout, "")
	}
	return db.Bind(connect.TimestampSchema(), t, c)
}

// Bind returns the parameter that stores a value in a column.
func (db *DB) Bind(s *connect.Schema, v any, c Column) any {
	switch v := v.(type) {
	case nil:
		return nil
	case string:
		return db.bindText(v, c)
	case []byte:
		return append([]byte{}, v...) // drivers take a nil slice for NULL
	case connect.Decimal:
		return v.String()
	case time.Time:
		return db.formatTime(s, v, c)
	}
	return db.Argument(v)
}

const timestampLayout = "2006-01-02 15:04:05.999999"

func (db *DB) formatTime(s *connect.Schema, t time.Time, c Column) string {
	switch {
	case s.Name == connect.DateName && (db.zonedType == "" || !db.IsZoned(c.Type)):
		return db.formatWithEra(t.UTC(), time.DateOnly, "")
	case s.Name == connect.TimeName:
		return t.UTC().Format("15:04:05.999") + db.utcSuffix(c.Type)
	case db.IsZoned(c.Type):
		return db.formatWithEra(t.In(db.sessionOffset()), timestampLayout, db.utcSuffix(c.Type))
	}
	return db.formatWithEra(t.In(db.Zone), timestampLayout, "")
}

// formatWithEra formats a time with a layout that begins with the year, and appends the text of a zone. PostgreSQL has no
// year 0 and no negative ones.
func (d *Dialect) formatWithEra(t time.Time, layout, zone string) string {
	if year := t.Year(); year < 1 && d.bindsText {
		return fmt.Sprintf("%04d%s%s BC", 1-year, t.Format(strings.TrimPrefix(layout, "2006")), zone)
	}
	return t.Format(layout) + zone
}

// IsZoned reports whether a timestamp type holds points in time, and not the readings of a local clock.
func (d *Dialect) IsZoned(columnType string) bool {
	return d.zonedType == "" || strings.EqualFold(columnType, d.zonedType)
}

// ReadInstant converts the value of an Instant to a time. zone is the time zone of a timestamp without one.
func (d *Dialect) ReadInstant(v any, zone *time.Location) (time.Time, error) {
	if millis, ok := v.(int64); ok && d.millis != nil {
		return time.UnixMilli(millis).UTC(), nil
	} else if ok {
		return time.Time{}, errors.New("the column holds numbers; use mode=incrementing for it")
	}
	return ParseTime(v, zone)
}
