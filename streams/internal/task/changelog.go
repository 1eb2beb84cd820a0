package task

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams/internal/state"
)

// SendChanges produces the uncommitted changes of all stores to their changelogs. It calls sent for each store that has some.
func SendChanges(e *Env, sent func(store *state.Store, changelog string)) {
	txnOf(e).Changes(changeSender(e, sent))
}

// SendStoreChanges is SendChanges for one store, whose changelog may receive only the first of the records.
func SendStoreChanges(t *Task, s *Store, sent func(store *state.Store, changelog string)) {
	send := changeSender(t.Env, sent)
	if s.Layout.Versions {
		StoreOf(t, s).Changes(send)
		return
	}

	// Deletions come last, because a value may have moved to another key, as a session's does.
	for _, deletions := range []bool{false, true} {
		StoreOf(t, s).Changes(func(store *state.Store, change state.Entry) {
			if (change.Value == nil) == deletions {
				send(store, change)
			}
		})
	}
}

func changeSender(e *Env, sent func(store *state.Store, changelog string)) func(*state.Store, state.Entry) {
	var store *state.Store
	var topic string
	return func(s *state.Store, change state.Entry) {
		if s != store {
			store, topic = s, e.Topology.changelogOf(s.Spec.Name)
			sent(store, topic)
		}
		e.send(&Output{Topic: topic, Partition: s.Partition, Key: change.Key, Value: change.Value, Timestamp: change.Timestamp})
	}
}

// AppendChangelog appends the records of a changelog for state.DB.Restore. It leaves out null keys.
func AppendChangelog(entries []state.Entry, records []*kgo.Record) []state.Entry {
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
