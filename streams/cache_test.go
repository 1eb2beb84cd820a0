package streams_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
	"github.com/klamm/klamm/streams/streamstest"
)

// aggregation adds an aggregation of the topic "in" with some options, and writes its updates to "out".
type aggregation func(b *streams.Builder, opts ...streams.Option)

func numbersIn(b *streams.Builder) streams.Stream[string, int64] {
	return streams.MapValues(from(b, "in"), func(v string) int64 {
		n, _ := strconv.ParseInt(v, 10, 64)
		return n
	})
}

// writeSome writes the results that are not multiples of 5, so that the filter needs their old values.
func writeSome[K any](results streams.Table[K, int64]) {
	some := results.Filter(func(_ K, n int64) bool { return n%5 != 0 }).ToStream()
	streams.Map(some, func(k K, n int64) (string, string) { return fmt.Sprint(k), fmt.Sprint(n) }).To("out")
}

func plus(a, b int64) int64                 { return a + b }
func minus(a, b int64) int64                { return a - b }
func keyedPlus(_ string, n, a int64) int64  { return a + n }
func keyedMinus(_ string, n, a int64) int64 { return a - n }

// sumInPlace changes its result, which began as the value of a record.
func sumInPlace(sum, n []int64) []int64 {
	if len(n) > 0 {
		sum[0] += n[0]
	}
	return sum
}

func listsIn(b *streams.Builder) streams.Grouped[string, []int64] {
	return streams.MapValues(numbersIn(b), func(n int64) []int64 { return []int64{n} }).GroupByKey()
}

func cogroupIn(b *streams.Builder) streams.Cogrouped[string, int64] {
	sides := numbersIn(b).Branch(func(_ string, n int64) bool { return n > 2 })
	return streams.Cogroup(sides[0].GroupByKey(), keyedPlus).With(streams.Cogroup(sides[1].GroupByKey(), keyedMinus))
}

func byRemainder(b *streams.Builder) streams.GroupedTable[string, int64] {
	groupOf := func(_ string, n int64) (string, int64) { return fmt.Sprint(n % 3), 5*n + 1 }
	return streams.GroupTableBy(numbersIn(b).ToTable(), groupOf)
}

func allAggregations() map[string]aggregation {
	all := map[string]aggregation{
		"count":  func(b *streams.Builder, o ...streams.Option) { writeSome(numbersIn(b).GroupByKey().Count(o...)) },
		"reduce": func(b *streams.Builder, o ...streams.Option) { writeSome(numbersIn(b).GroupByKey().Reduce(plus, o...)) },
		"aggregate": func(b *streams.Builder, o ...streams.Option) {
			o = append(o, streams.Initial(func() int64 { return 7 }))
			writeSome(streams.Aggregate(numbersIn(b).GroupByKey(), keyedPlus, o...))
		},
		"two reductions in place": func(b *streams.Builder, o ...streams.Option) {
			lists := listsIn(b)
			first := func(_ string, sum []int64) int64 { return sum[0] }
			writeSome(streams.MapTable(lists.Reduce(sumInPlace, o...), first))
			lists.Reduce(sumInPlace, o...)
		},
		"cogroup":      func(b *streams.Builder, o ...streams.Option) { writeSome(cogroupIn(b).Aggregate(o...)) },
		"table count":  func(b *streams.Builder, o ...streams.Option) { writeSome(byRemainder(b).Count(o...)) },
		"table reduce": func(b *streams.Builder, o ...streams.Option) { writeSome(byRemainder(b).Reduce(plus, minus, o...)) },
		"table aggregate": func(b *streams.Builder, o ...streams.Option) {
			writeSome(streams.AggregateTable(byRemainder(b), keyedPlus, keyedMinus, o...))
		},
	}

	for name, w := range map[string]streams.Windows{
		"hopping":  streams.Hopping(30*ms, 10*ms).Grace(15 * ms),
		"final":    streams.Hopping(30*ms, 10*ms).Grace(15 * ms).Final(),
		"sessions": streams.Sessions(8 * ms).Grace(15 * ms),
		"sliding":  streams.Sliding(30 * ms).Grace(15 * ms),
	} {
		var merge []streams.Option
		if name == "sessions" {
			merge = append(merge, streams.MergeSessions(keyedPlus))
		}

		windows := func(b *streams.Builder) streams.GroupedWindows[string, int64] {
			return streams.Window(numbersIn(b).GroupByKey(), w)
		}
		all[name+" count"] = func(b *streams.Builder, o ...streams.Option) { writeSome(windows(b).Count(o...)) }
		all[name+" reduce"] = func(b *streams.Builder, o ...streams.Option) { writeSome(windows(b).Reduce(plus, o...)) }
		all[name+" aggregate"] = func(b *streams.Builder, o ...streams.Option) {
			writeSome(streams.AggregateWindows(windows(b), keyedPlus, slices.Concat(o, merge)...))
		}
		all[name+" cogroup"] = func(b *streams.Builder, o ...streams.Option) {
			writeSome(streams.CogroupWindows(cogroupIn(b), w, slices.Concat(o, merge)...))
		}
		all[name+" reduce in place"] = func(b *streams.Builder, o ...streams.Option) {
			first := func(_ streams.Windowed[string], sum []int64) int64 { return sum[0] }
			writeSome(streams.MapTable(streams.Window(listsIn(b), w).Reduce(sumInPlace, o...), first))
		}
	}
	return all
}

func (a aggregation) build(opts ...streams.Option) *streams.Builder {
	b := streams.NewBuilder()
	a(b, opts...)
	return b
}

// disorderedRecords has some that are late, and some null values.
func disorderedRecords(rng *rand.Rand, n int) (records []*kgo.Record) {
	for i := range n {
		r := &kgo.Record{Topic: "in", Key: []byte{byte('a' + rng.IntN(4))}, Offset: int64(i)}
		r.Timestamp = at(int64(2*i + 60 - rng.IntN(1+rng.IntN(60))))
		if rng.IntN(10) > 0 {
			r.Value = fmt.Append(nil, 1+rng.IntN(9))
		}
		records = append(records, r)
	}
	return records
}

// orderedRecords are 2 ms apart, and have their number in a header.
func orderedRecords(n int) []*kgo.Record {
	records := disorderedRecords(rand.New(rand.NewPCG(1, 1)), n)
	for i, r := range records {
		r.Timestamp = at(int64(2 * i))
		r.Headers = []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, i)}}
	}
	return records
}

// runWithRareCommits returns the output of a topology that commits after about 40 records.
func runWithRareCommits(t *testing.T, b *streams.Builder, input []*kgo.Record) (output []*kgo.Record) {
	t.Helper()
	keep := func(r *kgo.Record) { output = append(output, r) }
	runner, err := local.New(t.Context(), b, local.Options{InMemory: true, HoldBack: true, Output: keep})
	if err != nil {
		t.Fatal(err)
	}
	defer runner.Close()

	rng := rand.New(rand.NewPCG(2, 2))
	for i, r := range input {
		err = runner.Process(r)
		if err == nil && (rng.IntN(40) == 0 || i == len(input)-1) {
			err = runner.Tick()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return output
}

// updatesOf returns records as text, and the last one of each key that exists.
func updatesOf(records []*kgo.Record) (updates []string, table map[string]string) {
	table = map[string]string{}
	for _, r := range records {
		update := fmt.Sprintf("%s=%s@%d", r.Key, r.Value, r.Timestamp.UnixMilli())
		updates = append(updates, update)

		table[string(r.Key)] = update
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	return updates, table
}

func TestCachedAggregatesEmitTheSameIfEachRecordIsCommitted(t *testing.T) {
	for name, a := range allAggregations() {
		run := func(opts ...streams.Option) (updates []string) {
			d := streamstest.New(t, a.build(opts...), streamstest.Options{CrashAfter: func(n int) bool { return n%37 == 0 }})
			in, out := streamstest.NewTopic[string, string](d, "in"), streamstest.NewTopic[string, string](d, "out")
			for i, r := range disorderedRecords(rand.New(rand.NewPCG(1, 1)), 200) {
				in.PipeRecord(streams.Record[string, string]{
					Key: string(r.Key), Value: string(r.Value), NullValue: r.Value == nil, Time: r.Timestamp,
				})
				if i%90 == 89 {
					d.Finish()
				}

				// A cache emits the windows of a record in the order of their times.
				var caused []string
				for update := range slices.Chunk(out.Read(), 1) {
					caused = append(caused, show(update))
				}
				slices.Sort(caused)
				updates = append(updates, strings.Join(caused, " "))
			}
			return updates
		}

		got, want := run(streams.Cached(8)), run()
		if !slices.Equal(got, want) || slices.Max(want) == "" {
			t.Errorf("%s:\n got %q\nwant %q", name, got, want)
		}
	}
}

func TestCachedAggregatesMergeUpdatesAndEndWithTheSameTable(t *testing.T) {
	for name, a := range allAggregations() {
		for seed := range uint64(2) {
			input := disorderedRecords(rand.New(rand.NewPCG(seed, 1)), 600)
			all, want := updatesOf(runWithRareCommits(t, a.build(), input))

			aggregateBytes := 8 + int(seed%2)*400_000 // large aggregates are evicted often
			merged, got := updatesOf(runWithRareCommits(t, a.build(streams.Cached(aggregateBytes)), input))

			isFinal := strings.HasPrefix(name, "final")
			if !maps.Equal(got, want) || len(want) == 0 || isFinal && !slices.Equal(merged, all) {
				t.Errorf("%s, seed %d:\n got %v\nwant %v", name, seed, got, want)
			}
			if !isFinal && len(merged) >= len(all) {
				t.Errorf("%s, seed %d: %d updates with the cache, and %d without", name, seed, len(merged), len(all))
			}
		}
	}
}

func TestAFullCacheEmitsItsUpdates(t *testing.T) {
	count := allAggregations()["count"]
	want, _ := updatesOf(runWithRareCommits(t, count.build(), orderedRecords(200)))
	got, _ := updatesOf(runWithRareCommits(t, count.build(streams.Cached(1<<30)), orderedRecords(200)))
	if !slices.Equal(got, want) {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}

func TestMergedUpdatesKeepTheOrderOfTime(t *testing.T) {
	for name, a := range allAggregations() {
		// These have older updates without a cache too.
		if strings.HasPrefix(name, "final") || strings.HasPrefix(name, "sessions") {
			continue
		}

		output := runWithRareCommits(t, a.build(streams.Cached(8)), orderedRecords(600))
		if !slices.IsSortedFunc(output, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) }) {
			updates, _ := updatesOf(output)
			t.Errorf("%s: %v", name, updates)
		}
	}
}

func TestAMergedUpdateHasTheHeadersOfItsLastRecord(t *testing.T) {
	for _, name := range []string{"count", "sliding count"} {
		for _, r := range runWithRareCommits(t, allAggregations()[name].build(streams.Cached(8)), orderedRecords(200)) {
			if want := fmt.Sprint(r.Timestamp.UnixMilli() / 2); len(r.Headers) != 1 || string(r.Headers[0].Value) != want {
				t.Fatalf("%s: the update of record %s has the headers %q", name, want, r.Headers)
			}
		}
	}
}

// consumersOfTime are operators that need each update of a table at its time. They write to "out".
var consumersOfTime = map[string]func(events streams.Stream[string, int64], counts streams.Table[string, int64]){
	"join": joinCounts,
	"as of": func(events streams.Stream[string, int64], counts streams.Table[string, int64]) {
		joinCounts(events.Repartition(), counts.ToStream().ToTable(streams.AsOf()))
	},
	"as of, behind a topic": func(events streams.Stream[string, int64], counts streams.Table[string, int64]) {
		joinCounts(events.Repartition(), counts.ToStream().Repartition().ToTable(streams.AsOf()))
	},
	"versioned": func(events streams.Stream[string, int64], counts streams.Table[string, int64]) {
		joinCounts(events.Repartition(), counts.ToStream().ToTable(streams.Versioned(time.Hour)))
	},
	"join of a copy": func(events streams.Stream[string, int64], counts streams.Table[string, int64]) {
		joinCounts(events, counts.Materialize())
	},
	"windows": func(_ streams.Stream[string, int64], counts streams.Table[string, int64]) {
		writeSome(streams.Window(counts.ToStream().GroupByKey(), streams.Tumbling(20*ms).Final()).Reduce(plus))
	},
	"windows behind a topic": func(_ streams.Stream[string, int64], counts streams.Table[string, int64]) {
		all := streams.GroupBy(counts.ToStream(), func(string, int64) string { return "all" })
		writeSome(streams.Window(all, streams.Tumbling(20*ms).Final()).Reduce(plus))
	},
}

func joinCounts(events streams.Stream[string, int64], counts streams.Table[string, int64]) {
	streams.JoinTable(events, counts, func(_ string, _, count int64) string { return fmt.Sprint(count) }).To("out")
}

func TestOperatorsThatGoByTimeGetEachUpdateOfACachedTable(t *testing.T) {
	tables := map[string]func(streams.Grouped[string, int64], ...streams.Option) streams.Table[string, int64]{
		"count": streams.Grouped[string, int64].Count,
		"windows": func(g streams.Grouped[string, int64], opts ...streams.Option) streams.Table[string, int64] {
			counts := streams.Window(g, streams.Tumbling(time.Hour)).Count(opts...).ToStream()
			return streams.SelectKey(counts, func(k streams.Windowed[string], _ int64) string { return k.Key }).ToTable()
		},
	}

	for tableName, table := range tables {
		for name, consume := range consumersOfTime {
			a := aggregation(func(b *streams.Builder, opts ...streams.Option) {
				events := numbersIn(b)
				consume(events, table(events.GroupByKey(), opts...))
			})

			want, _ := updatesOf(runWithRareCommits(t, a.build(), orderedRecords(200)))
			got, _ := updatesOf(runWithRareCommits(t, a.build(streams.Cached(8)), orderedRecords(200)))
			if !slices.Equal(got, want) || len(want) == 0 {
				t.Errorf("%s, %s:\n got %v\nwant %v", tableName, name, got, want)
			}
		}
	}
}

func TestABacklogMeetsEachVersionOfACachedTableInATopic(t *testing.T) {
	inBubble(t, func(b *bubble) {
		const events = 300

		b.cluster.CreateTopic(b, "prices", 1, 1)
		b.cluster.CreateTopic(b, "counts", 1, 1, "retention.ms=-1")
		b.writePrices(0, events)
		b.writeEvents("in", 0, 0, events, strconv.Itoa)

		builder := streams.NewBuilder()
		from(builder, "prices").GroupByKey().Count(streams.Cached(8)).ToStream().To("counts")
		counts := streams.FromTable[string, int64](builder, "counts", streams.AsOf())
		orders := streams.SelectKey(from(builder, "in"), func(_, _ string) string { return "all" })
		streams.JoinTable(orders, counts, func(_, order string, n int64) string { return fmt.Sprint(order, " ", n) }).To("out")
		b.start(builder)

		var want []string
		for s := range events {
			want = append(want, fmt.Sprint(s, " ", s+1))
		}
		b.expect(want...)
		b.expectNoWarnings()
	})
}

func TestATimerInEventTimeFollowsTheHeldUpdates(t *testing.T) {
	run := func(opts ...streams.Option) []string {
		b := streams.NewBuilder()
		counts := numbersIn(b).GroupByKey().Count(opts...).ToStream()
		streams.Process(counts, func(c *streams.Context[string, string]) streams.Processor[string, int64] {
			latest := map[string]int64{}
			c.Schedule(50*ms, streams.EventTime, func(now time.Time) error {
				c.Forward(streams.Record[string, string]{Key: "all", Value: fmt.Sprint(latest), Time: now})
				return nil
			})
			return func(r streams.Record[string, int64]) error {
				latest[r.Key] = r.Value
				return nil
			}
		}).To("out")

		updates, _ := updatesOf(runWithRareCommits(t, b, orderedRecords(200)))
		return updates
	}

	if got, want := run(streams.Cached(8)), run(); !slices.Equal(got, want) || len(want) == 0 {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}
