package streams_test

import (
	"encoding/json"
	"math/big"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/task"
	"github.com/klamm/klamm/streams/streamstest"
)

type (
	userID string
	hidden struct{ n int }
	partly struct {
		Sum   int
		Inner []hidden
	}
	whole struct {
		embedded
		At    time.Time
		Big   *big.Int
		Next  *whole
		Set   map[string]struct{}
		cache int `json:"-"`
		mu    sync.Mutex
	}
	embedded struct{ N int }
)

var _ = []any{hidden{}.n, whole{}.cache, &new(whole).mu} // only reflection reads them

func storeOf[K, V any](opts ...streams.Option) func(*streams.Builder) {
	return func(b *streams.Builder) { streams.NewStore[K, V](b, "s", opts...) }
}

func TestTypesThatJSONDoesNotSuitAreNamedAtTheStart(t *testing.T) {
	toHidden := func(b *streams.Builder) streams.Stream[string, hidden] {
		return streams.MapValues(from(b, "other"), func(string) hidden { return hidden{} })
	}
	for i, c := range []struct {
		build            func(*streams.Builder)
		refusal, warning string
	}{
		{build: storeOf[string, hidden](), refusal: "field streams_test.hidden.n"},
		{build: storeOf[hidden, string](), refusal: "loses the unexported"},
		{build: storeOf[string, map[string][]*hidden](), refusal: "loses the unexported"},
		{build: storeOf[string, struct{ hidden }](), refusal: "loses the unexported"},
		{build: storeOf[string, big.Int](), refusal: "big.Int.abs"},
		{build: storeOf[string, hidden](streams.Values(serde.JSON[hidden]())), refusal: "loses the unexported"},
		{build: func(b *streams.Builder) { toHidden(b).ToTable(streams.Versioned(day)) }, refusal: "loses the unexported"},
		{build: storeOf[string, partly](), refusal: "loses the unexported field streams_test.hidden.n"},
		{build: func(b *streams.Builder) { toHidden(b).Repartition() }, refusal: "topic stream-1-repartition cannot carry"},
		{build: func(b *streams.Builder) { toHidden(b).To("out") }, refusal: "topic out cannot have streams_test.hidden"},
		{build: storeOf[time.Time, string](), refusal: "serde.Time()"},
		{build: storeOf[uint64, string](), warning: "serde.Ordered[uint64]()"},
		{build: storeOf[userID, string](), warning: "serde.Plain[streams_test.userID]()"},
		{build: func(b *streams.Builder) { streams.FromTable[userID, string](b, "t") },
			warning: "serde.Plain[streams_test.userID]()"},
		{build: func(b *streams.Builder) { streams.FromGlobalTable[userID, string](b, "t") }, warning: "a plain string"},
		{build: storeOf[string, *whole]()},
		{build: storeOf[int64, struct{}]()},
		{build: storeOf[string, any]()},
		{build: storeOf[time.Time, string](streams.Keys(serde.JSON[time.Time]()))},
		{build: storeOf[string, hidden](streams.Values(serde.New[hidden](nil, nil)))},
	} {
		b := streams.NewBuilder()
		from(b, "in")
		c.build(b)

		topology, err := (*task.Graph)(b).Build("app")
		if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("case %d: got the error %v, want %q", i, err, c.refusal)
		}
		if got := strings.Join(topology.Warnings, "\n"); (got != "") != (c.warning != "") || !strings.Contains(got, c.warning) {
			t.Errorf("case %d: got the warnings %q, want %q", i, got, c.warning)
		}
	}
}

func TestPlainKeysOfANamedTypeMatchThoseOfOtherPrograms(t *testing.T) {
	b := streams.NewBuilder()
	streams.UseSerde(b, serde.Plain[userID]())
	users := streams.FromGlobalTable[userID, string](b, "users")
	streams.JoinGlobal(from(b, "in"), users, func(_, value string) userID { return userID(value) }, inner).To("out")

	d := streamstest.New(t, b, streamstest.Options{})
	play(d, "users ann=A@1")
	play(d, "in k=ann@2")
	expect(t, streamstest.NewTopic[string, string](d, "out"), "k=annA@2")
	if warnings := d.Warnings(); len(warnings) > 0 {
		t.Error(warnings)
	}
}

// expectRanges checks all ranges between some keys, which must ascend.
func expectRanges[K any](t *testing.T, keys []K, opts ...streams.Option) {
	t.Helper()
	b := streams.NewBuilder()
	store := streams.NewStore[K, int](b, "s", opts...)
	streams.Process(from(b, "in"), func(c *streams.Context[string, string]) streams.Processor[string, string] {
		return func(streams.Record[string, string]) error {
			var all []int
			for i, key := range keys {
				store.In(c).Put(key, i)
				all = append(all, i)
			}

			for first := range keys {
				for last := first; last < len(keys); last++ {
					var got []int
					for _, i := range store.In(c).Range(keys[first], keys[last]) {
						got = append(got, i)
					}
					if !slices.Equal(got, all[first:last+1]) {
						t.Errorf("from %v to %v: got the keys %v", keys[first], keys[last], got)
					}
				}
			}
			c.Forward(streams.Record[string, string]{})
			return nil
		}
	}, streams.Stores(store)).To("out")

	d := streamstest.New(t, b, streamstest.Options{})
	play(d, "in k=v@1")
	expect(t, streamstest.NewTopic[string, string](d, "out"), "=@1")
}

func TestRangeFindsAllTimesAndNumbers(t *testing.T) {
	noon := parseTime(t, "2026-01-01T12:00Z")
	east, west := time.FixedZone("", 14*3600), time.FixedZone("", -13*3600)
	times := []time.Time{{}, noon, noon.Add(ms), noon.Add(time.Second).In(east), noon.Add(time.Minute).In(west),
		noon.Add(9 * day)}

	expectRanges(t, times, streams.Keys(serde.JSON[time.Time]()))
	expectRanges(t, []userID{"a", "a b", "a!", "a<", "a=", "b"})
	expectRanges(t, times, streams.Keys(serde.Time()))
	expectRanges(t, []int64{-10, -9, 0, 9, 10})
	expectRanges(t, []float64{-10, -0.5, 0, 0.5, 10})
	expectRanges(t, []uint32{0, 9, 10, 100})
	expectRanges(t, []time.Duration{-10, -9, 0, 9, 10}, streams.Keys(serde.Ordered[time.Duration]()))
}

// expectTextRanges checks how many keys HTTP queries find from and up to each of some keys, which must ascend.
func expectTextRanges[K any](t *testing.T, keys ...K) {
	t.Helper()
	b := streams.NewBuilder()
	streams.UseSerde(b, serde.JSON[time.Time]())
	streams.FromTable[K, string](b, "in")
	d := streamstest.New(t, b, streamstest.Options{})
	for _, key := range keys {
		streamstest.NewTopic[K, string](d, "in").Pipe(key, "v")
	}

	state := (*task.State)(d.State())
	for i, key := range keys {
		encoded, err := json.Marshal(key)
		if err != nil {
			t.Fatal(err)
		}

		text := new(string(encoded))
		queries := []task.Query{{From: text}, {To: text}, {From: text, To: text}, {Key: text}}
		for j, want := range []int{len(keys) - i, i + 1, 1, 1} {
			answer, err := state.Query(t.Context(), state.Topology().Stores()[0], queries[j], 100)
			if err != nil || len(answer.Rows[0]) != want {
				t.Errorf("query %d for %v: got %d rows and %v, want %d", j, key, len(answer.Rows[0]), err, want)
			}
		}
	}
}

func TestRangesOfQueriesFindAllTimesAndNumbers(t *testing.T) {
	noon := parseTime(t, "2026-01-01T12:00Z")
	expectTextRanges(t, noon, noon.Add(ms), noon.Add(time.Second).In(time.FixedZone("", -13*3600)), noon.Add(9*day))
	expectTextRanges[int64](t, -10, -9, 0, 9, 10)
	expectTextRanges[uint32](t, 0, 9, 10, 100)
}
