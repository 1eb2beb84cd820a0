package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// Role is what an instance does with a task.
type Role int

// The roles. The zero value is none.
const (
	Standby Role = iota + 1
	Active
)

// TaskStatus is the status of a task in this instance.
type TaskStatus struct {
	ID   task.ID
	Role Role
	// Running says that an active task has its state, and processes records.
	Running bool
	// Restoring is how many offsets of its changelogs it still has to restore, and Lag how many of its inputs it has to process.
	Restoring, Lag int64
	// Stall says why it does not get on at the moment, or is nil.
	Stall error
	// Clock is its event time. If HeldBy is not empty, it says who keeps that from passing Bound. Both times may be task.NoTime.
	Clock, Bound int64
	HeldBy       string
}

// board is where the threads of an instance note what they do. It also keeps two of them from using the same local state.
type board struct {
	reading sync.RWMutex // held for reading while a query uses db
	db      *state.DB    // nil while it cannot be queried

	mu        sync.Mutex // guards what follows
	tasks     map[task.ID]*boardEntry
	restoring map[*changelog]int64
	// commitFailures outlast the tasks' entries, because each failure ends a session.
	commitFailures map[task.ID]error
	topics         *topics
	endpoints      []string
}

type boardEntry struct {
	TaskStatus
	released chan struct{}
}

func newBoard() *board {
	return &board{tasks: map[task.ID]*boardEntry{}, restoring: map[*changelog]int64{}, commitFailures: map[task.ID]error{}}
}

func (b *board) open(db *state.DB) {
	b.reading.Lock()
	defer b.reading.Unlock()
	b.db = db
}

func (b *board) close() { b.open(nil) }

// claim waits until no other thread has a task.
func (b *board) claim(ctx context.Context, id task.ID, role Role) error {
	for {
		b.mu.Lock()
		holder := b.tasks[id]
		if holder == nil {
			b.tasks[id] = &boardEntry{TaskStatus{ID: id, Role: role, Clock: task.NoTime, Bound: task.NoTime}, make(chan struct{})}
		}
		b.mu.Unlock()
		if holder == nil {
			return nil
		}
		select {
		case <-holder.released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (b *board) release(id task.ID) {
	b.update(func() {
		close(b.tasks[id].released)
		delete(b.tasks, id)
	})
}

func (b *board) setRunning(id task.ID)     { b.updateTask(id, func(t *TaskStatus) { t.Running = true }) }
func (b *board) setTopics(t *topics)       { b.update(func() { b.topics = t }) }
func (b *board) setEndpoints(all []string) { b.update(func() { b.endpoints = all }) }

func (b *board) setStall(id task.ID, stall error) {
	b.updateTask(id, func(t *TaskStatus) { t.Stall = stall })
}

// setCommitFailure takes the result of a task's latest commit.
func (b *board) setCommitFailure(id task.ID, failure error) {
	b.update(func() { b.commitFailures[id] = failure })
}

func (b *board) setProgress(sl *slot, stall error) {
	b.updateTask(sl.id, func(t *TaskStatus) {
		t.Lag = sl.lag()
		t.Stall = stall
		t.Clock = sl.task.EventTime()
		t.Bound = sl.time.Bound
		t.HeldBy = sl.time.By
	})
}

func (b *board) setRestoring(c *changelog, remaining int64) {
	b.update(func() {
		if b.restoring[c] = remaining; remaining <= 0 {
			delete(b.restoring, c)
		}
	})
}

// updateTask ignores a task that a failing session has just released.
func (b *board) updateTask(id task.ID, f func(*TaskStatus)) {
	b.update(func() {
		if entry := b.tasks[id]; entry != nil {
			f(&entry.TaskStatus)
		}
	})
}

func (b *board) update(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

// status returns the tasks of the instance, in order.
func (b *board) status(t *task.Topology) (all []TaskStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(b.tasks), task.ID.Compare) {
		status := b.tasks[id].TaskStatus
		if status.Role == Active {
			status.Stall = cmp.Or(status.Stall, b.commitFailures[id])
		}
		for c, remaining := range b.restoring {
			if t.IsPool() || c.partition == id.Partition && slices.Contains(t.Subtopologies[id.Subtopology].Stores, c.store) {
				status.Restoring += remaining
			}
		}
		all = append(all, status)
	}
	return all
}

func (b *board) hasTasks() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.tasks) > 0
}

// tasksElsewhere returns the tasks that this instance does not have. It returns none while it has no task at all, as in an outage.
func (b *board) tasksElsewhere(t *task.Topology) []task.ID {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.tasks) == 0 {
		return nil
	}
	return slices.DeleteFunc(b.topics.sizes.AllTasks(t), func(id task.ID) bool { return b.tasks[id] != nil })
}
