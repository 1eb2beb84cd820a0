package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/streams"
)

const (
	ms  = time.Millisecond
	day = 24 * time.Hour
	// history is how long versioned tables keep old versions.
	history = 20 * ms
)

type (
	stream = streams.Stream[string, string]
	table  = streams.Table[string, string]
)

// topologies returns the names of all topologies. Reference.java defines the same ones.
func topologies() (names []string) {
	for _, pattern := range []string{
		"stateless",
		"process",
		"aggregate count,reduce,regrouped",
		"table grouped,versioned,to-table,materialize",
		"windows tumbling,hopping,sliding,session count,reduce,aggregate grace",
		"windows tumbling,hopping,sliding,session aggregate strict,final",
		"suppress plain,full",
		"cogroup plain,hopping,sliding,session",
		"stream-table inner,left plain,rekeyed,versioned,grace",
		"global inner,left",
		"table-table inner,left,outer plain,chained,versioned",
		"stream-stream inner,left,outer strict,grace,skewed",
		"foreign-key inner,left plain,versioned",
	} {
		parts := strings.Fields(pattern)
		expanded := parts[:1]
		for _, choices := range parts[1:] {
			var longer []string
			for _, prefix := range expanded {
				for choice := range strings.SplitSeq(choices, ",") {
					longer = append(longer, prefix+"/"+choice)
				}
			}
			expanded = longer
		}
		names = append(names, expanded...)
	}
	return names
}

// topology is a builder with the topics that it reads.
type topology struct {
	*streams.Builder
	inputs, versioned []string
}

func define(topologyName string) *topology {
	t, name := &topology{Builder: streams.NewBuilder()}, strings.Split(topologyName, "/")
	switch name[0] {
	case "stateless":
		t.stateless()
	case "process":
		t.process()
	case "aggregate":
		t.aggregate(name[1])
	case "table":
		t.tables(name[1])
	case "windows":
		t.windows(name[1], name[2], name[3])
	case "suppress":
		t.suppress(name[1] == "full")
	case "cogroup":
		t.cogroup(name[1])
	case "stream-table":
		t.streamTable(name[1] == "left", name[2])
	case "global":
		t.global(name[1] == "left")
	case "table-table":
		t.tableTable(name[1], name[2])
	case "stream-stream":
		t.streamStream(name[1], name[2])
	case "foreign-key":
		t.foreignKey(name[1] == "left", name[2])
	}
	return t
}

func (t *topology) stateless() {
	branches := t.stream("a").Merge(t.stream("b")).
		Peek(func(string, string) {}).
		Filter(func(_, v string) bool { return head(v) != "0" }).
		Branch(func(_, v string) bool { return v < "3" }, func(_, v string) bool { return v < "6" })
	streams.Map(branches[0], func(k, v string) (string, string) { return v, k + v }).To("mapped")
	streams.MapValues(branches[0], func(v string) string { return v + v }).To("values")
	streams.FlatMap(branches[1], func(k, v string) []streams.Pair[string, string] {
		return []streams.Pair[string, string]{{Key: v, Value: k}, {Key: k, Value: v}}
	}).To("flat")
	digits := streams.FlatMapValues(branches[1], func(v string) []string { return strings.Split(v, "") })
	digits.ToFunc(func(_, v string) string { return fmt.Sprint("out-", v[0]%2) })
	streams.SelectKey(branches[2].DropNullValues(), func(_, v string) string { return head(v) }).Repartition(streams.As("r")).To("out")
}

func (t *topology) process() {
	store := streams.NewStore[string, string](t.Builder, "s")
	streams.Process(t.stream("a"), func(c *streams.Context[string, string]) streams.Processor[string, string] {
		values := store.In(c)
		c.Schedule(25*ms, streams.EventTime, func(now time.Time) error {
			for k, v := range values.Range("a", "b") {
				c.Forward(streams.Record[string, string]{Key: k, Value: v, Time: now})
			}
			return nil
		})
		return func(r streams.Record[string, string]) error {
			if old, _ := values.Get(r.Key); r.NullValue {
				values.Delete(r.Key)
			} else {
				values.Put(r.Key, add(old, r.Value))
			}
			return nil
		}
	}, streams.Stores(store)).To("out")
}

func (t *topology) aggregate(how string) {
	switch s := t.stream("a"); how {
	case "count":
		s.GroupByKey().Count(streams.As("s")).ToStream().To("out")
	case "reduce":
		s.GroupByKey().Reduce(add, streams.As("s")).ToStream().To("out")
	default:
		g := streams.GroupBy(s, func(_, v string) string { return head(v) }, streams.As("g"))
		streams.Aggregate(g, func(k, v, a string) string { return add(a, k+v) }, streams.As("s")).ToStream().To("out")
	}
}

func (t *topology) tables(how string) {
	var tb table
	if how == "to-table" {
		tb = streams.SelectKey(t.stream("a"), func(k, v string) string { return k + head(v) }).ToTable(streams.As("a"))
	} else {
		tb = t.table("a", how)
	}
	view := streams.MapTable(tb.Filter(func(_, v string) bool { return v > "3" }), func(k, v string) string { return v + k })
	view.ToStream().To("view")
	if how == "materialize" {
		streams.MapTable(tb, func(k, v string) string { return k + v }).Materialize(streams.As("m")).ToStream().To("out")
	} else if how != "to-table" {
		g := streams.GroupTableBy(view, byHead, streams.As("g"))
		g.Count(streams.As("count")).ToStream().To("count")
		g.Reduce(add, func(a, v string) string { return add(a, "-"+v) }, streams.As("reduce")).ToStream().To("reduce")
		streams.AggregateTable(g, fold, func(_, v, a string) string { return add(a, "-"+v) }, streams.As("fold")).ToStream().To("fold")
	}
}

func (t *topology) suppress(full bool) {
	opts := []streams.Option{streams.As("s")}
	if full {
		opts = append(opts, streams.MaxKeys(2))
	}

	suppressed := t.table("a", "plain").Suppress(10*ms, opts...)
	suppressed.ToStream().To("out")
	streams.LeftJoinTable(t.stream("b"), suppressed, leftPair).To("joined")
}

func windowsOf(kind string) (streams.Windows, []streams.Option) {
	opts := []streams.Option{streams.As("s")}
	switch kind {
	case "tumbling":
		return streams.Tumbling(10 * ms), opts
	case "hopping":
		return streams.Hopping(10*ms, 3*ms), opts
	case "sliding":
		return streams.Sliding(10 * ms), opts
	}
	return streams.Sessions(10 * ms), append(opts, streams.MergeSessions(func(_, a, s string) string { return add(a, "+"+s) }))
}

func (t *topology) windows(kind, how, mode string) {
	w, opts := windowsOf(kind)
	if mode != "strict" {
		w = w.Grace(7 * ms)
	}
	if mode == "final" {
		w = w.Final().Retention(day)
	}
	switch g := streams.Window(t.stream("a").GroupByKey(), w); how {
	case "count":
		g.Count(streams.As("s")).ToStream().To("out")
	case "reduce":
		g.Reduce(add, streams.As("s")).ToStream().To("out")
	default:
		streams.AggregateWindows(g, fold, opts...).ToStream().To("out")
	}
}

func (t *topology) cogroup(kind string) {
	c := streams.Cogroup(t.stream("a").GroupByKey(), fold).
		With(streams.Cogroup(t.stream("b").GroupByKey(), func(_, v, a string) string { return add(a, "b"+v) }))
	if kind == "plain" {
		c.Aggregate(streams.As("s")).ToStream().To("out")
		return
	}
	w, opts := windowsOf(kind)
	streams.CogroupWindows(c, w.Grace(day), opts...).ToStream().To("out")
}

func (t *topology) streamTable(left bool, how string) {
	s, opts := t.stream("a"), []streams.Option{streams.As("j")}
	switch how {
	case "rekeyed":
		s = streams.SelectKey(s, foreignOfRecord)
	case "grace":
		s = s.Filter(func(k, _ string) bool { return k != "" })
		opts = append(opts, streams.JoinGrace(7*ms))
	}
	tb := t.table("b", how).Filter(func(_, v string) bool { return head(v) != "0" })
	if left {
		streams.LeftJoinTable(s, tb, leftPair, opts...).To("out")
	} else {
		streams.JoinTable(s, tb, pair, opts...).To("out")
	}
}

func (t *topology) global(left bool) {
	t.inputs = append(t.inputs, "b")
	if g := streams.FromGlobalTable[string, string](t.Builder, "b"); left {
		streams.LeftJoinGlobal(t.stream("a"), g, foreignOfRecord, leftPair).To("out")
	} else {
		streams.JoinGlobal(t.stream("a"), g, foreignOfRecord, pair).To("out")
	}
}

func (t *topology) tableTable(kind, how string) {
	var joined table
	switch l, r := t.table("a", how), t.table("b", how); kind {
	case "inner":
		joined = streams.JoinTables(l, r, pair)
	case "left":
		joined = streams.LeftJoinTables(l, r, leftPair)
	default:
		joined = streams.OuterJoinTables(l, r, outerPair)
	}
	if joined.ToStream().To("out"); how == "chained" {
		streams.GroupTableBy(joined, byHead, streams.As("g")).Count(streams.As("count")).ToStream().To("count")
		streams.LeftJoinTables(t.table("c", how), joined, leftPair).ToStream().To("chained")
	}
}

func (t *topology) streamStream(kind, how string) {
	l, r, w := t.stream("a"), t.stream("b"), streams.JoinWindow{Before: 10 * ms, After: 10 * ms, Grace: 7 * ms}
	switch how {
	case "strict":
		w.Grace = 0
	case "skewed":
		w.Before, r = 2*ms, streams.SelectKey(r, foreignOfRecord)
	}
	switch kind {
	case "inner":
		streams.JoinStreams(l, r, w, pair, streams.As("j")).To("out")
	case "left":
		streams.LeftJoinStreams(l, r, w, leftPair, streams.As("j")).To("out")
	default:
		streams.OuterJoinStreams(l, r, w, outerPair, streams.As("j")).To("out")
	}
}

func (t *topology) foreignKey(left bool, how string) {
	// Values of many lengths exercise the hash.
	l := streams.MapTable(t.table("a", how), func(_, v string) string { return strings.Repeat(v, 1+int(v[1])%10*2) })
	r := t.table("b", how)
	key := func(_, v string) (string, bool) { return foreign(v), head(v) != "0" }
	if left {
		streams.LeftJoinForeignKey(l, r, key, leftPair, streams.As("j")).ToStream().To("out")
	} else {
		streams.JoinForeignKey(l, r, key, pair, streams.As("j")).ToStream().To("out")
	}
}

func (t *topology) stream(topic string) stream {
	t.inputs = append(t.inputs, topic)
	return streams.From[string, string](t.Builder, topic)
}

func (t *topology) table(topic, how string) table {
	t.inputs = append(t.inputs, topic)
	opts := []streams.Option{streams.As(topic)}
	if slices.Contains([]string{"versioned", "grace"}, how) {
		opts = append(opts, streams.Versioned(history))
		t.versioned = append(t.versioned, topic)
	}
	return streams.FromTable[string, string](t.Builder, topic, opts...)
}

func head(s string) string { return s[:min(len(s), 1)] }

func byHead(_, v string) (string, string) { return head(v), v }

func foreign(value string) string { return keys[value[0]%4] }

func foreignOfRecord(_, value string) string { return foreign(value + "1") }

// add keeps the last values, so an aggregate shows what is in it and in which order.
func add(aggregate, value string) string {
	s := aggregate + value
	return s[max(len(s)-24, 0):]
}

func fold(_, value, aggregate string) string { return add(aggregate, value) }

func pair(_, left, right string) string { return left + "|" + right }

func leftPair(key, left string, right *string) string { return outerPair(key, &left, right) }

func outerPair(key string, left, right *string) string {
	text := func(s *string) string {
		if s == nil {
			return null
		}
		return *s
	}
	return pair(key, text(left), text(right))
}
