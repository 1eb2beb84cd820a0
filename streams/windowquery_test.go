package streams_test

import (
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
	"github.com/klamm/klamm/streams/streamstest"
)

// queryRestored restores the store s from its changelog, and returns the rows of a query.
func queryRestored(t *testing.T, b *streams.Builder, d *streamstest.Driver, q task.Query) string {
	db, err := state.Open(state.Options{MemoryBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var entries []state.Entry
	for _, r := range streamstest.NewTopic[[]byte, []byte](d, "test-s-changelog").Read() {
		entries = append(entries, state.Entry{Key: r.Key, Value: r.Value, Timestamp: r.Time.UnixMilli()})
	}
	topology, _ := (*task.Graph)(b).Build("test")
	store := topology.Stores()[0]
	if err := db.Restore(&store.Spec, 0, entries, state.Position{}); err != nil {
		t.Fatal(err)
	}
	var rows []string
	for row, err := range store.Query(t.Context(), "", db.Committed(&store.Spec, 0), q) {
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, fmt.Sprintf("%v=%v", row.Key, row.Value))
	}
	return strings.Join(rows, " ")
}

func TestQueriesSelectKeysAndWindows(t *testing.T) {
	queries := []task.Query{
		{Until: math.MaxInt64},
		{Key: new("a"), Until: math.MaxInt64},
		{From: new("ab"), To: new("b"), Until: math.MaxInt64},
		{Since: 20, Until: 29},
		{Key: new("a"), Since: 26, Until: 500_000},
	}
	for name, c := range map[string]struct {
		build func(*streams.Builder)
		want  string
	}{
		"tumbling": {reduced(streams.Tumbling(10 * ms).Retention(time.Hour)), "a=1 ab=2 a=3 c=4 a=5|a=1 a=3 a=5|ab=2|a=3|a=3 a=5"},
		"sessions": {reduced(streams.Sessions(10 * ms).Retention(time.Hour).Final()), "a=13 a=5 ab=2 c=4|a=13 a=5|ab=2|a=13|a=5"},
		"versions": {func(b *streams.Builder) { table(b, "in", streams.As("s"), streams.Versioned(time.Hour)) },
			"a=5 ab=2 c=4|a=5|ab=2|a=5 ab=2 c=4|a=5"},
	} {
		b := streams.NewBuilder()
		c.build(b)
		d := streamstest.New(t, b, streamstest.Options{})
		for _, record := range []string{"a=1@17", "ab=2@19", "a=3@25", "c=4@30", "a=5@500000"} {
			play(d, "in "+record)
		}
		var results []string
		for _, q := range queries {
			results = append(results, queryRestored(t, b, d, q))
		}
		if got := strings.Join(results, "|"); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}
