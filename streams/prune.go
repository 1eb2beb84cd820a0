package streams

import (
	"context"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/state"
)

// Prune saves local state for a table whose readers only need some values, such as an inner join that a filter follows. Values
// for which keep returns false are written to the changelog, but lookups and queries may not find them.
//
// version names the condition. When it changes, the local state is restored from the changelog, so no value is lost. keep is also
// called by the goroutines that restore. The option has no effect on a Versioned table.
func Prune[V any](version string, keep func(V) bool) Option {
	adapted := func(value ref) bool { return keep(deref[V](value)) }
	return Option{"Prune", func(o *options) { o.pruneVersion, o.prune = version, funcOption{keep, adapted} }}
}

// prune makes the restoration of a key-value store leave out the values that keep rejects.
func (s *typedStore) prune(version string, keep func(ref) bool) {
	s.Layout.ID, s.Layout.Partial = s.Layout.ID+"-pruned-"+version, true
	s.Layout.ToLocal = func(e state.Entry) (state.Entry, bool) {
		if e.Value != nil {
			// A value that cannot be decoded stays, and the operator that reads it reports that.
			if v, err := s.values.decodeNew(context.Background(), serde.Value(s.Name), e.Value); err == nil && !keep(v) {
				e.Value = nil
			}
		}
		return e, true
	}
}
