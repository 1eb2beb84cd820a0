package engine

import (
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// viewStore implements materialize.Store.
type viewStore struct {
	task.Storage
	store *state.Store
	now   int64 // the timestamp for the changelog
}

func (v *viewStore) Get(key []byte) []byte {
	e, _ := v.store.Get(key)
	return e.Value
}

func (v *viewStore) Set(key, value []byte) {
	if value == nil {
		v.store.Delete(key, v.now)
	} else {
		v.store.Put(key, value, v.now)
	}
}

func (v *viewStore) Insert(key, value []byte) {
	v.store.AssumeAbsent(key)
	v.store.Put(key, value, v.now)
}

func (v *viewStore) Scan(from, to []byte, each func(key, value []byte) bool) {
	for e := range v.store.Scan(from, to) {
		if !each(e.Key, e.Value) {
			return
		}
	}
}

func (v *viewStore) ScanBackward(from, to []byte, each func(key, value []byte) bool) {
	for e := range v.store.ScanBackward(from, to) {
		if !each(e.Key, e.Value) {
			return
		}
	}
}

func (v *viewStore) Load() float64 { return v.Txn.Load() }

// viewSnapshot implements materialize.Snapshot.
type viewSnapshot struct {
	*state.Snapshot
	specOf func(store string) *state.Spec
}

func (s viewSnapshot) Get(store string, key []byte) (value []byte, err error) {
	err = s.Read(s.specOf(store), 0, func(r state.Reader) {
		e, _ := r.Get(key)
		value = e.Value
	})

	return value, err
}

func (s viewSnapshot) Scan(store string, from, to []byte, each func(key, value []byte) bool) error {
	return s.Read(s.specOf(store), 0, func(r state.Reader) {
		for e := range r.Scan(from, to) {
			if !each(e.Key, e.Value) {
				return
			}
		}
	})
}
