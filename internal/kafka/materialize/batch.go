package materialize

import "sync"

// batch has what the programs of several views have derived from the same records. It is safe for concurrent use.
type batch struct {
	mu      sync.Mutex // guards derived
	derived map[any]func() any
}

// newBatch returns nil for the records of a single view.
func newBatch(views int) *batch {
	if views <= 1 {
		return nil
	}

	return &batch{derived: map[any]func() any{}}
}

func (b *batch) once(key any, derive func() any) any {
	b.mu.Lock()
	if b.derived[key] == nil {
		b.derived[key] = sync.OnceValue(derive)
	}
	get := b.derived[key]
	b.mu.Unlock()

	return get()
}
