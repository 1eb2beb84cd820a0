package streams

import (
	"math"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// AsOf makes a stream join the value that a table had at the time of each record, even if the stream or the table comes through a
// repartition topic or from another application. The table is then read ahead of the stream, so it keeps the values that it
// replaces, in a second store, until the stream has passed them.
//
// Unlike [Versioned], it needs no duration and drops no update. A record from before the table's first one meets the current
// value, with a warning.
func AsOf() Option { return Option{"AsOf", func(o *options) { o.asOf = true }} }

// replacedLayout orders the replaced values by their key and the time of their replacement, and has an index by that time alone. An
// entry's timestamp is the time of the value itself.
var replacedLayout = windowLayout{idSize: 8, segment: math.MaxInt64, indexed: true}

// replacedValues is a task's partition of the values that a table has replaced, and that a stream may still need.
type replacedValues struct {
	task           *task.Task
	asOf           *task.AsOfTable
	table, history *openStore
	found          *codec      // decodes what at returns
	clock          *task.Clock // no record of the stream that is still to come is older

	first, last *int64 // the times of the table's first record, and of the latest replacement
	due         int64  // no replacement in the store is older
}

// addReplacedValues adds the store for a table's node, and returns a function that opens it.
func addReplacedValues(
	b *Builder, table *typedStore, node *task.Node,
) (*task.Store, func(*task.Task) *replacedValues) {
	layout := replacedLayout.layout()
	layout.ExpiredBefore = nil // the changelog is compacted, so it needs tombstones

	name := table.Name + "-replaced"
	history := addStore(b, name, layout, table.keys, table.values)
	node.Stores = append(node.Stores, history.Store)

	return history.Store, func(t *task.Task) *replacedValues {
		return task.Operator(t, history, func() *replacedValues {
			r := &replacedValues{task: t, table: newOpenStore(t, table), history: newOpenStore(t, history)}
			r.found = r.table.values.lending()
			r.clock = t.NewClock(node, name, task.EventTime, func(int64) { r.expire() })
			r.first = t.NewRegister(node, name+"/first")
			r.last = t.NewRegister(node, name+"/last")
			r.asOf = t.NewAsOfTable(node, r.first)
			return r
		})
	}
}

// keep must be called before an encoded key changes at a time.
func (r *replacedValues) keep(key []byte, time int64) {
	r.asOf.NoteRow(time)
	r.clock.Observe(time)
	r.expire()
	if time <= r.clock.Now || r.table.IsAboveAll(key) {
		return
	}

	old, exists := r.table.Get(key)
	if !exists || old.Timestamp >= time {
		return
	}

	id := windowID{time: time}
	r.history.Put(replacedLayout.appendKey(nil, key, id), old.Value, old.Timestamp)
	r.history.Put(replacedLayout.appendIndexKey(nil, key, id), nil, time)
	r.due = min(r.due, time)
	*r.last = max(*r.last, time)
}

// at returns the value of a key as of a time, or as of the clock if that is later. It may be lent until the next call.
func (r *replacedValues) at(key ref, time int64) timestamped {
	encoded := r.table.keys.encode(key)
	e, exists := r.table.Get(encoded)

	// A table that begins after the record is a snapshot from later on, and says nothing about that time.
	if time >= *r.first && (r.clock.IsHeld() || !r.clock.IsStreamTime()) {
		time = max(time, r.clock.Now)
		if isCurrent := exists && e.Timestamp <= time; !isCurrent {
			e, exists = r.replacedAfter(encoded, time)
			exists = exists && e.Timestamp <= time
		}
	}

	if !exists {
		return timestamped{}
	}
	return timestamped{r.found.decode(e.Value), e.Timestamp, true}
}

// replacedAfter returns the first value of an encoded key that was replaced after a time.
func (r *replacedValues) replacedAfter(key []byte, time int64) (state.Entry, bool) {
	if time >= *r.last {
		return state.Entry{}, false
	}

	from := replacedLayout.appendKey(nil, key, windowID{time: time + 1})
	to := replacedLayout.appendKey(nil, key, windowID{time: *r.last + 1})
	return firstEntry(r.history, from, to)
}

// expire deletes the values whose replacement the clock has reached. At the end of bounded input they stay, because a later run
// continues from the earlier time.
func (r *replacedValues) expire() {
	if r.clock.Now < r.due || r.clock.Ending {
		return
	}

	from := replacedLayout.appendIndexKey(nil, nil, windowID{time: r.due})
	idAt := len(from) - replacedLayout.idSize
	r.due = math.MaxInt64
	for e := range r.history.Scan(from, nil) {
		id := windowID{time: readInt64(e.Key[idAt:])}
		if id.time > r.clock.Now {
			r.due = id.time
			return
		}

		r.task.Touch()
		r.history.Delete(replacedLayout.appendKey(nil, e.Key[len(from):], id), id.time)
		r.history.Delete(e.Key, id.time)
	}
}
