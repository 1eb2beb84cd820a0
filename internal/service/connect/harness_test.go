package connect_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// patience guards against hangs. No test waits that long.
const patience = 2 * time.Minute

// cluster is a broker, and the connectors that its workers have.
type cluster struct {
	t          *testing.T
	broker     *klamm.Broker
	cl         *client.Client
	client     map[string]string
	connectors []sdk.Connector
	mode       herder.Mode
	environ    []string
	memory     *budget.Pool
}

func newCluster(t *testing.T, connectors ...sdk.Connector) *cluster {
	t.Parallel()
	b, err := klamm.Start(context.Background(), klamm.Options{Topics: []klamm.Topic{{Name: "in"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	cl := testclient.Connect(t, b.Addr(), kgo.ProducerLinger(0))
	return &cluster{t: t, broker: b, cl: cl, client: map[string]string{"bootstrap.servers": b.Addr()}, connectors: connectors}
}

// worker is a running worker, and the credentials for requests to it.
type worker struct {
	t              *testing.T
	url            string
	stop           func()
	log            *syncBuffer
	user, password string
	service        *connect.Service
}

func (c *cluster) newService(log io.Writer, settings ...string) (*connect.Service, error) {
	properties := map[string]string{
		"listeners": "http://127.0.0.1:0", "key.converter": "StringConverter", "value.converter": "StringConverter",
		"offset.storage.partitions": "2", "status.storage.partitions": "2", "offset.flush.interval.ms": "0",
		"heartbeat.interval.ms": "50", "session.timeout.ms": "60000", "task.shutdown.graceful.timeout.ms": "60000",
	}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		properties[key] = value
	}
	o, err := connect.ParseOptions(properties, "", c.environ, c.connectors)
	if err != nil {
		return nil, err
	}
	o.Mode = c.mode
	return connect.New(o, service.Env{
		Client: maps.Clone(c.client), Listen: net.Listen, Logger: slog.New(slog.NewTextHandler(log, nil)), Metrics: prometheus.NewRegistry(),
		Memory: c.memory,
	})
}

func (c *cluster) start(settings ...string) worker {
	c.t.Helper()
	log := &syncBuffer{}
	s, err := c.newService(log, settings...)
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	w := worker{t: c.t, url: s.URL(), log: log, service: s, stop: func() { cancel(); wg.Wait() }}
	c.t.Cleanup(func() {
		if w.stop(); c.t.Failed() {
			c.t.Log(log)
		}
	})
	return w
}

func (c *cluster) produce(topic string, keysAndValues ...string) {
	c.t.Helper()
	for _, text := range keysAndValues {
		key, value, _ := strings.Cut(text, "=")
		if err := c.cl.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// consume returns the committed records of a topic, up to the first that is the last.
func (c *cluster) consume(topic string, isLast func(*kgo.Record) bool) (records []*kgo.Record) {
	c.t.Helper()
	until(c.t, func() (string, bool) { return "no topic " + topic, strings.Contains(c.topics(), " "+topic+" ") })
	cl := testclient.Connect(c.t, c.broker.Addr(), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	for ctx.Err() == nil {
		for _, r := range cl.PollFetches(ctx).Records() {
			if records = append(records, r); isLast(r) {
				return records
			}
		}
	}
	c.t.Fatalf("topic %s has only %s", topic, values(records))
	return nil
}

func (c *cluster) topics() string {
	return " " + strings.Join(client.AllTopics(c.t.Context(), c.cl), " ") + " "
}

func valueIs(value string) func(*kgo.Record) bool {
	return func(r *kgo.Record) bool { return string(r.Value) == value }
}

func values(records []*kgo.Record) string {
	return strings.Join(client.Map(records, func(r *kgo.Record) string { return string(r.Value) }), " ")
}

// do sends "METHOD PATH BODY", and returns "STATUS BODY".
func (w worker) do(line string, header ...string) string {
	w.t.Helper()
	parts := append(strings.SplitN(line, " ", 3), "")
	q, err := http.NewRequestWithContext(w.t.Context(), parts[0], w.url+parts[1], strings.NewReader(parts[2]))
	if err != nil {
		w.t.Fatal(err)
	}
	if q.Close = true; w.user != "" {
		q.SetBasicAuth(w.user, w.password)
	}
	if len(header) > 0 {
		q.Header.Set(header[0], header[1])
	}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		w.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

func containsAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

func (w worker) want(line string, parts ...string) string {
	w.t.Helper()
	got := w.do(line)
	if !containsAll(got, parts) {
		w.t.Fatalf("%s: got %s, want %q", line, got, parts)
	}
	return got
}

func (w worker) await(line string, parts ...string) string {
	w.t.Helper()
	return until(w.t, func() (string, bool) {
		got := w.do(line)
		return got, containsAll(got, parts)
	})
}

// put creates or changes a connector of a class, with more keys as key=value.
func (w worker) put(name, class string, settings ...string) {
	w.t.Helper()
	w.want(configRequest(name, class, settings...), `"tasks":[`)
}

func configRequest(name, class string, settings ...string) string {
	line := fmt.Sprintf(`PUT /connectors/%s/config {"connector.class": %q`, name, class)
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		line += fmt.Sprintf(", %q: %q", key, value)
	}
	return line + "}"
}

// until repeats f until it reports true, and returns its text.
func until(t *testing.T, f func() (string, bool)) string {
	t.Helper()
	pause := backoff.New(5*time.Millisecond, 50*time.Millisecond)
	for deadline := time.Now().Add(patience); ; pause.Wait(t.Context()) {
		if text, ok := f(); ok {
			return text
		} else if time.Now().After(deadline) {
			t.Fatalf("gave up waiting; last: %s", text)
		}
	}
}

type syncBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func (b *syncBuffer) await(t *testing.T, parts ...string) string {
	t.Helper()
	return until(t, func() (string, bool) {
		text := b.String()
		return text, containsAll(text, parts)
	})
}

// sink is a connector whose task is made of functions.
type sink struct {
	put  func(env sdk.SinkEnv, records []sdk.Record) error
	wrap func(sdk.SinkTask) sdk.SinkTask // may be nil
}

func (sink) Definition() sdk.Definition {
	return sdk.Definition{Class: "test.SinkConnector", Keys: []sdk.Key{
		{Name: "pin", Type: sdk.KeyPassword}, {Name: "url"}, {Name: "port", Type: sdk.KeyInt}, {Name: "legacy", Unsupported: "remove it"},
	}}
}

func (s sink) OpenSink(_ context.Context, env sdk.SinkEnv) (sdk.SinkTask, error) {
	if s.wrap != nil {
		return s.wrap(sinkTask{s, env}), nil
	}
	return sinkTask{s, env}, nil
}

type sinkTask struct {
	sink
	env sdk.SinkEnv
}

func (t sinkTask) Put(_ context.Context, records []sdk.Record) error { return t.put(t.env, records) }
func (sinkTask) Close() error                                        { return nil }

// numbers is a source whose tasks each count from 0 to the key "count", three numbers at a time.
type numbers struct {
	events  *syncBuffer
	replays bool
	poll    func(next int64) error // may be nil
}

func (numbers) Definition() sdk.Definition {
	return sdk.Definition{Class: "test.NumbersConnector", Keys: []sdk.Key{{Name: "count", Type: sdk.KeyInt}}}
}

func (n numbers) CanReplay(sdk.Config) bool { return n.replays }

func (numbers) Split(_ context.Context, _ sdk.Env, maxTasks int) ([]map[string]string, error) {
	return make([]map[string]string, maxTasks), nil
}

func (n numbers) OpenSource(_ context.Context, env sdk.SourceEnv) (sdk.SourceTask, error) {
	t := &numbersTask{numbers: n, env: env, partition: map[string]any{"a": "x", "task": env.Task}}
	t.next, _ = env.Offset(t.partition)["next"].(int64)
	fmt.Fprintf(n.events, "open %d at %d\n", env.Task, t.next)
	return t, nil
}

type numbersTask struct {
	numbers
	env       sdk.SourceEnv
	partition map[string]any
	next      int64
}

func (t *numbersTask) Poll(ctx context.Context) (records []sdk.Record, err error) {
	count := t.env.Config.Int("count")
	t.env.Progress(sdk.Progress{Step: "counting", Done: t.next, Total: count})
	if t.next >= count {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if t.poll != nil {
		err = t.poll(t.next)
	}
	for ; len(records) < 3 && t.next < count; t.next++ {
		records = append(records, sdk.Record{Topic: "out", Value: fmt.Sprint(t.next)})
	}
	return append(records, sdk.Record{SourcePartition: t.partition, SourceOffset: map[string]any{"next": t.next}}), err
}

func (t *numbersTask) Acknowledge(context.Context) error {
	fmt.Fprintf(t.events, "acknowledge %d\n", t.next)
	return nil
}

func (t *numbersTask) Close() error {
	fmt.Fprintf(t.events, "close %d\n", t.env.Task)
	return nil
}
