package debezium

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
)

// IncrementalMarker is the field "snapshot" in the source of an incremental snapshot's events.
const IncrementalMarker = "incremental"

// ChunkReader is the database's part of an incremental snapshot.
type ChunkReader interface {
	// CapturedTables lists the tables that pass the filters.
	CapturedTables(ctx context.Context) ([]TableName, error)
	// ReadChunk reads the next rows of a table. Its view must include every transaction of which the task has read a change from
	// the log. If it cannot have such a view yet, or the table is locked, it returns nil, and is called again soon.
	// An error that is not retriable ends the snapshot of this table, and the task continues.
	ReadChunk(ctx context.Context, r ChunkRequest) (*Chunk, error)
}

// ChunkRequest asks for the rows after a cursor.
type ChunkRequest struct {
	// Table is the table to read.
	Table TableName
	// Filter is a condition in SQL, and SurrogateKey is a column that orders the rows. Both may be empty.
	Filter, SurrogateKey string
	// Cursor comes from the previous chunk. It is zero for the first.
	Cursor Cursor
	// Limit is the most rows to return. The chunk should also end at MaxBatchBytes.
	Limit int
}

// Cursor is a place in a table. It is stored in the offset as JSON, so its texts must be UTF-8. Only the reader interprets it.
type Cursor struct {
	// Order identifies the table and the columns that order it. If that has changed, the reader starts from the beginning.
	Order string `json:"order,omitempty"`
	// After is the key of the last row so far, and Max is the table's last key when the snapshot began.
	After []string `json:"after,omitempty"`
	Max   []string `json:"max,omitempty"`
	// JavaTypes has a letter such as JavaInteger for each column, if Debezium would order the table alike. The offset then has the
	// keys in Debezium's form too. A cursor from Debezium has no Order, and the reader may continue it if these are its own.
	JavaTypes string `json:"java_types,omitempty"`
}

// Chunk is some rows of a table.
type Chunk struct {
	// Records has an event for each row, with the operation Read and IncrementalMarker.
	Records []connect.Record
	// Identity names the columns that tell the rows apart. The log must have their old values whenever they change.
	Identity []string
	// Cursor is the place after the last row, and Last is set if no rows follow.
	Cursor Cursor
	Last   bool
	// Total estimates the rows of the table, or is 0.
	Total int64
	// Passed reports whether the task has read the log up to where it ended just after the rows were read.
	Passed func() bool
}

// window holds a chunk back until the log has passed it. A row that changes meanwhile is dropped: the change has the whole row,
// and the chunk's version may be older.
type window struct {
	*Chunk
	// fields are the identity's fields. They are taken from the key if byKey is set, because a row may lack or mask them.
	fields []string
	byKey  bool
	// changed has all rows of the chunk. ambiguous is set if events cannot tell two of them apart.
	changed   map[string]bool
	ambiguous bool
	// truncated drops all rows. stale means that it is unknown which rows have changed, so the chunk must be read again.
	truncated, stale bool
	// requests is that field of [Incremental] when the chunk was read.
	requests int
	// hasChanges is set once the log has had an event for the table's topic.
	topic      string
	hasChanges bool
}

func newWindow(c *Chunk) *window {
	w := &window{Chunk: c, changed: make(map[string]bool, len(c.Records))}
	if len(c.Records) == 0 {
		return w
	}

	key, row := c.Records[0].KeySchema, rowOf(c.Records[0], "after").Schema
	for _, column := range c.Identity {
		if row.FieldIndex(column) < 0 && (key == nil || key.FieldIndex(column) < 0) {
			column = avroName(column, "")
		}
		w.fields = append(w.fields, column)
	}
	w.byKey = key != nil && w.hasFields(key)

	for _, r := range c.Records {
		id, _ := w.identify(r, "after")
		w.changed[id] = false
	}
	w.ambiguous = len(w.changed) < len(c.Records)
	return w
}

// observe notes which of the chunk's rows a record from the log changes.
func (w *window) observe(r connect.Record) {
	w.hasChanges = w.hasChanges || r.Topic == w.topic
	if len(w.Records) == 0 || r.Topic != w.Records[0].Topic || r.Value == nil {
		return
	}
	if opOf(r) == Truncate {
		w.truncated = true
	}

	for _, side := range []string{"before", "after"} {
		if rowOf(r, side) == nil {
			continue
		}

		id, ok := w.identify(r, side)
		_, held := w.changed[id]
		if !ok || held && w.ambiguous {
			w.stale = true
		} else if held {
			w.changed[id] = true
		}
	}
}

// unchanged returns the records to write.
func (w *window) unchanged() []connect.Record {
	return slices.DeleteFunc(w.Records, func(r connect.Record) bool {
		id, _ := w.identify(r, "after")
		return w.truncated || w.changed[id]
	})
}

func (w *window) hasFields(schema *connect.Schema) bool {
	return !slices.ContainsFunc(w.fields, func(name string) bool { return schema.FieldIndex(name) < 0 })
}

// identify returns the identity of an event's row "before" or "after", if the event has it.
func (w *window) identify(r connect.Record, side string) (id string, ok bool) {
	row := rowOf(r, side)
	if w.byKey {
		row, _ = r.Key.(*connect.Struct)
	}
	if row == nil || !w.hasFields(row.Schema) {
		return "", false
	}

	var text []byte
	for _, name := range w.fields {
		text = appendIdentity(text, row.Get(name))
	}
	return string(text), true
}

// appendIdentity spells a number alike in all widths, because a column may be widened while a chunk waits.
func appendIdentity(id []byte, value any) []byte {
	switch v := value.(type) {
	case *connect.Struct:
		return appendIdentity(id, v.Values)
	case []any:
		for _, element := range v {
			id = appendIdentity(id, element)
		}
		return append(id, ';')
	case string, []byte:
		return fmt.Appendf(id, "%q,", v)
	}
	return fmt.Appendf(id, "%v,", value)
}

// rowOf returns the field "before" or "after" of an event, or nil.
func rowOf(r connect.Record, field string) *connect.Struct {
	row, _ := envelopeField(r, field).(*connect.Struct)
	return row
}

func opOf(r connect.Record) Op {
	op, _ := envelopeField(r, "op").(string)
	return Op(op)
}

func envelopeField(r connect.Record, name string) any {
	if envelope, ok := r.Value.(*connect.Struct); ok {
		return envelope.Get(name)
	}
	return nil
}
