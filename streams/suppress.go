package streams

import (
	"container/heap"
	"slices"
	"time"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// Suppress limits how often the table emits the updates of a key. It holds an update back until the operator's time is limit
// later, and then emits the latest value; updates in between do not restart the wait. Until then, joins see the value before. At
// the end of bounded input it emits everything. For one result for each window, use [Windows.Final] instead.
//
// With stream time, only later records move the time; see [Watermarks]. The values wait in a store, and their keys also in
// memory. It takes the options As, Keys, Values and MaxKeys.
func (tb Table[K, V]) Suppress(limit time.Duration, opts ...Option) Table[K, V] {
	return Table[K, V]{core: tb.core.suppress(limit, opts)}
}

func (tb *table) suppress(limit time.Duration, opts []Option) *table {
	o := parseOptions(tb.b, "Suppress", opts, "As", "Keys", "Values", "MaxKeys")
	name, delay := o.nameOr("suppress"), *o.millis("its limit", limit)
	store := addStore(tb.b, name+"-store", state.Layout{ID: "suppressed"}, keysOr(o, tb.keys), valuesOr(o, tb.values))
	store.Format = "suppressed updates"
	tb.needOld()

	sendOld := false
	out := newEdge[change](tb.b, "suppress", tb.node)
	out.node.Stores = []*task.Store{store.Store}
	out.node.Holds = true
	connect(tb.edge, out, func(t *task.Task, next func(change)) func(change) {
		s := &suppressor{
			task:    t,
			store:   newOpenStore(t, store),
			delay:   delay,
			maxKeys: o.maxKeys,
			sendOld: sendOld,
			next:    next,
		}
		s.clock = t.NewClock(out.node, store.Name, task.EventTime, func(int64) { s.release() })
		s.clock.Hold = task.Hold{Delay: delay, Oldest: s.oldest}
		return s.add
	})

	lookup := func(t *task.Task) func(ref) timestamped {
		held, current := newOpenStore(t, store), tb.lookup(t)
		return func(key ref) timestamped {
			e, isHeld := held.Get(held.keys.encode(key))
			if !isHeld {
				return current(key)
			}
			if u := parseHeldUpdate(e.Value, store.Name); u.prior != nil {
				return timestamped{value: held.values.decode(u.prior), found: true}
			}
			return timestamped{}
		}
	}
	return &table{
		edge: out, keys: store.keys, values: store.values, watermarks: tb.watermarks,
		lookup: lookup, stores: append(slices.Clip(tb.stores), store.Store), needOld: func() { sendOld = true },
	}
}

// MaxKeys makes Suppress emit the update that has waited longest as soon as a task holds more than n keys back.
func MaxKeys(n int) Option {
	return Option{"MaxKeys", func(o *options) {
		o.maxKeys = n
		if n < 1 {
			o.b.graph().Errorf("%s: MaxKeys must be at least 1, and is %d", o.operator, n)
		}
	}}
}

// suppressor is a task's instance of Suppress.
type suppressor struct {
	task    *task.Task
	store   *openStore
	clock   *task.Clock
	delay   int64
	maxKeys int // 0 is no limit
	sendOld bool
	next    func(change)

	waiting waitingKeys // all keys of the store, once loaded is set
	loaded  bool
}

func (s *suppressor) add(c change) {
	if c.outdated {
		return
	}
	s.load()

	key := s.store.keys.encode(c.key)
	u := heldUpdate{since: c.time, time: c.time, headers: s.task.Headers}
	u.old = slices.Clone(s.store.values.encodeUnless(c.noOld, c.old))
	u.value = s.store.values.encodeUnless(c.noValue, c.value)
	u.prior = u.old

	e, isHeld := s.store.Get(key)
	if isHeld {
		before := parseHeldUpdate(e.Value, s.store.Spec.Name)
		u.since, u.prior = before.since, before.prior
	}

	s.store.Put(key, u.encode(s.task.Record()), c.time)
	if !isHeld {
		heap.Push(&s.waiting, waitingKey{u.since, string(key)})
	}

	s.clock.Observe(c.time)
	s.release()
}

// release emits the updates that have waited long enough, or for which there is no room.
func (s *suppressor) release() {
	s.load()
	for len(s.waiting) > 0 && (s.waiting[0].since <= s.clock.Now-s.delay || s.maxKeys > 0 && len(s.waiting) > s.maxKeys) {
		key := heap.Pop(&s.waiting).(waitingKey).key
		s.task.Touch()
		s.task.Detached(func() { s.emit([]byte(key)) })
	}
}

// oldest returns since when the first update has waited. Before the keys are loaded, it only knows that none has waited too long.
func (s *suppressor) oldest() int64 {
	switch {
	case !s.loaded:
		return s.clock.Now - s.delay
	case len(s.waiting) == 0:
		return task.EndOfTime
	}
	return s.waiting[0].since
}

func (s *suppressor) emit(key []byte) {
	e, _ := s.store.Get(key)
	u := parseHeldUpdate(slices.Clone(e.Value), s.store.Spec.Name) // the headers outlive the entry
	s.store.Delete(key, u.time)

	c := change{key: s.store.keys.decode(key), time: u.time, noValue: u.value == nil, noOld: u.prior == nil || !s.sendOld}
	if !c.noValue {
		c.value = s.store.values.decode(u.value)
	}
	if !c.noOld {
		c.old = s.store.values.decodeTo(&s.store.old, u.prior)
	}

	headers := s.task.Headers
	s.task.Headers = u.headers
	s.next(c)
	s.task.Headers = headers
}

// load orders the keys by time, which the store cannot do, because Java's changelog has the time in its values.
func (s *suppressor) load() {
	if s.loaded {
		return
	}

	for e := range s.store.Scan(nil, nil) {
		s.waiting = append(s.waiting, waitingKey{parseHeldUpdate(e.Value, s.store.Spec.Name).since, string(e.Key)})
	}
	heap.Init(&s.waiting)
	s.loaded = true
}

type waitingKey struct {
	since int64
	key   string // encoded
}

// waitingKeys implements heap.Interface, with the key that has waited longest first.
type waitingKeys []waitingKey

func (w waitingKeys) Len() int      { return len(w) }
func (w waitingKeys) Swap(i, j int) { w[i], w[j] = w[j], w[i] }
func (w *waitingKeys) Push(key any) { *w = append(*w, key.(waitingKey)) }

func (w waitingKeys) Less(i, j int) bool {
	return w[i].since < w[j].since || w[i].since == w[j].since && w[i].key < w[j].key
}

func (w *waitingKeys) Pop() any {
	last := (*w)[len(*w)-1]
	*w = slices.Delete(*w, len(*w)-1, len(*w))
	return last
}
