package search

import (
	"fmt"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// rowOf returns the record that a change event stands for: its new row, or a tombstone. Other records stay as they are, and so do
// events that are kept as a history, or whose key a transform has already turned into an id. keep is false for a truncation.
func (t *task) rowOf(r connect.Record) (row connect.Record, keep bool, err error) {
	event := values.ChangeEvent(r.Value)
	if event == nil || t.builder.idSource(r.Topic) != idFromKey || t.builder.stream != "" {
		return r, true, nil
	}
	if isTruncation(r) {
		return r, false, t.truncate(r)
	}
	if !values.HasFields(r.Key) {
		return r, true, nil
	}

	r.ValueSchema = event.Schema.Fields[event.Schema.FieldIndex("after")].Schema
	r.Value = event.Get("after")
	return r, true, nil
}

// isTruncation reports whether a record is the change event of a truncation.
func isTruncation(r connect.Record) bool {
	event := values.ChangeEvent(r.Value)
	return event != nil && event.Get("op") == "t"
}

// truncate leaves a truncation to an operator. A delete by query would raise the versions of the documents, so after a crash it
// would also remove later ones, and the server would refuse to get them again.
func (t *task) truncate(r connect.Record) error {
	if t.env.Config.String(keyOnNull) == "ignore" {
		return nil
	}

	index, _ := t.builder.indexOf(r.Topic)
	return t.env.Lose(connect.Loss{
		Position: fmt.Sprintf("topic %s, partition %d, offset %d", r.Origin.Topic, r.Origin.Partition, r.Origin.Offset),
		Cause:    fmt.Sprintf("the source table was truncated, and the index %s still has its rows", index),
		Remedy:   "delete the index or those documents before you accept",
	})
}
