package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/klamm/klamm/streams/internal/engine"
	"github.com/klamm/klamm/streams/internal/task"
)

// ErrUnavailable is wrapped by the error of a view that lacks a partition that it needs: the application is not running, or the
// partition is being restored or belongs to another instance.
var ErrUnavailable = engine.ErrUnavailable

// State is the committed state that an instance has. Read it with [NewView] and [NewWindowView].
type State task.State

// Queryable has state. [*App] and the driver of package streamstest implement it.
type Queryable interface{ State() *State }

// State implements [Queryable].
func (a *App) State() *State { return (*State)(task.NewState(a.topology, a.instance.Query)) }

// View reads the committed values of a table, a global table or a [Store] in this process. It is safe for concurrent use.
//
// A view never takes a part of the state for the whole: it returns [ErrUnavailable] unless this instance has all partitions, or
// has the key. To read every key in each of several instances, view a global table, or use [App.Handler].
type View[K, V any] struct {
	_    [0]*Pair[K, V] // prevents conversions to other types
	rows viewRows
}

// NewView returns a view of the store with a name, which the option As gives. K and V must be the store's types. The application
// does not have to be running yet.
func NewView[K, V any](app Queryable, store string) (*View[K, V], error) {
	rows, err := newViewRows(app, store, reflect.TypeFor[K](), reflect.TypeFor[V]())
	if err != nil {
		return nil, err
	}
	if rows.store.windowed {
		return nil, fmt.Errorf("streams: store %s has windows; read it with NewWindowView", store)
	}
	return &View[K, V]{rows: rows}, nil
}

// Get returns the value of a key, and whether the key exists.
func (v *View[K, V]) Get(ctx context.Context, key K) (value V, found bool, err error) {
	rows, err := v.rows.ofKey(ctx, &key, task.Query{})
	if len(rows) == 0 {
		return value, false, err
	}

	// Only a processor's store, or a topic with several partitioners, has a key in more than one partition.
	latest := slices.MaxFunc(rows, func(a, b task.Row) int { return cmp.Compare(a.Timestamp, b.Timestamp) })
	return pairOf[K, V](latest).Value, true, nil
}

// All iterates over all keys, in the order of their encoded bytes. After a failure, the last pair has the error. It is no
// snapshot: it may or may not see what is committed meanwhile.
func (v *View[K, V]) All(ctx context.Context) iter.Seq2[Pair[K, V], error] {
	return mapRows(v.rows.scan(ctx, task.Query{}), pairOf[K, V])
}

// Range is All for the keys from first to last, as in [KeyValues.Range].
func (v *View[K, V]) Range(ctx context.Context, first, last K) iter.Seq2[Pair[K, V], error] {
	return func(yield func(Pair[K, V], error) bool) {
		var failure error
		r := newKeyRange(v.rows.store.keys, &first, &last, func(key ref) []byte {
			encoded, err := v.rows.encode(ctx, key)
			failure = errors.Join(failure, err)
			return encoded
		})

		scan := func(yield func(ref, ref) bool) {
			for p, err := range mapRows(v.rows.scan(ctx, task.Query{FromBytes: r.from, ToBytes: r.to}), pairOf[K, V]) {
				if failure = errors.Join(failure, err); failure != nil || !yield(&p.Key, &p.Value) {
					return
				}
			}
		}
		for key, value := range within(r, scan) {
			if failure != nil {
				break
			}
			if !yield(Pair[K, V]{deref[K](key), deref[V](value)}, nil) {
				return
			}
		}

		if failure != nil {
			yield(Pair[K, V]{}, failure)
		}
	}
}

// Local returns a view of only the partitions that this instance has at the time of each call, however few they are.
func (v *View[K, V]) Local() *View[K, V] { return &View[K, V]{rows: v.rows.local()} }

// Wait returns when the view is available, or with an error when ctx ends. The state may still lag behind the input.
func (v *View[K, V]) Wait(ctx context.Context) error { return v.rows.wait(ctx) }

// WindowView is a [View] of the results of windows, a [WindowStore] or a [SessionStore]. K is the key without its window.
type WindowView[K, V any] struct {
	_    [0]*Pair[K, V] // prevents conversions to other types
	rows viewRows
}

// NewWindowView is [NewView] for a store with windows. Use [Windows.Retention] to keep windows that have closed.
func NewWindowView[K, V any](app Queryable, store string) (*WindowView[K, V], error) {
	rows, err := newViewRows(app, store, reflect.TypeFor[K](), reflect.TypeFor[V]())
	if err != nil {
		return nil, err
	}
	if !rows.store.windowed {
		return nil, fmt.Errorf("streams: store %s has no windows; read it with NewView", store)
	}
	return &WindowView[K, V]{rows: rows}, nil
}

// Fetch returns the windows of a key that overlap the time from since to until, both included, from the earliest on. A zero time
// is no bound.
func (v *WindowView[K, V]) Fetch(ctx context.Context, key K, since, until time.Time) ([]Pair[Windowed[K], V], error) {
	rows, err := v.rows.ofKey(ctx, &key, overlapping(since, until))

	var windows []Pair[Windowed[K], V]
	for _, row := range rows {
		windows = append(windows, windowOf[K, V](row))
	}
	return windows, err
}

// All iterates over what Fetch returns for all keys. After a failure, the last pair has the error.
func (v *WindowView[K, V]) All(ctx context.Context, since, until time.Time) iter.Seq2[Pair[Windowed[K], V], error] {
	return mapRows(v.rows.scan(ctx, overlapping(since, until)), windowOf[K, V])
}

// Local is [View.Local] for windows.
func (v *WindowView[K, V]) Local() *WindowView[K, V] { return &WindowView[K, V]{rows: v.rows.local()} }

// Wait is [View.Wait] for windows.
func (v *WindowView[K, V]) Wait(ctx context.Context) error { return v.rows.wait(ctx) }

func overlapping(since, until time.Time) task.Query {
	q := task.Query{Since: since.UnixMilli(), Until: until.UnixMilli()}
	if until.IsZero() {
		q.Until = math.MaxInt64
	}
	return q
}

func pairOf[K, V any](row task.Row) (p Pair[K, V]) {
	p.Key, _ = row.Key.(K) // only nil fails, which a type that is an interface may have
	p.Value, _ = row.Value.(V)
	return p
}

func windowOf[K, V any](row task.Row) Pair[Windowed[K], V] {
	p, public := pairOf[K, V](row), row.Public()
	return Pair[Windowed[K], V]{Windowed[K]{p.Key, public.Start, public.End}, p.Value}
}

func mapRows[T any](rows iter.Seq2[task.Row, error], f func(task.Row) T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for row, err := range rows {
			if !yield(f(row), err) {
				return
			}
		}
	}
}
