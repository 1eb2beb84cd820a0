package inmemory

import (
	"bytes"
	"log/slog"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

const memoryBytes = 16 << 20

// Thread runs some tasks of an application, from its start until it is closed or crashes.
type Thread struct {
	// Env is shared by the tasks.
	Env   *task.Env
	Tasks []*task.Task
	// DB has the state.
	DB *state.DB

	cluster     *Cluster
	txn         *state.Txn
	fetched     map[*task.Input]int64 // the offset after what each input was given
	uncommitted []*kgo.Record
	time        timekeeper
}

// Start restores the stores of some tasks, and creates those. It completes env, which needs a context, a topology with its sizes
// and plan, and the handlers. The caller must close the thread unless there is an error.
func Start(c *Cluster, env *task.Env, ids []task.ID) (_ *Thread, err error) {
	t := &Thread{Env: env, cluster: c, fetched: map[*task.Input]int64{}}
	if t.DB, err = state.Open(state.Options{MemoryBytes: memoryBytes, Logger: slog.New(slog.DiscardHandler)}); err != nil {
		return nil, err
	}

	t.txn = t.DB.Begin(memoryBytes)
	env.Storage = &task.Storage{DB: t.DB, Txn: t.txn}
	env.Send = t.Send
	env.Now = func() int64 { return c.Now }
	env.Partitions = func(topic string) (int32, error) { return c.Size(topic), nil }

	if err := t.startTasks(ids); err != nil {
		t.Close()
		return nil, err
	}
	t.startTime()
	return t, nil
}

func (t *Thread) startTasks(ids []task.ID) error {
	topology := t.Env.Topology
	for _, store := range topology.Globals {
		for p, records := range t.cluster.Topic(store.GlobalTopic).Partitions {
			if err := t.restore(store, p, records); err != nil {
				return err
			}
		}
	}

	for _, id := range ids {
		for _, store := range topology.Subtopologies[id.Subtopology].Stores {
			changelog := t.cluster.Topic(topology.Changelog(store))
			if err := t.restore(store, id.Partition, changelog.Partitions[id.Partition]); err != nil {
				return err
			}
		}
	}

	offsets := t.cluster.group(topology.ApplicationID)
	for _, id := range ids {
		created, err := task.New(t.Env, id)
		if err != nil {
			return err
		}

		for _, in := range created.Inputs {
			created.Resume(in, offsets[eventtime.Partition{Topic: in.Topic, Index: id.Partition}])
			in.Fetched(in.Position, eventtime.UnknownEnd)
			t.fetched[in] = in.Position
		}
		t.Tasks = append(t.Tasks, created)
	}
	return nil
}

func (t *Thread) restore(store *task.Store, partition int32, records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}
	return t.DB.Restore(&store.Spec, partition, task.AppendChangelog(nil, records), state.Position{})
}

// Close drops the state, and all that is not committed.
func (t *Thread) Close() {
	t.txn.Close()
	_ = t.DB.Close() // it is in memory
}

// Send adds a copy of a record to the next commit.
func (t *Thread) Send(r *kgo.Record) {
	clone := *r
	clone.Key, clone.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
	t.uncommitted = append(t.uncommitted, &clone)
}

// UpdateGlobals gives a record that was just appended to the global tables that read its topic.
func (t *Thread) UpdateGlobals(r *kgo.Record) error {
	for _, store := range t.Env.Topology.Globals {
		if store.GlobalTopic != r.Topic {
			continue
		}
		if err := t.restore(store, r.Partition, []*kgo.Record{r}); err != nil {
			return err
		}
	}
	return nil
}

// Fetch gives an input of a task up to limit more records, and tells it the end of its partition.
func (t *Thread) Fetch(of *task.Task, in *task.Input, limit int) {
	topic := t.cluster.Topic(in.Topic)
	records, end := topic.Partitions[of.ID.Partition], topic.ends[of.ID.Partition]
	records = records[sort.Search(len(records), func(i int) bool { return records[i].Offset >= t.fetched[in] }):]

	t.fetched[in] = end
	if limit < len(records) {
		t.fetched[in] = records[limit].Offset
		records = records[:limit]
	}
	in.Add(records, t.fetched[in], end)
}

// Lag returns how many offsets an input of a task has not processed.
func (t *Thread) Lag(of *task.Task, in *task.Input) int64 {
	return t.cluster.Topic(in.Topic).ends[of.ID.Partition] - in.Position
}

// Commit makes the output, the state and the offsets of all tasks durable together, and reports whether anything had changed.
func (t *Thread) Commit() (changed bool, err error) {
	for _, each := range t.Tasks {
		if err := each.Flush(); err != nil {
			return false, err
		}
	}

	task.SendChanges(t.Env, func(*state.Store, string) {})
	if len(t.uncommitted) == 0 && !slices.ContainsFunc(t.Tasks, (*task.Task).Changed) {
		t.txn.EndScans()
		return false, nil
	}
	if err := t.txn.Commit(func(*state.Store) state.Position { return state.Position{} }); err != nil {
		return false, err
	}

	offsets := t.cluster.group(t.Env.Topology.ApplicationID)
	for _, each := range t.Tasks {
		for _, in := range each.Inputs {
			if each.Changed() {
				offsets[eventtime.Partition{Topic: in.Topic, Index: each.ID.Partition}] = each.Offset(in)
			}
		}
		each.Committed()
	}
	return true, t.write()
}

// write appends the records of a commit.
func (t *Thread) write() error {
	written := map[eventtime.Partition]bool{}
	for _, r := range t.uncommitted {
		t.cluster.Append(r)
		t.time.note(r)
		written[eventtime.Partition{Topic: r.Topic, Index: r.Partition}] = true

		if err := t.UpdateGlobals(r); err != nil {
			return err
		}
	}
	t.uncommitted = t.uncommitted[:0]

	for p := range written {
		if t.cluster.Markers {
			t.cluster.Topic(p.Topic).ends[p.Index]++
		}
	}
	t.time.share(t.Env.Sizes)
	return nil
}
