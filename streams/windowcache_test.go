package streams_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
	"github.com/klamm/klamm/streams/streamstest"
)

var cacheableWindows = map[string]streams.Windows{
	"hopping":  streams.Hopping(30*ms, 10*ms).Grace(15 * ms),
	"final":    streams.Hopping(30*ms, 10*ms).Grace(15 * ms).Final(),
	"sessions": streams.Sessions(8 * ms).Grace(15 * ms),
}

// sumWindows writes the sums of windows that are not multiples of 5, so that the filter needs their old values.
func sumWindows(w streams.Windows, sessions bool, opts ...streams.Option) *streams.Builder {
	b := streams.NewBuilder()
	if sessions {
		opts = append(opts, streams.MergeSessions(func(_ string, a, b int64) int64 { return a + b }))
	}
	sums := streams.AggregateWindows(streams.Window(from(b, "in").GroupByKey(), w), func(_, v string, sum int64) int64 {
		n, _ := strconv.ParseInt(v, 10, 64)
		return sum + n
	}, opts...).Filter(func(_ streams.Windowed[string], sum int64) bool { return sum%5 != 0 })
	streams.Map(sums.ToStream(), func(k streams.Windowed[string], sum int64) (string, string) {
		return fmt.Sprint(k.Key, "/", k.Start.UnixMilli(), "/", k.End.UnixMilli()), fmt.Sprint(sum)
	}).To("out")
	return b
}

// disorderedRecords has some that are late.
func disorderedRecords(rng *rand.Rand, n int) (records []*kgo.Record) {
	for i := range n {
		time := int64(2*i + 60 - rng.IntN(1+rng.IntN(60)))
		records = append(records, &kgo.Record{
			Topic: "in", Key: []byte{byte('a' + rng.IntN(4))}, Value: fmt.Append(nil, 1+rng.IntN(9)), Timestamp: at(time), Offset: int64(i),
		})
	}
	return records
}

func TestCachedWindowsEmitTheSameIfEachRecordIsCommitted(t *testing.T) {
	for name, w := range cacheableWindows {
		run := func(opts ...streams.Option) string {
			d := streamstest.New(t, sumWindows(w, name == "sessions", opts...), streamstest.Options{CrashAfter: func(n int) bool { return n%37 == 0 }})
			for i, r := range disorderedRecords(rand.New(rand.NewPCG(1, 1)), 200) {
				streamstest.NewTopic[string, string](d, "in").PipeRecord(streams.Record[string, string]{
					Key: string(r.Key), Value: string(r.Value), Time: r.Timestamp,
				})
				if i%90 == 89 {
					d.Finish()
				}
			}
			return show(streamstest.NewTopic[string, string](d, "out").Read())
		}
		if got, want := run(streams.Cached(8)), run(); got != want || want == "" {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}

func TestCachedWindowsMergeUpdatesAndEndWithTheSameTable(t *testing.T) {
	for name, w := range cacheableWindows {
		for seed := range uint64(6) {
			run := func(opts ...streams.Option) (updates []string, table map[string]string) {
				table = map[string]string{}
				output := func(r *kgo.Record) {
					updates = append(updates, fmt.Sprintf("%s=%s@%d", r.Key, r.Value, r.Timestamp.UnixMilli()))
					if table[string(r.Key)] = updates[len(updates)-1]; r.Value == nil {
						delete(table, string(r.Key))
					}
				}
				r, err := local.New(t.Context(), sumWindows(w, name == "sessions", opts...), local.Options{InMemory: true, HoldBack: true, Output: output})
				if err != nil {
					t.Fatal(err)
				}
				defer r.Close()
				rng := rand.New(rand.NewPCG(seed, 1))
				for i, record := range disorderedRecords(rng, 1000) {
					if err = r.Process(record); err == nil && (rng.IntN(40) == 0 || i == 999) {
						err = r.Tick()
					}
					if err != nil {
						t.Fatal(err)
					}
				}
				return updates, table
			}
			all, want := run()
			merged, got := run(streams.Cached(8 + int(seed%2)*400_000)) // large aggregates are evicted often
			if !maps.Equal(got, want) || len(want) == 0 || name == "final" && !slices.Equal(merged, all) {
				t.Errorf("%s, seed %d:\n got %v\nwant %v", name, seed, got, want)
			}
			if name != "final" && len(merged) >= len(all) {
				t.Errorf("%s, seed %d: %d updates with the cache, and %d without", name, seed, len(merged), len(all))
			}
		}
	}
}
