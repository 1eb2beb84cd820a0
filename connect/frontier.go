package connect

import "time"

// Capturer is a source that copies the tables of a database, as change events in Debezium's format. If it writes exactly
// once, the worker publishes its frontier, so that SQL reads only whole transactions and knows what a copy lacks.
type Capturer interface {
	// Captures reports whether the tasks of this configuration are a [FrontierReporter].
	Captures(config Config) bool
}

// FrontierReporter is the task of a [Capturer]. Its Poll should return at least every few seconds, even without records,
// or readers are told that the task has fallen silent.
type FrontierReporter interface {
	// Frontier describes the last result of Poll. It is called once after each Poll without an error.
	Frontier() Frontier
}

// Frontier says where a result of Poll completes a transaction of the database, and what has happened to the tables.
type Frontier struct {
	// HasBoundary says that the topics have only whole transactions after the first Boundary records. That may be 0 or all.
	HasBoundary bool
	Boundary    int
	// Time is when the last of those transactions was committed. It is zero if that is unknown.
	Time time.Time
	// Events are in order. Those of a task's first call must name each captured table, and each unfinished copy.
	Events []TableEvent
}

// TableEvent is something that has happened to the copy of a table. It counts once the result of Poll is committed.
type TableEvent struct {
	Kind TableEventKind
	// Table is zero for a TableDiffers or a TableAccepted that is about all tables.
	Table CapturedTable
	// Time is the task's own time, by the same clock as the field ts_us of its change events.
	Time time.Time
	// Reason says how the copy differs, for TableDiffers.
	Reason string
	// Key is for TableDescribed, and names the columns in the keys of the table's records. If they are not the same as before,
	// the copy differs.
	Key []string
	// Types is for TableDescribed too, and is nil if the task does not tell. It has the database's type of each column that
	// compares otherwise than its values in the events do. SQL knows "enum", "char", "citext", "json", "bit", "timetz", and
	// "interval" for a number that averages months. It takes any other name for a type with another order than its text.
	Types map[string]string
	// Families is for TableTyped. It has a word such as "text" or "number" for each column. If that changes, readers who have
	// declared the old type would convert or compare the new values wrongly.
	Families map[string]string
}

// CapturedTable names a table.
type CapturedTable struct {
	// Topic is the topic of its records, before transforms.
	Topic string
	// Server, Schema and Name are the fields name, schema (or else db) and table in the source of its events.
	Server, Schema, Name string
}

// TableEventKind is the kind of a [TableEvent].
type TableEventKind int

// The kinds of events.
const (
	// TableCaptured only names a table.
	TableCaptured TableEventKind = iota
	// TableSelected names a table that has rows, after the user has changed which tables are captured. If the table was not
	// captured before, its topic lacks those rows.
	TableSelected
	// TableDescribed has its key and the types of its columns.
	TableDescribed
	// TableLoading says that a snapshot has yet to finish the table, and that the log waits for that.
	TableLoading
	// TableReloading says that the table is copied between the changes from the log, or waits for that.
	TableReloading
	// TableCopyBegan says that each row of the table gets an event from now on, if the copy finishes.
	TableCopyBegan
	// TableCopied says that the copy that has begun is complete. It repairs the differences from before its start.
	TableCopied
	// TableReplaced is TableCopied that also removes the rows without an event since that start.
	TableReplaced
	// TableCopyEnded says that no copy of the table runs or waits any more.
	TableCopyEnded
	// TableDiffers says that the topic may no longer have the rows of the table.
	TableDiffers
	// TableAccepted says that the user accepts the differences so far.
	TableAccepted
	// TableTyped has the Families of its columns.
	TableTyped
)
