package streams_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/streams"
)

const changelog = "app-counts-changelog"

func counting() *streams.Builder {
	builder := streams.NewBuilder()
	counts := streams.From[string, string](builder, "in").GroupByKey().Count(streams.As("counts")).ToStream()
	streams.Map(counts, func(key string, n int64) (string, string) { return key, fmt.Sprint(key, n) }).To("out")
	return builder
}

// runToEnd processes the input that exists.
func (b *bubble) runToEnd(builder *streams.Builder) error {
	b.config.Bounded = true
	b.start(builder)
	b.config.Bounded = false
	return b.awaitEnd()
}

func (b *bubble) awaitEnd() error {
	b.Helper()
	select {
	case err := <-b.ended:
		return err
	case <-time.After(patience):
		b.Fatalf("it is still running:\n%s", b.log)
		return nil
	}
}

func (b *bubble) deleteTopic(name string) {
	b.Helper()
	_, err := b.admin.DeleteTopic(b.Context(), name)
	b.must(err)
}

func TestALostChangelogEndsTheApplication(t *testing.T) {
	for _, c := range []struct{ running, recreated bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.write("in", 0, "a", "a")
				if c.running {
					b.start(counting())
				} else {
					b.must(b.runToEnd(counting()))
				}
				b.expect("a2")

				b.deleteTopic(changelog)
				if c.recreated {
					b.cluster.CreateTopic(b, changelog, 2, 1, "cleanup.policy=compact")
				}
				b.write("in", 0, "a")
				if !c.running {
					b.start(counting())
				}

				if err := b.awaitEnd(); err == nil || !strings.Contains(err.Error(), "klamm topic restore "+changelog) {
					b.Errorf("got %v", err)
				}

				// While a streams group has members, the brokers create its internal topics.
				topics, err := b.admin.ListTopics(b.Context())
				if err != nil || topics.Has(changelog) && !c.recreated && !c.running {
					b.Errorf("the topics are %v, %v", topics.Names(), err)
				}
			})
		})
	}
}

func TestLostOffsetsOfAnApplicationWithoutStateAreReported(t *testing.T) {
	inBubble(t, func(b *bubble) {
		copying := func() *streams.Builder {
			builder := streams.NewBuilder()
			from(builder, "in").To("out")
			return builder
		}

		b.write("in", 0, "a", "a")
		for range 2 {
			b.must(b.runToEnd(copying()))
			b.expectNoWarnings()
		}

		_, err := b.admin.DeleteGroup(b.Context(), "app")
		b.must(err)
		b.start(copying())
		b.awaitWarning("streams_offsets_missing", "")
	})
}

func TestOffsetsThatAreLostWithAllStateAreReported(t *testing.T) {
	copying := func() *streams.Builder {
		builder := streams.NewBuilder()
		streams.From[string, string](builder, "in").Repartition().To("out")
		return builder
	}

	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(copying()))
		b.expectNoWarnings()

		_, err := b.admin.DeleteGroup(b.Context(), "app")
		b.must(err)
		b.config.StateDir, b.config.InMemory = "", true
		b.start(copying())
		b.awaitWarning("streams_offsets_missing", "a repartition topic has records of an earlier run")
	})
}

func TestAnInputThatNeverHadOffsetsIsNotReported(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))

		_, err := b.admin.CreateTopic(b.Context(), 1, 1, nil, "more")
		b.must(err)

		extended := counting()
		from(extended, "more").To("out")
		b.must(b.runToEnd(extended))
		b.expectNoWarnings()
	})
}

func TestFromEndReadsPartitionsThatWereAddedLater(t *testing.T) {
	inBubble(t, func(b *bubble) {
		fromEnd := func() *streams.Builder {
			builder := streams.NewBuilder()
			streams.From[string, string](builder, "in", streams.FromEnd()).To("out")
			return builder
		}
		b.write("in", 1, "old")
		b.must(b.runToEnd(fromEnd()))

		_, err := b.admin.CreatePartitions(b.Context(), 2, "in")
		b.must(err)
		b.write("in", 2, "x")
		b.write("in", 3, "y")
		b.must(b.runToEnd(fromEnd()))

		if b.expect("x", "y"); b.got["old"] > 0 {
			b.Error("it has read a record from before its first start")
		}
	})
}

func TestSlowFunctionsCommit(t *testing.T) {
	inBubble(t, func(b *bubble) {
		builder := streams.NewBuilder()
		streams.From[string, string](builder, "in").Peek(func(_, value string) {
			time.Sleep(50 * time.Millisecond)
			if value == "slowest" {
				time.Sleep(25 * time.Second)
			}
		}).To("out")

		b.writeEvents("in", 0, 0, 300, func(s int) string { return fmt.Sprint(s) })
		b.start(builder)
		b.expect("0", "299")
		if strings.Contains(b.log.String(), "streams_session_restarted") {
			b.Errorf("it has restarted:\n%s", b.log)
		}

		b.write("in", 0, "x", "y", "z", "slowest")
		b.awaitWarning("streams_slow_function", "task 0_0")
		b.expect("x", "y", "z", "slowest")
	})
}

func TestRecordsMayBeAsLargeAsTheirTopicsAllow(t *testing.T) {
	inBubble(t, func(b *bubble) {
		limit := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("5000000")}}
		_, err := b.admin.AlterTopicConfigs(b.Context(), limit, "in", "out")
		b.must(err)

		builder := streams.NewBuilder()
		enlarge := func(v string) string { return strings.Repeat(v, 2e6) }
		large := streams.MapValues(streams.From[string, string](builder, "in"), enlarge)
		large.Repartition().ToTable().ToStream().To("out")
		b.start(builder)

		b.write("in", 0, "x")
		b.expect(strings.Repeat("x", 2e6))

		b.write("in", 0, "too large")
		const want = "the limit is 5000000; raise the topic's max.message.bytes"
		if err := b.awaitEnd(); err == nil || !strings.Contains(err.Error(), want) {
			b.Errorf("got %v", err)
		}
	})
}

func TestInstancesWithACopiedStateDirectoryStopFencingEachOther(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.write("in", 0, "a")
		b.must(b.runToEnd(counting()))

		clone := b.TempDir()
		b.must(os.CopyFS(clone, os.DirFS(b.config.StateDir)))
		b.start(counting())
		first := b.app
		b.config.StateDir, b.config.Registerer = clone, nil
		b.start(counting())

		for i := 2; i < 40; i++ {
			b.write("in", 0, "a")
			b.expect(fmt.Sprint("a", i))
		}
		b.cluster.Until(b, "each has one task", func(context.Context) bool {
			return len(first.Tasks()) == 1 && len(b.app.Tasks()) == 1
		})
	})
}

func TestRunReturnsSoonWhileTheBrokersAreAway(t *testing.T) {
	inBubble(t, func(b *bubble) {
		app, err := streams.New(counting(), b.config)
		b.must(err)

		ctx, cancel := context.WithCancel(b.Context())
		b.ended = make(chan error, 1)
		go func() { b.ended <- app.Run(ctx) }()
		b.write("in", 0, "a")
		b.expect("a1")

		b.write("in", 0, "a")
		time.Sleep(time.Millisecond)
		b.cluster.Stop(1)

		began := time.Now()
		cancel()
		if err := b.awaitEnd(); err != nil || time.Since(began) > 10*time.Second {
			b.Errorf("it has returned %v after %s", err, time.Since(began))
		}
	})
}
