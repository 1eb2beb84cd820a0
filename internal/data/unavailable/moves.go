package unavailable

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
)

// An update of a key becomes a delete, a tombstone and a create. Debezium gives them these headers.
const (
	headerNewKey = "__debezium.newkey"
	headerOldKey = "__debezium.oldkey"
)

// LeavesKey reports whether a delete is the first half of an update of the key.
func LeavesKey(r *connect.Record) bool {
	return slices.ContainsFunc(r.Headers, func(h connect.Header) bool { return h.Key == headerNewKey })
}

// Moves carries the stored values of a row from its old key to its new one, whose record may lack the large ones. It does that
// only within a partition, because nothing orders the records of two. The zero value is ready for use.
type Moves[Row any] struct {
	last map[connect.TopicPartition]move[Row]
}

type move[Row any] struct {
	key    any
	offset int64
	row    Row
}

// Clone returns a copy, for a transaction that may roll back.
func (m Moves[Row]) Clone() Moves[Row] { return Moves[Row]{maps.Clone(m.last)} }

// Keep remembers what the target holds for a record of which [LeavesKey] is true. Call it before the row is deleted.
//
// Do not call it if a later record of the batch writes the old key again. The batch may be a repeat, and the row that of the
// later record.
func (m *Moves[Row]) Keep(r *connect.Record, row Row) {
	if m.last == nil {
		m.last = map[connect.TopicPartition]move[Row]{}
	}
	m.last[r.Origin.TopicPartition] = move[Row]{key: r.Key, offset: r.Origin.Offset, row: row}
}

// OldRow returns the row that a record has moved to its key.
func (m *Moves[Row]) OldRow(r *connect.Record) (row Row, found bool) {
	last, ok := m.last[r.Origin.TopicPartition]
	distance := r.Origin.Offset - last.offset
	if !ok || distance < 1 || distance > 2 { // only the tombstone comes between
		return row, false
	}

	for _, h := range r.Headers {
		if h.Key == headerOldKey && sameKey(h.Value, last.key) {
			return last.row, true
		}
	}
	return row, false
}

// sameKey compares the key in a header, which has lost its schema, with a record's key, which a transform may have reduced to its
// only field.
func sameKey(header, key any) bool {
	want, got := fieldTexts(parseHeader(header)), fieldTexts(key)
	if text, ok := got[""]; ok && len(want) == 1 {
		return slices.Collect(maps.Values(want))[0] == text
	}
	return maps.Equal(want, got)
}

// parseHeader parses a key that its converter has left as JSON.
func parseHeader(header any) any {
	var text io.Reader
	switch header := header.(type) {
	case string:
		text = strings.NewReader(header)
	case []byte:
		text = bytes.NewReader(header)
	default:
		return header
	}

	var fields map[string]any
	decoder := json.NewDecoder(text)
	decoder.UseNumber()
	if decoder.Decode(&fields) != nil {
		return header
	}
	return fields
}

func fieldTexts(key any) map[string]string {
	texts := map[string]string{}
	switch key := key.(type) {
	case *connect.Struct:
		for i, f := range key.Schema.Fields {
			texts[f.Name] = valueText(key.Values[i])
		}
	case map[string]any:
		for name, value := range key {
			texts[name] = valueText(value)
		}
	case connect.Map:
		for _, entry := range key {
			texts[fmt.Sprint(entry.Key)] = valueText(entry.Value)
		}
	default:
		texts[""] = valueText(key)
	}
	return texts
}

// valueText spells a value as a header does.
func valueText(value any) string {
	if data, ok := value.([]byte); ok {
		return base64.StdEncoding.EncodeToString(data)
	}
	return fmt.Sprint(value)
}
