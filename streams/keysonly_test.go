package streams_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
)

func groupNumbers(b *streams.Builder, opts ...streams.Option) streams.Grouped[int64, int64] {
	return streams.GroupBy(numbersIn(b), func(_ string, n int64) int64 { return n % 3 }, opts...)
}

func TestKeysOnlyCountsTheSameWithoutEncodingValues(t *testing.T) {
	calls := 0
	counted := streams.Values(serde.New(
		func(dst []byte, n int64) ([]byte, error) { calls++; return append(dst, byte(n)), nil },
		func(data []byte) (int64, error) { calls++; return int64(data[0]), nil },
	))

	// The first count ignores null values, and the second does not.
	counts := aggregation(func(b *streams.Builder, opts ...streams.Option) {
		g := groupNumbers(b, opts...)
		writeSome(g.Count())
		writeSome(streams.Window(g, streams.Tumbling(50*ms)).Count())
	})

	got, _ := updatesOf(runWithRareCommits(t, counts.build(counted, streams.KeysOnly()), orderedRecords(200)))
	if calls != 0 {
		t.Errorf("the serde of the values was called %d times", calls)
	}

	want, _ := updatesOf(runWithRareCommits(t, counts.build(counted), orderedRecords(200)))
	if !slices.Equal(got, want) || calls == 0 {
		t.Errorf("\n got %v\nwant %v", got, want)
	}
}

func TestKeysOnlyIsRefusedForOperatorsThatNeedValues(t *testing.T) {
	add := func(_, n, sum int64) int64 { return sum + n }
	for operator, use := range map[string]func(streams.Grouped[int64, int64]){
		"Reduce":       func(g streams.Grouped[int64, int64]) { g.Reduce(plus) },
		"Aggregate":    func(g streams.Grouped[int64, int64]) { streams.Aggregate(g, add) },
		"Cogroup":      func(g streams.Grouped[int64, int64]) { streams.Cogroup(g, add).Aggregate() },
		"CountWindows": func(g streams.Grouped[int64, int64]) { streams.CountWindows(g, 2, 2, add) },
		"AggregateWindows": func(g streams.Grouped[int64, int64]) {
			streams.AggregateWindows(streams.Window(g, streams.Tumbling(ms)), add)
		},
		"Late": func(g streams.Grouped[int64, int64]) {
			windows := streams.Window(g, streams.Tumbling(ms))
			windows.Count()
			windows.Late().To("late")
		},
	} {
		b := streams.NewBuilder()
		use(groupNumbers(b, streams.KeysOnly()))

		_, err := local.New(context.Background(), b, local.Options{InMemory: true})
		if err == nil || !strings.Contains(err.Error(), operator+" needs the values") {
			t.Errorf("%s: got %v", operator, err)
		}
	}
}
