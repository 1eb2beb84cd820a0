package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// ErrUnavailable says that a store cannot be queried at the moment.
var ErrUnavailable = errors.New("the state is not available yet")

// Local is an instance's part of the answer to a query.
type Local = task.Answer

// Status returns the tasks of the instance.
func (in *Instance) Status() []TaskStatus { return in.board.status(in.declared) }

// Endpoints returns the addresses at which the instances of the application answer queries.
func (in *Instance) Endpoints() (all []string) {
	in.board.update(func() { all = in.board.endpoints })
	return all
}

// Query returns up to limit rows from each partition of a store that runs here. It sees committed state only.
func (in *Instance) Query(ctx context.Context, store *task.Store, q task.Query, limit int) (local Local, err error) {
	b, t := in.board, in.declared
	b.reading.RLock()
	defer b.reading.RUnlock()
	if b.db == nil {
		return local, ErrUnavailable
	}
	defer func() {
		if failure := b.db.Err(); errors.Is(failure, state.ErrDamaged) { // it is about to be restored
			local, err = Local{}, fmt.Errorf("%w: %w", ErrUnavailable, failure)
		}
	}()
	defer catchFailure(&err)
	topic := t.Changelog(store)
	b.update(func() { local.Size = store.Partitions(b.topics.sizes[topic]) })
	local.Rows, err = task.ReadRows(ctx, t, b.db, store, in.runningPartitions(store), q, limit)
	return local, err
}

func (in *Instance) runningPartitions(store *task.Store) (partitions []int32) {
	if store.Global {
		return []int32{0}
	}
	for _, status := range in.Status() {
		if status.Running && slices.Contains(in.declared.Subtopologies[status.ID.Subtopology].Stores, store) {
			partitions = append(partitions, status.ID.Partition)
		}
	}
	return partitions
}
