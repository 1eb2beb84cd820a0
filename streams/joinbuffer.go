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

// InTimeOrder sorts the records of each task by their time. It holds a record until the task's event time has reached it, so it
// undoes the mixing of a repartition topic. An aggregate after it then passes through the same values in every run, which a join
// with [AsOf] needs. A record that is older than those already passed on, or has a null key, passes at once. It does not wait for
// what an outer join holds, because that may take for ever. It takes the options As, Keys and Values.
func (s Stream[K, V]) InTimeOrder(opts ...Option) Stream[K, V] {
	return Stream[K, V]{core: s.core.inTimeOrder(opts)}
}

func (s stream) inTimeOrder(opts []Option) *stream {
	o := parseOptions(s.b, "InTimeOrder", opts, "As", "Keys", "Values")
	s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values)
	s = s.sorted(o.nameOr("in-time-order"))
	return &s
}

// sorted returns the stream in time order, as far as that needs no waiting for more input.
func (s stream) sorted(name string) stream { return s.buffered(name, 0, true) }

// delayed returns the stream with each record held back until the time is delay ms later. Late records and null keys pass at once.
func (s stream) delayed(name string, delay int64) stream { return s.buffered(name, delay, false) }

func (s stream) buffered(name string, delay int64, impatient bool) stream {
	store := addStore(s.b, name, state.Layout{ID: "join-buffer"}, s.keys, s.values)
	store.IsBuffer = true

	out := newEdge[record](s.b, "join-buffer", s.node)
	out.node.Stores = []*task.Store{store.Store}
	out.node.Holds = true
	connect(s.edge, out, func(t *task.Task, next func(record)) func(record) {
		b := &joinBuffer{task: t, store: newOpenStore(t, store), delay: delay, next: next}
		b.clock = t.NewClock(out.node, name, task.EventTime, func(int64) { b.release() })
		b.clock.Hold = task.Hold{Delay: delay, Oldest: func() int64 { return b.due }, Refresh: b.refresh}
		b.clock.Impatient = impatient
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

	b.clock.Observe(r.time)
	if b.delay == 0 && r.time <= b.clock.Now && r.time < b.due {
		b.next(r)
		return
	}

	key := append(appendInt64([]byte{0}, r.time), b.store.keys.encode(r.key)...)
	held := heldUpdate{time: r.time, headers: b.task.Headers, value: b.store.values.encodeUnless(r.noValue, r.value)}
	b.store.Put(appendInt32(key, int(nextSequence(b.sequence))), held.encode(b.task.Record()), r.time)
	b.due = min(b.due, r.time)
	b.release()
}

// refresh finds the oldest record after a start. From then on, due is exact.
func (b *joinBuffer) refresh() {
	if b.due > 0 {
		return
	}

	b.due = task.EndOfTime + 1
	if e, found := firstEntry(b.store, []byte{0}, nil); found && len(e.Key) > 8 {
		b.due = readInt64(e.Key[1:])
	}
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
			r.noValue = r.value == nil
			b.store.Delete(e.Key, r.time)
			b.next(r)
		}
	})
	b.task.Headers = headers
}

// decode returns the value in an entry of the store or nil, and gives its headers to the task.
func (b *joinBuffer) decode(stored []byte) ref {
	u := parseHeldUpdate(slices.Clone(stored), b.store.Spec.Name) // the headers outlive the scan
	b.task.Headers = u.headers
	if u.value == nil {
		return nil
	}
	return b.store.values.decode(u.value)
}
