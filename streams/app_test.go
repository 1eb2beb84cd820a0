package streams_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

// cluster is a broker with the topics of wordCount, and the counts that its lines add up to.
type cluster struct {
	t      *testing.T
	broker *klamm.Broker
	want   map[string]int64
}

func startCluster(t *testing.T) *cluster {
	t.Parallel()
	b, err := klamm.Start(context.Background(), klamm.Options{
		Topics: []klamm.Topic{{Name: "lines", Partitions: 4}, {Name: "word-counts", Partitions: 2}},
		Config: map[string]string{
			"group.streams.initial.rebalance.delay.ms": "0", "group.streams.assignment.interval.ms": "0",
			"group.streams.min.heartbeat.interval.ms": "50", "group.streams.heartbeat.interval.ms": "50",
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return &cluster{t, b, map[string]int64{}}
}

func (c *cluster) config() streams.Config {
	return streams.Config{
		ApplicationID: "app", Brokers: []string{c.broker.Addr()}, StateDir: c.t.TempDir(), MemoryBytes: 8 << 20, CommitInterval: 10 * time.Millisecond,
		Logger: slog.New(slog.NewTextHandler(c.t.Output(), nil)), Registerer: prometheus.NewRegistry(),
	}
}

// write produces lines of three words each. They are years old, as in a backfill.
func (c *cluster) write(lines int) {
	var records []*kgo.Record
	for i := range lines {
		words := []string{fmt.Sprint("a", i%7), fmt.Sprint("b", i%13), "all"}
		for _, word := range words {
			c.want[word]++
		}
		records = append(records, &kgo.Record{Topic: "lines", Key: fmt.Append(nil, i), Value: []byte(strings.Join(words, " ")), Timestamp: at(1e12)})
	}
	if err := testclient.Connect(c.t, c.broker.Addr()).ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// awaitCounts reads the committed counts until they are complete. Each must be one more than the last.
func (c *cluster) awaitCounts() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	cl := testclient.Connect(c.t, c.broker.Addr(), kgo.ConsumeTopics("word-counts"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(50*time.Millisecond))
	for got := map[string]int64{}; !maps.Equal(got, c.want); {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			c.t.Fatalf("got %v, want %v", got, c.want)
		}
		for r := range fetches.RecordsAll() {
			n, _ := serde.For[int64]().Decode(ctx, serde.Field{}, r.Value)
			if got[string(r.Key)]++; got[string(r.Key)] != n {
				c.t.Fatalf("%s is counted as %d after %d", r.Key, n, got[string(r.Key)]-1)
			}
		}
	}
}

// patience is how long a test waits for what must happen. Only a test that fails takes that long.
const patience = 2 * time.Minute

// await polls for a condition that the API has no event for. The interval only decides how soon it notices.
func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	deadline := time.After(patience)
	for poll := time.Tick(5 * time.Millisecond); !done(); {
		select {
		case <-poll:
		case <-deadline:
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// instance is a running application.
type instance struct {
	*streams.App
	url    string
	stop   func()
	server *httptest.Server
	config streams.Config
}

func (c *cluster) start(b *streams.Builder, config streams.Config) instance {
	server := httptest.NewUnstartedServer(nil)
	config.Endpoint = "http://" + server.Listener.Addr().String()
	app, err := streams.New(b, config)
	if err != nil {
		c.t.Fatal(err)
	}
	server.Config.Handler = app.Handler()
	server.Start()
	ctx, cancel := context.WithCancel(c.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := app.Run(ctx); err != nil {
			c.t.Error(err)
		}
	})
	stop := sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		server.Close()
	})
	c.t.Cleanup(stop)
	return instance{app, server.URL, stop, server, config}
}

func (i instance) count(state string) int {
	return len(slices.DeleteFunc(i.Tasks(), func(t streams.TaskStatus) bool { return t.State != state }))
}

func (i instance) get(t *testing.T, path string) (status int, rows []streams.Row) {
	resp, err := http.Get(i.url + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	_ = json.NewDecoder(resp.Body).Decode(&rows)
	return resp.StatusCode, rows
}

func (c *cluster) run(b *streams.Builder, config streams.Config) error {
	config.Bounded = true
	app, err := streams.New(b, config)
	if err != nil {
		return err
	}
	return app.Run(c.t.Context())
}

func counter(t *testing.T, config streams.Config, name string) float64 {
	families, err := config.Registerer.(prometheus.Gatherer).Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	return -1
}

func TestInstancesShareTheWorkAndAnswerForEachOther(t *testing.T) {
	for name, classic := range map[string]bool{"streams group": false, "classic group": true} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t)
			start := func(threads int) instance {
				config := c.config()
				config.ClassicGroup, config.Standbys, config.Threads = classic, 1, threads
				return c.start(wordCount(), config)
			}
			first := start(1)
			c.write(200)
			c.awaitCounts()
			second := start(2)
			c.write(200)
			await(t, "both have tasks and standbys", func() bool {
				running := []int{first.count("running"), second.count("running")}
				return slices.Min(running) > 0 && running[0]+running[1] == 8 && first.count("standby")+second.count("standby") == 4
			})
			c.write(200)
			c.awaitCounts()
			for _, i := range []instance{first, second} {
				await(t, "an instance has all counts", func() bool {
					_, rows := i.get(t, "/state/counts")
					got := map[string]int64{}
					for _, row := range rows {
						got[row.Key.(string)] = int64(row.Value.(float64))
					}
					return maps.Equal(got, c.want)
				})
			}
			first.stop()
			c.write(200)
			c.awaitCounts()
			await(t, "one instance has all tasks", func() bool { return second.count("running") == 8 })
			for path, want := range map[string]string{
				"/state/counts/a1": "200 1", "/state/counts?from=a1&to=a3": "200 3", "/state/counts?limit=2": "200 2",
				"/state/counts/none": "404 0", "/state/none": "404 0", "/state/counts?since=x": "400 0",
			} {
				await(t, path+" gives "+want, func() bool {
					status, rows := second.get(t, path)
					return fmt.Sprint(status, len(rows)) == want
				})
			}
		})
	}
}

func TestCountsStayExactWhenCommitsFail(t *testing.T) {
	c := startCluster(t)
	config, restarted := c.config(), make(chan struct{}, 1)
	config.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "event" && a.Value.String() == "streams_session_restarted" {
			select {
			case restarted <- struct{}{}:
			default:
			}
		}
		return a
	}}))
	c.start(wordCount(), config)
	for _, fault := range [][]klamm.Fault{
		{{API: "EndTxn", Error: "PRODUCER_FENCED"}},
		{{API: "EndTxn", DropAnswer: true}, {API: "EndTxn", Error: "PRODUCER_FENCED"}}, // committed, but it cannot know
		{{API: "TxnOffsetCommit", Error: "UNKNOWN_MEMBER_ID"}},
		{{API: "Produce", Topic: "app-counts-changelog", Error: "INVALID_PRODUCER_EPOCH"}},
		{{API: "StreamsGroupHeartbeat", Error: "FENCED_MEMBER_EPOCH"}},
	} {
		c.write(50)
		c.awaitCounts()
		restarts := counter(t, config, "klamm_streams_restarts_total")
		for _, f := range fault {
			f.Times = 1
			if _, err := c.broker.Inject(f); err != nil {
				t.Fatal(err)
			}
		}
		c.write(50)
		for counter(t, config, "klamm_streams_restarts_total") == restarts {
			select {
			case <-restarted:
			case <-time.After(patience):
				t.Fatalf("the thread has not started over after %v", fault)
			}
		}
	}
	c.awaitCounts()
}

func TestOnlyLostStateIsRestored(t *testing.T) {
	c := startCluster(t)
	config := c.config()
	for _, step := range []struct {
		dir      string
		restores bool
	}{{config.StateDir, false}, {config.StateDir, false}, {t.TempDir(), true}} {
		config.StateDir = step.dir
		i := c.start(wordCount(), config)
		c.write(100)
		c.awaitCounts()
		// A commit that times out on a stalled machine makes the thread start over, and then it may rightly restore that commit.
		restored, restarts := counter(t, config, "klamm_streams_restored_records_total"), counter(t, config, "klamm_streams_restarts_total")
		if step.restores && restored == 0 || !step.restores && restored > 0 && restarts == 0 {
			t.Errorf("%v records were restored", restored)
		}
		i.stop()
	}
}

func TestABoundedRunEndsWithAllResults(t *testing.T) {
	for name, atLeastOnce := range map[string]bool{"exactly once": false, "at least once": true} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t)
			config := c.config()
			config.AtLeastOnce, config.InMemory, config.StateDir = atLeastOnce, true, ""
			for range 2 {
				c.write(1000)
				if err := c.run(wordCount(), config); err != nil {
					t.Fatal(err)
				}
				c.awaitCounts()
			}
		})
	}
}

func TestABadRecordStopsTheApplicationAndNothingIsLost(t *testing.T) {
	c := startCluster(t)
	c.write(20)
	b := streams.NewBuilder()
	words := streams.FlatMapValues(streams.From[string, string](b, "lines"), func(line string) []string {
		if line == "a3 b10 all" {
			panic("boom")
		}
		return strings.Fields(line)
	})
	streams.GroupBy(words, func(_, word string) string { return word }).Count(streams.As("counts")).ToStream().To("word-counts")
	err := c.run(b, c.config())
	if bad, ok := errors.AsType[*streams.RecordError](err); !ok || bad.Topic != "lines" || !strings.Contains(bad.Stack, "app_test.go") {
		t.Fatal(err)
	}
	if err := c.run(wordCount(), c.config()); err != nil {
		t.Fatal(err)
	}
	c.awaitCounts()
}

func TestWhatDoesNotFitIsNamedAtTheStart(t *testing.T) {
	c := startCluster(t)
	c.write(1)
	if err := c.run(wordCount(), c.config()); err != nil {
		t.Fatal(err)
	}
	for want, build := range map[string]func(*streams.Builder){
		"topic nothing does not exist": func(b *streams.Builder) { streams.From[string, string](b, "nothing") },
		"no longer uses app-counts-changelog": func(b *streams.Builder) {
			streams.From[string, string](b, "lines").GroupByKey().Count(streams.As("renamed"))
		},
		"app-counts-changelog has 4 partitions, but the topology now needs 2": func(b *streams.Builder) {
			streams.From[string, string](b, "word-counts").GroupByKey().Count(streams.As("counts"))
		},
		"topic lines is read twice": func(b *streams.Builder) {
			streams.From[string, string](b, "lines")
			streams.From[string, string](b, "lines")
		},
		"the option Keys must have the type": func(b *streams.Builder) {
			streams.From[string, string](b, "lines", streams.Keys(serde.For[int]()))
		},
		"To does not take the option As": func(b *streams.Builder) { streams.From[string, string](b, "lines").To("a", streams.As("a")) },
	} {
		b := streams.NewBuilder()
		build(b)
		if err := c.run(b, c.config()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %s", err, want)
		}
	}
}
