package streams_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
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

// joinPrices joins the events with the prices, and calls onEvent before each is repartitioned. It returns how many prices
// were read when the first event was joined.
func (b *bubble) joinPrices(onEvent func()) *atomic.Int64 {
	read, readAtFirstResult := new(atomic.Int64), new(atomic.Int64)
	builder := streams.NewBuilder()
	events := streams.From[string, string](builder, "in").Peek(func(_, _ string) { onEvent() })
	orders := streams.SelectKey(events, func(_, _ string) string { return "all" })
	prices := streams.From[string, string](builder, "prices").Peek(func(_, _ string) { read.Add(1) })
	streams.JoinTable(orders, prices.ToTable(streams.AsOf()), func(_, order, price string) string {
		readAtFirstResult.CompareAndSwap(0, read.Load())
		return order + " " + price
	}).To("out")

	b.start(builder)
	return readAtFirstResult
}

func TestATableWaitsForTheBacklogOfItsStream(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "prices", 1, 1)
		began, resume := make(chan struct{}), make(chan struct{})
		readAtFirstResult := b.joinPrices(sync.OnceFunc(func() {
			close(began)
			<-resume
		}))
		b.cluster.Until(b, "all tasks run", func(context.Context) bool {
			tasks := b.app.Tasks()
			return len(tasks) == 3 && !slices.ContainsFunc(tasks, func(s streams.TaskStatus) bool { return s.State != "running" })
		})

		// The table only waits for a backlog that its thread has seen, so the prices arrive during the first event.
		b.writeEvents("in", 0, 0, longBacklog, strconv.Itoa)
		<-began
		b.writePrices(0, longBacklog)
		synctest.Wait()
		close(resume)

		var want []string
		for s := range longBacklog {
			want = append(want, fmt.Sprint(s, " ", s))
		}
		b.expect(want...)
		b.expectNoWarnings()

		if readAtFirstResult.Load() == longBacklog {
			b.Error("the whole table was read ahead of the stream")
		}
	})
}

func TestABacklogFromBeforeATableMeetsItsCurrentRows(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "prices", 1, 1)
		b.writeEvents("in", 0, 0, longBacklog, strconv.Itoa)
		b.writePrices(2*longBacklog, 3*longBacklog)
		b.joinPrices(func() {})

		var want []string
		for s := range longBacklog {
			want = append(want, fmt.Sprint(s, " ", 3*longBacklog-1))
		}
		b.expect(want...)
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
