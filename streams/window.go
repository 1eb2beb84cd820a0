package streams

import (
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// GroupedWindows is a stream whose records are aggregated by key and window.
type GroupedWindows[K, V any] struct {
	_    [0]*Pair[K, V] // prevents conversions to other types
	core *windowing
}

type windowing struct {
	grouped *grouping
	keys    windowedKeys
	windows Windows
	first   *task.Node    // the first aggregation
	late    *edge[record] // nil unless Late was called
}

// Window divides the records of each key into windows. A window closes when the operator's time has passed its end and its grace
// period; see [Watermarks] for that time. A record that fits no open window is late, and is dropped.
//
// As in Java, tumbling, hopping and session windows also aggregate records with a null value. Call DropNullValues to avoid that.
func Window[K, V any](g Grouped[K, V], w Windows) GroupedWindows[K, V] {
	return GroupedWindows[K, V]{core: g.core.window(w, windowedKeysOf[K]())}
}

func (g *grouping) window(w Windows, keys windowedKeys) *windowing {
	if err := w.check(); err != nil {
		g.stream.b.graph().Errorf("Window: %v", err)
	}
	return &windowing{grouped: g, keys: keys, windows: w}
}

// Count counts the records of each key and window. It takes the options As, Keys and Cached.
func (g GroupedWindows[K, V]) Count(opts ...Option) Table[Windowed[K], int64] {
	return Table[Windowed[K], int64]{core: g.core.count(opts)}
}

func (g *windowing) count(opts []Option) *table {
	o := parseOptions(g.grouped.stream.b, "Count", opts, "As", "Keys", "Cached")
	newCache := inlineCache(func() int64 { return 0 }, func(_, _ ref, count int64) int64 { return count + 1 })
	return aggregateWindows(g, o, counting(), reducerOf(func(sum, n int64) int64 { return sum + n }), newCache)
}

// Reduce combines the values of each key and window. The first value is the first result. It takes the options As, Keys, Values
// and Cached.
func (g GroupedWindows[K, V]) Reduce(combine func(result, value V) V, opts ...Option) Table[Windowed[K], V] {
	return Table[Windowed[K], V]{core: g.core.reduce(reducerOf(combine), opts)}
}

func (g *windowing) reduce(add adder, opts []Option) *table {
	o := parseOptions(g.grouped.stream.b, "Reduce", opts, "As", "Keys", "Values", "Cached")
	return aggregateWindows(g, o, reducing(add, g.grouped.stream.values), add, newSlotCache)
}

// AggregateWindows folds the values of each key and window into an aggregate, which starts as the zero value. It takes the options
// As, Keys, Values, Initial, Cached and MergeSessions, which sessions require.
func AggregateWindows[K, V, A any](g GroupedWindows[K, V], add func(key K, value V, aggregate A) A, opts ...Option) Table[Windowed[K], A] {
	o := parseOptions(g.core.grouped.stream.b, "AggregateWindows", opts,
		"As", "Keys", "Values", "Initial", "Cached", "MergeSessions")
	initial, merge := initialOf[A](o), mergerOf[K, A](o, g.core.windows)
	newCache := inlineCache(initial, func(key, value ref, aggregate A) A {
		return add(deref[K](key), deref[V](value), aggregate)
	})
	return Table[Windowed[K], A]{core: aggregateWindows(g.core, o, folding(initial, add), merge, newCache)}
}

// MergeSessions says how to combine the aggregates of sessions. merge is called for each session that a record extends or
// connects, from the earliest on, and the first call gets the zero value as result, or that of [Initial].
func MergeSessions[K, A any](merge func(key K, result, session A) A) Option {
	return Option{"MergeSessions", func(o *options) { o.merge = merge }}
}

// Late returns the late records instead of dropping them. Call it after an aggregation of the windows.
func (g GroupedWindows[K, V]) Late() Stream[K, V] {
	return Stream[K, V]{core: g.core.lateRecords()}
}

func (g *windowing) lateRecords() *stream {
	g.grouped.needValues("Late")
	s := new(g.grouped.stream)
	if g.first == nil {
		s.b.graph().Errorf("Late must be called after Count, Reduce or AggregateWindows")
		return s
	}
	if g.late == nil {
		g.late = newEdge[record](s.b, "late", g.first)
	}
	s.edge = g.late
	return s
}

// mergerOf returns the function that adds the aggregate of a session to a result.
func mergerOf[K, A any](o *options, w Windows) adder {
	merge := typed[func(K, A, A) A](o, "MergeSessions", o.merge)
	if (o.merge != nil) != (w.kind == sessionWindows) {
		o.b.graph().Errorf("%s needs the option MergeSessions for sessions, and only for them", o.operator)
	}

	return adderOf(initialOf[A](o), func(key K, session, result A) A { return merge(key, result, session) })
}

func (w Windows) layout() windowLayout {
	l := windowLayout{idSize: windowIDSize, segment: 1, retention: max(w.retention, w.minRetention()+w.maxStretch())}
	if w.kind != hoppingWindows {
		l.segment, l.indexed = expiryInterval(l.retention), w.final
	}
	if w.kind == sessionWindows {
		l.idSize = sessionIDSize
	}
	return l
}

// format has what a changelog's keys do not say. It leaves out what may change, such as the grace period.
func (w Windows) format() string {
	size := time.Duration(w.size) * time.Millisecond
	switch w.kind {
	case sessionWindows:
		return "sessions"
	case slidingWindows:
		return "sliding windows of " + size.String()
	}

	format := "windows of " + size.String()
	if w.grid != nil && w.grid.offset != 0 {
		format += " with offset " + (time.Duration(w.grid.offset) * time.Millisecond).String()
	}
	if w.grid != nil && w.grid.location != time.UTC {
		format += " in " + w.grid.location.String()
	}
	return format
}

// aggregateWindows adds an aggregation of the windows. It is not a method, because its parameters reach Pebble's types; see
// task.OpaqueStorage.
func aggregateWindows(g *windowing, o *options, agg aggregator, merge adder, newCache cacheMaker) *table {
	w, name := g.windows, o.nameOr("window-"+agg.kind)
	in := g.grouped.input(o.operator, name)
	if w.kind == slidingWindows {
		in = in.dropNulls(func(r record) bool { return r.noValue })
	}
	store := addWindowStore(in.b, name, w.layout(), keysOr(o, in.keys), valuesOr(o, agg.values))
	store.setWindows(w)
	out := newEdge[change](in.b, "window-"+agg.kind, in.node)
	out.node.Stores = []*task.Store{store.Store}
	if g.first == nil {
		g.first = out.node
	}
	out.node.Holds = w.final && !w.processingTime
	sendOld := false
	connect(in.edge, out, func(t *task.Task, next func(change)) func(record) {
		a := &windowAggregator{
			task:       t,
			windows:    w,
			keys:       g.keys,
			aggregator: agg,
			merge:      merge,
			sendOld:    sendOld,
			next:       next,
		}
		kind := task.EventTime
		if w.processingTime {
			kind = task.WallTime
		}
		a.clock = t.NewClock(out.node, name, kind, a.advance)
		a.clock.CloseDelay = w.grace
		if w.kind == sessionWindows {
			a.clock.CloseDelay += w.size
		}
		if w.final {
			a.clock.Hold = task.Hold{Delay: w.size + w.maxStretch() + w.grace, Oldest: a.oldest}
		}
		a.store = store.openFor(t, out.node, a.clock)
		if o.cachedBytes > 0 {
			a.startCache(out.node, o.cachedBytes, newCache)
		}
		a.late = func(r record) { t.Late(a.clock, r.time) }
		if g.late != nil && g.first == out.node {
			a.late = g.late.open(t)
		}
		return a.process
	})
	lookup := func(t *task.Task) func(ref) timestamped {
		results := newOpenStore(t, store.typedStore)
		return func(windowedKey ref) timestamped {
			key, id := g.keys.unwrap(&w, windowedKey)
			if id.time < 0 || id.suffix < 0 {
				return timestamped{}
			}
			result := results.get(store.layout.appendKey(nil, results.keys.encode(key), id))
			if w.kind == sessionWindows {
				result.time = id.time
			}
			return result
		}
	}
	return &table{
		edge: out, keys: g.keys.serde(store.keys, w), values: store.values, watermarks: in.watermarks,
		lookup: lookup, stores: out.node.Stores, needOld: func() { sendOld = true },
	}
}
