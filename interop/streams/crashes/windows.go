//go:build unix

package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/internal/ledger"
	"github.com/klamm/klamm/streams"
)

// Takeover.java has the same numbers.
const (
	windowSize = 10 * time.Second
	sessionGap = 2 * time.Second
	joinWindow = time.Second
	// grace is longer than the input, so the order in which a task reads its two topics does not change the results.
	grace = time.Hour
)

// outputs are the topics of windowsAndJoins. The value says whether the topic must get each key only once.
var outputs = map[string]bool{"tumbling": false, "final": true, "sessions": false, "outer": true, "tables": false, "foreign": false}

// event is a record of the topic left or right. Its value is unique, and starts with a key of the other topic.
type event struct {
	side, key, value string
	time             time.Time
}

// windowsAndJoins has the same topology as Takeover.java.
func windowsAndJoins(id string) *streams.Builder {
	b := streams.NewBuilder()
	left, right := streams.From[string, string](b, id+"-left"), streams.From[string, string](b, id+"-right")
	count := func(name string, windows streams.Windows) {
		counts := streams.Window(left.GroupByKey(), windows).Count(streams.As(name)).ToStream()
		streams.SelectKey(counts, func(w streams.Windowed[string], _ int64) string { return windowKey(w.Key, w.Start) }).To(id + "-" + name)
	}
	count("tumbling", streams.Tumbling(windowSize).Grace(grace))
	count("final", streams.Tumbling(windowSize).Final())
	count("sessions", streams.Sessions(sessionGap).Grace(grace))

	window := streams.JoinWindow{Before: joinWindow, After: joinWindow, Grace: grace}
	outer := streams.OuterJoinStreams(left, right, window, func(_ string, l, r *string) string {
		return pair("", *cmp.Or(l, new("null")), *cmp.Or(r, new("null")))
	}, streams.As("outer"))
	streams.SelectKey(outer, func(_, joined string) string { return joined }).To(id + "-outer")

	lefts, rights := left.ToTable(streams.As("lefts")), right.ToTable(streams.As("rights"))
	streams.JoinTables(lefts, rights, pair).ToStream().To(id + "-tables")
	foreign := func(_, value string) (string, bool) { return foreignKey(value), true }
	streams.JoinForeignKey(lefts, rights, foreign, pair, streams.As("foreign")).ToStream().To(id + "-foreign")
	return b
}

func windowKey(key string, start time.Time) string { return fmt.Sprint(key, "@", start.UnixMilli()) }

func pair(_, left, right string) string { return left + "|" + right }

func foreignKey(value string) string { return value[:2] }

// generate returns events in the order of their times. Each key is idle for long stretches, so some results need old state.
func generate(seed uint64, n int) []event {
	rng, now := rand.New(rand.NewPCG(seed, 0)), time.Now().Add(-grace).Truncate(time.Second)
	events := make([]event, n)
	for i := range events {
		now = now.Add(time.Duration(rng.IntN(20)) * time.Millisecond)
		key := func() string { return fmt.Sprintf("%02d", rng.IntN(1+rng.IntN(100))) }
		events[i] = event{[]string{"left", "right"}[rng.IntN(2)], key(), fmt.Sprint(key(), "-", i), now}
	}
	return events
}

// expect computes the last value of each key in each output, without package streams.
func expect(events []event) map[string]map[string]string {
	want := map[string]map[string]string{}
	for name := range outputs {
		want[name] = map[string]string{}
	}
	count := func(name, key string) {
		n := binary.BigEndian.Uint64([]byte(cmp.Or(want[name][key], string(make([]byte, 8)))))
		want[name][key] = string(binary.BigEndian.AppendUint64(nil, n+1))
	}
	joined := func(l, r string) { want["outer"][pair("", l, r)] = pair("", l, r) }
	latest, sessionStart := map[string]map[string]event{"left": {}, "right": {}}, map[string]time.Time{}
	for _, e := range events {
		matched := false
		for _, other := range events {
			if other.side != e.side && other.key == e.key && e.time.Sub(other.time).Abs() <= joinWindow {
				if matched = true; e.side == "left" {
					joined(e.value, other.value)
				}
			}
		}
		if e.side == "left" {
			start := windowKey(e.key, e.time.Truncate(windowSize))
			count("tumbling", start)
			count("final", start)
			if e.time.Sub(latest["left"][e.key].time) > sessionGap {
				sessionStart[e.key] = e.time
			}
			count("sessions", windowKey(e.key, sessionStart[e.key]))
		}
		if !matched && e.side == "left" {
			joined(e.value, "null")
		} else if !matched {
			joined("null", e.value)
		}
		latest[e.side][e.key] = e
	}
	for key, l := range latest["left"] {
		for name, rightKey := range map[string]string{"tables": key, "foreign": foreignKey(l.value)} {
			if r, ok := latest["right"][rightKey]; ok {
				want[name][key] = pair(key, l.value, r.value)
			}
		}
	}
	return want
}

// handOver lets a first application process most of the events, and stops it with windows and joins open. A Go application with
// an empty state directory does the rest. Together they must give the results of a single run.
func handOver(ctx context.Context, o options, c streams.Config, name string, start func() (stop func() error, err error)) error {
	id := c.ApplicationID
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1))
	if err != nil {
		return err
	}
	defer cl.Close()
	admin, topics := kadm.NewClient(cl), []string{id + "-left", id + "-right"}
	for output := range outputs {
		topics = append(topics, id+"-"+output)
	}
	if err := ledger.CreateTopics(ctx, cl, topics...); err != nil {
		return err
	}
	write := func(events []event) error {
		var records []*kgo.Record
		for _, e := range events {
			records = append(records, &kgo.Record{Topic: id + "-" + e.side, Key: []byte(e.key), Value: []byte(e.value), Timestamp: e.time})
		}
		return cl.ProduceSync(ctx, records...).FirstErr()
	}

	const early, late = 2500, 500
	events := generate(o.seed, early+late)
	if err := write(events[:early]); err != nil {
		return err
	}
	stop, err := start()
	if err != nil {
		return err
	}
	err = launcher.Retry(ctx, func() error {
		offsets, err := admin.FetchOffsets(ctx, id)
		var committed int64
		offsets.Each(func(o kadm.OffsetResponse) {
			if slices.Contains(topics, o.Topic) {
				committed += max(o.At, 0)
			}
		})
		if err == nil && committed < early {
			err = fmt.Errorf("the first application has committed %d of %d events", committed, early)
		}
		return err
	})
	if err := errors.Join(err, stop(), write(events[early:])); err != nil {
		return err
	}
	c.Bounded = true
	if err := runApp(ctx, windowsAndJoins(id), c); err != nil {
		return err
	}

	want := expect(events)
	for _, output := range slices.Sorted(maps.Keys(outputs)) {
		records, err := readCommitted(ctx, cl, id+"-"+output)
		if err != nil {
			return err
		}
		if err := check(records, want[output], outputs[output]); err != nil {
			fmt.Printf("FAIL %s/%s: %v\n", name, output, err)
		} else {
			fmt.Printf("ok %s/%s %d results\n", name, output, len(want[output]))
		}
	}
	return nil
}

// readCommitted returns the committed records of a topic that nobody writes to any more.
func readCommitted(ctx context.Context, cl *kgo.Client, topic string) (records []*kgo.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return nil, err
	}
	unread := ends[topic]
	maps.DeleteFunc(unread, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })
	cl.AddConsumeTopics(topic)
	defer cl.PurgeTopicsFromConsuming(topic)
	for len(unread) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s: %w", topic, err)
		}
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
			if r.Offset+1 >= unread[r.Partition].Offset {
				delete(unread, r.Partition)
			}
		}
	}
	return records, nil
}

// check compares the last value of each key with what is wanted.
func check(records []*kgo.Record, want map[string]string, once bool) error {
	got := map[string]string{}
	for _, r := range records {
		if _, seen := got[string(r.Key)]; seen && once {
			return fmt.Errorf("%s has two results", r.Key)
		}
		got[string(r.Key)] = string(r.Value) // A tombstone is empty, like a key that is absent.
	}
	var wrong []string
	all := maps.Clone(got)
	maps.Copy(all, want)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if got[key] != want[key] {
			wrong = append(wrong, fmt.Sprintf("%s is %q instead of %q", key, got[key], want[key]))
		}
	}
	if len(wrong) > 0 {
		return fmt.Errorf("%d of %d keys are wrong: %s", len(wrong), len(all), strings.Join(wrong[:min(len(wrong), 3)], ", "))
	}
	return nil
}
