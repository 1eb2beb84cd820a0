package oracle

import (
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/streams"
)

// stuckTime is longer than a transaction may last.
const stuckTime = 20 * time.Second

// topology adds a program's operators to the builder of one instance.
type topology func(*streams.Builder)

type (
	stream = streams.Stream[string, row]
	table  = streams.Table[string, row]
)

// flow is a stream or a table in a topology, next to what a batch computes for it.
type flow[T any] struct {
	build   func(*streams.Builder) T
	records []record
	// grace is how far its records may be behind the clock, in ms.
	grace int64
	// shuffled says that its records come from other tasks, or are not in the order of their time.
	shuffled bool
	// resized says that its tasks may be more or fewer than the partitions of the inputs.
	resized bool
	// held says that its records are the final results of windows.
	held bool
}

// then returns the flow behind an operator.
func then[T, U any](f flow[T], records []record, operator func(*streams.Builder, T) U) flow[U] {
	return flow[U]{
		build:    func(b *streams.Builder) U { return operator(b, f.build(b)) },
		records:  records,
		grace:    f.grace,
		shuffled: f.shuffled,
		resized:  f.resized,
		held:     f.held,
	}
}

// topologyGenerator makes programs for package streams.
type topologyGenerator struct {
	*generator
	// watermarks is nil for the default clock.
	watermarks []streams.Option
}

func newTopologyGenerator(base *generator) *topologyGenerator {
	g := &topologyGenerator{generator: base}
	if g.oneIn(3) {
		idleAfter := oneOf(g.dice, 0, 5*time.Second)
		g.hasWatermarks = true
		g.idles = idleAfter > 0
		g.watermarks = []streams.Option{streams.Watermarks(milliseconds(g.disorder), idleAfter)}
		g.step("watermarks(idle=%s)", idleAfter)
	}
	return g
}

// anyTopology makes a program from all operators.
func anyTopology(base *generator) {
	g := newTopologyGenerator(base)
	if g.oneIn(4) {
		g.toTable(g.tableSteps(g.table(g.tableInput(orders))))
		return
	}

	f := g.events()
	if g.oneIn(8) {
		f = g.joinGlobal(f)
	}
	steps := []func(flow[stream]) flow[stream]{
		g.filter, g.rekey, g.rekey, g.rekey, g.flatMap, g.repartition, g.merge, g.joinStreams, g.joinTable, g.finalWindows,
	}
	for range g.IntN(4) {
		f = oneOf(g.dice, steps...)(f)
	}

	switch last := g.IntN(7); {
	case last == 0:
		g.toStream(f)
	case last == 1:
		g.toTable(g.tableSteps(g.aggregate(f)))
	case last == 2 && !g.bounded: // the end of the input fires no timer
		g.toStream(g.timerWindows(f))
	default:
		g.toWindows(f, g.anyWindow())
	}
}

// statelessTopology copies some events.
func statelessTopology(base *generator) {
	g := newTopologyGenerator(base)
	g.toStream(g.filter(g.events()))
}

// copyingTopology copies all events through a repartition topic.
func copyingTopology(base *generator) {
	g := newTopologyGenerator(base)
	g.toStream(g.repartition(g.events()))
}

// tumblingTopology sums the events of each minute, without a repartition topic.
func tumblingTopology(base *generator) {
	g := &topologyGenerator{generator: base}
	g.toWindows(g.events(), window{size: 60_000, advance: 60_000})
}

// foreignKeyTopology joins two tables by a foreign key.
func foreignKeyTopology(base *generator) {
	g := newTopologyGenerator(base)
	g.toTable(g.joinForeignKey(g.table(g.tableInput(orders))))
}

// globalTopology joins events with a global table.
func globalTopology(base *generator) {
	g := newTopologyGenerator(base)
	g.toStream(g.joinGlobal(g.events()))
}

// unexportedTopology has an aggregate that JSON cannot hold.
func unexportedTopology(base *generator) {
	type hidden struct{ sum row }

	g := newTopologyGenerator(base)
	f := g.events()
	name := g.step("aggregate(unexported)")
	g.toTable(then(f, summed(f.records), func(_ *streams.Builder, s stream) table {
		fold := func(_ string, r row, h hidden) hidden { return hidden{add(h.sum, r)} }
		sums := streams.Aggregate(s.GroupByKey(), fold, streams.As(name))
		return streams.MapTable(sums, func(_ string, h hidden) row { return h.sum })
	}))
}

// events returns the main stream. Its function takes time, so that a backlog lasts while disturbances happen, and more time for
// some keys, so that tasks drift apart.
func (g *topologyGenerator) events() flow[stream] {
	f := g.stream(g.streamInput(events))
	delay := oneOf(g.dice, 0, 2*time.Millisecond, 8*time.Millisecond)
	if g.slow {
		delay = 20 * time.Millisecond
	}
	if g.instant {
		return f
	}
	if delay > 0 {
		g.step("sleep(%s)", delay)
	}

	stuckAt := f.records[len(f.records)/2].Total
	return then(f, f.records, func(_ *streams.Builder, s stream) stream {
		return s.Peek(func(key string, r row) {
			switch {
			case g.stuck && r.Total == stuckAt:
				time.Sleep(stuckTime)
			case key == keyName(0):
				time.Sleep(3 * delay)
			case r.N > 0:
				time.Sleep(delay)
			}
		})
	})
}

func (g *topologyGenerator) stream(in *input) flow[stream] {
	g.step("%s(%d,disorder=%ds)", in.topic, len(in.phases[0]), g.disorder/1000)
	options := g.watermarks
	if g.twists.fromEnd {
		g.step("fromEnd")
		options = append([]streams.Option{streams.FromEnd()}, options...)
	}

	f := flow[stream]{records: in.all(), shuffled: g.disorder > 0}
	f.build = func(b *streams.Builder) stream { return streams.From[string, row](b, in.topic, options...) }
	if g.watermarks == nil {
		f.grace = g.disorder
	}
	return f
}

func (g *topologyGenerator) table(in *input, options ...streams.Option) flow[table] {
	g.stateful = true
	options = append(options, streams.As(g.step("%s(%d)", in.topic, len(in.phases[0]))))
	options = append(options, g.watermarks...)
	return flow[table]{
		build:   func(b *streams.Builder) table { return streams.FromTable[string, row](b, in.topic, options...) },
		records: latest(in.all()),
	}
}

// repartitionedTable reads a table from a topic whose partitions are not those of the other inputs.
func (g *topologyGenerator) repartitionedTable(in *input, options ...streams.Option) flow[table] {
	in.partitions = oneOf[int32](g.dice, 2, 3, 6)
	f := g.repartitionTo(g.stream(in), g.partitions)
	options = append(options, streams.As(g.step("toTable")))
	return then(f, latest(f.records), func(_ *streams.Builder, s stream) table { return s.ToTable(options...) })
}

// merge adds the records of another topic.
func (g *topologyGenerator) merge(f flow[stream]) flow[stream] {
	if g.input(others) != nil || f.resized {
		return f
	}

	other := g.stream(g.streamInput(others))
	g.step("merge")
	return then(f, slices.Concat(f.records, other.records), func(b *streams.Builder, s stream) stream {
		return s.Merge(other.build(b))
	})
}

func (g *topologyGenerator) filter(f flow[stream]) flow[stream] {
	g.step("filter")
	return then(f, filtered(f.records, passes), func(_ *streams.Builder, s stream) stream { return s.Filter(passes) })
}

// rekey leaves it to the next operator with state to add a repartition topic.
func (g *topologyGenerator) rekey(f flow[stream]) flow[stream] {
	keys := oneOf[int64](g.dice, 2, 5, keyCount)
	g.step("rekey(%d)", keys)
	f.shuffled = true
	return then(f, rekeyed(f.records, regroup(keys)), func(_ *streams.Builder, s stream) stream {
		return streams.SelectKey(s, regroup(keys))
	})
}

func (g *topologyGenerator) flatMap(f flow[stream]) flow[stream] {
	g.step("flatMap")
	other := regroup(4)
	f.shuffled = true
	return then(f, append(rekeyed(f.records, other), f.records...), func(_ *streams.Builder, s stream) stream {
		return streams.FlatMap(s, func(key string, r row) []streams.Pair[string, row] {
			return []streams.Pair[string, row]{{Key: other(key, r), Value: r}, {Key: key, Value: r}}
		})
	})
}

func (g *topologyGenerator) repartition(f flow[stream]) flow[stream] {
	return g.repartitionTo(f, oneOf[int32](g.dice, 1, 2, 3, 4))
}

func (g *topologyGenerator) repartitionTo(f flow[stream], partitions int32) flow[stream] {
	name := g.step("repartition(%d)", partitions)
	g.repartitioned = true
	f.shuffled = true
	f.resized = partitions != g.partitions
	return then(f, f.records, func(_ *streams.Builder, s stream) stream {
		return s.Repartition(streams.As(name), streams.Partitions(partitions))
	})
}

// copartitioned returns a flow that can be joined with an input.
func (g *topologyGenerator) copartitioned(f flow[stream]) flow[stream] {
	if f.resized {
		return g.repartitionTo(f, g.partitions)
	}
	return f
}

// dependOnTime notes that an operator with state goes by the time of a flow.
func (g *topologyGenerator) dependOnTime(f flow[stream]) {
	g.stateful = true
	g.timed = true
	g.oneBacklog = g.oneBacklog || f.held && (g.watermarks == nil || g.idles)
}

func (g *topologyGenerator) joinStreams(f flow[stream]) flow[stream] {
	if g.input(others) != nil {
		return f
	}

	f = g.copartitioned(f)
	right := g.stream(g.streamInput(others))
	if g.oneIn(3) {
		right = g.rekey(right)
	}

	kind := oneOf(g.dice, innerJoin, leftJoin, outerJoin)
	before, after := oneOf[int64](g.dice, 0, 10_000), oneOf[int64](g.dice, 5000, 20_000)
	name := streams.As(g.step("joinStreams(%s,%ds,%ds)", kind, before/1000, after/1000))
	w := streams.JoinWindow{Before: milliseconds(before), After: milliseconds(after), Grace: milliseconds(f.grace)}
	g.dependOnTime(f)

	f.shuffled = true
	return then(f, joined(f.records, right.records, kind, within(before, after)), func(b *streams.Builder, s stream) stream {
		switch kind {
		case innerJoin:
			return streams.JoinStreams(s, right.build(b), w, combineInner, name)
		case leftJoin:
			return streams.LeftJoinStreams(s, right.build(b), w, combineLeft, name)
		}
		return streams.OuterJoinStreams(s, right.build(b), w, combineOuter, name)
	})
}

// joinOwn joins a stream with itself under other keys, so its task reads a topic that it writes.
func (g *topologyGenerator) joinOwn(f flow[stream]) flow[stream] {
	const reach = 2000

	name := streams.As(g.step("joinOwn"))
	w := streams.JoinWindow{After: milliseconds(reach), Grace: milliseconds(f.grace)}
	keyOf := regroup(keyCount)
	g.dependOnTime(f)

	f.shuffled = true
	return then(f, joined(f.records, rekeyed(f.records, keyOf), leftJoin, within(0, reach)),
		func(_ *streams.Builder, s stream) stream {
			return streams.LeftJoinStreams(s, streams.SelectKey(s, keyOf), w, combineLeft, name)
		})
}

// joinTable joins each event with the row of its time. A table without versions only has that row if it never changes, or if the
// events are in order.
func (g *topologyGenerator) joinTable(f flow[stream]) flow[stream] {
	if g.input(users) != nil {
		return f
	}

	f = g.copartitioned(f)
	var right flow[table]
	switch {
	case g.oneIn(3):
		g.step("versioned")
		right = g.table(g.tableInput(users), streams.Versioned(24*time.Hour))
	case g.oneIn(2):
		return g.joinAsOf(f, users)
	case g.oneIn(3):
		right = g.repartitionedTable(g.staticInput(users))
	case f.shuffled:
		g.step("static")
		right = g.table(g.staticInput(users))
	default:
		right = g.table(g.tableInput(users))
	}

	kind := oneOf(g.dice, innerJoin, leftJoin)
	name := streams.As(g.step("joinTable(%s)", kind))
	g.dependOnTime(f)
	return then(f, joinedAsOf(f.records, g.input(users).all(), kind), func(b *streams.Builder, s stream) stream {
		if kind == innerJoin {
			return streams.JoinTable(s, right.build(b), combineInner, name)
		}
		return streams.LeftJoinTable(s, right.build(b), combineLeft, name)
	})
}

// joinGlobal must follow the events directly. It is a left join for closers, which have to pass.
func (g *topologyGenerator) joinGlobal(f flow[stream]) flow[stream] {
	rows := g.lookupInput(g.input(events)).all()
	name := g.step("joinGlobal")
	keyOf := func(key string, r row) string {
		if r.N == 0 {
			return key
		}
		return lookupKey(key, r)
	}

	return then(f, joined(f.records, rows, leftJoin, refersTo(keyOf)), func(b *streams.Builder, s stream) stream {
		return streams.LeftJoinGlobal(s, streams.FromGlobalTable[string, row](b, lookups, streams.As(name)), keyOf, combineLeft)
	})
}

func (g *generator) anyWindow() window {
	w := oneOf(g.dice, window{size: 60_000, advance: 60_000}, window{size: 10_000, advance: 10_000},
		window{size: 90_000, advance: 30_000}, window{size: 20_000})
	w.final = g.oneIn(2)
	return w
}

// anyWindow adds the kind that SQL lacks.
func (g *topologyGenerator) anyWindow() window {
	if g.oneIn(8) {
		return window{size: 20_000, sliding: true, final: g.oneIn(2)}
	}
	return g.generator.anyWindow()
}

// windows returns the updates of the sum in each window, with the keys of windowKey.
func (g *topologyGenerator) windows(f flow[stream], w window) flow[stream] {
	options := []streams.Option{streams.As(g.step("%s", w))}
	g.dependOnTime(f)

	windows := streams.Hopping(milliseconds(w.size), milliseconds(w.advance))
	if w.isSession() {
		windows = streams.Sessions(milliseconds(w.size))
		options = append(options, streams.MergeSessions(func(_ string, a, b row) row { return add(a, b) }))
	}
	if w.sliding {
		windows = streams.Sliding(milliseconds(w.size))
	}
	windows = windows.Grace(milliseconds(f.grace))
	if w.final {
		windows = windows.Final()
	}
	if g.oneIn(3) {
		g.step("cached")
		options = append(options, streams.Cached(64))
	}

	return then(f, w.sums(f.records), func(_ *streams.Builder, s stream) stream {
		sums := streams.AggregateWindows(streams.Window(s.GroupByKey(), windows), addTo, options...)
		return streams.Map(sums.ToStream(), func(k streams.Windowed[string], r row) (string, row) {
			return windowKey(k.Key, k.Start.UnixMilli(), k.End.UnixMilli()), r
		})
	})
}

// finalWindows returns the final sum of each window under its plain key, for further operators.
func (g *topologyGenerator) finalWindows(f flow[stream]) flow[stream] {
	if f.held {
		return f
	}

	w := g.anyWindow()
	w.final = true
	f = g.windows(f, w)
	f.held = true
	f.shuffled = true

	plain := func(key string, _ row) string { return key[:strings.IndexByte(key, '@')] }
	return then(f, rekeyed(f.records, plain), func(_ *streams.Builder, s stream) stream { return streams.SelectKey(s, plain) })
}

// timerWindows sums the records of each minute in a store, and emits the sums from a timer in event time. If the timer fires too
// early, a window has two results.
func (g *topologyGenerator) timerWindows(f flow[stream]) flow[stream] {
	const size = 60_000

	if f.shuffled {
		f = g.repartition(f)
	}
	name := g.step("timers")
	g.dependOnTime(f)

	return then(f, window{size: size, advance: size}.sums(f.records), func(b *streams.Builder, s stream) stream {
		store := streams.NewStore[streams.Pair[string, int64], row](b, name)
		return streams.Process(s, func(c *streams.Context[string, row]) streams.Processor[string, row] {
			sums := store.In(c)
			c.Schedule(10*time.Second, streams.EventTime, func(now time.Time) error {
				for id, sum := range sums.All() {
					if end := id.Value + size; end+f.grace <= now.UnixMilli() {
						c.Forward(streams.Record[string, row]{Key: windowKey(id.Key, id.Value, end), Value: sum})
						sums.Delete(id)
					}
				}
				return nil
			})

			return func(r streams.Record[string, row]) error {
				id := streams.Pair[string, int64]{Key: r.Key, Value: r.Time.UnixMilli() / size * size}
				sum, _ := sums.Get(id)
				sums.Put(id, add(sum, r.Value))
				return nil
			}
		}, streams.Stores(store))
	})
}

// aggregateOptions adds a step, and returns the options of its aggregation. Every other step is cached.
func (g *topologyGenerator) aggregateOptions(step string) []streams.Option {
	if g.names%2 == 0 {
		return []streams.Option{streams.As(g.step("%s", step))}
	}
	return []streams.Option{streams.As(g.step("%s(cached)", step)), streams.Cached(64)}
}

func (g *topologyGenerator) aggregate(f flow[stream]) flow[table] {
	options := g.aggregateOptions("aggregate")
	g.stateful = true
	sums := then(f, summed(f.records), func(_ *streams.Builder, s stream) table {
		return streams.Aggregate(s.GroupByKey(), addTo, options...)
	})
	if g.oneIn(2) {
		return sums
	}

	held := streams.As(g.step("suppress"))
	g.dependOnTime(f)
	return then(sums, sums.records, func(_ *streams.Builder, t table) table { return t.Suppress(time.Minute, held) })
}

func (g *topologyGenerator) tableSteps(f flow[table]) flow[table] {
	for range g.IntN(4) {
		f = oneOf(g.dice, g.filterTable, g.regroupTable, g.joinTables, g.joinForeignKey)(f)
	}
	return f
}

func (g *topologyGenerator) filterTable(f flow[table]) flow[table] {
	g.step("filterTable")
	return then(f, filtered(f.records, passes), func(_ *streams.Builder, t table) table { return t.Filter(passes) })
}

// regroupTable drops the groups that have become empty, because a batch never sees them.
func (g *topologyGenerator) regroupTable(f flow[table]) flow[table] {
	name := streams.As(g.step("regroupTable"))
	g.repartitioned = true
	keyOf := regroup(5)
	inUse := func(_ string, r row) bool { return r.N != 0 }

	return then(f, filtered(summed(rekeyed(f.records, keyOf)), inUse), func(_ *streams.Builder, t table) table {
		groups := streams.GroupTableBy(t, func(key string, r row) (string, row) { return keyOf(key, r), r }, name)
		remove := func(_ string, r, sum row) row { return subtract(sum, r) }
		return streams.AggregateTable(groups, addTo, remove, name).Filter(inUse)
	})
}

func (g *topologyGenerator) joinTables(f flow[table]) flow[table] {
	if g.input(users) != nil || f.resized {
		return f
	}

	right := g.table(g.tableInput(users))
	kind := oneOf(g.dice, innerJoin, leftJoin, outerJoin)
	g.step("joinTables(%s)", kind)
	return then(f, joined(f.records, right.records, kind, sameKey), func(b *streams.Builder, t table) table {
		switch kind {
		case innerJoin:
			return streams.JoinTables(t, right.build(b), combineInner)
		case leftJoin:
			return streams.LeftJoinTables(t, right.build(b), combineLeft)
		}
		return streams.OuterJoinTables(t, right.build(b), combineOuter)
	})
}

// joinForeignKey also refers to keys that never exist.
func (g *topologyGenerator) joinForeignKey(f flow[table]) flow[table] {
	if g.input(owners) != nil {
		return f
	}

	in := g.tableInput(owners)
	in.partitions = oneOf[int32](g.dice, 1, 2, 3)
	right := g.table(in)
	kind := oneOf(g.dice, innerJoin, innerJoin, leftJoin)
	name := streams.As(g.step("joinForeignKey(%s)", kind))
	keyOf := regroup(2 * keyCount)
	foreignKey := func(key string, r row) (string, bool) { return keyOf(key, r), true }

	return then(f, joined(f.records, right.records, kind, refersTo(keyOf)), func(b *streams.Builder, t table) table {
		if kind == innerJoin {
			return streams.JoinForeignKey(t, right.build(b), foreignKey, combineInner, name)
		}
		return streams.LeftJoinForeignKey(t, right.build(b), foreignKey, combineLeft, name)
	})
}

func (g *topologyGenerator) toStream(f flow[stream]) {
	g.want = resultOf(f.records)
	g.topology = func(b *streams.Builder) { f.build(b).To(output) }
}

func (g *topologyGenerator) toTable(f flow[table]) {
	g.isTable = true
	g.toStream(then(f, f.records, func(_ *streams.Builder, t table) stream { return t.ToStream() }))
}

// toWindows treats final results as a stream, so that each has to occur once.
func (g *topologyGenerator) toWindows(f flow[stream], w window) {
	g.isTable = !w.final
	g.toStream(g.windows(f, w))
}

func addTo(_ string, r, sum row) row { return add(sum, r) }

func combineInner(_ string, l, r row) row { return combine(&l, &r) }

func combineLeft(_ string, l row, r *row) row { return combine(&l, r) }

func combineOuter(_ string, l, r *row) row { return combine(l, r) }
