package restproxy

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// patience only guards against hangs.
const patience = 2 * time.Minute

const (
	typeJSONRecords = "application/vnd.kafka.json.v2+json"
	typeTextRecords = "application/vnd.kafka.text.v2+json"
)

// cluster is a broker, with a client that checks what the proxy does.
type cluster struct {
	t      *testing.T
	addr   string
	client *client.Client
	// dial is nil unless the network is in memory.
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

func newCluster(t *testing.T, overrides ...string) *cluster {
	addr := apptest.Broker(t, overrides...)
	return &cluster{t: t, addr: addr, client: testclient.Connect(t, addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))}
}

// createTopic takes settings as KEY=VALUE.
func (c *cluster) createTopic(name string, partitions int32, settings ...string) {
	c.t.Helper()
	configs := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	if _, err := c.client.Admin.CreateTopic(c.t.Context(), partitions, 1, configs, name); err != nil {
		c.t.Fatal(err)
	}
	c.awaitPartitions(name, int(partitions))
}

func (c *cluster) awaitPartitions(topic string, partitions int) {
	c.t.Helper()
	until(c.t, "the partitions of "+topic, func() bool {
		spans, err := records.Resolve(c.t.Context(), c.client, []string{topic}, nil, records.Whole(), false)
		return err == nil && len(spans) == partitions
	})
}

func (c *cluster) recreateTopic(name string, partitions int32) {
	c.t.Helper()
	if _, err := c.client.Admin.DeleteTopic(c.t.Context(), name); err != nil {
		c.t.Fatal(err)
	}
	c.createTopic(name, partitions)
}

// write uses a new producer, which knows the topic as it is now.
func (c *cluster) write(topic string, partition int32, values ...string) {
	c.t.Helper()
	producer, err := kgo.NewClient(c.client.Opts()...)
	if err != nil {
		c.t.Fatal(err)
	}
	defer producer.Close()

	batch := client.Map(values,
		func(v string) *kgo.Record { return &kgo.Record{Topic: topic, Partition: partition, Value: []byte(v)} })
	if err := producer.ProduceSync(c.t.Context(), batch...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// stored returns the records of a topic, by partition and offset.
func (c *cluster) stored(topic string) (all []*kgo.Record) {
	c.t.Helper()
	query := records.Query{Topics: []string{topic}, Range: records.Whole()}
	if err := records.Scan(c.t.Context(), c.client, query, func(r *kgo.Record) error {
		all = append(all, r)
		return nil
	}); err != nil {
		c.t.Fatal(err)
	}

	slices.SortStableFunc(all, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return all
}

func (c *cluster) values(topic string) []string {
	c.t.Helper()
	return client.Map(c.stored(topic), func(r *kgo.Record) string { return string(r.Value) })
}

// committed returns -1 if a group has no offset for partition 0.
func (c *cluster) committed(group, topic string) int64 {
	c.t.Helper()
	offsets, _ := c.client.Admin.FetchOffsets(c.t.Context(), group)
	if o, ok := offsets.Lookup(topic, 0); ok {
		return o.At
	}
	return -1
}

func (c *cluster) trim(topic string, before int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, before, -1)
	if _, err := c.client.Admin.DeleteRecords(c.t.Context(), offsets); err != nil {
		c.t.Fatal(err)
	}
}

// shareFromStart makes a share group begin at the start of its topics.
func (c *cluster) shareFromStart(group string) {
	c.t.Helper()
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset",
			Value: new("earliest")}},
	}}
	if response, err := q.RequestWith(c.t.Context(), c.client); err != nil || response.Resources[0].ErrorCode != 0 {
		c.t.Fatal(err, response)
	}
}

// startRegistry returns the property that names a new schema registry.
func (c *cluster) startRegistry() string {
	o, err := registry.ParseOptions(map[string]string{"listeners": "http://127.0.0.1:0"}, "")
	if err != nil {
		c.t.Fatal(err)
	}
	r, err := registry.New(o, testEnv(map[string]string{"bootstrap.servers": c.addr}, nil))
	if err != nil {
		c.t.Fatal(err)
	}

	run(c.t, r.Run)
	return "schema.registry.url=" + r.URL()
}

func testEnv(properties map[string]string, memory *budget.Pool) service.Env {
	return service.Env{
		Client:  properties,
		Listen:  net.Listen,
		Logger:  slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
		Memory:  memory,
	}
}

// run runs a service until the test ends or stop is called.
func run(t *testing.T, serve func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { serve(ctx) })

	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// proxy is a Service and a client of it.
type proxy struct {
	*Service
	t      *testing.T
	stop   func()
	header http.Header // of every request
}

// startProxy takes properties as KEY=VALUE. When the test ends, the proxy must have returned all its memory.
func (c *cluster) startProxy(properties ...string) *proxy {
	return c.startProxyWith(budget.New(1<<30), properties...)
}

func (c *cluster) startProxyWith(memory *budget.Pool, properties ...string) *proxy {
	values := map[string]string{"listeners": "http://127.0.0.1:0", "bootstrap.servers": c.addr}
	for _, property := range properties {
		key, value, _ := strings.Cut(property, "=")
		values[key] = value
	}
	o, err := ParseOptions(values, "")
	if err != nil {
		c.t.Fatal(err)
	}
	s, err := New(o, testEnv(o.Client, memory))
	if err != nil {
		c.t.Fatal(err)
	}

	if c.dial != nil {
		s.config.UseDialer(c.dial)
	}

	c.t.Cleanup(func() {
		if used := memory.Used(); used != 0 {
			c.t.Errorf("%d bytes stay charged", used)
		}
	})
	return &proxy{Service: s, t: c.t, stop: run(c.t, s.Run), header: http.Header{}}
}

// with returns a client that sends further headers, given as pairs.
func (p *proxy) with(pairs ...string) *proxy {
	other := *p
	other.header = p.header.Clone()
	for pair := range slices.Chunk(pairs, 2) {
		other.header.Set(pair[0], pair[1])
	}
	return &other
}

func (p *proxy) as(contentType string) *proxy { return p.with("Content-Type", contentType) }

// open sends a request such as "GET /topics".
func (p *proxy) open(route string, body io.Reader) *http.Response {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), patience)
	p.t.Cleanup(cancel)

	method, path, _ := strings.Cut(route, " ")
	r, err := http.NewRequestWithContext(ctx, method, p.URL()+path, body)
	if err != nil {
		p.t.Fatal(err)
	}
	r.Header = p.header.Clone()

	response, err := http.DefaultClient.Do(r)
	if err != nil {
		p.t.Fatal(err)
	}
	return response
}

func (p *proxy) call(route, body string) (*http.Response, string) {
	p.t.Helper()
	response := p.open(route, strings.NewReader(body))
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	if err != nil {
		p.t.Fatal(err)
	}
	return response, strings.TrimSpace(string(text))
}

// expect checks the status of a response, and that its body contains some texts.
func (p *proxy) expect(route, body string, status int, parts ...string) string {
	p.t.Helper()
	response, text := p.call(route, body)
	if response.StatusCode != status || slices.ContainsFunc(parts,
		func(part string) bool { return !strings.Contains(text, part) }) {
		p.t.Fatalf("%s %.200s: %d %.1000s; want %d with %q", route, body, response.StatusCode, text, status, parts)
	}
	return text
}

// consumer creates an instance, subscribes it to topics if there are any, and returns its path.
func (p *proxy) consumer(group, settings string, topics ...string) string {
	p.t.Helper()
	var created struct {
		URI string `json:"base_uri"`
	}
	decodeJSON(p.t, p.expect("POST /consumers/"+group, settings, 200), &created)

	path := strings.TrimPrefix(created.URI, p.URL())
	if len(topics) > 0 {
		p.expect("POST "+path+"/subscription", fmt.Sprintf(`{"topics":%s}`, marshal(topics)), 204)
	}
	return path
}

// message is a record, or any message of a stream.
type message struct {
	Type       string
	ID         any
	EventID    string `json:"event_id"`
	Topic      string
	Partition  int32
	Offset     int64
	Key, Value any
	Deliveries int `json:"delivery_count"`
	Code       int `json:"error_code"`
	Message    string
}

func valuesOf(messages []message) []string {
	return client.Map(messages, func(m message) string { return fmt.Sprint(m.Value) })
}

func (p *proxy) poll(instance, query string) (got []message) {
	p.t.Helper()
	decodeJSON(p.t, p.expect("GET "+instance+"/records?"+query, "", 200), &got)
	return got
}

// receive polls until it has at least n records.
func (p *proxy) receive(instance string, n int) (got []message) {
	p.t.Helper()
	until(p.t, "records", func() bool {
		got = append(got, p.poll(instance, "")...)
		return len(got) >= n
	})
	return got
}

// refusal polls until the instance answers with an error, and returns it.
func (p *proxy) refusal(instance string) (text string) {
	p.t.Helper()
	until(p.t, "an error", func() bool {
		_, text = p.call("GET "+instance+"/records", "")
		return text != "[]"
	})
	return text
}

// eventStream is a client of server-sent events.
type eventStream struct {
	t     *testing.T
	body  io.Closer
	lines *bufio.Reader
}

// events returns a stream, and the id of its first position.
func (p *proxy) events(path string) (*eventStream, string) {
	p.t.Helper()
	s := p.openEvents(path)
	return s, s.next("position").EventID
}

func (p *proxy) openEvents(path string) *eventStream {
	p.t.Helper()
	response := p.open("GET "+path, nil)
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		p.t.Fatalf("%s: %s", path, text)
	}
	return &eventStream{t: p.t, body: response.Body, lines: bufio.NewReader(response.Body)}
}

// next returns the next event, which must have a type. That of a record is "".
func (s *eventStream) next(kind string) message {
	s.t.Helper()
	m := s.read()
	if m.Type != kind {
		s.t.Fatalf("got %+v; want an event %q", m, kind)
	}
	return m
}

func (s *eventStream) read() (m message) {
	s.t.Helper()
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			s.t.Fatal(err)
		}

		switch field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); field {
		case "event":
			m.Type = value
		case "id":
			m.EventID = value
		case "data":
			decodeJSON(s.t, value, &m)
			return m
		}
	}
}

// webSocket is a client of a WebSocket.
type webSocket struct {
	t    *testing.T
	conn *websocket.Conn
}

func (p *proxy) socket(path string) *webSocket {
	p.t.Helper()
	conn, _, err := websocket.Dial(p.t.Context(), p.URL()+path, &websocket.DialOptions{HTTPHeader: p.header})
	if err != nil {
		p.t.Fatal(err)
	}

	p.t.Cleanup(func() { _ = conn.CloseNow() })
	return &webSocket{t: p.t, conn: conn}
}

func (s *webSocket) send(format string, args ...any) {
	s.t.Helper()
	if err := s.conn.Write(s.t.Context(), websocket.MessageText, fmt.Appendf(nil, format, args...)); err != nil {
		s.t.Fatal(err)
	}
}

// next returns the next message, which must have one of some types.
func (s *webSocket) next(kinds ...string) (m message) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()

	_, data, err := s.conn.Read(ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	decodeJSON(s.t, string(data), &m)
	if !slices.Contains(kinds, m.Type) {
		s.t.Fatalf("got %s; want %s", data, kinds)
	}
	return m
}

func decodeJSON(t *testing.T, text string, v any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), v); err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	for !holds() {
		if !client.Sleep(ctx, 10*time.Millisecond) {
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

func equal(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %.100q; want %.100q", got, want)
	}
}

// numbers returns n values that begin with a prefix.
func numbers(prefix string, n int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprint(prefix, i))
	}
	return values
}
