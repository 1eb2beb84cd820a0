package task

import "github.com/klamm/klamm/streams/internal/state"

// Storage is the local state of the tasks of one goroutine.
type Storage struct {
	DB  *state.DB
	Txn *state.Txn
}

// OpaqueStorage is a *Storage without its fields. A package that uses a type compiles all generic types that it reaches
// through fields and methods, and Pebble has many. So no field or method of Task, Env or Topology names state.DB,
// state.Txn or state.Store.
type OpaqueStorage interface {
	Committed(s *Store, partition int32) state.Reader
}

// Committed returns a reader of what is committed in a partition of a store.
func (s *Storage) Committed(store *Store, partition int32) state.Reader {
	return s.DB.Committed(&store.Spec, partition)
}

// StoreOf returns a task's partition of a store.
func StoreOf(t *Task, s *Store) *state.Store {
	store, _ := t.stores[s].(*state.Store)
	return store
}

func txnOf(e *Env) *state.Txn { return e.Storage.(*Storage).Txn }
