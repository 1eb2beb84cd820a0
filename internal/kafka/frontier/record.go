package frontier

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"
)

// version is the version of the values. A reader treats a value of any other version as a tombstone.
const version = 1

// key is the key of a record. It names a topic, a table, or neither for the head.
type key struct {
	ID
	Topic string `json:"topic,omitempty"`
	Table string `json:"table,omitempty"`
}

// value has one of the three parts of a frontier, or none after a deletion.
type value struct {
	Version int    `json:"version"`
	Head    *Head  `json:"head,omitempty"`
	Topic   *Topic `json:"topic,omitempty"`
	Table   *Table `json:"table,omitempty"`
}

// Records returns the records for some topics and tables of a frontier, followed by its head. They belong in one
// transaction and one partition. A topic or a table that the frontier lacks gets a tombstone.
func (f *Frontier) Records(topics, tables []string) []*kgo.Record {
	records := make([]*kgo.Record, 0, len(topics)+len(tables)+1)
	for _, name := range topics {
		records = append(records, encode(key{ID: f.ID, Topic: name}, value{Topic: f.Topics[name]}))
	}
	for _, name := range tables {
		records = append(records, encode(key{ID: f.ID, Table: name}, value{Table: f.Tables[name]}))
	}

	return append(records, encode(key{ID: f.ID}, value{Head: &f.Head}))
}

func encode(k key, v value) *kgo.Record {
	r := &kgo.Record{Topic: TopicName}
	r.Key, _ = json.Marshal(k) // plain data

	if v != (value{}) {
		v.Version = version
		r.Value, _ = json.Marshal(v)
	}
	return r
}

// decode reports false for a record that belongs to no frontier.
func decode(r *kgo.Record) (k key, v value, ok bool) {
	if json.Unmarshal(r.Key, &k) != nil || k.Connector == "" {
		return k, v, false
	}

	if json.Unmarshal(r.Value, &v) != nil || v.Version != version || v.Topic != nil && !v.Topic.isValid() {
		v = value{}
	}
	return k, v, true
}

func (t *Topic) isValid() bool {
	for _, p := range t.Partitions {
		if p.End < 0 || p.End > p.Written || p.Markers < 0 || p.Markers > 1 {
			return false
		}
	}

	return true
}
