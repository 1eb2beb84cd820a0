package oracle

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/streams"
)

// Grace is the grace period of the joins with a table that have one.
const Grace = 2 * time.Second

// asOfTopology joins events with a table as of their time, after and before other operators.
func asOfTopology(base *generator) {
	g := newTopologyGenerator(base)
	f := g.events()
	for range g.IntN(3) {
		f = oneOf(g.dice, g.filter, g.rekey, g.flatMap, g.merge, g.joinStreams, g.joinOwn, g.finalWindows)(f)
	}

	f = g.joinAsOf(f, users)
	if g.oneIn(4) {
		f = g.joinAsOf(oneOf(g.dice, g.filter, g.rekey)(f), owners)
	}

	if g.oneIn(2) {
		g.toStream(f)
	} else {
		g.toWindows(oneOf(g.dice, g.filter, g.rekey)(f), g.anyWindow())
	}
}

// snapshotTopology joins events with tables that were written after all of them, so they meet the first rows.
func snapshotTopology(base *generator) {
	g := newTopologyGenerator(base)
	f := g.events()
	if g.oneIn(2) {
		f = g.rekey(f)
	}
	if g.oneIn(3) {
		f = g.merge(f)
	}

	f = g.joinSnapshot(f, users)
	if g.oneIn(2) {
		f = g.joinSnapshot(f, owners)
	}

	if g.oneIn(2) {
		g.toStream(f)
	} else {
		g.toWindows(f, g.anyWindow())
	}
}

// joinAsOf joins each event with the row of its time, in a table that is read directly, repartitioned or aggregated.
func (g *topologyGenerator) joinAsOf(f flow[stream], topic string) flow[stream] {
	f = g.copartitioned(f)
	in := g.versionsInput(topic)

	var right flow[table]
	var versions []record
	switch kind := g.IntN(8); {
	case kind == 0:
		right, versions = g.joinedSums(in)
	case kind <= 2:
		right, versions = g.runningSums(in, streams.AsOf(), g.oneIn(2))
	default:
		g.disarrange(in)
		right, versions = oneOf(g.dice, g.table, g.repartitionedTable)(in, streams.AsOf()), in.all()
	}

	kind := oneOf(g.dice, innerJoin, leftJoin)
	options := []streams.Option{streams.As(g.step("joinAsOf(%s)", kind))}
	if len(g.asOfTables) == 1 && g.oneIn(3) {
		g.tableLag = Grace
		g.step("grace")
		options = append(options, streams.JoinGrace(g.tableLag))
	} else {
		g.tableLag = 0
	}
	g.dependOnTime(f)

	return then(f, joinedAsOf(f.records, versions, kind), func(b *streams.Builder, s stream) stream {
		if kind == innerJoin {
			return streams.JoinTable(s, right.build(b), combineInner, options...)
		}
		return streams.LeftJoinTable(s, right.build(b), combineLeft, options...)
	})
}

// joinSnapshot joins each event with the first row of its key, in a table that begins after all events.
func (g *topologyGenerator) joinSnapshot(f flow[stream], topic string) flow[stream] {
	in := g.snapshotInput(topic)
	g.asOfTables[topic] = true
	g.disarrange(in)

	right := oneOf(g.dice, g.table, g.repartitionedTable)(in, streams.AsOf())
	name := streams.As(g.step("joinSnapshot"))
	g.dependOnTime(f)

	rows := firstVersions(in.all())
	g.olderThanTable = g.olderThanTable || len(resultOf(joined(f.records, rows, innerJoin, sameKey))) > 0

	return then(f, joined(f.records, rows, leftJoin, sameKey), func(b *streams.Builder, s stream) stream {
		return streams.LeftJoinTable(s, right.build(b), combineLeft, name)
	})
}

// versionsInput returns a table that changes among the events, often at the very time of one. It is quiet at the end.
func (g *generator) versionsInput(topic string) *input {
	in := g.changingInput(topic)
	g.asOfTables[topic] = true

	for phase, records := range in.phases {
		in.phases[phase] = slices.DeleteFunc(records, func(r record) bool { return r.N == 0 && !r.deleted })
		for i := range in.phases[phase] {
			r := &in.phases[phase][i]
			r.time = r.time / timeStep * timeStep
		}
	}

	// An inner join must let the closers of the events pass.
	for _, key := range closerKeys() {
		in.phases[0] = slices.Insert(in.phases[0], keyCount, record{key: key, time: firstTime - hour})
	}
	return in
}

// disarrange may sort each phase of a table by its keys, as a snapshot is, or put all its updates in any order.
func (g *generator) disarrange(in *input) {
	order := oneOf(g.dice, "time", "key", "any")
	g.step("order(%s)", order)

	for _, records := range in.phases {
		switch order {
		case "key":
			slices.SortStableFunc(records, func(a, b record) int { return cmp.Compare(a.key, b.key) })
		case "any":
			g.unorderedKeys = true
			g.Shuffle(len(records), func(i, j int) { records[i], records[j] = records[j], records[i] })
		}
	}
}

// runningSums returns a table that another stage aggregates from all partitions of an input, and its updates. isMoved puts
// another topic before the table.
func (g *topologyGenerator) runningSums(in *input, option streams.Option, isMoved bool) (flow[table], []record) {
	keyOf, _ := g.asEvents(in)
	name, size := g.step("runningSums(%d)", len(in.phases[0])), streams.Partitions(g.partitions)
	g.repartitioned = true

	build := func(b *streams.Builder) table {
		moved := streams.SelectKey(streams.From[string, row](b, in.topic), keyOf).Repartition(streams.As(name), size)
		sorted := moved.InTimeOrder(streams.As(name + "-order"))
		sums := streams.Aggregate(sorted.GroupByKey(), addTo, streams.As(name+"-sums")).ToStream()
		if isMoved {
			sums = sums.Repartition(streams.As(name+"-result"), size)
		}
		return sums.ToTable(streams.As(name+"-table"), option)
	}
	return flow[table]{build: build}, sumsSoFar(rekeyed(in.all(), keyOf))
}

// joinedSums returns a table that joins two tables of running sums, and its updates.
func (g *topologyGenerator) joinedSums(in *input) (flow[table], []record) {
	left, lefts := g.runningSums(in, streams.InStep(), true)
	right, rights := g.runningSums(g.versionsInput(in.topic+"2"), streams.InStep(), true)
	name, size := g.step("joinedSums"), streams.Partitions(g.partitions)

	build := func(b *streams.Builder) table {
		both := streams.JoinTables(left.build(b), right.build(b), combineInner).ToStream()
		return both.Repartition(streams.As(name), size).ToTable(streams.As(name+"-table"), streams.AsOf())
	}

	var updates []record
	for _, update := range slices.SortedStableFunc(slices.Values(slices.Concat(lefts, rights)), compareTimes) {
		nothing := []record{{key: update.key, time: update.time}}
		for _, l := range joinedAsOf(nothing, lefts, innerJoin) {
			updates = append(updates, joinedAsOf([]record{l}, rights, innerJoin)...)
		}
	}
	return flow[table]{build: build}, updates
}

// asEvents turns the updates of a table into events, with any number of partitions. It returns how to give them new keys. Those
// up to the total lastKept keep theirs, so that a table of them has each key from the start.
func (g *generator) asEvents(in *input) (keyOf func(string, row) string, lastKept int64) {
	for phase, records := range in.phases {
		in.phases[phase] = slices.DeleteFunc(records, func(r record) bool { return r.deleted })
	}
	in.partitions = oneOf[int32](g.dice, 1, 2, 3, 6)

	lastKept = in.phases[0][keyCount-1].Total
	return func(key string, r row) string {
		if r.Total <= lastKept {
			return key
		}
		return regroup(keyCount)(key, r)
	}, lastKept
}
