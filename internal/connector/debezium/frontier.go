package debezium

import (
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
)

// copyEvents collects what has happened to the copies of the tables, until the worker asks for the frontier.
type copyEvents struct {
	events []connect.TableEvent
	// captured has the tables that the worker knows.
	captured map[TableName]bool
	// lasting has the reasons that no copy removes, and whether the worker has heard of each since the table's last copy.
	lasting map[difference]bool
}

// Frontier returns the frontier after a batch, and forgets the events that it has.
func (e *Events) Frontier(b *Batch) connect.Frontier {
	for d, isNoted := range e.copyEvents.lasting {
		if !isNoted && e.copyEvents.captured[d.Table] {
			e.note(connect.TableDiffers, d.Table, time.Now(), d.Reason)
			e.copyEvents.lasting[d] = true
		}
	}

	f := connect.Frontier{HasBoundary: b.hasBoundary, Boundary: b.boundary, Time: b.committed, Events: e.copyEvents.events}
	e.copyEvents.events = nil

	return f
}

// Declare tells the worker that a table is captured.
func (e *Events) Declare(table TableName) {
	if !e.copyEvents.captured[table] {
		e.note(connect.TableCaptured, table, time.Now(), "")
	}
}

// HasDeclaredIn reports whether the task has seen a captured table in a schema or a database.
func (e *Events) HasDeclaredIn(schema string) bool {
	for table := range e.copyEvents.captured {
		if table.Schema == schema {
			return true
		}
	}
	return false
}

// Describe is Declare with the key and the types of some columns; see [connect.TableEvent].
func (e *Events) Describe(table TableName, key []string, types map[string]string) {
	e.note(connect.TableDescribed, table, time.Now(), "")

	event := &e.copyEvents.events[len(e.copyEvents.events)-1]
	event.Key = key
	event.Types = types
}

// noteFamilies tells the worker what kind of values each column of a table has.
func (e *Events) noteFamilies(table TableName, columns []connect.Field) {
	if len(columns) == 0 { // the table is gone
		return
	}

	families := make(map[string]string, len(columns))
	for _, c := range columns {
		families[c.Name] = familyOf(c.Schema)
	}

	e.note(connect.TableTyped, table, time.Now(), "")
	e.copyEvents.events[len(e.copyEvents.events)-1].Families = families
}

// familyOf gives all numbers one family, because a reader fails for a number that its column cannot hold.
func familyOf(s *connect.Schema) string {
	switch {
	case strings.HasSuffix(s.Name, "Timestamp"):
		return "timestamp"
	case strings.HasSuffix(s.Name, "Date"):
		return "date"
	case strings.HasSuffix(s.Name, "Time"):
		return "time"
	case strings.HasSuffix(s.Name, "Decimal"):
		return "number"
	}

	switch s.Type {
	case connect.TypeString:
		return "text"
	case connect.TypeInt8, connect.TypeInt16, connect.TypeInt32, connect.TypeInt64, connect.TypeFloat32, connect.TypeFloat64:
		return "number"
	}
	return string(s.Type)
}

// KeepsDiffering tells readers of a reason why a topic differs from its table even after a copy. It holds until the task ends.
func (e *Events) KeepsDiffering(table TableName, reason string) {
	if e.copyEvents.lasting == nil {
		e.copyEvents.lasting = map[difference]bool{}
	}

	d := difference{Table: table, Reason: reason}
	if _, isKnown := e.copyEvents.lasting[d]; !isKnown {
		e.copyEvents.lasting[d] = false
	}
}

// forgetDropped must precede the first read of a copy. A finished copy ends the notices from before its start, so a value that
// it cannot hold either has to be reported again.
func (e *Events) forgetDropped() { clear(e.dropped) }

// beginCopy says that a copy began at a time, after so many events. What the copy has found out since then, such
// as a new key, is no reason for another. Only the values that it has dropped still count.
func (e *Events) beginCopy(table TableName, began time.Time, events int) {
	for i := range e.copyEvents.events[events:] {
		e.copyEvents.events[events+i].Time = began
	}

	e.note(connect.TableCopyBegan, table, began, "")

	for _, d := range e.dropped {
		e.note(connect.TableDiffers, d.Table, laterThan(began), d.Reason)
	}
}

// laterThan returns the present, but at least a microsecond after a time, because frontiers keep no finer times.
func laterThan(t time.Time) time.Time {
	return t.Add(max(time.Since(t), time.Microsecond))
}

// DeclareOnly is Declare for all captured tables. The topic of any other that was declared is left with its rows.
func (e *Events) DeclareOnly(tables []TableName) {
	present := make(map[TableName]bool, len(tables))
	for _, table := range tables {
		e.Declare(table)
		present[table] = true
	}

	for table := range e.copyEvents.captured {
		if !present[table] {
			e.note(connect.TableDiffers, table, time.Now(), "the table was dropped or renamed, and its topic keeps its rows")
			delete(e.copyEvents.captured, table)
		}
	}
}

// AwaitSnapshot says that a snapshot has yet to finish a table, while the log waits.
func (e *Events) AwaitSnapshot(table TableName) { e.note(connect.TableLoading, table, time.Now(), "") }

// BeginSnapshot says that such a snapshot is about to read the first row of a table.
func (e *Events) BeginSnapshot(table TableName) {
	if e.SnapshotCondition(table) == "" {
		e.forgetDropped()
		e.note(connect.TableCopyBegan, table, time.Now(), "")
	}
}

// EndSnapshot says that it has read the last row.
func (e *Events) EndSnapshot(table TableName) {
	if e.SnapshotCondition(table) == "" {
		e.noteCopied(table)
	}
	e.note(connect.TableCopyEnded, table, time.Now(), "")
}

// noteCopied says that all rows of a table were copied. A user who skips deletes wants the old ones too.
func (e *Events) noteCopied(table TableName) {
	kind := connect.TableReplaced
	if e.Skips(Delete) {
		kind = connect.TableCopied
	}

	e.note(kind, table, time.Now(), "")

	for d := range e.copyEvents.lasting {
		if d.Table == table {
			e.copyEvents.lasting[d] = false
		}
	}
}

// accept says that the user accepts the differences of the tables that match a signal's patterns.
func (e *Events) accept(patterns []string) {
	e.forgetDropped()

	for table := range e.copyEvents.captured {
		if matchesAny(patterns, table) {
			e.note(connect.TableAccepted, table, time.Now(), "")
		}
	}
	if len(patterns) == 0 {
		e.note(connect.TableAccepted, TableName{}, time.Now(), "")
	}
}

// note adds an event. The table is zero if that is about all.
func (e *Events) note(kind connect.TableEventKind, table TableName, at time.Time, reason string) {
	event := connect.TableEvent{Kind: kind, Time: at, Reason: reason}
	if table != (TableName{}) {
		topic := topicName(e.baseName(table))
		event.Table = connect.CapturedTable{Topic: topic, Server: e.prefix, Schema: table.Schema, Name: table.Table}

		if e.copyEvents.captured == nil {
			e.copyEvents.captured = map[TableName]bool{}
		}
		e.copyEvents.captured[table] = true
	}

	e.copyEvents.events = append(e.copyEvents.events, event)
}

// baseName is the name of a table's topic and schemas, before any character is replaced.
func (e *Events) baseName(table TableName) string {
	return strings.Join([]string{e.prefix, table.Schema, table.Table}, e.config.String(keyDelimiter))
}
