package streams_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func TestAnErrorOfAFunctionMakesItsRecordBad(t *testing.T) {
	check := func(value string) (string, error) {
		if value == "bad" {
			return "", errors.New("no good")
		}
		return value, nil
	}
	pair := func(key, value string) (string, string, error) {
		value, err := check(value)
		return key, value, err
	}
	second := func(_, value string) (string, error) { return check(value) }

	for name, operator := range map[string]func(textStream) textStream{
		"TryMap":       func(s textStream) textStream { return streams.TryMap(s, pair) },
		"TryMapValues": func(s textStream) textStream { return streams.TryMapValues(s, check) },
		"TryFilter": func(s textStream) textStream {
			return s.TryFilter(func(_, value string) (bool, error) {
				_, err := check(value)
				return true, err
			})
		},
		"TryPeek": func(s textStream) textStream {
			return s.TryPeek(func(_, value string) error {
				_, err := check(value)
				return err
			})
		},
		"TryFlatMap": func(s textStream) textStream {
			return streams.TryFlatMap(s, func(key, value string) ([]streams.Pair[string, string], error) {
				value, err := check(value)
				return []streams.Pair[string, string]{{Key: key, Value: value}}, err
			})
		},
		"TryFlatMapValues": func(s textStream) textStream {
			return streams.TryFlatMapValues(s, func(value string) ([]string, error) {
				value, err := check(value)
				return []string{value}, err
			})
		},
		"Try2": func(s textStream) textStream { return s.GroupByKey().Reduce(streams.Try2(second)).ToStream() },
		"Try3": func(s textStream) textStream {
			add := func(_, value, _ string) (string, error) { return check(value) }
			return streams.Aggregate(s.GroupByKey(), streams.Try3(add)).ToStream()
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := streams.NewBuilder()
			operator(from(b, "in")).To("out")
			d := streamstest.New(t, b, streamstest.Options{DeadLetterTopic: "dead"})
			for _, step := range []string{"in a=1@1", "in a=bad@2", "in a=3@3"} {
				play(d, step)
			}

			expect(t, streamstest.NewTopic[string, string](d, "out"), "a=1@1 a=3@3")
			dead := streamstest.NewTopic[string, string](d, "dead").Read()
			if len(dead) != 1 || string(dead[0].Headers[1].Value) != "no good" || len(dead[0].Headers[2].Value) > 0 {
				t.Errorf("got the dead letters %v, want one with the error and no stack", dead)
			}
		})
	}
}

func TestAggregatesStartWithTheirInitialValue(t *testing.T) {
	initial := streams.Initial(func() string { return ">" })
	grouped := func(b *streams.Builder) streams.Grouped[string, string] { return from(b, "in").GroupByKey() }
	merge := streams.MergeSessions(func(_, result, session string) string { return result + strings.TrimPrefix(session, ">") })

	runScenarios(t, []scenario{
		{"by key", func(b *streams.Builder) { streams.Aggregate(grouped(b), appendValue, initial).ToStream().To("out") },
			[]string{"in a=1@1 -> a=>1@1", "in a=2@2 -> a=>12@2", "in b=3@3 -> b=>3@3"}},
		{"cogroup", func(b *streams.Builder) {
			streams.Cogroup(grouped(b), appendValue).Aggregate(initial).ToStream().To("out")
		},
			[]string{"in a=1@1 -> a=>1@1", "in a=2@2 -> a=>12@2"}},
		{"table", func(b *streams.Builder) {
			all := streams.GroupTableBy(table(b, "in"), func(_, value string) (string, string) { return "all", value })
			streams.AggregateTable(all, appendValue, appendValue, initial).ToStream().To("out")
		}, []string{"in a=1@1 -> all=>1@1", "in b=2@2 -> all=>12@2"}},
		{"cached windows", func(b *streams.Builder) {
			writeWindows(streams.AggregateWindows(streams.Window(grouped(b), streams.Tumbling(5*ms)), appendValue, initial,
				streams.Cached(8)))
		}, []string{"in a=1@1 -> a[0,5]=>1@1", "in a=2@2 -> a[0,5]=>12@2", "in a=3@5 -> a[5,10]=>3@5"}},
		{"sessions", func(b *streams.Builder) {
			writeWindows(streams.AggregateWindows(streams.Window(grouped(b), streams.Sessions(5*ms).Final()), appendValue,
				initial, merge))
		}, []string{"in a=1@1", "in a=2@2", "finish -> a[1,2]=>12@2"}},
		{"count windows", func(b *streams.Builder) { streams.CountWindows(grouped(b), 2, 1, appendValue, initial).To("out") },
			[]string{"in a=1@1 -> a=>1@1", "in a=2@2 -> a=>12@2", "in a=3@3 -> a=>23@3"}},
		{"until", func(b *streams.Builder) {
			streams.WindowUntil(grouped(b), appendValue, func(_, all string) bool { return len(all) == 3 }, initial).To("out")
		}, []string{"in a=1@1", "in a=2@2 -> a=>12@2", "in a=3@3", "in a=4@4 -> a=>34@4"}},
	})
}
