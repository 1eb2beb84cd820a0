package local_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
)

func TestKeysMeetAcrossPartitionsAndStateOutgrowsItsBudget(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	b := streams.NewBuilder()
	words := streams.GroupBy(streams.From[string, string](b, "words"), func(_, word string) string { return word })
	words.Count().ToStream().Filter(func(_ string, n int64) bool { return n == 3 }).To("thrice")
	thrice := 0
	r, err := local.New(t.Context(), b, local.Options{
		Partitions: map[string]int32{"words": 3}, MemoryBytes: 2 << 20, Output: func(*kgo.Record) { thrice++ },
	})
	if err != nil {
		t.Fatal(err)
	}
	const distinct = 3000
	for i := range 3 * distinct {
		word := fmt.Sprint(i%distinct, strings.Repeat("-", 1000))
		if err := r.Process(&kgo.Record{Topic: "words", Partition: int32(i / distinct), Value: []byte(word), Timestamp: time.UnixMilli(1)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Process(&kgo.Record{Topic: "words", Partition: 3}); err == nil {
		t.Error("a partition that does not exist has taken a record")
	}
	if err := r.Close(); err != nil || thrice != distinct {
		t.Errorf("%d words have reached 3, want %d; %v", thrice, distinct, err)
	}
	if left, _ := os.ReadDir(os.TempDir()); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestTickClosesTheWindowOfAnIdleTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := streams.NewBuilder()
		events := streams.From[string, int64](b, "events", streams.Watermarks(0, time.Minute))
		streams.Window(events.GroupByKey(), streams.Tumbling(time.Second).Final()).Count().ToStream().To("counts")
		results := 0
		r, err := local.New(t.Context(), b, local.Options{InMemory: true, Output: func(*kgo.Record) { results++ }})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		event := &kgo.Record{Topic: "events", Key: []byte("k"), Value: make([]byte, 8), Timestamp: time.UnixMilli(1)}
		if err := errors.Join(r.Process(event), r.Tick()); err != nil || results != 0 {
			t.Fatalf("%d results at once; %v", results, err)
		}
		<-time.After(time.Minute)
		if err := r.Tick(); err != nil || results != 1 {
			t.Fatalf("%d results after a minute; %v", results, err)
		}
		event.Value = []byte("short")
		if bad, ok := errors.AsType[*streams.RecordError](r.Process(event)); !ok || bad.Topic != "events" {
			t.Errorf("a bad record gives %v", bad)
		}
	})
}

func TestAPartitionThatIsReadLaterMeetsTheRowsOfItsTime(t *testing.T) {
	b := streams.NewBuilder()
	orders := streams.SelectKey(streams.From[string, string](b, "orders"), func(_, _ string) string { return "k" })
	prices := streams.FromTable[string, string](b, "prices", streams.AsOf())
	streams.JoinTable(orders, prices, func(_, _, price string) string { return price }).To("out")

	var got []string
	r, err := local.New(t.Context(), b, local.Options{
		Partitions: map[string]int32{"orders": 2},
		InMemory:   true,
		Output:     func(r *kgo.Record) { got = append(got, string(r.Value)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	process := func(topic string, partition int32, hour int64) error {
		at := time.Unix(hour*3600, 0)
		return r.Process(&kgo.Record{Topic: topic, Partition: partition, Key: []byte("k"), Value: fmt.Append(nil, hour), Timestamp: at})
	}
	err = errors.Join(process("prices", 0, 1), process("prices", 0, 2), process("orders", 0, 3), process("orders", 1, 1))
	if err != nil || fmt.Sprint(got) != "[2 1]" {
		t.Errorf("got %v, %v", got, err)
	}
}
