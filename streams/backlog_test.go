package streams_test

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
)

// longBacklog is a number of events for which a thread tells its readers more than the bound of each commit.
const longBacklog = 6000

func TestWindowsCloseWithinACommitOfTheirOwnThread(t *testing.T) {
	inBubble(t, func(b *bubble) {
		// The event at 3000 s in partition 1 comes 1500 s too late for its own partition.
		b.writeEvents("in", 0, 0, longBacklog+60, page)
		b.writeEvents("in", 1, 0, 3000, page)
		b.writeEvents("in", 1, 3001, 4500, page)
		b.writeEvents("in", 1, 3000, 3001, page)
		b.writeEvents("in", 1, 4500, longBacklog+60, page)

		var read, readAtFirstResult atomic.Int64
		builder := streams.NewBuilder()
		all := streams.SelectKey(streams.From[string, string](builder, "in"), func(_, _ string) string { return "all" })
		counted := all.Repartition().Peek(func(_, _ string) { read.Add(1) })
		counts := streams.Window(counted.GroupByKey(), streams.Tumbling(time.Minute).Final()).Count().ToStream()
		note := func(streams.Windowed[string], int64) { readAtFirstResult.CompareAndSwap(0, read.Load()) }
		writeCounts(counts.Peek(note))
		b.start(builder)

		var want []string
		for start := 0; start < longBacklog; start += 60 {
			want = append(want, fmt.Sprint("all ", start, " 120"))
		}
		b.expect(want...)
		b.expectNoWarnings()

		// At the start, one task may read its whole partition before the other has any records.
		if n := readAtFirstResult.Load(); n > longBacklog*3/2 {
			b.Errorf("the first window has closed after %d records", n)
		}
	})
}

// writePrices writes a price for each of some seconds. All have the same key.
func (b *bubble) writePrices(from, to int) {
	b.Helper()
	var prices []*kgo.Record
	for s := from; s < to; s++ {
		price := &kgo.Record{Topic: "prices", Key: []byte("all"), Value: fmt.Append(nil, s)}
		price.Timestamp = second(s).Add(-time.Millisecond)
		prices = append(prices, price)
	}
	b.must(b.cluster.Client(b).ProduceSync(b.Context(), prices...).FirstErr())
}

func TestABacklogFromBeforeATableMeetsItsFirstRows(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "prices", 1, 1)
		b.writeEvents("in", 0, 0, longBacklog, strconv.Itoa)
		b.writePrices(2*longBacklog, 3*longBacklog)

		builder := streams.NewBuilder()
		orders := streams.SelectKey(streams.From[string, string](builder, "in"), func(_, _ string) string { return "all" })
		prices := streams.FromTable[string, string](builder, "prices", streams.AsOf())
		streams.JoinTable(orders, prices, func(_, order, price string) string { return order + " " + price }).To("out")
		b.start(builder)

		var want []string
		for s := range longBacklog {
			want = append(want, fmt.Sprint(s, " ", 2*longBacklog))
		}
		b.expect(want...)
		b.awaitWarning("streams_table_ahead", "older than all its rows")
	})
}

func TestASlowCommitLeavesAWholeIntervalForRecords(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "single", 1, 1)
		b.writeEvents("single", 0, 0, longBacklog, func(int) string { return "all" })

		// The input takes three intervals. A cached result is passed on during the commit, which then takes two.
		var commits atomic.Int64
		builder := streams.NewBuilder()
		events := streams.From[string, string](builder, "single")
		events = events.Peek(func(_, _ string) { time.Sleep(50 * time.Microsecond) })
		windows := streams.Window(events.GroupByKey(), streams.Tumbling(1000*time.Hour))
		count := func(_, _ string, n int64) int64 { return n + 1 }
		counts := streams.AggregateWindows(windows, count, streams.Cached(64))
		streams.Map(counts.ToStream(), func(_ streams.Windowed[string], n int64) (string, string) {
			commits.Add(1)
			time.Sleep(200 * time.Millisecond)
			return "", fmt.Sprint(n)
		}).To("out")

		b.start(builder)
		b.expect(fmt.Sprint(longBacklog))
		if n := commits.Load(); n > 5 {
			b.Errorf("%d commits", n)
		}
	})
}
