package streams_test

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func collect[T any](t *testing.T, pairs iter.Seq2[T, error]) (all []T) {
	t.Helper()
	for p, err := range pairs {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}

func newView[K, V any](t *testing.T, app streams.Queryable, store string) *streams.View[K, V] {
	t.Helper()
	view, err := streams.NewView[K, V](app, store)
	if err != nil {
		t.Fatal(err)
	}
	return view
}

func TestViewsReadEveryKindOfStoreAcrossPages(t *testing.T) {
	t.Parallel()
	const n = 600
	b := streams.NewBuilder()
	in := streams.From[int64, string](b, "in")
	in.ToTable(streams.As("plain"))
	in.ToTable(streams.As("versioned"), streams.Versioned(day))
	streams.Window(in.GroupByKey(), streams.Tumbling(10*ms).Grace(day)).Count(streams.As("windows"))
	streams.FromGlobalTable[int64, string](b, "in", streams.As("global"))

	d := streamstest.New(t, b, streamstest.Options{Partitions: 2})
	for key := int64(-n / 2); key < n/2; key++ {
		streamstest.NewTopic[int64, string](d, "in").PipeAt(key, "old", at(1))
		streamstest.NewTopic[int64, string](d, "in").PipeAt(key, fmt.Sprint(key), at(11))
	}

	for _, store := range []string{"plain", "versioned", "global"} {
		view := newView[int64, string](t, d, store)
		if value, found, err := view.Get(t.Context(), -7); value != "-7" || !found || err != nil {
			t.Errorf("%s: got %q, %t, %v", store, value, found, err)
		}
		if _, found, err := view.Get(t.Context(), n); found || err != nil {
			t.Errorf("%s: got %t, %v for a missing key", store, found, err)
		}
		if got := fmt.Sprint(collect(t, view.Range(t.Context(), -1, 1))); got != "[{-1 -1} {0 0} {1 1}]" {
			t.Errorf("%s: got the range %s", store, got)
		}

		all := collect(t, view.All(t.Context()))
		isOutdated := func(p streams.Pair[int64, string]) bool { return p.Value != fmt.Sprint(p.Key) }
		if len(all) != n || slices.ContainsFunc(all, isOutdated) {
			t.Errorf("%s: got %d entries: %v", store, len(all), all)
		}
	}

	windows, err := streams.NewWindowView[int64, int64](d, "windows")
	if err != nil {
		t.Fatal(err)
	}
	got, err := windows.Fetch(t.Context(), 5, at(10), time.Time{})
	if err != nil || len(got) != 1 || got[0].Key.Key != 5 || !got[0].Key.End.Equal(at(20)) || got[0].Value != 1 {
		t.Errorf("got %v, %v", got, err)
	}
	if all := collect(t, windows.All(t.Context(), time.Time{}, time.Time{})); len(all) != 2*n {
		t.Errorf("got %d windows", len(all))
	}

	_, err = streams.NewView[string, string](d, "plain")
	expectError(t, err, "has keys of type int64 and values of type string, and the view asks for keys of type string")
	_, err = streams.NewView[int64, int64](d, "windows")
	expectError(t, err, "read it with NewWindowView")
	_, err = streams.NewWindowView[int64, string](d, "plain")
	expectError(t, err, "read it with NewView")
	_, err = streams.NewView[int64, string](d, "typo")
	expectError(t, err, "choose from [global, plain, versioned, windows]")
}

func TestAViewDoesNotTakeItsPartitionsForAll(t *testing.T) {
	c := startCluster(t)
	c.write(20)
	first := c.start(wordCount(), c.config())
	view := newView[string, int64](t, first, "counts")
	if err := view.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	counts := func(views ...*streams.View[string, int64]) map[string]int64 {
		all := map[string]int64{}
		for _, view := range views {
			for p, err := range view.All(t.Context()) {
				if err == nil {
					all[p.Key] += p.Value
				}
			}
		}
		return all
	}
	await(t, "the view has all counts", func() bool { return maps.Equal(counts(view), c.want) })

	second := newView[string, int64](t, c.start(wordCount(), c.config()), "counts").Local()
	await(t, "both have a part", func() bool {
		return len(counts(second)) > 0 && maps.Equal(counts(view.Local(), second), c.want)
	})
	for word := range counts(second) {
		if _, _, err := view.Get(t.Context(), word); !errors.Is(err, streams.ErrUnavailable) {
			t.Errorf("got %v for a key of the other instance", err)
		}
	}

	first.stop()
	if _, _, err := view.Get(t.Context(), "all"); !errors.Is(err, streams.ErrUnavailable) {
		t.Errorf("got %v after the stop", err)
	}
}
