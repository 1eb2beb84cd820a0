package streams

import (
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// GroupedWindows is a stream whose records are aggregated by key and window.
type GroupedWindows[K, V any] struct{ *windowing[K, V] }

type windowing[K, V any] struct {
	grouped Grouped[K, V]
	windows Windows
	first   *task.Node          // the first aggregation
	late    *edge[record[K, V]] // nil unless Late was called
}

// Window divides the records of each key into windows. A window closes when the operator's time has passed its end and its grace
// period; see [Watermarks] for that time. A record that fits no open window is late, and is dropped.
//
// As in Java, tumbling, hopping and session windows also aggregate records with a null value. Call DropNullValues to avoid that.
func Window[K, V any](g Grouped[K, V], w Windows) GroupedWindows[K, V] {
	if err := w.check(); err != nil {
		g.stream.b.graph().Errorf("Window: %v", err)
	}
	return GroupedWindows[K, V]{&windowing[K, V]{grouped: g, windows: w}}
}

// Count counts the records of each key and window. It takes the options As and Keys.
func (g GroupedWindows[K, V]) Count(opts ...Option) Table[Windowed[K], int64] {
	o := parseOptions(g.grouped.stream.b, "Count", opts, "As", "Keys")
	return aggregateWindows(g, o, counting[K, V](), func(_ K, n, sum int64, _ bool) int64 { return sum + n })
}

// Reduce combines the values of each key and window. The first value is the first result. It takes the options As, Keys and Values.
func (g GroupedWindows[K, V]) Reduce(combine func(result, value V) V, opts ...Option) Table[Windowed[K], V] {
	agg := reducing[K](combine, g.grouped.stream.values)
	return aggregateWindows(g, parseOptions(g.grouped.stream.b, "Reduce", opts, "As", "Keys", "Values"), agg, agg.add)
}

// AggregateWindows folds the values of each key and window into an aggregate, which starts as the zero value. It takes the options
// As, Keys, Values, Initial, Cached and MergeSessions, which sessions require.
func AggregateWindows[K, V, A any](g GroupedWindows[K, V], add func(key K, value V, aggregate A) A, opts ...Option) Table[Windowed[K], A] {
	o := parseOptions(g.grouped.stream.b, "AggregateWindows", opts, "As", "Keys", "Values", "Initial", "Cached", "MergeSessions")
	return aggregateWindows(g, o, folding(o, add), mergerOf[K, A](o, g.windows))
}

// MergeSessions says how to combine the aggregates of sessions. merge is called for each session that a record extends or
// connects, from the earliest on, and the first call gets the zero value as result, or that of [Initial].
func MergeSessions[K, A any](merge func(key K, result, session A) A) Option {
	return Option{"MergeSessions", func(o *options) { o.merge = merge }}
}

// Late returns the late records instead of dropping them. Call it after an aggregation of the windows.
func (g GroupedWindows[K, V]) Late() Stream[K, V] {
	s := g.grouped.stream
	if g.first == nil {
		s.b.graph().Errorf("Late must be called after Count, Reduce or AggregateWindows")
		return s
	}
	if g.late == nil {
		g.late = newEdge[record[K, V]](s.b, "late", g.first)
	}
	s.edge = g.late
	return s
}

// merger adds the aggregate of a session to a result.
type merger[K, A any] func(key K, session, result A, first bool) A

func mergerOf[K, A any](o *options, w Windows) merger[K, A] {
	merge := typed[func(K, A, A) A](o, "MergeSessions", o.merge)
	if (o.merge != nil) != (w.kind == sessionWindows) {
		o.b.graph().Errorf("%s needs the option MergeSessions for sessions, and only for them", o.operator)
	}

	initial := initialOf[A](o)
	return func(key K, session, result A, first bool) A {
		if first {
			result = initial()
		}
		return merge(key, result, session)
	}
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

func aggregateWindows[K, V, A any](g GroupedWindows[K, V], o *options, agg aggregator[K, V, A], merge merger[K, A]) Table[Windowed[K], A] {
	w, name := g.windows, o.nameOr("window-"+agg.kind)
	in := g.grouped.input(name)
	if w.kind == slidingWindows {
		in = in.dropNulls(func(r record[K, V]) bool { return r.noValue })
	}
	store := addWindowStore(in.b, name, w.layout(), keysOr(o, in.keys), valuesOr(o, agg.values))
	store.setWindows(w)
	out := newEdge[change[Windowed[K], A]](in.b, "window-"+agg.kind, in.node)
	out.node.Stores = []*task.Store{store.Store}
	if g.first == nil {
		g.first = out.node
	}
	sendOld := false
	connect(in.edge, out, func(t *task.Task, next func(change[Windowed[K], A])) func(record[K, V]) {
		a := &windowAggregator[K, V, A]{task: t, windows: w, aggregator: agg, merge: merge, sendOld: sendOld, next: next}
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
			a.clock.Hold = w.size + w.maxStretch() + w.grace
		}
		a.store = store.openFor(t, out.node, a.clock)
		if o.cachedBytes > 0 && w.canCache() {
			a.cache = &windowCache[K, A]{windowBytes: o.cachedBytes, keys: map[string]*cachedKey[K, A]{}, completeFrom: task.NoTime}
			t.OnFlush(out.node, a.flush)
		}
		a.late = func(r record[K, V]) { t.Late(a.clock, r.time) }
		if g.late != nil && g.first == out.node {
			a.late = g.late.open(t)
		}
		return a.process
	})
	lookup := func(t *task.Task) func(Windowed[K]) timestamped[A] {
		results := store.open(t)
		return func(k Windowed[K]) timestamped[A] {
			id := k.id(&w)
			if id.time < 0 || id.suffix < 0 {
				return timestamped[A]{}
			}
			result := results.get(store.layout.appendKey(nil, results.keys.encode(k.Key), id))
			if w.kind == sessionWindows {
				result.time = k.End.UnixMilli()
			}
			return result
		}
	}
	return Table[Windowed[K], A]{
		edge: out, keys: WindowedSerde(store.keys, w), values: store.values, watermarks: in.watermarks,
		lookup: lookup, stores: out.node.Stores, needOld: func() { sendOld = true },
	}
}
