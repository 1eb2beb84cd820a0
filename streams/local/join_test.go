package local_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
)

// With so little memory, the narrow window has late records that move runs, and the wide one spans too many runs from
// the start.
func TestAJoinThatOutgrowsItsBudgetMatchesAModel(t *testing.T) {
	const grace = 100 * time.Second
	type event struct {
		topic, name string
		time        time.Time
	}

	for _, reach := range []time.Duration{2 * time.Second, time.Minute} {
		b := streams.NewBuilder()
		window := streams.JoinWindow{Before: reach, After: reach, Grace: grace}
		names := func(_, l, r string) string { return strings.TrimSpace(l) + strings.TrimSpace(r) }
		streams.JoinStreams(streams.From[string, string](b, "l"), streams.From[string, string](b, "r"), window, names).To("out")

		var got []string
		r, err := local.New(t.Context(), b, local.Options{
			MemoryBytes: 64 << 10,
			InMemory:    true,
			Output:      func(r *kgo.Record) { got = append(got, string(r.Value)) },
		})
		if err != nil {
			t.Fatal(err)
		}

		rng := rand.New(rand.NewPCG(1, 1))
		earlier := map[string][]event{} // by key, in the order of their time
		for i := range 8000 {
			key := fmt.Sprint(rng.IntN(100))
			e := event{topic: []string{"l", "r"}[rng.IntN(2)], time: time.UnixMilli(1e6 + int64(i/4*150))}
			e.name = fmt.Sprint(e.topic, i)
			if rng.IntN(300) == 0 {
				e.time = e.time.Add(-time.Duration(rng.IntN(90)) * time.Second)
			}

			var want []string
			for _, other := range earlier[key] {
				if other.topic != e.topic && other.time.Sub(e.time).Abs() <= reach {
					want = append(want, min(e.name, other.name)+max(e.name, other.name))
				}
			}
			earlier[key] = append(earlier[key], e)
			slices.SortStableFunc(earlier[key], func(a, b event) int { return a.time.Compare(b.time) })

			got = nil
			value := fmt.Appendf(nil, "%-200s", e.name)
			err := r.Process(&kgo.Record{Topic: e.topic, Offset: int64(i), Key: []byte(key), Value: value, Timestamp: e.time})
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("within %v, record %d: got %q, want %q: %v", reach, i, got, want, err)
			}
		}
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	}
}
