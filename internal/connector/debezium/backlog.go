package debezium

import (
	"encoding/json"
	"fmt"
	"strings"
)

// The fields of an offset for incremental snapshots.
const (
	offsetCollections = "incremental_snapshot_collections"
	offsetCorrelation = "incremental_snapshot_correlation_id"
	offsetPrimaryKey  = "incremental_snapshot_primary_key"
	offsetMaximumKey  = "incremental_snapshot_maximum_key"
	offsetProgress    = "klamm.incremental_snapshot"
)

// backlog is what incremental snapshots still have to do. It is part of the offset.
type backlog struct {
	// tables are copied in this order. signalID is the id of the signal that has added the last ones.
	tables   []collection
	signalID string
	progress
}

// progress is the part of a backlog that Debezium's offsets lack.
type progress struct {
	// Cursor and Done say how far the first table has been copied.
	Cursor Cursor `json:"cursor,omitzero"`
	Done   int64  `json:"done,omitempty"`
	Paused bool   `json:"paused,omitempty"`
	// Failure is the last problem since a signal asked for a snapshot.
	Failure string `json:"failure,omitempty"`
}

// collection is a table to copy, in the form of Debezium's offsets.
type collection struct {
	ID           string   `json:"incremental_snapshot_collections_id"`
	Filter       nullable `json:"incremental_snapshot_collections_additional_condition"`
	SurrogateKey nullable `json:"incremental_snapshot_collections_surrogate_key"`
	// Needed is when the task has found that the topic is wrong without the copy. It is empty if a signal has asked for that.
	Needed string `json:"klamm.needed,omitempty"`
}

// nullable is null in JSON if it is empty.
type nullable string

// MarshalJSON implements json.Marshaler.
func (n nullable) MarshalJSON() ([]byte, error) {
	if n == "" {
		return []byte("null"), nil
	}
	return json.Marshal(string(n))
}

func newCollection(table TableName, filter, surrogateKey string) collection {
	id := table.String()
	if strings.Contains(table.Schema, ".") {
		id = `"` + table.Schema + `".` + table.Table
	}
	return collection{ID: id, Filter: nullable(filter), SurrogateKey: nullable(surrogateKey)}
}

// covers reports whether copying c makes it unnecessary to copy another.
func (c collection) covers(other collection) bool {
	return c.ID == other.ID && c.Filter == other.Filter && c.SurrogateKey == other.SurrogateKey &&
		(c.Needed != "" || other.Needed == "")
}

// table does not use parseTableName, because a table's own name may have quotes.
func (c collection) table() TableName {
	schema, table, _ := strings.Cut(c.ID, ".")
	if quoted, ok := strings.CutPrefix(c.ID, `"`); ok {
		schema, table, _ = strings.Cut(quoted, `".`)
	}
	return TableName{Schema: schema, Table: table}
}

func (c collection) request(cursor Cursor, limit int) ChunkRequest {
	return ChunkRequest{
		Table:        c.table(),
		Filter:       string(c.Filter),
		SurrogateKey: string(c.SurrogateKey),
		Cursor:       cursor,
		Limit:        limit,
	}
}

// parseBacklog reads an offset of ours or of Debezium.
func parseBacklog(offset map[string]any) (b backlog, err error) {
	b.signalID, _ = offset[offsetCorrelation].(string)

	for field, target := range map[string]any{offsetCollections: &b.tables, offsetProgress: &b.progress} {
		text, _ := offset[field].(string)
		if offset[field] != nil && json.Unmarshal([]byte(text), target) != nil {
			return b, errDamaged(field)
		}
	}

	if offset[offsetProgress] == nil {
		after, _ := offset[offsetPrimaryKey].(string)
		last, _ := offset[offsetMaximumKey].(string)
		b.Cursor.JavaTypes, b.Cursor.After = decodeJavaKey(after)
		_, b.Cursor.Max = decodeJavaKey(last)
	}

	if len(b.tables) == 0 {
		b.rewind()
	}
	return b, nil
}

func errDamaged(field string) error {
	return fmt.Errorf("the offset's field %s is damaged; remove it, and ask for the snapshot again", field)
}

func (b *backlog) addToOffset(offset map[string]any) {
	if len(b.tables) > 0 {
		tables, _ := json.Marshal(b.tables) // only strings
		offset[offsetCollections] = string(tables)
		offset[offsetCorrelation] = b.signalID
		offset[offsetPrimaryKey] = encodeJavaKey(b.Cursor.JavaTypes, b.Cursor.After)
		offset[offsetMaximumKey] = encodeJavaKey(b.Cursor.JavaTypes, b.Cursor.Max)
	}

	if len(b.tables) > 0 || b.Failure != "" {
		text, _ := json.Marshal(b.progress)
		offset[offsetProgress] = string(text)
	}
}

func (b *backlog) rewind() {
	b.Cursor = Cursor{}
	b.Done = 0
}
