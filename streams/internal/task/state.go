package task

import (
	"context"

	"github.com/klamm/klamm/streams/internal/state"
)

// Answer is an instance's part of the answer to a query.
type Answer struct {
	// Size is the number of partitions of the store.
	Size int32 `json:"size"`
	// Rows has the rows of each partition that the instance has, even if there are none.
	Rows map[int32][]Row `json:"rows"`
}

// State is the committed state of a topology, in an application or in a test. Its fields are private, because streams.State has
// them.
type State struct {
	topology *Topology
	query    func(context.Context, *Store, Query, int) (Answer, error)
}

// NewState returns the state that a function reads.
func NewState(t *Topology, query func(ctx context.Context, store *Store, q Query, limit int) (Answer, error)) *State {
	return &State{t, query}
}

// Topology returns the topology that has the state.
func (s *State) Topology() *Topology { return s.topology }

// Query returns up to limit rows from each partition of a store that is here.
func (s *State) Query(ctx context.Context, store *Store, q Query, limit int) (Answer, error) {
	return s.query(ctx, store, q, limit)
}

// ReadRows returns up to limit rows from some partitions of a store.
func ReadRows(
	ctx context.Context, t *Topology, db *state.DB, store *Store, partitions []int32, q Query, limit int,
) (map[int32][]Row, error) {
	all := map[int32][]Row{}
	for _, p := range partitions {
		all[p] = []Row{}
		for row, err := range store.Query(ctx, t.Changelog(store), db.Committed(&store.Spec, p), q) {
			if err != nil {
				return nil, err
			}

			all[p] = append(all[p], row)
			if len(all[p]) == limit {
				break
			}
		}
	}
	return all, nil
}
