package streams_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func table(b *streams.Builder, topic string, opts ...streams.Option) streams.Table[string, string] {
	return streams.FromTable[string, string](b, topic, opts...)
}

func inner(_, l, r string) string { return l + r }

func left(key, l string, r *string) string { return outer(key, &l, r) }

func outer(key string, l, r *string) string {
	if l == nil {
		l = new("_")
	}
	if r == nil {
		r = new("_")
	}
	return inner(key, *l, *r)
}

// firstLetter is the foreign key of a value, unless it is a dash.
func firstLetter(_, value string) (string, bool) { return value[:1], value[0] != '-' }

func TestJoinsWithTables(t *testing.T) {
	runScenarios(t, []scenario{
		{"stream and table", func(b *streams.Builder) { streams.JoinTable(from(b, "l"), table(b, "r"), inner).To("out") }, []string{
			"l a=1@1", "r a=x@9", "l a=2@2 -> a=2x@2", "l a=null@3", "r a=null@4", "l a=3@5",
		}},
		{"versions", func(b *streams.Builder) {
			streams.LeftJoinTable(from(b, "l"), table(b, "r", streams.Versioned(50*ms)), left).To("out")
		}, []string{
			"r a=y@20", "r a=x@10", "r a=null@30", "l a=1@9 -> a=1_@9", "l a=2@19 -> a=2x@19", "l a=3@20 -> a=3y@20", "l a=4@30 -> a=4_@30",
			"l null=5@20 -> null=5_@20", "r a=z@59990", "r a=w@120000", "r a=old@40", "l a=6@119990 -> a=6z@119990", "l a=7@20 -> a=7_@20",
		}},
		{"grace", func(b *streams.Builder) {
			streams.JoinTable(from(b, "l"), table(b, "r", streams.Versioned(50*ms)), inner, streams.JoinGrace(10*ms)).To("out")
		}, []string{"l a=1@12", "l a=2@11", "r a=x@10", "l a=3@22 -> a=2x@11 a=1x@12", "l a=4@11 -> a=4x@11", "finish -> a=3x@22", "finish"}},
		{"grace with watermarks", func(b *streams.Builder) {
			w := streams.Watermarks(0, time.Second)
			streams.JoinTable(from(b, "l", w), table(b, "r", w, streams.Versioned(time.Hour)), inner, streams.JoinGrace(10*ms)).To("out")
		}, []string{"l a=1@12", "r a=x@10", "1s -> a=1x@12"}},
		{"global", func(b *streams.Builder) {
			byValue := func(_, value string) string { return value }
			streams.LeftJoinGlobal(from(b, "l"), streams.FromGlobalTable[string, string](b, "r"), byValue, left).To("out")
		}, []string{"l k=a@1 -> k=a_@1", "r a=x@9", "l null=a@2 -> null=ax@2", "r a=null@9", "l k=a@3 -> k=a_@3"}},
		{"tables", func(b *streams.Builder) { streams.JoinTables(table(b, "l"), table(b, "r"), inner).ToStream().To("out") }, []string{
			"l a=1@5", "r a=x@2 -> a=1x@5", "r a=null@7 -> a=null@7", "l a=2@8",
		}},
		{"outer tables", func(b *streams.Builder) {
			streams.OuterJoinTables(table(b, "l"), table(b, "r"), outer).ToStream().To("out")
		}, []string{
			"l a=null@1", "l a=1@5 -> a=1_@5", "r a=x@6 -> a=1x@6", "l a=null@7 -> a=_x@7", "r a=null@8 -> a=null@8",
		}},
		{"versioned tables ignore outdated updates", func(b *streams.Builder) {
			streams.LeftJoinTables(table(b, "l", streams.Versioned(time.Hour)), table(b, "r"), left).ToStream().To("out")
		}, []string{"l a=2@5 -> a=2_@5", "l a=1@4", "r a=x@1 -> a=2x@5"}},
		{"a versioned row that is created and deleted at the same time stays deleted", func(b *streams.Builder) {
			streams.JoinTables(table(b, "l"), table(b, "r", streams.Versioned(time.Hour)), inner).ToStream().To("out")
		}, []string{
			"l a=1@1", "r a=x@5 -> a=1x@5", "r a=null@5 -> a=null@5", "r a=old@4", "l a=2@6",
			"r a=y@9 -> a=2y@9", "r a=null@9 -> a=null@9", "r a=old@8", "l a=3@10",
		}},
		{"foreign key", func(b *streams.Builder) {
			streams.LeftJoinForeignKey(table(b, "l"), table(b, "r"), firstLetter, left).ToStream().To("out")
		}, []string{
			"l k=a@1 -> k=a_@1", "r a=x@2 -> k=ax@2", "l k=-@3 -> k=-_@3", "r a=y@4", "l k=a@3 -> k=ay@4", "l k=null@5 -> k=null@5",
		}},
		{"a filter deletes only what it had", func(b *streams.Builder) {
			table(b, "l").Filter(func(_, value string) bool { return value == "1" }).ToStream().To("out")
		}, []string{"l a=2@1", "l a=1@2 -> a=1@2", "l a=2@3 -> a=null@3"}},
	})
}

func TestJoinsOfStreams(t *testing.T) {
	window := streams.JoinWindow{Before: 2 * ms, After: 10 * ms, Grace: 5 * ms}
	outerJoin := func(opts ...streams.Option) func(*streams.Builder) {
		return func(b *streams.Builder) {
			streams.OuterJoinStreams(from(b, "l", opts...), from(b, "r", opts...), window, outer).To("out")
		}
	}
	runScenarios(t, []scenario{
		{"inner", func(b *streams.Builder) { streams.JoinStreams(from(b, "l"), from(b, "r"), window, inner).To("out") }, []string{
			"l a=1@10", "l a=2@10", "r a=w@7", "r a=x@8 -> a=1x@10 a=2x@10", "r a=y@20 -> a=1y@20 a=2y@20", "r a=z@21", "r a=null@10",
		}},
		{"with itself", func(b *streams.Builder) {
			s := from(b, "l")
			streams.JoinStreams(s, s, window, inner).To("out")
		}, []string{"l a=1@10 -> a=11@10", "l a=2@15 -> a=12@15 a=22@15"}},
		{"left", func(b *streams.Builder) { streams.LeftJoinStreams(from(b, "l"), from(b, "r"), window, left).To("out") }, []string{
			"l a=1@10", "l a=2@10", "l null=3@11 -> null=3_@11", "l b=4@25", "l c=5@26 -> a=1_@10 a=2_@10", "r b=x@26 -> b=4x@26",
			"finish -> c=5_@26", "finish",
		}},
		{"outer", outerJoin(), []string{"r a=x@10", "l b=1@11", "r c=y@18 -> a=_x@10", "finish -> b=1_@11 c=_y@18"}},
		{"outer with watermarks", outerJoin(streams.Watermarks(0, time.Second)), []string{
			"l a=1@10", "l b=2@500", "r c=x@11", "r a=y@12 -> a=1y@12", "r d=z@19 -> c=_x@11", "1s -> b=2_@500 d=_z@19", "finish",
		}},
	})
}

// The records span several segments of the stores. One key has values that are too large for a hint, and crashes lose the hints.
func TestAJoinOfStreamsMatchesAModel(t *testing.T) {
	type event struct {
		topic, key, value string
		time              int64
	}
	const reach = 20_000
	b := streams.NewBuilder()
	window := streams.JoinWindow{Before: reach * ms, After: reach * ms, Grace: time.Minute}
	streams.JoinStreams(from(b, "l"), from(b, "r"), window, func(_, l, r string) string { return l[:3] + r[:3] }).To("out")
	d := streamstest.New(t, b, streamstest.Options{CrashAfter: func(n int) bool { return n%70 == 0 }})
	out, rng := streamstest.NewTopic[string, string](d, "out"), rand.New(rand.NewPCG(1, 1))
	var earlier []event
	for i := range 300 {
		e := event{[]string{"l", "r"}[rng.IntN(2)], fmt.Sprint(i/40 + rng.IntN(3)), fmt.Sprintf("%03d", i), int64(i+rng.IntN(20)) * 1000}
		if e.key == "3" {
			e.value += strings.Repeat(" ", 1500)
		}
		var want []string
		for _, other := range earlier {
			if other.topic != e.topic && other.key == e.key && max(other.time-e.time, e.time-other.time) <= reach {
				values := map[string]string{e.topic: e.value[:3], other.topic: other.value[:3]}
				want = append(want, fmt.Sprintf("%s=%s%s@%d", e.key, values["l"], values["r"], max(e.time, other.time)))
			}
		}
		streamstest.NewTopic[string, string](d, e.topic).PipeRecord(streams.Record[string, string]{Key: e.key, Value: e.value, Time: at(e.time)})
		expect(t, out, strings.Join(want, " "))
		earlier = append(earlier, e)
		slices.SortStableFunc(earlier, func(a, b event) int { return int(a.time - b.time) })
	}
}

func TestAForeignKeyJoinAcrossPartitionsMatchesAModel(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	b := streams.NewBuilder()
	right := from(b, "r").Repartition(streams.Partitions(5)).ToTable()
	streams.JoinForeignKey(table(b, "l"), right, firstLetter, inner, streams.As("joined"))
	d := streamstest.New(t, b, streamstest.Options{Partitions: 3, CrashAfter: func(n int) bool { return n%150 == 0 }})
	tables := map[string]map[string]string{"l": {}, "r": {}}
	letter := func() string { return string("abcdefgh-"[rng.IntN(9)]) }
	for i := range 400 {
		topic, key, value := []string{"l", "r"}[rng.IntN(2)], letter(), letter()+fmt.Sprint(i)
		if tables[topic][key] = value; rng.IntN(5) == 0 {
			value = "null"
			delete(tables[topic], key)
		}
		play(d, fmt.Sprintf("%s %s=%s@%d", topic, key, value, i))
		got, want := map[string]string{}, map[string]string{}
		for key, l := range tables["l"] {
			if fk, ok := firstLetter(key, l); ok && tables["r"][fk] != "" {
				want[key] = l + tables["r"][fk]
			}
		}
		for _, row := range d.Store("joined") {
			got[row.Key.(string)] = row.Value.(string)
		}
		if !maps.Equal(got, want) {
			t.Fatalf("after %d updates:\n got %v\nwant %v", i+1, got, want)
		}
	}
}

func TestAHeldBackRecordKeepsItsHeaders(t *testing.T) {
	b := streams.NewBuilder()
	streams.LeftJoinTable(from(b, "l"), table(b, "r", streams.Versioned(time.Hour)), left, streams.JoinGrace(ms)).To("out")
	d := streamstest.New(t, b, streamstest.Options{})
	headers := []streams.Header{{Key: "trace", Value: []byte("1")}, {Key: "flag"}}
	streamstest.NewTopic[string, string](d, "l").PipeRecord(streams.Record[string, string]{Key: "a", Headers: headers})
	play(d, "l a=2@5")
	out := streamstest.NewTopic[string, string](d, "out").Read()
	if len(out) != 1 || fmt.Sprint(out[0].Headers) != fmt.Sprint(headers) {
		t.Errorf("got %v, want one record with the headers %v", out, headers)
	}
}

// changes reads records whose values are lists such as "a:1,b:", and turns each into as many changes of a table. An answer of a
// foreign-key join then arrives after all of them, as in a backlog.
func changes(b *streams.Builder, topic string) streams.Table[string, string] {
	split := func(c *streams.Context[string, string]) streams.Processor[string, string] {
		return func(r streams.Record[string, string]) error {
			for change := range strings.SplitSeq(r.Value, ",") {
				if name, value, _ := strings.Cut(change, ":"); name == topic {
					c.Forward(streams.Record[string, string]{Key: r.Key, Value: value, NullValue: value == "", Time: r.Time})
				}
			}
			return nil
		}
	}
	return streams.ProcessValues(from(b, topic), split).ToTable()
}

func TestAForeignKeyJoinDeletesAResultWhoseAnswerIsOvertaken(t *testing.T) {
	values := []string{"", "-1", "-2", "a1", "a2", "b1", "b2", "c1"} // only a and c have a match
	b := streams.NewBuilder()
	streams.JoinForeignKey(changes(b, "l"), table(b, "r"), firstLetter, inner, streams.As("joined"))
	d := streamstest.New(t, b, streamstest.Options{Partitions: 3})
	play(d, "r a=x@0")
	play(d, "r c=x@0")

	n := len(values)
	for i := range n * n * n {
		first, second, last := values[i%n], values[i/n%n], values[i/n/n]
		play(d, "l k=l:a1@1")
		play(d, fmt.Sprintf("l k=l:%s,l:%s,l:%s@1", first, second, last))

		var got, want string
		for _, row := range d.Store("joined") {
			got = row.Value.(string)
		}
		if strings.ContainsAny(last, "ac") {
			want = last + "x"
		}
		if got != want {
			t.Fatalf("after %q, %q and %q: got %q, want %q", first, second, last, got, want)
		}
	}
}
