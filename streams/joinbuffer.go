package streams

import (
	"math"
	"slices"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// joinBuffer holds records back, and releases them in the order of their time. It has the format of Java's buffer for joins: a key
// is a zero, the time, the record's key and a sequence number.
type joinBuffer struct {
	task     *task.Task
	store    *openStore
	clock    *task.Clock
	sequence *int64
	delay    int64
	next     func(record)
	due      int64 // no record in the store is older
}

// delayed returns the stream with each record held back until the time is delay ms later. Late records and null keys pass at once.
func (s stream) delayed(name string, delay int64) stream {
	store := addStore(s.b, name, state.Layout{ID: "join-buffer"}, s.keys, s.values)
	out := newEdge[record](s.b, "join-buffer", s.node)
	out.node.Stores = []*task.Store{store.Store}
	connect(s.edge, out, func(t *task.Task, next func(record)) func(record) {
		b := &joinBuffer{task: t, store: newOpenStore(t, store), delay: delay, next: next}
		b.clock = t.NewClock(out.node, name, task.EventTime, func(int64) { b.release() })
		b.clock.Hold = delay
		b.sequence = t.NewRegister(out.node, name+"/sequence")
		return b.add
	})
	s.edge = out
	return s
}

// nextSequence counts as Java's stores do, from 1 and in 31 bits.
func nextSequence(register *int64) int64 {
	*register = (max(*register, 0) + 1) & math.MaxInt32
	return *register
}

func (b *joinBuffer) add(r record) {
	if r.noKey || r.time < b.clock.Now-b.delay {
		b.next(r)
		return
	}
	key := append(appendInt64([]byte{0}, r.time), b.store.keys.encode(r.key)...)
	value := heldUpdate{time: r.time, headers: b.task.Headers, value: b.store.values.encode(r.value)}.encode(b.task.Record())
	b.store.Put(appendInt32(key, int(nextSequence(b.sequence))), value, r.time)
	b.due = min(b.due, r.time)
	b.clock.Observe(r.time)
	b.release()
}

// release passes on the records that have waited long enough. It deletes them even at the end of the input, so each is joined once.
func (b *joinBuffer) release() {
	last, headers := b.clock.Now-b.delay, b.task.Headers
	if last < b.due {
		return
	}
	b.task.Touch()
	b.task.Detached(func() {
		first := b.due
		b.due = task.EndOfTime + 1
		for e := range b.store.Scan(appendInt64([]byte{0}, first), nil) {
			key := fields{data: e.Key}
			time, encoded := key.bytes(9), key.bytes(len(e.Key)-13)
			key.check(b.store.Spec.Name)
			r := record{time: readInt64(time[1:])}
			if r.time > last {
				b.due = r.time
				break
			}
			r.key, r.value = b.store.keys.decode(encoded), b.decode(e.Value)
			b.store.Delete(e.Key, r.time)
			b.next(r)
		}
	})
	b.task.Headers = headers
}

// decode returns the value in an entry of the store, and gives its headers to the task.
func (b *joinBuffer) decode(stored []byte) ref {
	u := parseHeldUpdate(slices.Clone(stored), b.store.Spec.Name) // the headers outlive the scan
	b.task.Headers = u.headers
	return b.store.values.decode(u.value)
}
