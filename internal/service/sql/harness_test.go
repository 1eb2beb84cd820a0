package sql_test

import (
	"bufio"
	"context"
	"encoding/json"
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
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/sql"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// patience guards against hangs. No test waits that long.
const patience = 2 * time.Minute

// noRebalanceDelay, set to 0, lets a query start at once.
const noRebalanceDelay = "group.streams.initial.rebalance.delay.ms"

// compaction, set to false, keeps the earlier rows of tables. Tests give rows times from 1970, so each commit ends a segment, and
// the cleaner could remove them before a join has read them.
const compaction = "log.cleaner.enable"

// cluster is a broker, and how its servers connect.
type cluster struct {
	t      *testing.T
	cl     *client.Client
	client map[string]string
}

func newCluster(t *testing.T, settings ...string) *cluster {
	t.Parallel()
	config := map[string]string{noRebalanceDelay: "0", compaction: "false"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		config[key] = value
	}

	b, err := klamm.Start(context.Background(), klamm.Options{Config: config})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return &cluster{t, testclient.Connect(t, b.Addr(), kgo.ProducerLinger(0)), map[string]string{"bootstrap.servers": b.Addr()}}
}

// server is a running server, and the credentials for requests to it.
type server struct {
	*sql.Service
	t              *testing.T
	stop           func()
	web            *http.Client
	user, password string
	token          string
}

func (c *cluster) start(settings ...string) server {
	c.t.Helper()
	properties := map[string]string{"listeners": "http://127.0.0.1:0", "commit.interval.ms": "5", sql.KeyStateDir: c.t.TempDir()}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		properties[key] = value
	}
	o, err := sql.ParseOptions(properties, "")
	if err != nil {
		c.t.Fatal(err)
	}
	s, err := sql.New(o, service.Env{
		Client: maps.Clone(c.client), Listen: net.Listen, Logger: slog.New(slog.NewTextHandler(c.t.Output(), nil)), Metrics: prometheus.NewRegistry(),
	})
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	web := &http.Client{Transport: &http.Transport{Protocols: protocols}, Timeout: patience}
	started := server{Service: s, t: c.t, web: web, stop: func() { cancel(); wg.Wait() }}
	c.t.Cleanup(started.stop)
	return started
}

// eventually waits for a condition that nothing announces.
func (c *cluster) eventually(what string, holds func() bool) {
	c.t.Helper()
	pause := backoff.New(5*time.Millisecond, 50*time.Millisecond)
	for deadline := time.Now().Add(patience); !holds(); pause.Wait(c.t.Context()) {
		if time.Now().After(deadline) {
			c.t.Fatal("it never happened that " + what)
		}
	}
}

func (c *cluster) topics() string {
	c.t.Helper()
	topics, err := engine.NewCluster(c.cl, nil).Topics(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.Join(topics, " ")
}

func (c *cluster) produce(topic, value string) {
	c.t.Helper()
	if err := c.cl.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

func (s server) as(user string) server {
	s.user, s.password = user, user+"-secret"
	return s
}

// open sends a request, with GET if it has no body.
func (s server) open(path string, body io.Reader, headers ...string) *http.Response {
	s.t.Helper()
	r, _ := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.URL()+path, body)
	if body == nil {
		r.Method = http.MethodGet
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if s.token != "" {
		r.Header.Set("Authorization", "Bearer "+s.token)
	}
	if s.user != "" {
		r.SetBasicAuth(s.user, s.password)
	}
	resp, err := s.web.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = resp.Body.Close() })
	return resp
}

// do returns the status and the body of an answer.
func (s server) do(path string, body io.Reader, headers ...string) string {
	s.t.Helper()
	resp := s.open(path, body, headers...)
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, text)
}

func script(text string) io.Reader {
	body, _ := json.Marshal(map[string]string{"ksql": text})
	return strings.NewReader(string(body))
}

// want checks that an answer has some parts, and lacks the ones that begin with "!".
func (s server) want(got string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if text, absent := strings.CutPrefix(part, "!"); strings.Contains(got, text) == absent {
			s.t.Fatalf("want %s in the answer:\n%s", part, got)
		}
	}
}

// run sends statements, which have to succeed.
func (s server) run(statements string, parts ...string) {
	s.t.Helper()
	s.want(s.do("/ksql", script(statements)), append(parts, "200 [")...)
}

// rows returns the rows of a query that ends, with a space between two.
func (s server) rows(query string) string {
	s.t.Helper()
	got := s.do("/query-stream", script(query))
	s.want(got, "200 {")
	return strings.Join(strings.Split(strings.TrimSpace(got), "\n")[1:], " ")
}

// changes returns the rows of a push query from the beginning of its topics.
func (s server) changes(query string, limit int) string {
	s.t.Helper()
	return s.rows(fmt.Sprintf("SET 'auto.offset.reset'='earliest'; %s EMIT CHANGES LIMIT %d;", query, limit))
}

// lines returns a function that reads the next line of an answer, or "" at its end.
func lines(resp *http.Response) func() string {
	scanner := bufio.NewScanner(resp.Body)
	return func() string {
		scanner.Scan()
		return scanner.Text()
	}
}
