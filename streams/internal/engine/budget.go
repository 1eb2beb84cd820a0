package engine

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// minReserve is the least part of the memory budget for what no setting limits: Pebble's compactions, the client's requests,
// batches that are larger than a fetch asks for, and the runtime's bookkeeping.
const minReserve = 8 << 20

// joinBatchBytes is about how far a thread with joins exceeds its share for fetching. A task cannot go on until each of
// its inputs has a batch, however large that is.
const joinBatchBytes = 8 << 20

// budget says how many bytes each part of an instance may keep.
type budget struct {
	database, restoring            int // for the process
	transaction, fetched, produced int // for each thread
	// spareCache is what the database of a pool gets besides, once that has enough views.
	spareCache int
	// changes is the most of a transaction that may be uncommitted.
	changes int
	// ballast is the first size of the ballast. It shrinks when the live heap exceeds heapFloor, unless that is 0.
	ballast, heapFloor int
}

// divideBudget hands out only half of the memory, because by default Go's heap grows to twice its live data.
func divideBudget(o Options) budget {
	reserve := min(max(o.MemoryBytes/4, minReserve), o.MemoryBytes/2)
	live := int((o.MemoryBytes - reserve) / 2)
	perThread := live / 2 / o.Threads

	// Restoring is not counted, because a task does not process records meanwhile.
	b := budget{
		database:    live / 2,
		restoring:   live / 8,
		transaction: perThread * 5 / 8,
		fetched:     perThread / 4,
		produced:    perThread / 8,
		ballast:     live * 2 / 3,
		heapFloor:   live,
	}
	b.changes = b.transaction

	batches := min(joinBatchBytes*o.Threads, live/3)
	switch {
	case !o.Topology.HasState():
		b.fetched, b.produced = perThread/2, perThread/4
		b.heapFloor = 0
	case o.Topology.IsPool():
		b.spareCache = (maxMemoryShares - 1) * b.database
	case slices.ContainsFunc(o.Topology.Subtopologies, joinsTable):
		// Lookups keep the caches full. The peak comes with a commit, which copies the changes for the producer
		// and for the database.
		b.database -= batches / 2
		b.changes = b.transaction / 8
		b.transaction -= batches / 4 / o.Threads
		b.ballast -= batches * 3 / 2
		b.heapFloor -= batches * 3 / 8
	case slices.ContainsFunc(o.Topology.Subtopologies, hasSeveralInputs):
		b.database -= batches / 4
		b.ballast -= batches
	}
	return b
}

func hasSeveralInputs(s *task.Subtopology) bool { return len(s.Sources) > 1 }

// joinsTable reports whether a subtopology with several inputs keeps its state in the database rather than in runs.
func joinsTable(s *task.Subtopology) bool {
	hasRuns := func(store *task.Store) bool { return store.Layout.Runs }
	return hasSeveralInputs(s) && len(s.Stores) > 0 && !slices.ContainsFunc(s.Stores, hasRuns)
}
