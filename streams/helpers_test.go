package streams_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func at(ms int64) time.Time { return time.UnixMilli(ms) }

// expect checks the new records of a topic, each written as key=value@time.
func expect[K, V any](t *testing.T, topic *streamstest.Topic[K, V], want string) {
	t.Helper()
	if got := show(topic.Read()); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
}

func show[K, V any](records []streams.Record[K, V]) string {
	var parts []string
	for _, r := range records {
		key, value := fmt.Sprint(r.Key), fmt.Sprint(r.Value)
		if r.NullKey {
			key = "null"
		}
		if r.NullValue {
			value = "null"
		}
		parts = append(parts, fmt.Sprintf("%s=%s@%d", key, value, r.Time.UnixMilli()))
	}
	return strings.Join(parts, " ")
}

// wordCount is the topology of the guide without its cache, so that tests can check each update.
func wordCount() *streams.Builder {
	b := streams.NewBuilder()
	words := streams.FlatMapValues(streams.From[string, string](b, "lines"), strings.Fields)
	streams.GroupBy(words, func(_, word string) string { return word }).Count(streams.As("counts")).ToStream().To("word-counts")
	return b
}
