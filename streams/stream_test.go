package streams_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func TestACrashAfterAnyRecordChangesNoResult(t *testing.T) {
	for crash := range 10 {
		d := streamstest.New(t, wordCount(), streamstest.Options{CrashAfter: func(n int) bool { return n == crash }})
		lines := streamstest.NewTopic[string, string](d, "lines")
		lines.PipeAt("", "a b a", at(5))
		lines.PipeAt("", "b c a", at(3))
		expect(t, streamstest.NewTopic[string, int64](d, "word-counts"), "a=1@5 b=1@5 a=2@5 b=2@5 c=1@3 a=3@5")
	}
}

func TestTheKeysOfAllPartitionsAreCounted(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	d := streamstest.New(t, wordCount(), streamstest.Options{Partitions: 5, CrashAfter: func(int) bool { return rng.IntN(100) == 0 }})
	lines, want := streamstest.NewTopic[string, string](d, "lines"), map[string]int64{}
	for i := range 500 {
		word := fmt.Sprint("w", rng.IntN(40))
		lines.Pipe(fmt.Sprint(i), word)
		want[word]++
	}
	rows := d.Store("counts")
	for _, row := range rows {
		if row.Value != want[row.Key.(string)] {
			t.Errorf("%v is %v, want %d", row.Key, row.Value, want[row.Key.(string)])
		}
	}
	if len(rows) != len(want) {
		t.Errorf("%d keys, want %d", len(rows), len(want))
	}
}

func TestBranchesMergesAndSinksByRecord(t *testing.T) {
	b := streams.NewBuilder()
	numbers := streams.From[string, int](b, "in").DropNullValues()
	branches := numbers.Branch(func(_ string, n int) bool { return n < 0 }, func(_ string, n int) bool { return n < 10 })
	negated := streams.MapValues(branches[0], func(n int) int { return -n })
	negated.Merge(branches[2]).ToFunc(func(key string, _ int) string { return "out-" + key })
	d := streamstest.New(t, b, streamstest.Options{})
	in := streamstest.NewTopic[string, int](d, "in")
	in.Pipe("a", -1)
	in.Pipe("a", 5)
	in.PipeRecord(streams.Record[string, int]{Key: "a", NullValue: true})
	in.Pipe("b", 50)
	expect(t, streamstest.NewTopic[string, int](d, "out-a"), "a=1@0")
	expect(t, streamstest.NewTopic[string, int](d, "out-b"), "b=50@0")
}

// The aggregate is a slice that the functions change in place, and the next operator still has to subtract its old value.
func TestAnAggregateThatChangesInPlaceKeepsItsOldValue(t *testing.T) {
	b := streams.NewBuilder()
	sums := streams.Aggregate(streams.From[string, int](b, "in").GroupByKey(), func(_ string, n int, sum []int) []int {
		if sum == nil {
			sum = []int{0}
		}
		sum[0] += n
		return sum
	})
	add, subtract := func(total, n int) int { return total + n }, func(total, n int) int { return total - n }
	streams.GroupTableBy(sums, func(_ string, sum []int) (string, int) { return "all", sum[0] }).Reduce(add, subtract).ToStream().To("out")
	d := streamstest.New(t, b, streamstest.Options{})
	in := streamstest.NewTopic[string, int](d, "in")
	in.Pipe("a", 1)
	in.Pipe("b", 10)
	in.Pipe("a", 2)
	expect(t, streamstest.NewTopic[string, int](d, "out"), "all=1@0 all=11@0 all=13@0")
}

func TestAProcessorHasStoresAndTimers(t *testing.T) {
	b := streams.NewBuilder()
	sums := streams.NewStore[string, int](b, "sums")
	streams.Process(streams.From[string, int](b, "in"), func(c *streams.Context[string, int]) streams.Processor[string, int] {
		store := sums.In(c)
		c.Schedule(time.Minute, streams.WallClock, func(now time.Time) error {
			for key, sum := range store.All() {
				c.Forward(streams.Record[string, int]{Key: key, Value: sum, Time: now})
				store.Delete(key)
			}
			return nil
		})
		return func(r streams.Record[string, int]) error {
			sum, _ := store.Get(r.Key)
			store.Put(r.Key, sum+r.Value)
			return nil
		}
	}, streams.Stores(sums)).To("out")
	d := streamstest.New(t, b, streamstest.Options{})
	in, out := streamstest.NewTopic[string, int](d, "in"), streamstest.NewTopic[string, int](d, "out")
	in.Pipe("b", 1)
	in.Pipe("a", 2)
	d.Crash()
	in.Pipe("b", 3)
	d.Advance(59 * time.Second)
	expect(t, out, "")
	d.Advance(time.Second)
	expect(t, out, "a=2@60000 b=4@60000")
	d.Crash()
	d.Advance(time.Hour)
	expect(t, out, "")
}

func TestBadRecordsGoToTheDeadLetterTopicWithTheirPosition(t *testing.T) {
	b := streams.NewBuilder()
	inverses := streams.MapValues(streams.From[string, int](b, "in"), func(n int) int { return 100 / n })
	streams.ProcessValues(inverses, func(c *streams.Context[string, int]) streams.Processor[string, int] {
		return func(r streams.Record[string, int]) error {
			if r.Value < 0 {
				return errors.New("negative")
			}
			c.Forward(r)
			return nil
		}
	}).To("out")
	d := streamstest.New(t, b, streamstest.Options{DeadLetterTopic: "dead"})
	in := streamstest.NewTopic[string, int](d, "in")
	streamstest.NewTopic[string, string](d, "in").Pipe("a", "text")
	in.Pipe("b", 0)
	in.Pipe("c", -1)
	in.Pipe("d", 4)
	expect(t, streamstest.NewTopic[string, int](d, "out"), "d=25@0")
	dead := streamstest.NewTopic[string, []byte](d, "dead").Read()
	for i, reason := range []string{"decode the value", "divide by zero", "negative"} {
		headers := map[string]string{}
		for _, h := range dead[i].Headers {
			headers[strings.TrimPrefix(h.Key, "__streams.errors.")] = string(h.Value)
		}
		if !strings.Contains(headers["message"], reason) || headers["topic"] != "in" || headers["offset"] != fmt.Sprint(i) {
			t.Errorf("%s: %v", reason, headers)
		}
	}
}
