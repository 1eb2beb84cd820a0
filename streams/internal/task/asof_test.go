package task_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

type stream = streams.Stream[string, string]

// fixture runs a single task, and decides when its records arrive. All records have the same key, and their time as the value.
type fixture struct {
	*testing.T
	task    *task.Task
	now     int64
	written map[string][]*kgo.Record

	results, warnings []string
}

// start creates the task of a topology. Several other tasks write the repartitioned topics.
func start(t *testing.T, build func(*streams.Builder) stream, repartitioned ...string) *fixture {
	writers := map[string]task.Writers{}
	for _, topic := range repartitioned {
		writers[topic] = task.Writers{Independent: true}
	}

	return startWithWriters(t, build, writers)
}

func startWithWriters(t *testing.T, build func(*streams.Builder) stream, writers map[string]task.Writers) *fixture {
	const memoryBytes = 8 << 20

	f := &fixture{T: t, now: 1_000_000, written: map[string][]*kgo.Record{}}
	b := streams.NewBuilder()
	build(b).To("out")
	topology, err := (*task.Graph)(b).Build("app")
	f.must(err)

	db, err := state.Open(state.Options{MemoryBytes: memoryBytes, Logger: slog.New(slog.DiscardHandler)})
	f.must(err)
	env := &task.Env{
		Context:   t.Context(),
		Topology:  topology,
		Sizes:     task.Sizes{},
		Storage:   &task.Storage{DB: db, Txn: db.Begin(memoryBytes)},
		Send:      func(r *kgo.Record) { f.results = append(f.results, string(r.Value)) },
		Now:       func() int64 { return f.now },
		OnDrop:    func(reason string) { t.Errorf("a record was dropped: %s", reason) },
		OnWarning: func(_, message, _ string) { f.warnings = append(f.warnings, message) },
		Writers:   writers,
	}
	t.Cleanup(func() {
		env.Storage.(*task.Storage).Txn.Close()
		f.must(db.Close())
	})

	for _, topic := range topology.SourceTopics() {
		env.Sizes[topic] = 1
	}

	f.task, err = task.New(env, task.ID{})
	f.must(err)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) input(topic string) *task.Input {
	return f.task.Inputs[slices.IndexFunc(f.task.Inputs, func(in *task.Input) bool { return in.Topic == topic })]
}

func (f *fixture) end(topic string) int64 { return int64(len(f.written[topic])) }

// add lets a record arrive for each time.
func (f *fixture) add(topic string, times ...int64) {
	for _, ms := range times {
		r := &kgo.Record{Offset: f.end(topic), Key: []byte("k"), Value: fmt.Append(nil, ms), Timestamp: time.UnixMilli(ms)}
		f.written[topic] = append(f.written[topic], r)
		f.input(topic).Add([]*kgo.Record{r}, f.end(topic), f.end(topic))
	}
}

// setBound says how far the writers of a topic have got.
func (f *fixture) setBound(topic string, b task.Bound) {
	b.End = f.end(topic)
	b.Mark = f.task.Mark()
	f.input(topic).SetBound(b)
}

func (f *fixture) process(limit int) {
	f.Helper()
	_, err := f.task.Process(limit)
	f.must(err)
}

// restart commits the task, and replaces it with a new one.
func (f *fixture) restart() {
	old := f.task
	f.must(old.Flush())
	f.must(old.Env.Storage.(*task.Storage).Txn.Commit(func(*state.Store) state.Position { return state.Position{} }))
	old.Close()

	var err error
	f.task, err = task.New(old.Env, old.ID)
	f.must(err)
	for i, in := range f.task.Inputs {
		f.task.Resume(in, old.Offset(old.Inputs[i]))
		in.Add(f.written[in.Topic][in.Position:], f.end(in.Topic), f.end(in.Topic))
	}
}

// expect processes all that it can, and checks the results since the last call.
func (f *fixture) expect(want ...string) {
	f.Helper()
	f.process(1000)
	if !slices.Equal(f.results, want) {
		f.Errorf("got %q, want %q", f.results, want)
	}
	f.results = nil
}

func (f *fixture) expectWarning(text string) {
	f.Helper()
	if !strings.Contains(fmt.Sprint(f.warnings), text) {
		f.Errorf("no warning has %q: %q", text, f.warnings)
	}
}

func from(b *streams.Builder, topic string, options ...streams.Option) stream {
	return streams.From[string, string](b, topic, options...)
}

func asOf(b *streams.Builder, topic string) streams.Table[string, string] {
	return from(b, topic).ToTable(streams.AsOf())
}

func join(s stream, table streams.Table[string, string]) stream {
	return streams.LeftJoinTable(s, table, func(_, value string, row *string) string {
		if row == nil {
			return value + "+none"
		}
		return value + "+" + *row
	})
}

func ordersWithPrices(b *streams.Builder) stream { return join(from(b, "orders"), asOf(b, "prices")) }

func TestAStreamFromBeforeItsTablesMeetsAllRowsHoweverManyWereRead(t *testing.T) {
	for name, c := range map[string]struct {
		build           func(*streams.Builder) stream
		streams, tables []string
		want            []string
	}{
		"one table": {
			build:   ordersWithPrices,
			streams: []string{"orders"},
			tables:  []string{"prices"},
			want:    []string{"1+300"},
		},
		"a filtered table": {
			build: func(b *streams.Builder) stream {
				return join(from(b, "orders"), asOf(b, "prices").Filter(func(_, _ string) bool { return true }))
			},
			streams: []string{"orders"},
			tables:  []string{"prices"},
			want:    []string{"1+300"},
		},
		"two tables": {
			build:   func(b *streams.Builder) stream { return join(ordersWithPrices(b), asOf(b, "taxes")) },
			streams: []string{"orders"},
			tables:  []string{"prices", "taxes"},
			want:    []string{"1+300+300"},
		},
		"two streams": {
			build: func(b *streams.Builder) stream {
				return join(from(b, "orders").Merge(from(b, "returns")), asOf(b, "prices"))
			},
			streams: []string{"orders", "returns"},
			tables:  []string{"prices"},
			want:    []string{"1+300", "1+300"},
		},
	} {
		for kind, repartitioned := range map[string][]string{"direct": nil, "repartitioned": c.streams} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				for readBefore := range 3*len(c.tables) + 1 {
					f := start(t, c.build, repartitioned...)
					for _, topic := range c.tables {
						f.add(topic, 100, 200, 300)
					}
					f.process(readBefore)

					for _, topic := range c.streams {
						f.add(topic, 1)
					}
					f.expect(c.want...)
					f.expectWarning("later rows")
				}
			})
		}
	}
}

func TestASecondOldBacklogMeetsTheRowsThatCameWithIt(t *testing.T) {
	f := start(t, ordersWithPrices, "orders")
	f.add("prices", 100)
	f.add("orders", 1)
	f.expect("1+100")

	f.add("prices", 200)
	f.add("orders", 2)
	f.expect("2+200")
}

func TestRecordsAfterAnOldOneMeetTheRowsOfTheirTimeAcrossARestart(t *testing.T) {
	for processed := range 8 {
		f := start(t, ordersWithPrices)
		f.expect()
		f.add("prices", 100, 200, 300)
		f.add("orders", 1, 150, 250, 350)
		f.process(processed)

		f.restart()
		f.expect("1+300", "150+100", "250+200", "350+300")
	}
}

func TestATableThatIsReadAheadMovesTheTimeOnlyAfterTheBacklog(t *testing.T) {
	f := start(t, ordersWithPrices)
	f.add("prices", 100, 200)
	f.add("orders", 1, 2)
	f.process(3)
	if now := f.task.EventTime(); now != 1 {
		t.Errorf("after the first order, the time is %d", now)
	}

	f.expect("1+200", "2+200")
	if now := f.task.EventTime(); now != 200 {
		t.Errorf("after the backlog, the time is %d", now)
	}
}

func TestAnIdleStreamWithABacklogHoldsTheWatermarkAgain(t *testing.T) {
	f := start(t, func(b *streams.Builder) stream {
		return join(from(b, "orders", streams.Watermarks(0, time.Second)), asOf(b, "prices"))
	})
	f.now += time.Second.Milliseconds()
	f.must(f.task.Tick(func(*task.Input) bool { return true }))

	f.add("prices", 100, 200)
	f.add("orders", 1, 150)
	f.expect("1+200", "150+100")
}

func TestATableWithoutAsOfIsNotReadAhead(t *testing.T) {
	f := start(t, func(b *streams.Builder) stream { return join(ordersWithPrices(b), from(b, "taxes").ToTable()) })
	f.add("prices", 100, 200)
	f.add("taxes", 100, 200)
	f.add("orders", 1, 150)
	f.expect("1+200+none", "150+100+100")
}

func TestAnInputThatAlsoFillsATableWithoutAsOfIsNotReadAhead(t *testing.T) {
	f := start(t, func(b *streams.Builder) stream {
		prices := from(b, "prices")
		return join(join(from(b, "orders"), prices.ToTable(streams.AsOf())), prices.ToTable())
	})
	f.add("prices", 100, 200)
	f.add("orders", 1, 150)
	f.expect("1+none+none", "150+100+100")
	f.expectWarning("met no row")
}

func TestAnOldRecordThatCannotWaitForItsTableIsReported(t *testing.T) {
	dependent := map[string]task.Writers{"prices": {}}
	withoutCheapPrices := func(b *streams.Builder) stream {
		return join(from(b, "orders"), asOf(b, "prices").Filter(func(_, price string) bool { return price != "100" }))
	}

	t.Run("before the first row", func(t *testing.T) {
		f := startWithWriters(t, ordersWithPrices, dependent)
		f.add("orders", 1)
		f.expect("1+none")

		f.add("prices", 100)
		f.expect()
		f.expectWarning("met no row")
	})

	t.Run("after it", func(t *testing.T) {
		f := startWithWriters(t, withoutCheapPrices, dependent)
		f.add("prices", 100)
		f.add("orders", 1)
		f.expect("1+none")
		f.expectWarning("met no row")
	})

	t.Run("unless it is as old as the table", func(t *testing.T) {
		f := startWithWriters(t, ordersWithPrices, dependent)
		f.add("orders", 100)
		f.expect("100+none")

		f.add("prices", 100)
		f.expect()
		if len(f.warnings) > 0 {
			t.Errorf("warnings: %q", f.warnings)
		}
	})
}

func TestAnOldRecordWaitsForTheWritersOfItsTable(t *testing.T) {
	for name, release := range map[string]func(*fixture){
		"until they are drained":       func(f *fixture) { f.setBound("prices", task.Bound{Drained: true}) },
		"until they reach the present": func(f *fixture) { f.setBound("prices", task.Bound{Time: f.now}) },
		"but not for ever": func(f *fixture) {
			f.now += time.Hour.Milliseconds()
			f.process(1)
			f.expectWarning("have not caught up")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := start(t, ordersWithPrices, "prices")
			f.add("orders", 1)
			f.setBound("prices", task.Bound{Time: 50})
			f.expect()

			f.add("prices", 100, 200)
			f.expect()
			if !f.task.Blocked() {
				t.Error("the task does not say that it waits")
			}

			release(f)
			f.expect("1+200")
		})
	}
}

func TestARepartitionedTableBeginsWithItsOldestRow(t *testing.T) {
	f := start(t, ordersWithPrices, "prices")
	f.add("prices", 200, 100, 300)
	f.add("orders", 150)
	f.setBound("prices", task.Bound{Drained: true})
	f.expect("150+100")
}

func TestAStreamWaitsForTheFirstOfTwoTables(t *testing.T) {
	f := start(t, func(b *streams.Builder) stream {
		return join(join(from(b, "orders"), from(b, "prices").ToTable()), from(b, "taxes").ToTable())
	}, "prices")
	f.add("taxes", 100)
	f.add("orders", 150)
	f.expect()

	f.add("prices", 100)
	f.setBound("prices", task.Bound{Time: 200})
	f.expect("150+100+100")
}
