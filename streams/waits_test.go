package streams_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

func (b *bubble) awaitHeldBy(text string) {
	b.Helper()
	b.cluster.Until(b, "a task is held by "+text, func(context.Context) bool {
		return slices.ContainsFunc(b.app.Tasks(), func(s streams.TaskStatus) bool { return strings.Contains(s.HeldBy, text) })
	})
}

// joinWithPrices returns a topology that writes the price that each record of the topic orders meets.
func joinWithPrices(options ...streams.Option) *streams.Builder {
	builder := streams.NewBuilder()
	prices := streams.FromTable[string, string](builder, "prices", streams.AsOf())
	streams.JoinTable(streams.From[string, string](builder, "orders"), prices, func(_, _, price string) string { return price },
		options...).To("out")
	return builder
}

func (b *bubble) createOrdersAndPrices(pricesConfig ...string) {
	b.cluster.CreateTopic(b, "orders", 1, 1)
	b.cluster.CreateTopic(b, "prices", 1, 1, pricesConfig...)
}

func allKey(int) string { return "all" }

func TestABacklogWaitsForTheGracePeriodOnce(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.createOrdersAndPrices()
		b.writeEvents("orders", 0, 1, 1+longBacklog, allKey)
		b.writeEvents("orders", 0, longBacklog, 1+longBacklog, page)
		b.start(joinWithPrices(streams.JoinGrace(40 * time.Second)))

		b.awaitHeldBy("the grace period of 40s for updates in topic prices")
		b.writeEvents("prices", 0, 0, 1, page)

		// Only the last order has that key. It would come too late for the test if each turn waited.
		b.expect("page0")
		b.expectNoWarnings()
	})
}

func TestAJoinNamesTheWriterOfItsTableThatDoesNotGetOn(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.createOrdersAndPrices()
		b.writeEvents("in", 0, 0, 1, allKey)
		b.writeEvents("orders", 0, 1, 2, allKey)

		copying := streams.NewBuilder()
		streams.From[string, string](copying, "in").To("prices")
		reader := b.config
		b.config.ApplicationID = "writer"
		writer, err := streams.New(copying, b.config)
		b.must(err)

		writerConfig := b.config
		b.config = reader
		b.config.Upstream = func() []*streams.App { return []*streams.App{writer} }
		b.start(joinWithPrices())
		b.awaitWarning("streams_clock_held", "writer, whose partition 0 of topic in has no time yet, with a lag of 1")

		b.config = writerConfig
		b.start(copying)
		b.expect("all")
	})
}

func TestAJoinWithACompactedTableIsReported(t *testing.T) {
	t.Run("within the table's time", func(t *testing.T) { joinCompactedTable(t, 1) })
	t.Run("before its first row", func(t *testing.T) { joinCompactedTable(t, 0) })
}

// joinCompactedTable joins an order whose price is gone. Some rows of another key are older than the order.
func joinCompactedTable(t *testing.T, earlyRows int) {
	inBubble(t, func(b *bubble) {
		b.createOrdersAndPrices("cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01")
		b.writeEvents("prices", 0, 0, earlyRows, page)
		for s := 1; s < 10; s += 3 {
			b.writePrices(s, s+3)
		}

		b.compactPrices(earlyRows, 6)

		b.writeEvents("orders", 0, 2, 3, allKey)
		b.start(joinWithPrices())
		b.awaitWarning("streams_versions_missing", "the record in topic orders, partition 0, offset 0")
	})
}

// compactPrices writes later prices until only some early rows are left up to an offset.
func (b *bubble) compactPrices(earlyRows int, offset int64) {
	b.cluster.Until(b, "the prices are compacted", func(ctx context.Context) bool {
		b.writePrices(100, 101)
		cl := b.cluster.Client(b, kgo.ConsumeTopics("prices"))
		defer cl.Close()

		records := cl.PollFetches(ctx).Records()
		return len(records) > earlyRows && records[earlyRows].Offset > offset
	})
}

func TestAJoinIsReportedIfAnUpdateThatItHasNotReadReplacesItsRow(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.createOrdersAndPrices("cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01")
		b.writeEvents("prices", 0, 0, 1, page)
		b.writePrices(1, 2)
		b.writeEvents("orders", 0, 2, 3, allKey)

		outage := b.prepareOutage(kmsg.Fetch)
		outage.active.Store(true)
		b.config.Bounded = true
		b.start(joinWithPrices())
		b.cluster.Until(b, "the run knows its ends", func(context.Context) bool { return outage.felt.Load() })

		b.writePrices(50, 51)
		b.compactPrices(1, 1)
		outage.active.Store(false)
		b.must(b.awaitEnd())
		b.awaitLog("streams_versions_missing")
	})
}

func TestAJoinWithUpdatesThatAnotherApplicationHasMergedIsReported(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.createOrdersAndPrices()
		b.writeEvents("in", 0, 0, 1, page)
		b.writeEvents("in", 0, 1, 100, allKey)
		b.writeEvents("orders", 0, 50, 51, allKey)

		counting := streams.NewBuilder()
		counts := streams.From[string, string](counting, "in").GroupByKey().Count(streams.Cached(8)).ToStream()
		streams.MapValues(counts, func(n int64) string { return fmt.Sprint(n) }).To("prices")
		reader := b.config
		b.config.ApplicationID = "writer"
		b.start(counting)
		writer := b.app

		b.config = reader
		b.config.Upstream = func() []*streams.App { return []*streams.App{writer} }
		b.start(joinWithPrices())
		b.awaitWarning("streams_versions_missing", "has all updates only from 1999-09-23T00:01:39Z")
	})
}

func TestAnUnmatchedRecordInAQuietPartitionHoldsLaterWindowsAndSaysSo(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "payments", 2, 1)
		b.writeEvents("in", 0, 0, 1, allKey)
		b.writeEvents("in", 1, 1, 600, allKey)

		builder := streams.NewBuilder()
		joined := streams.LeftJoinStreams(streams.From[string, string](builder, "in"),
			streams.From[string, string](builder, "payments"),
			streams.JoinWindow{After: time.Second}, func(_, order string, _ *string) string { return order })
		writeCounts(countMinutes(joined, "minutes"))
		b.start(builder)
		b.awaitWarning("streams_clock_held", "partition 0 of topic in is at 1999-09-23T00:00:00Z, and holds a record")

		b.writeEvents("in", 0, 100, 101, allKey)
		b.expect("all 0 60")
	})
}

func TestATaskCommitsTheClocksOfManyJoins(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "orders", 1, 1)
		b.writeEvents("orders", 0, 1, 2, allKey)

		builder := streams.NewBuilder()
		orders := streams.From[string, string](builder, "orders")
		for i := range 32 {
			topic := fmt.Sprint("prices", i)
			b.cluster.CreateTopic(b, topic, 1, 1)
			b.writeEvents(topic, 0, 0, 3, allKey)

			prices := streams.FromTable[string, string](builder, topic, streams.AsOf())
			orders = streams.JoinTable(orders, prices, func(_, order, _ string) string { return order })
		}

		orders.To("out")
		b.start(builder)
		b.expect("all")
	})
}

func TestAJoinWithItsOwnRepartitionDoesNotWaitForItself(t *testing.T) {
	builder := streams.NewBuilder()
	in := streams.From[string, string](builder, "in", streams.Watermarks(0, 0))
	others := streams.SelectKey(in, func(key, _ string) string { return "other" + key })
	keepLeft := func(_, left string, _ *string) string { return left }
	writeCounts(countMinutes(streams.LeftJoinStreams(in, others, streams.JoinWindow{After: time.Second}, keepLeft), "minutes"))

	d := streamstest.New(t, builder, streamstest.Options{Partitions: 2})
	topic := streamstest.NewTopic[string, string](d, "in")
	for s := range 100 {
		topic.PipeAt(fmt.Sprint(s%10), "page", second(s))
	}

	if got := streamstest.NewTopic[string, string](d, "out").Read(); len(got) != 1 || got[0].Value != "page 0 60" {
		t.Errorf("the results are %v", got)
	}
}
