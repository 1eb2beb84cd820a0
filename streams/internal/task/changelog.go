package task

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams/internal/state"
)

// SendChanges produces the uncommitted changes of all stores to their changelogs. sent, which may be nil, is told each record.
func (e *Env) SendChanges(sent func(*state.Store, *kgo.Record)) {
	var store *state.Store
	var topic string
	e.Txn.Changes(func(s *state.Store, change state.Entry) {
		if s != store {
			store, topic = s, e.Topology.changelogOf(s.Spec.Name)
		}
		r := e.NewRecord(Output{Topic: topic, Partition: s.Partition, Key: change.Key, Value: change.Value, Timestamp: change.Timestamp})
		if sent != nil {
			sent(s, r)
		}
		e.Send(r)
	})
}

// ChangelogEntries returns the records of a changelog for state.DB.Restore. It leaves out null keys.
func ChangelogEntries(records []*kgo.Record) []state.Entry {
	entries := make([]state.Entry, 0, len(records))
	for _, r := range records {
		if r.Key != nil {
			entries = append(entries, state.Entry{Key: r.Key, Value: r.Value, Timestamp: r.Timestamp.UnixMilli()})
		}
	}
	return entries
}

// Partitions returns how many local partitions a store has if its changelog has that many.
func (s *Store) Partitions(changelogSize int32) int32 {
	if s.Global {
		return 1
	}
	return changelogSize
}
