package streams_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/race"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

const (
	// backlog is the number of events in each partition, one in each second. It takes a task several turns.
	backlog = 1200
	// firstSecond is 100 days before a bubble's clock starts.
	firstSecond = 946684800 - 100*86400
)

// writeEvents writes a value and a key for each of some seconds to a partition.
func (b *bubble) writeEvents(topic string, partition int32, from, to int, value func(second int) string) {
	b.Helper()
	cl := b.cluster.Client(b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()

	var records []*kgo.Record
	for s := from; s < to; s++ {
		v := []byte(value(s))
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: v, Value: v, Timestamp: second(s)})
	}
	b.must(cl.ProduceSync(b.Context(), records...).FirstErr())
}

func second(s int) time.Time { return time.Unix(firstSecond+int64(s), 0) }

func page(s int) string { return fmt.Sprint("page", s%3) }

// writeBacklog fills both partitions of the input, and ends each with events that close all windows before them.
func (b *bubble) writeBacklog() {
	for p := range int32(2) {
		b.writeEvents("in", p, 0, backlog, page)
		for _, end := range []int{10 * backlog, 20 * backlog} {
			b.writeEvents("in", p, end, end+3, page)
		}
	}
}

// slowPartition makes the task of partition 1 take a millisecond for each record, so that the other one runs far ahead.
func slowPartition(s streams.Stream[string, string]) streams.Stream[string, string] {
	return streams.ProcessValues(s, func(c *streams.Context[string, string]) streams.Processor[string, string] {
		return func(r streams.Record[string, string]) error {
			if c.Partition() == 1 {
				time.Sleep(time.Millisecond)
			}
			c.Forward(r)
			return nil
		}
	})
}

func byValue(_, value string) string { return value }

func countMinutes(s streams.Stream[string, string], name string) streams.Stream[streams.Windowed[string], int64] {
	return streams.Window(streams.GroupBy(s, byValue), streams.Tumbling(time.Minute).Final()).Count(streams.As(name)).ToStream()
}

func writeCounts(counts streams.Stream[streams.Windowed[string], int64]) {
	streams.Map(counts, func(w streams.Windowed[string], n int64) (string, string) {
		return w.Key, fmt.Sprint(w.Key, " ", w.Start.Unix()-firstSecond, " ", n)
	}).To("out")
}

// everyMinute returns the results for the backlog, if each key has n events in a minute.
func everyMinute(n int, keys ...string) (results []string) {
	for start := 0; start < backlog; start += 60 {
		for _, key := range keys {
			results = append(results, fmt.Sprint(key, " ", start, " ", n))
		}
	}
	return results
}

func (b *bubble) expectNoWarnings() {
	b.Helper()
	if warnings := b.app.Warnings(); len(warnings) > 0 {
		b.Errorf("it warns: %v", warnings)
	}
}

func (b *bubble) awaitWarning(event, text string) {
	b.Helper()
	b.cluster.Until(b, "it warns of "+event+" with "+text, func(context.Context) bool {
		for _, w := range b.app.Warnings() {
			if w.Event == event && strings.Contains(w.Message, text) {
				return true
			}
		}
		return false
	})
}

func TestNoRecordOfABacklogIsLateAfterARepartition(t *testing.T) {
	for name, options := range map[string][]streams.Option{"stream time": nil, "watermarks": {streams.Watermarks(0, time.Hour)}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.writeBacklog()
				builder := streams.NewBuilder()
				writeCounts(countMinutes(slowPartition(streams.From[string, string](builder, "in", options...)), "minutes"))

				b.config.Threads = 4
				b.start(builder)
				b.expect(everyMinute(40, "page0", "page1", "page2")...)
				b.expectNoWarnings()
			})
		})
	}
}

func TestClocksWaitForAPartitionThatIsAddedWhileTheyRun(t *testing.T) {
	for name, partitions := range map[string]int32{"to a single one": 1, "to several in one thread": 2} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.cluster.CreateTopic(b.T, "pages", partitions, 1, "retention.ms=-1")
				write := func(partitions int32, from, to int) {
					for p := range partitions {
						b.writeEvents("pages", p, from, to, page)
					}
				}

				builder := streams.NewBuilder()
				pages := streams.From[string, string](builder, "pages", streams.Watermarks(0, 0))
				byPage := pages.Repartition(streams.Partitions(1)).GroupByKey()
				writeCounts(streams.Window(byPage, streams.Tumbling(time.Minute).Final()).Count().ToStream())

				b.config.Threads = 1
				write(partitions, -120, -59)
				b.start(builder)
				b.expect(fmt.Sprint("page0 -120 ", 20*partitions))

				_, err := b.admin.CreatePartitions(b.Context(), 1, "pages")
				b.must(err)
				write(partitions+1, 0, 5*backlog)

				b.expect(everyMinute(20*int(partitions+1), "page0", "page1", "page2")...)
			})
		})
	}
}

func TestWindowsThatGoByTheInputsKeysCommitNothingOnceItHasGrown(t *testing.T) {
	inBubble(t, func(b *bubble) {
		builder := streams.NewBuilder()
		pages := streams.From[string, string](builder, "in").GroupByKey()
		writeCounts(streams.Window(pages, streams.Tumbling(time.Minute).Final()).Count().ToStream())

		b.writeEvents("in", 0, 0, 61, page)
		b.start(builder)
		b.expect("page0 0 20")

		_, err := b.admin.CreatePartitions(b.Context(), 1, "in")
		b.must(err)
		b.writeEvents("in", 2, 61, 90, page)
		b.writeEvents("in", 0, 90, 121, page)

		if err := b.awaitEnd(); err == nil || !strings.Contains(err.Error(), "first repartition it") {
			b.Errorf("it ends with: %v", err)
		}

		b.write("out", 0, "end")
		if b.expect("end"); b.got["page0 60 11"] > 0 {
			b.Errorf("a window lacks the records of the new partition: %v", b.got)
		}
	})
}

func TestFinalResultsAreNotLateForTheNextWindows(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.writeBacklog()
		builder := streams.NewBuilder()
		minutes := countMinutes(slowPartition(streams.From[string, string](builder, "in")), "minutes")
		all := streams.Map(minutes, func(streams.Windowed[string], int64) (string, string) { return "", "pages" })
		writeCounts(countMinutes(all, "pages"))

		b.config.Threads = 4
		b.start(builder)
		b.expect(everyMinute(3, "pages")...)
		b.expectNoWarnings()
	})
}

func TestEventTimeWaitsForAnotherApplication(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "between", 1, 1)
		b.writeBacklog()

		first := streams.NewBuilder()
		slowPartition(streams.From[string, string](first, "in")).To("between")
		reader := b.config
		b.config.ApplicationID, b.config.Threads = "writer", 2
		b.start(first)
		writer := b.app

		second := streams.NewBuilder()
		writeCounts(countMinutes(streams.From[string, string](second, "between"), "minutes"))
		b.config = reader
		b.config.Upstream = func() []*streams.App { return []*streams.App{writer} }
		b.start(second)

		b.expect(everyMinute(40, "page0", "page1", "page2")...)
		b.expectNoWarnings()
	})
}

func TestAStreamWaitsForTheRowsOfARepartitionedTable(t *testing.T) {
	for _, bounded := range []bool{false, true} {
		t.Run(fmt.Sprint("bounded=", bounded), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.cluster.CreateTopic(b, "orders", 1, 1)
				b.writeEvents("in", 1, 0, 300, strconv.Itoa)
				b.writeEvents("orders", 0, 300, 600, func(s int) string { return strconv.Itoa(s - 300) })

				builder := streams.NewBuilder()
				rows := streams.SelectKey(slowPartition(streams.From[string, string](builder, "in")), byValue).ToTable()
				join := func(key, _ string, row *string) string { return fmt.Sprint(key, " ", row != nil) }
				streams.LeftJoinTable(streams.From[string, string](builder, "orders"), rows, join).To("out")

				b.config.Bounded = bounded
				b.start(builder)
				for key := range 300 {
					b.expect(fmt.Sprint(key, " true"))
				}
			})
		})
	}
}

func TestAHeldClockNamesTheTaskThatHoldsIt(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.writeEvents("in", 0, 0, 100, page)
		builder := streams.NewBuilder()
		writeCounts(countMinutes(streams.From[string, string](builder, "in", streams.Watermarks(0, 0)), "minutes"))
		b.start(builder)

		b.awaitWarning("streams_clock_held", "partition 1 of topic in has no time yet")
		b.writeEvents("in", 1, 99, 100, page)
		b.expect("page0 0 20")
	})
}

func TestALateRecordNamesTheOneThatMovedTheClock(t *testing.T) {
	inBubble(t, func(b *bubble) {
		builder := streams.NewBuilder()
		events := streams.From[string, string](builder, "in")
		writeCounts(streams.Window(events.GroupByKey(), streams.Tumbling(time.Minute).Final()).Count().ToStream())

		var late atomic.Int32
		b.config.OnLate = func(streams.LateRecord) { late.Add(1) }
		b.config.MaxTimeAhead = time.Minute
		b.start(builder)

		const future = 100*86400 + 1800 // half an hour after the bubble's clock
		for _, s := range []int{0, future, 3, 60, 6} {
			b.writeEvents("in", 0, s, s+1, page)
		}

		b.expect("page0 0 2")
		b.awaitWarning("streams_time_ahead", "partition 0, offset 1 has the time 2000-01-01T00:30")
		b.awaitWarning("streams_late_records", "offset 4 has the time 1999-09-23T00:00:06Z, "+
			"but the clock is at 1999-09-23T00:01:00Z; the latest record is in topic in, partition 0, offset 3")
		if late.Load() != 1 {
			b.Errorf("%d records were late", late.Load())
		}
	})
}

func TestATaskThatIsFarAheadWaitsForAWorkingOneOnly(t *testing.T) {
	if testing.Short() && race.Enabled {
		t.Skip("too slow under the race detector: it needs many records")
	}

	inBubble(t, func(b *bubble) {
		const events = 60_000
		b.writeEvents("in", 0, 0, events, page)
		b.writeEvents("in", 1, 0, events/5, page)

		var fast atomic.Int64
		var stuck atomic.Bool
		builder := streams.NewBuilder()
		counted := streams.ProcessValues(streams.From[string, string](builder, "in"),
			func(c *streams.Context[string, string]) streams.Processor[string, string] {
				return func(r streams.Record[string, string]) error {
					if c.Partition() == 0 && fast.Add(1)%10 == 0 {
						time.Sleep(time.Millisecond)
					}
					for c.Partition() == 1 && c.Context().Err() == nil {
						time.Sleep(10 * time.Millisecond)
						if !stuck.Load() {
							break
						}
					}
					if r.Time.Unix()%100 == 0 {
						c.Forward(r)
					}
					return nil
				}
			})
		writeCounts(countMinutes(counted, "minutes"))

		b.config.Threads = 4 // one for each task
		b.start(builder)
		time.Sleep(30 * time.Second)
		if n := fast.Load(); n < 20_000 || n == events {
			b.Fatalf("the fast task has processed %d records:\n%s", n, b.log)
		}

		stuck.Store(true)
		b.cluster.Until(b, "the fast task goes on", func(context.Context) bool { return fast.Load() >= events })
	})
}

func TestBranchesThatCloseTogetherDoNotMakeEachOtherLate(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.writeBacklog()
		builder := streams.NewBuilder()
		pages := streams.SelectKey(slowPartition(streams.From[string, string](builder, "in")), byValue).Repartition().GroupByKey()
		minutes := streams.Tumbling(time.Minute).Final()
		first, second := streams.Window(pages, minutes).Count(), streams.Window(pages, minutes).Count()

		both := streams.Window(first.ToStream().Merge(second.ToStream()).GroupByKey(), minutes).Count().ToStream()
		writeCounts(streams.SelectKey(both, func(k streams.Windowed[streams.Windowed[string]], _ int64) streams.Windowed[string] {
			return k.Key
		}))

		b.config.Threads = 4
		b.start(builder)
		b.expect(everyMinute(2, "page0", "page1", "page2")...)
		b.expectNoWarnings()
	})
}

func TestAWatermarkDoesNotWaitForTheTasksOwnResults(t *testing.T) {
	builder := streams.NewBuilder()
	orders := streams.FromTable[string, string](builder, "orders", streams.Watermarks(0, 0)).Suppress(time.Second)
	customers := streams.FromTable[string, string](builder, "customers")
	customerOf := func(_, customer string) (string, bool) { return customer, true }
	streams.JoinForeignKey(orders, customers, customerOf, func(_, _, name string) string { return name }).ToStream().To("out")

	d := streamstest.New(t, builder, streamstest.Options{})
	streamstest.NewTopic[string, string](d, "customers").PipeAt("c", "Ada", at(0))
	in := streamstest.NewTopic[string, string](d, "orders")
	in.PipeAt("first", "c", at(0))
	in.PipeAt("second", "c", at(5000))
	expect(t, streamstest.NewTopic[string, string](d, "out"), "first=Ada@0")
}

func TestAJoinWithLaterRowsIsReported(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "prices", 1, 1)
		b.writeEvents("prices", 0, 0, 9, page)
		b.writeEvents("in", 1, 9, 10, page)

		builder := streams.NewBuilder()
		orders := streams.SelectKey(streams.From[string, string](builder, "in"), byValue)
		streams.JoinTable(orders, streams.FromTable[string, string](builder, "prices"), func(k, _, _ string) string { return k }).To("out")
		b.start(builder)
		b.expect("page0")

		// Only now is it certain that the table has all its rows. Records that arrive with them meet the rows of their time.
		b.writeEvents("in", 1, 0, 1, page)
		b.awaitWarning("streams_table_ahead", "a record from 1999-09-23T00:00:00Z has met a row from 1999-09-23T00:00:06Z")
	})
}

func TestAJoinAsOfMeetsTheRowsOfItsTime(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.writeBacklog()

		// Each page has a new price every 30 seconds. The last records let the clock pass all of them.
		b.cluster.CreateTopic(b, "prices", 1, 1)
		var prices []*kgo.Record
		for s := 0; s <= backlog; s += 30 {
			for i := range 3 {
				at := second(s).Add(-time.Millisecond)
				prices = append(prices, &kgo.Record{Topic: "prices", Key: []byte(page(i)), Value: fmt.Append(nil, s), Timestamp: at})
			}
		}
		b.must(b.cluster.Client(b).ProduceSync(b.Context(), prices...).FirstErr())

		builder := streams.NewBuilder()
		orders := streams.Process(slowPartition(streams.From[string, string](builder, "in")),
			func(c *streams.Context[string, string]) streams.Processor[string, string] {
				return func(r streams.Record[string, string]) error {
					r.Value = fmt.Sprint(c.Partition(), " ", r.Time.Unix()-firstSecond)
					c.Forward(r)
					return nil
				}
			})
		table := streams.FromTable[string, string](builder, "prices", streams.AsOf())
		streams.JoinTable(orders, table, func(_, order, price string) string { return order + " " + price }).To("out")

		b.config.Threads = 3
		b.start(builder)

		var want []string
		for partition := range 2 {
			for s := range backlog {
				want = append(want, fmt.Sprint(partition, " ", s, " ", s/30*30))
			}
		}
		b.expect(want...)
		b.expectNoWarnings()

		changelog := b.cluster.Client(b, kgo.ConsumeTopics("app-prices-table-replaced-changelog"))
		kept, written := map[string]bool{}, 0
		b.cluster.Until(b, "the replaced values are deleted", func(ctx context.Context) bool {
			for _, r := range changelog.PollFetches(ctx).Records() {
				written++
				kept[string(r.Key)] = true
				if r.Value == nil {
					delete(kept, string(r.Key))
				}
			}
			return written > 0 && len(kept) == 0
		})
	})
}

func TestResultsThatRetentionWouldDeleteAreReported(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "week", 1, 1)
		b.cluster.CreateTopic(b, "year", 1, 1, "retention.ms=31536000000")
		b.cluster.CreateTopic(b, "compacted", 1, 1, "cleanup.policy=compact")
		b.cluster.CreateTopic(b, "stamped", 1, 1, "message.timestamp.type=LogAppendTime")
		b.writeEvents("in", 0, 0, 1, page)

		builder := streams.NewBuilder()
		in := streams.From[string, string](builder, "in")
		for _, topic := range []string{"week", "year", "compacted", "stamped", "out"} {
			in.To(topic)
		}
		b.start(builder)
		b.expect("page0")

		b.awaitWarning("streams_past_retention", "topic week has the time 1999-09-23T00:00:00Z, and retention.ms is 604800000")
		if warnings := b.app.Warnings(); len(warnings) != 1 || warnings[0].Count != 1 {
			b.Errorf("it warns: %v", warnings)
		}
	})
}
