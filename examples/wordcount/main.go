// Wordcount writes some lines to a topic, counts their words exactly once, and prints the counts that changed. On a cluster, each
// run continues the counts of the last, and includes the lines that you have written to the topic.
package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/klamm/klamm/examples/internal/demo"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/streams"
)

const input, output = "wordcount-lines", "wordcount-counts"

func main() { demo.Main(run) }

func countWords(b *streams.Builder) streams.Stream[string, int64] {
	words := streams.FlatMapValues(streams.From[string, string](b, input), func(line string) []string {
		return strings.FieldsFunc(strings.ToLower(line), func(r rune) bool { return !unicode.In(r, unicode.L, unicode.M, unicode.N) })
	})
	counts := streams.GroupBy(words, func(_, word string) string { return word }).Count(streams.As("counts")).ToStream()
	counts.To(output)
	return counts
}

func run(ctx context.Context, env *demo.Env) error {
	if err := env.CreateTopics(ctx, 2, input, output); err != nil {
		return err
	}
	lines := flow.Of("All streams run to the river,", "the river runs to the sea.", "Река, река!")
	records := flow.Map(lines, func(line string) kafka.Record[string, string] {
		return kafka.Record[string, string]{NullKey: true, Value: line}
	})
	if err := records.To(ctx, kafka.To(env.Cluster, input, kafka.SinkOptions[string, string]{})); err != nil {
		return err
	}

	b := streams.NewBuilder()
	latest := map[string]int64{} // A bounded application has one thread.
	countWords(b).Peek(func(word string, count int64) { latest[word] = count })
	if err := env.RunBounded(ctx, "wordcount", b); err != nil {
		return err
	}
	for _, word := range slices.Sorted(maps.Keys(latest)) {
		fmt.Fprintln(env.Out, word, latest[word])
	}
	return nil
}
