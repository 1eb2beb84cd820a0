package streams

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cancellation"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// pageRows is how many rows a view reads from a partition at a time. It holds no lock while the caller's loop runs.
	pageRows = 256
	// viewPollInterval is how often Wait looks at the tasks.
	viewPollInterval = 20 * time.Millisecond
)

// viewRows reads the rows of a store for a view.
type viewRows struct {
	state   *task.State
	store   *typedStore
	partial bool // partitions may be missing
}

func newViewRows(app Queryable, name string, keys, values reflect.Type) (viewRows, error) {
	state := (*task.State)(app.State())

	var names []string
	for _, store := range state.Topology().Stores() {
		if store.Query == nil {
			continue
		}
		if store.Name != name {
			names = append(names, store.Name)
			continue
		}

		typed := store.Typed.(*typedStore)
		if typed.keys.of != keys || typed.values.of != values {
			return viewRows{}, fmt.Errorf("streams: store %s has %s, and the view asks for %s",
				name, describeTypes(typed.keys.of, typed.values.of), describeTypes(keys, values))
		}
		return viewRows{state: state, store: typed}, nil
	}
	return viewRows{}, fmt.Errorf("streams: no store %q can be queried; name one with As, or choose from [%s]",
		name, strings.Join(names, ", "))
}

func describeTypes(keys, values reflect.Type) string {
	return fmt.Sprintf("keys of type %s and values of type %s", keys, values)
}

func (v viewRows) local() viewRows {
	v.partial = true
	return v
}

func (v viewRows) encode(ctx context.Context, key ref) ([]byte, error) {
	encoded, err := v.store.keys.encodeNew(ctx, serde.Key(v.state.Topology().Changelog(v.store.Store)), key)
	return encoded, v.wrap(cancellation.Wrap(ctx, err))
}

// ofKey returns the rows of a key. It asks all partitions, because the key's depends on the producer's partitioner.
func (v viewRows) ofKey(ctx context.Context, key ref, q task.Query) ([]task.Row, error) {
	encoded, err := v.encode(ctx, key)
	if err != nil {
		return nil, err
	}

	q.FromBytes, q.ToBytes = encoded, append(slices.Clip(encoded), 0)
	answer, err := v.read(ctx, q, math.MaxInt)
	if err != nil {
		return nil, err
	}

	rows := sortedRows(answer)
	if len(rows) == 0 {
		return nil, v.checkComplete(answer)
	}
	return rows, nil
}

// scan iterates over the rows of all partitions in their order. It ends after an error.
func (v viewRows) scan(ctx context.Context, q task.Query) iter.Seq2[task.Row, error] {
	return func(yield func(task.Row, error) bool) {
		for q := q; ; {
			answer, err := v.read(ctx, q, pageRows)
			if err == nil {
				err = v.checkComplete(answer)
			}
			if err != nil {
				yield(task.Row{}, err)
				return
			}

			q.After = pageEnd(answer)
			for _, row := range sortedRows(answer) {
				if q.After != nil && bytes.Compare(row.Order, q.After) > 0 {
					break
				}
				if !yield(row, nil) {
					return
				}
			}
			if q.After == nil {
				return
			}
		}
	}
}

func (v viewRows) wait(ctx context.Context) error {
	for {
		answer, err := v.read(ctx, task.Query{ToBytes: []byte{0}}, 1)
		if err == nil {
			err = v.checkComplete(answer)
		}
		if !errors.Is(err, ErrUnavailable) {
			return err
		}

		backoff.Sleep(ctx, viewPollInterval)
		if ctx.Err() != nil {
			return cancellation.Wrap(ctx, err)
		}
	}
}

func (v viewRows) read(ctx context.Context, q task.Query, limit int) (task.Answer, error) {
	if err := ctx.Err(); err != nil {
		return task.Answer{}, v.wrap(cancellation.Wrap(ctx, err))
	}

	answer, err := v.state.Query(ctx, v.store.Store, q, limit)
	return answer, v.wrap(cancellation.Wrap(ctx, err))
}

func (v viewRows) checkComplete(answer task.Answer) error {
	if v.partial || len(answer.Rows) >= int(answer.Size) && answer.Size > 0 {
		return nil
	}
	return v.wrap(fmt.Errorf(
		"%w: this instance has %d of %d partitions, and the others are being restored or belong to other instances",
		ErrUnavailable, len(answer.Rows), answer.Size))
}

func (v viewRows) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("streams: read store %s: %w", v.store.Name, err)
}

// pageEnd returns the order up to which all partitions have answered in full, or nil if none has more rows.
func pageEnd(answer task.Answer) (end []byte) {
	for _, rows := range answer.Rows {
		if len(rows) == pageRows && (end == nil || bytes.Compare(rows[pageRows-1].Order, end) < 0) {
			end = rows[pageRows-1].Order
		}
	}
	return end
}

func sortedRows(answer task.Answer) (all []task.Row) {
	for _, rows := range answer.Rows {
		all = append(all, rows...)
	}
	task.SortRows(all)
	return all
}
