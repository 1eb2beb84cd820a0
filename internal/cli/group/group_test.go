package group

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
)

// nouns is the tree that these tests run.
func nouns(a *app.App) []*cobra.Command { return []*cobra.Command{Noun(a)} }

func TestMistakesAreRefusedBeforeABrokerIsAsked(t *testing.T) {
	for _, c := range []struct{ line, want string }{
		{"group describe", "NAME is missing"},
		{"group seek", "NAME is missing"},
		{"group seek a b --to start", "unexpected argument"},
		{"group seek a", "is missing"},
		{"group seek a --to start --by 1", "cannot be combined"},
		{"group seek a --to -1", "use --by -1"},
		{"group seek a --to soon", "expected"},
		{"group seek a --to @soon", "expected"},
		{"group seek a --to t:0=5,t:0=6", "appears twice"},
		{"group seek a --to t=5", "not of the form orders:0=5"},
		{"group seek a --to t:x=5", "not a partition number"},
		{"group seek a --to t:4-2=5", "not a partition number"},
		{"group seek a --to t:0=-5", "not an offset"},
		{"group seek a --to t:0-2000000=5", "more than 1000000"},
		{"group seek a --to t:0=5 --topic t", "which names partitions"},
		{"group seek a --to start --topic t:", "not a partition number"},
		{"group seek a --to start --topic :1", "not of the form"},
		{"group seek a --to start --topic t --all-topics", "cannot be combined"},
		{"group seek a --by much", "expected a number of records"},
		{"group forget a", "TOPIC is missing"},
		{"group forget a t:x", "not a partition number"},
		{"group export -f xml", "jsonl and csv"},
		{"group watch -n -1", "greater than zero"},
	} {
		r := apptest.Run(t, nouns, "127.0.0.1:1", "", strings.Fields(c.line)...)
		if r.Exit != app.ExitUsage || r.Out != "" || !strings.Contains(r.Err, c.want) {
			t.Errorf("%s: exit %d, %s; want %s", c.line, r.Exit, r.Err, c.want)
		}
	}
}

func TestRatesAndTheTimeToCatchUpAreOfTwoLooks(t *testing.T) {
	at := time.Unix(1000, 0)
	look := func(committed, end int64) []groups.Description {
		return []groups.Description{{Group: "g", Offsets: []groups.Offset{{Topic: "t", Committed: committed, End: end, Lag: end - committed}}}}
	}
	rows, marks := paces(look(100, 1000), nil, at)
	if rows[0].Consumed != nil || rows[0].CaughtUp != nil || rows[0].Lag != 900 {
		t.Errorf("%+v", rows[0])
	}
	rows, _ = paces(look(300, 1100), marks, at.Add(2*time.Second))
	if r := rows[0]; *r.Consumed != 100 || *r.Produced != 50 || *r.CaughtUp != 16 {
		t.Errorf("%v %v %v", *r.Consumed, *r.Produced, *r.CaughtUp)
	}
	if rows, _ = paces(look(110, 1100), marks, at.Add(2*time.Second)); rows[0].CaughtUp != nil {
		t.Errorf("it falls behind and is said to catch up in %v s", *rows[0].CaughtUp)
	}
}

// requests counts the requests of a client by key.
type requests struct {
	mu    sync.Mutex
	byKey map[int16]int
}

func (r *requests) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.byKey[key]++
	}
}

func TestTheTimeBehindOfManyPartitionsIsReadWithFewRequests(t *testing.T) {
	const partitions = 200
	broker := apptest.Broker(t, fmt.Sprintf("num.partitions=%d", partitions))
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("many"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	old := time.Now().Add(-time.Hour)
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records,
			&kgo.Record{Partition: p, Timestamp: old, Value: make([]byte, 40_000)}, // more than one response holds
			&kgo.Record{Partition: p, Timestamp: old.Add(time.Duration(p) * time.Second)})
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	fmt.Fprintf(&text, "many:0-%d=1", partitions-1)
	if r := apptest.Run(t, nouns, broker, "", "group", "seek", "g", "--to", text.String(), "--apply"); r.Exit != 0 {
		t.Fatal(r.Err)
	}
	count := &requests{byKey: map[int16]int{}}
	a := &app.App{Env: func(string) string { return "" }, Now: func() time.Time { return old.Add(time.Hour) }}
	a.SetConnection(broker, nil)

	c := &cobra.Command{Use: "x"}
	c.SetContext(ctx)
	ask, err := a.Client(ctx, c, kgo.WithHooks(count))
	if err != nil {
		t.Fatal(err)
	}
	defer ask.Close()
	for {
		count.mu.Lock()
		clear(count.byKey)
		count.mu.Unlock()
		began := time.Now()
		pages, fails := groups.Describe(ctx, ask, []string{"g"}, groups.WithTimes)
		took := time.Since(began)
		if len(fails) > 0 || len(pages) != 1 || len(pages[0].Offsets) != partitions {
			t.Fatalf("%v, %d pages", errors.Join(failures(fails)...), len(pages))
		}
		for _, o := range pages[0].Offsets {
			want := 3600 - float64(o.Partition)
			if o.Lag != 1 || o.LagSeconds == nil && took < groups.TimesWithin || o.LagSeconds != nil && *o.LagSeconds != want {
				t.Fatalf("partition %d: %d records, %s, want 1 and %v s", o.Partition, o.Lag, secondsText(o.LagSeconds), want)
			}
		}
		total := 0
		count.mu.Lock()
		for _, n := range count.byKey {
			total += n
		}
		count.mu.Unlock()
		if total <= 20 {
			return
		}
		if took < 200*time.Millisecond {
			t.Fatalf("%d requests for %d partitions: %v", total, partitions, count.byKey)
		}
		// A reader asks about each partition when a broker has been silent for that long. The test fails when ctx ends.
		t.Logf("%d requests in %s", total, took)
	}
}

// failures are failures as errors.
func failures(fails []*failure.Error) (errs []error) {
	for _, f := range fails {
		errs = append(errs, f)
	}
	return errs
}
