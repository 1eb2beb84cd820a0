package streams

import (
	"bytes"
	"fmt"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// AsOf makes a stream join the value that a table had at the time of each record, including updates with that same time. The
// answer does not depend on the order of reading: a record waits until the table has been read as far as it existed when the
// record arrived. The table keeps the values that it replaces, in a second store, until the stream has passed them.
//
// Unlike [Versioned], it needs no duration and drops no update, and its updates may be in any order. A record from before the
// whole table meets the first value of its key, with a warning. So does an update that comes after records that it would have
// changed; [JoinGrace] makes records wait for those.
func AsOf() Option { return Option{"AsOf", func(o *options) { o.asOf = true }} }

// InStep makes a table that is computed from other tables pass through its rows of each time, so that a stream can join it with
// [AsOf]. Without it, the order of reading decides which rows exist in between, and such a join warns.
//
// With ToTable or FromTable, the task's other inputs wait until the table's writers have passed their next record. Give it to
// both sides of a join of tables. With GroupTableBy, the changes are sorted behind the repartition topic, as by
// [Stream.InTimeOrder]. An entry may then be subtracted before it is added, so the aggregate must not depend on their order.
func InStep() Option { return Option{"InStep", func(o *options) { o.inStep = true }} }

// How long, in ms, a table keeps a replaced value after its streams have passed it, on top of their grace periods. The records of
// several producers are seldom in exact order, and partitions that nothing keeps in step can be far apart.
const (
	streamDisorder    = 60_000
	unorderedDisorder = 24 * 60 * 60_000
)

// asOfTable is a table with the option AsOf.
type asOfTable struct {
	name    string
	open    func(*task.Task) *history
	streams int // how many join it
}

// history is a task's partition of such a table. At any time, a key has the value of its last update that is not later.
type history struct {
	task     *task.Task
	table    *openStore
	replaced replacedValues
	found    *codec // decodes what at returns

	// first is a register with the time of the table's oldest update.
	first   *task.Clock
	streams []joiningStream
	lookups recentLookups
	resumed bool
}

// joiningStream is a stream that joins a table. No record that is still to come is older than its clock, less the grace period.
type joiningStream struct {
	clock *task.Clock
	grace int64
}

// addAsOfTable adds the store for the replaced values of a table's node.
func addAsOfTable(b *Builder, table *typedStore, node *task.Node) (*asOfTable, *task.Store) {
	layout := replacedLayout.layout()
	layout.ExpiredBefore = nil // the changelog is compacted, so it needs tombstones

	name := table.Name + "-replaced"
	store := addStore(b, name, layout, table.keys, table.values)
	node.Stores = append(node.Stores, store.Store)

	create := func(t *task.Task) *history {
		h := &history{task: t, table: newOpenStore(t, table), first: t.NewClock(node, name+"/first", task.Register, nil)}
		h.found = h.table.values.lending()
		h.replaced = replacedValues{
			store:   newOpenStore(t, store),
			last:    t.NewRegister(node, name+"/last"),
			expired: t.NewRegister(node, name+"/expired"),
		}
		return h
	}
	open := func(t *task.Task) *history { return task.Operator(t, store, func() *history { return create(t) }) }
	return &asOfTable{name: name, open: open}, store.Store
}

// addStream makes the table keep the values that a lookup needs. The result opens a function for the time of each record.
func (a *asOfTable) addStream(lookup *task.Node) func(*task.Task) func(time int64) {
	name := a.name
	a.streams++
	if a.streams > 1 {
		name = fmt.Sprint(name, "-", a.streams)
	}

	return func(t *task.Task) func(int64) {
		h := a.open(t)
		clock := task.Operator(t, lookup, func() *task.Clock {
			clock := t.NewClock(lookup, name, task.EventTime, func(int64) { h.expire() })
			h.streams = append(h.streams, joiningStream{clock, lookup.Lookup.Grace})
			return clock
		})

		return func(time int64) {
			h.resume()
			if clock.Observe(time) < clock.Now {
				h.expire()
			}
		}
	}
}

// resume must be called before the history is used. The task has its committed times by then.
func (h *history) resume() {
	if h.resumed {
		return
	}

	h.resumed = true
	h.lookups.forgotten = task.NoTime
	for _, s := range h.streams {
		h.lookups.forgotten = max(h.lookups.forgotten, s.clock.Resumed())
	}

	h.noteOldExpiry()
	*h.replaced.expired = max(*h.replaced.expired, 0)
}

// horizon returns the time before which no stream needs a value.
func (h *history) horizon() int64 {
	horizon, disorder := int64(task.EndOfTime), int64(streamDisorder)
	if h.task.Env.Unordered {
		disorder = unorderedDisorder
	}

	for _, s := range h.streams {
		if s.clock.Ending { // a later run continues from the earlier time
			return task.NoTime
		}
		horizon = min(horizon, s.clock.Now-s.grace-disorder)
	}
	return horizon
}

func (h *history) expire() {
	h.resume()
	if h.replaced.expire(h.horizon()) {
		h.task.Touch()
	}
}

// update must be called before an encoded key gets a value at a time. A deletion has none.
func (h *history) update(key, value []byte, time int64) {
	h.resume()
	if h.first.Now == task.NoTime || time < h.first.Now {
		h.first.Now = time
	}

	var old state.Entry
	exists := !h.table.IsAboveAll(key)
	if exists {
		old, exists = h.table.Get(key)
	}
	if exists && old.Timestamp == time && bytes.Equal(old.Value, value) {
		return // it is written again, as by another snapshot
	}

	switch joinedAt, changes := h.lookups.areChangedBy(key, time); {
	case changes && joinedAt < time:
		h.reportLaterRow(missedFirstRow, joinedAt, time)
	case changes:
		h.reportLateUpdate(time, joinedAt)
	}
	if exists && old.Timestamp > time && len(h.streams) > 0 {
		h.reportDisorder(time, old.Timestamp)
	}

	switch {
	case !exists || old.Timestamp > time:
		h.replaced.truncate(key, time)
	case old.Timestamp == time:
	case time <= h.horizon():
		*h.replaced.expired = max(*h.replaced.expired, time)
	default:
		h.replaced.add(key, old, time)
	}
}

// at returns the value of a key as of a time. It may be lent until the next call.
func (h *history) at(key ref, time int64) timestamped {
	encoded := h.table.keys.encode(key)
	e, exists := h.table.Get(encoded)

	isCurrent := exists && e.Timestamp <= time
	if !isCurrent {
		if earlier, ok := h.replaced.after(encoded, time); ok {
			e, exists = earlier, true
		}
	}

	// e is now the value at that time, or else the first later one.
	isEarly := h.first.Now == task.NoTime || time < h.first.Now
	switch isLater := exists && e.Timestamp > time; {
	case isCurrent:
	case isEarly && isLater:
		h.reportLaterRow(earlyRecord, time, e.Timestamp)
		h.checkVersions(time) // compaction may be why the table begins so late
	case time < *h.replaced.expired && (isLater || !exists):
		h.reportLaterRow(expiredRow, time, *h.replaced.expired)
	default:
		exists = exists && !isLater
		h.checkVersions(time)
	}

	h.lookups.note(encoded, time, isEarly && !exists)
	if !exists {
		return timestamped{}
	}
	return timestamped{h.found.decode(e.Value), e.Timestamp, true}
}
