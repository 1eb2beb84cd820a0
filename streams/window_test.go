package streams_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/testing/guide"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/task"
	"github.com/klamm/klamm/streams/streamstest"
)

const ms = time.Millisecond

type textStream = streams.Stream[string, string]

// scenario is a topology that writes strings to the topic out, with steps. A step is "topic key=value@time", a duration by which the
// wall clock advances, or "finish". After " -> " follow the records that it causes.
type scenario struct {
	name  string
	build func(b *streams.Builder)
	steps []string
}

// runScenarios runs each scenario without crashes, and with a crash during and after each record.
func runScenarios(t *testing.T, scenarios []scenario) {
	for _, s := range scenarios {
		for _, crashes := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/crashes=%t", s.name, crashes), func(t *testing.T) {
				b := streams.NewBuilder()
				s.build(b)
				d := streamstest.New(t, b, streamstest.Options{CrashAfter: func(n int) bool { return crashes && n%2 == 1 }})
				out := streamstest.NewTopic[string, string](d, "out")
				for _, step := range s.steps {
					action, want, _ := strings.Cut(step, " -> ")
					play(d, action)
					if got := show(out.Read()); got != want {
						t.Errorf("after %s:\n got %s\nwant %s", action, got, want)
					}
				}
			})
		}
	}
}

func play(d *streamstest.Driver, action string) {
	if by, err := time.ParseDuration(action); err == nil {
		d.Advance(by)
		return
	}
	if action == "finish" {
		d.Finish()
		return
	}
	f := strings.FieldsFunc(action, func(r rune) bool { return strings.ContainsRune(" =@", r) })
	when, _ := strconv.ParseInt(f[3], 10, 64)
	streamstest.NewTopic[string, string](d, f[0]).PipeRecord(streams.Record[string, string]{
		Key: f[1], Value: f[2], Time: at(when), NullKey: f[1] == "null", NullValue: f[2] == "null",
	})
}

func from(b *streams.Builder, topic string, opts ...streams.Option) textStream {
	return streams.From[string, string](b, topic, opts...)
}

func concat(a, b string) string { return a + b }

func appendValue(_, value, aggregate string) string { return aggregate + value }

func writeWindows(tb streams.Table[streams.Windowed[string], string]) {
	streams.SelectKey(tb.ToStream(), func(k streams.Windowed[string], _ string) string {
		return fmt.Sprintf("%s[%d,%d]", k.Key, k.Start.UnixMilli(), k.End.UnixMilli())
	}).To("out")
}

func reduced(w streams.Windows, opts ...streams.Option) func(*streams.Builder) {
	return func(b *streams.Builder) {
		writeWindows(streams.Window(from(b, "in", opts...).GroupByKey(), w).Reduce(concat, streams.As("s")))
	}
}

func TestWindows(t *testing.T) {
	runScenarios(t, []scenario{
		{"tumbling", reduced(streams.Tumbling(10 * ms).Grace(5 * ms)), []string{
			"in a=1@9 -> a[0,10]=1@9", "in a=2@14 -> a[10,20]=2@14", "in a=3@2 -> a[0,10]=13@9", "in null=4@99",
			"in b=5@15 -> b[10,20]=5@15", "in a=6@9",
		}},
		{"hopping", reduced(streams.Hopping(10*ms, 5*ms)), []string{
			"in a=1@7 -> a[0,10]=1@7 a[5,15]=1@7", "in a=2@10 -> a[5,15]=12@10 a[10,20]=2@10", "in a=3@8 -> a[5,15]=123@10",
		}},
		{"sliding", reduced(streams.Sliding(10 * ms).Grace(20 * ms)), []string{
			"in a=1@20 -> a[10,20]=1@20", "in a=2@25 -> a[21,31]=2@25 a[15,25]=12@25",
			"in a=3@22 -> a[21,31]=23@25 a[15,25]=123@25 a[12,22]=13@22 a[23,33]=2@25",
		}},
		{"sessions", reduced(streams.Sessions(10 * ms).Grace(20 * ms)), []string{
			"in a=1@10 -> a[10,10]=1@10", "in a=2@30 -> a[30,30]=2@30",
			"in a=3@20 -> a[10,10]=null@10 a[30,30]=null@30 a[10,30]=123@30", "in b=4@99 -> b[99,99]=4@99", "in a=5@31",
		}},
		{"a null result also expires sessions", reduced(streams.Sessions(10 * ms)), []string{
			"in a=1@20 -> a[20,20]=1@20", "in b=null@30 -> b[30,30]=null@30", "in a=2@15",
		}},
		{"final tumbling survives a jump in time", reduced(streams.Tumbling(10 * ms).Final()), []string{
			"in b=1@1", "in a=2@9", "in b=3@5", "in a=4@9000000 -> a[0,10]=2@9 b[0,10]=13@5", "finish -> a[9000000,9000010]=4@9000000",
			"in a=5@9000001", "finish -> a[9000000,9000010]=45@9000001",
		}},
		{"final sessions", reduced(streams.Sessions(10 * ms).Final()), []string{
			"in a=1@59990", "in a=2@60000", "in b=3@60010", "in b=4@60011 -> a[59990,60000]=12@60000", "finish -> b[60010,60011]=34@60011",
		}},
		{"final sliding", reduced(streams.Sliding(10 * ms).Final()), []string{
			"in a=1@20", "in a=2@25 -> a[10,20]=1@20", "finish -> a[15,25]=12@25 a[21,31]=2@25",
		}},
		{"watermarks and an idle partition", reduced(streams.Tumbling(10*ms).Final(), streams.Watermarks(5*ms, time.Second)), []string{
			"in a=1@14", "in a=2@9", "in a=3@15 -> a[0,10]=2@9", "in a=4@9", "999ms", "1ms -> a[10,20]=13@15", "1s", "finish",
		}},
		{"sessions with watermarks", reduced(streams.Sessions(10*ms).Final(), streams.Watermarks(0, time.Second)), []string{
			"in a=1@10", "in b=2@20", "in a=3@10", "1s -> a[10,10]=13@10 b[20,20]=2@20",
		}},
		{"processing time", reduced(streams.Tumbling(10 * ms).ProcessingTime().Final()), []string{
			"in a=1@500", "9ms", "in a=2@3", "1ms -> a[0,10]=12@9", "in a=3@1", "finish -> a[10,20]=3@10",
		}},
		{"late records", func(b *streams.Builder) {
			w := streams.Window(from(b, "in").GroupByKey(), streams.Hopping(10*ms, 5*ms))
			w.Count()
			w.Late().To("out")
		}, []string{"in a=1@10", "in a=2@5", "in a=3@4 -> a=3@4"}},
		{"cogrouped sessions", func(b *streams.Builder) {
			upper := func(_, value, aggregate string) string { return aggregate + strings.ToUpper(value) }
			c := streams.Cogroup(from(b, "l").GroupByKey(), appendValue).With(streams.Cogroup(from(b, "r").GroupByKey(), upper))
			merge := streams.MergeSessions(func(_, result, session string) string { return result + session })
			writeWindows(streams.CogroupWindows(c, streams.Sessions(10*ms).Final(), merge))
		}, []string{"l a=x@1", "r a=y@5", "finish -> a[1,5]=xY@5"}},
		{"until", func(b *streams.Builder) {
			streams.WindowUntil(from(b, "in").GroupByKey(), appendValue, func(_, s string) bool { return strings.HasSuffix(s, ".") }).To("out")
		}, []string{"in a=1@1", "in b=2@2", "in a=.@3 -> a=1.@3", "in a=.@4 -> a=.@4", "finish"}},
		{"sliding count", func(b *streams.Builder) {
			streams.CountWindows(from(b, "in").GroupByKey(), 3, 2, appendValue).To("out")
		}, []string{
			"in a=1@1", "in a=2@2 -> a=12@2", "in a=null@3", "in b=9@3", "in a=3@3", "in a=4@4 -> a=234@4",
		}},
	})
}

func TestCountWindowsHoldTheLastRecords(t *testing.T) {
	for size := 1; size <= 5; size++ {
		for slide := 1; slide <= 5; slide++ {
			b := streams.NewBuilder()
			streams.CountWindows(from(b, "in").GroupByKey(), size, slide, appendValue).To("out")
			d := streamstest.New(t, b, streamstest.Options{})
			in, out := streamstest.NewTopic[string, string](d, "in"), streamstest.NewTopic[string, string](d, "out")
			const letters = "abcdefghijklmnop"
			for n := 1; n <= len(letters); n++ {
				want := ""
				if in.Pipe("k", letters[n-1:n]); n%slide == 0 {
					want = "k=" + letters[max(n-size, 0):n] + "@0"
				}
				expect(t, out, want)
			}
		}
	}
}

// With watermarks that cover the disorder, nothing is late, so the final sessions follow from the input alone.
func TestFinalSessionsMatchAModel(t *testing.T) {
	const gap = 20_000
	rng := rand.New(rand.NewPCG(1, 2))
	b := streams.NewBuilder()
	w := streams.Sessions(gap * ms).Final()
	streams.Window(from(b, "in", streams.Watermarks(time.Minute, 0)).GroupByKey(), w).Count().ToStream().To("out")
	d := streamstest.New(t, b, streamstest.Options{Partitions: 3, CrashAfter: func(n int) bool { return n%200 == 0 }})
	in, times := streamstest.NewTopic[string, string](d, "in"), map[string][]int64{}
	for i := range int64(1000) {
		key, when := strings.Repeat("\x00", rng.IntN(8)), i*2000+rng.Int64N(60)*1000
		in.PipeAt(key, "", at(when))
		times[key] = append(times[key], when)
	}
	d.Finish()
	var got, want []string
	for key, list := range times {
		slices.Sort(list)
		for first, i := 0, 0; i < len(list); i++ {
			if i+1 == len(list) || list[i+1]-list[i] > gap {
				want, first = append(want, fmt.Sprint(len(key), list[first], list[i], i+1-first)), i+1
			}
		}
	}
	out := streamstest.NewTopic[streams.Windowed[string], int64](d, "out")
	out.Keys = streams.WindowedSerde(serde.For[string](), w)
	for _, r := range out.Read() {
		got = append(got, fmt.Sprint(len(r.Key.Key), r.Key.Start.UnixMilli(), r.Key.End.UnixMilli(), r.Value))
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("\n got %q\nwant %q", got, want)
	}
}

func TestWindowsAreDeletedAfterTheirRetention(t *testing.T) {
	for _, w := range []streams.Windows{streams.Tumbling(time.Second), streams.Sliding(time.Second), streams.Sessions(time.Second).Final()} {
		b := streams.NewBuilder()
		reduced(w.Retention(10 * time.Minute))(b)
		d := streamstest.New(t, b, streamstest.Options{})
		for minute := range int64(60) {
			streamstest.NewTopic[string, string](d, "in").PipeAt("a", "x", at(minute*60_000+1000))
		}
		if n := len(d.Store("s")); n < 10 || n > 16 {
			t.Errorf("%v: %d windows are left, want the ones from the last 10 to 16 minutes", w, n)
		}
	}
}

func TestMistakesInWindowsAndJoinsAreNamed(t *testing.T) {
	for want, build := range map[string]func(*streams.Builder){
		"at least a millisecond":     reduced(streams.Tumbling(time.Microsecond)),
		"at most their size":         reduced(streams.Hopping(ms, 2*ms)),
		"must not be negative":       reduced(streams.Sessions(ms).Grace(-ms)),
		"retention of at least 20ms": reduced(streams.Sliding(10 * ms).Retention(ms)),
		"needs the option MergeSessions": func(b *streams.Builder) {
			streams.AggregateWindows(streams.Window(from(b, "in").GroupByKey(), streams.Sessions(ms)), appendValue)
		},
		"Late must be called after": func(b *streams.Builder) { streams.Window(from(b, "in").GroupByKey(), streams.Tumbling(ms)).Late() },
		"must be at least 1":        func(b *streams.Builder) { streams.CountWindows(from(b, "in").GroupByKey(), 3, 0, appendValue) },
		"JoinGrace needs":           func(b *streams.Builder) { streams.JoinTable(from(b, "l"), table(b, "r"), inner, streams.JoinGrace(ms)) },
		"sum of Before and After": func(b *streams.Builder) {
			streams.JoinStreams(from(b, "l"), from(b, "r"), streams.JoinWindow{After: -ms}, inner)
		},
		"two builders": func(b *streams.Builder) { streams.JoinTables(table(b, "l"), table(streams.NewBuilder(), "r"), inner) },
	} {
		b := streams.NewBuilder()
		build(b)
		if _, err := (*task.Graph)(b).Build("test"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestTheReferenceQuotesTheExamples(t *testing.T) {
	guide.Quotes(t, "../docs/reference/streams-operators.md", "example_operators_test.go")
}
