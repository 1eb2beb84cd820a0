package syntax

import (
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/types"
)

// Statement is one of the types that Parse returns.
type Statement interface{ statement() }

// isStatement marks the types of statements.
type isStatement struct{}

func (isStatement) statement() {}

// Emit says whether a query keeps running.
type Emit string

// The values of EMIT. A query without one is a pull query.
const (
	EmitChanges Emit = "CHANGES"
	EmitFinal   Emit = "FINAL"
)

// Within limits how far apart the rows of a join may be.
type Within struct {
	// Before and After are how much earlier and later than the left row the right one may be.
	Before time.Duration `json:"before"`
	After  time.Duration `json:"after"`
	// Grace is nil without GRACE PERIOD.
	Grace *time.Duration `json:"grace,omitempty"`
}

// WindowKind is how a window is bounded.
type WindowKind string

// The kinds of windows. Stored plans contain these names.
const (
	Tumbling WindowKind = "TUMBLING"
	Hopping  WindowKind = "HOPPING"
	Session  WindowKind = "SESSION"
	Counting WindowKind = "COUNT"
)

// Window is a WINDOW clause.
type Window struct {
	Pos  Pos        `json:"-"`
	Kind WindowKind `json:"kind"`
	// Size is the length of a window, or the gap between sessions. Advance is how far apart windows start.
	Size    time.Duration `json:"size,omitempty"`
	Advance time.Duration `json:"advance,omitempty"`
	// Rows and AdvanceRows are the same for a count window.
	Rows        int `json:"rows,omitempty"`
	AdvanceRows int `json:"advanceRows,omitempty"`
	// Retention is 0, and Grace is nil, unless they are given.
	Retention time.Duration  `json:"retention,omitempty"`
	Grace     *time.Duration `json:"grace,omitempty"`
	// Offset moves the starts of tumbling and hopping windows. Zone is the time zone whose clock they follow, or empty for UTC.
	Offset time.Duration `json:"offset,omitempty"`
	Zone   string        `json:"zone,omitempty"`
}

// Order is an item of ORDER BY.
type Order struct {
	Expr                   Expr
	Descending, NullsFirst bool
}

// SourceKind is what a name in the catalog stands for.
type SourceKind string

// The kinds of sources. Stored plans contain these names.
const (
	Stream SourceKind = "STREAM"
	Table  SourceKind = "TABLE"
)

// The kinds of views. The source of a materialized view is a Table.
const (
	View             SourceKind = "VIEW"
	MaterializedView SourceKind = "MATERIALIZED VIEW"
)

// IsView reports whether it is a plain or a materialized view.
func (k SourceKind) IsView() bool { return k == View || k == MaterializedView }

// Noun returns it in lower case, for a message.
func (k SourceKind) Noun() string { return strings.ToLower(string(k)) }

// Property is a setting in WITH.
type Property struct {
	Name Name
	// Value is the text of the literal.
	Value string
}

// Constraint is what follows the type of a column.
type Constraint string

// The constraints.
const (
	Key        Constraint = "KEY"
	PrimaryKey Constraint = "PRIMARY KEY"
	Headers    Constraint = "HEADERS"
	Header     Constraint = "HEADER"
)

// ColumnDefinition declares a column.
type ColumnDefinition struct {
	Name       Name
	Type       types.Type
	Constraint Constraint
	// Header is the name in HEADER('name').
	Header string
}

// CreateSource is CREATE STREAM or CREATE TABLE, with or without a query.
type CreateSource struct {
	isStatement
	Kind                             SourceKind
	Name                             Name
	OrReplace, ReadOnly, IfNotExists bool
	Columns                          []ColumnDefinition
	With                             []Property
	As                               *Select
}

// Insert is INSERT INTO, with either VALUES or a query.
type Insert struct {
	isStatement
	Target  Name
	Columns []Name
	Rows    [][]Expr
	With    []Property
	Select  *Select
}

// AlterSource adds columns to a stream or a table.
type AlterSource struct {
	isStatement
	Kind    SourceKind
	Name    Name
	Columns []ColumnDefinition
}

// DropSource is DROP for streams, tables or views.
type DropSource struct {
	isStatement
	Kind                           SourceKind
	Names                          []Name
	IfExists, DeleteTopic, Cascade bool
}

// CreateView is CREATE VIEW or CREATE MATERIALIZED VIEW.
type CreateView struct {
	isStatement
	Kind                   SourceKind
	Name                   Name
	OrReplace, IfNotExists bool
	// Columns renames the first columns of the query.
	Columns []Name
	With    []Property
	Query   *Select
	// Definition gives Query again.
	Definition Definition
}

// Rename is ALTER … RENAME TO.
type Rename struct {
	isStatement
	Kind     SourceKind
	Name, To Name
	IfExists bool
}

// Rebuild is ALTER MATERIALIZED VIEW … REBUILD.
type Rebuild struct {
	isStatement
	Name Name
}

// SkipErrors is ALTER MATERIALIZED VIEW or ALTER TABLE with SKIP ERRORS.
type SkipErrors struct {
	isStatement
	Kind SourceKind
	Name Name
}

// Refresh is REFRESH MATERIALIZED VIEW.
type Refresh struct {
	isStatement
	Name Name
}

// CreateType names a type.
type CreateType struct {
	isStatement
	Name        Name
	Type        types.Type
	IfNotExists bool
}

// DropType removes the name of a type.
type DropType struct {
	isStatement
	Name     Name
	IfExists bool
}

// CreateConnector is CREATE SOURCE CONNECTOR or CREATE SINK CONNECTOR.
type CreateConnector struct {
	isStatement
	Name                Name
	IsSink, IfNotExists bool
	With                []Property
}

// DropConnector deletes a connector.
type DropConnector struct {
	isStatement
	Name     Name
	IfExists bool
}

// Control is PAUSE, RESUME or TERMINATE.
type Control struct {
	isStatement
	// Verb is the first word, in upper case.
	Verb string
	// Query is empty for ALL.
	Query Name
	// Force says that RESUME accepts the state that a failover has left.
	Force bool
}

// Show is SHOW or LIST, and DESCRIBE STREAMS or TABLES.
type Show struct {
	isStatement
	// What is STREAMS, TABLES, VIEWS, TOPICS, QUERIES, FUNCTIONS, TYPES, PROPERTIES, VARIABLES, CONNECTORS or CONNECTOR PLUGINS.
	What string
	// Only is ALL for topics, SOURCE or SINK for connectors, MATERIALIZED for views, or empty.
	Only string
	// Described says that the statement began with DESCRIBE.
	Described, Extended bool
}

// Describe describes a source, a function or a connector.
type Describe struct {
	isStatement
	// What is FUNCTION, CONNECTOR, or empty for a source.
	What     string
	Name     Name
	Extended bool
}

// Explain shows the plan of a statement, or of a running query if Statement is nil.
type Explain struct {
	isStatement
	Statement Statement
	Query     Name
}

// Print shows the records of a topic.
type Print struct {
	isStatement
	Topic         Name
	FromBeginning bool
	// Interval shows every nth record, and Limit ends after n. Each is 0 if it is not given.
	Interval, Limit int64
}

// Set is SET, UNSET or ALTER SYSTEM for a property, and DEFINE or UNDEFINE for a variable.
type Set struct {
	isStatement
	// Verb is SET, UNSET, ALTER SYSTEM, DEFINE or UNDEFINE.
	Verb  string
	Name  Name
	Value string
}

// RunScript asks the client to run the statements in a file.
type RunScript struct {
	isStatement
	Pos  Pos
	Path string
}

// Assert waits for a topic or a schema to exist, or not to exist.
type Assert struct {
	isStatement
	NotExists bool
	// Topic and With are for ASSERT TOPIC, and Subject and ID for ASSERT SCHEMA.
	Topic, Subject string
	With           []Property
	ID             int
	// Timeout is 0 if it is not given.
	Timeout time.Duration
}
