package survivors

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/service/sql"
)

// server is a service that runs alone.
type server struct {
	*site
	instance *services.Instance
	first    services.Service // which a restore replaces
	stop     func()
}

func (s *site) startService(name string, p services.Process, settings ...string) server {
	properties := map[string]string{"listeners": "http://127.0.0.1:0"}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		properties[key] = value
	}

	config, err := services.Named(name).Parse(properties, p)
	s.must(err)
	return s.run(config)
}

func (s *site) run(config *services.Config) server {
	instance, err := config.Open(service.Env{
		Client:  s.properties(),
		Listen:  net.Listen,
		Logger:  slog.New(slog.NewTextHandler(s.t.Output(), nil)),
		Metrics: prometheus.NewRegistry(),
	})
	s.must(err)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { instance.Run(ctx) })
	stop := func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(stop)

	s.must(instance.Prepare(s.ctx, func(ctx context.Context, opened services.Service) error { return opened.Load(ctx) }))
	return server{site: s, instance: instance, first: instance.Service(), stop: stop}
}

// do sends "METHOD PATH BODY", and returns "STATUS BODY" or the error.
func (s server) do(line string) string {
	parts := append(strings.SplitN(line, " ", 3), "")
	q, err := http.NewRequestWithContext(s.ctx, parts[0], s.instance.Service().URL()+parts[1], strings.NewReader(parts[2]))
	s.must(err)
	q.Close = true

	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()

	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

func (s server) want(line, part string) string {
	s.t.Helper()
	got := s.do(line)
	if !strings.Contains(got, part) {
		s.t.Fatalf("%s: got %s, want %s", line, got, part)
	}

	return got
}

func (s server) await(line, part string) {
	s.t.Helper()
	s.until(line+" has "+part, func() bool { return strings.Contains(s.do(line), part) })
}

func (s server) awaitRestoring() { s.await("GET /healthz", string(service.Restoring)) }

// awaitSuccessor waits until the service has started again, and reports the restore. Its predecessor reports it too, but is
// about to close its connections.
func (s server) awaitSuccessor() {
	s.until("the service has started again", func() bool { return s.instance.Service() != s.first })
	s.awaitRestoring()
}

// register registers a schema that only this subject has, and returns its id.
func (s server) register(subject string) int {
	s.t.Helper()
	schema := fmt.Sprintf(`{"type":"fixed","name":%q,"size":1}`, subject)
	got := s.want(fmt.Sprintf(`POST /subjects/%s/versions {"schema":%q}`, subject, schema), "200 ")

	var registered struct{ ID int }
	s.must(json.Unmarshal([]byte(strings.TrimPrefix(got, "200 ")), &registered))
	return registered.ID
}

func TestARegistryForgetsLostSchemasAndNeverReusesTheirIDs(t *testing.T) {
	s := newSite(t)
	survivor := s.startService(services.Registry, services.Process{})
	survivor.register("kept")
	s.takePoint()
	lost := survivor.register("lost")

	s.lose()
	s.connect()
	s.restore(func() {
		survivor.awaitSuccessor()
		survivor.want("GET /subjects", "is being restored")
	})

	survivor.want("GET /subjects", `200 ["kept"]`)
	first := survivor.register("first")
	second := s.startService(services.Registry, services.Process{}).register("second")
	if first < lost+1000 || second != first+1 {
		t.Errorf("ids %d and %d follow %d", first, second, lost)
	}
}

func TestSchemaIDsJumpAlthoughThePointHasNoSchemas(t *testing.T) {
	s := newSite(t)
	s.createTopics("t")
	s.produce("t", "a")
	s.takePoint()

	s.lose()
	s.connect()
	unused := s.startService(services.Registry, services.Process{})
	s.restore(unused.awaitRestoring)

	if id := unused.register("first"); id < 1000 {
		t.Errorf("the first id is %d", id)
	}
}

func TestASQLServerCountsFromThePoint(t *testing.T) {
	const script = `SET 'auto.offset.reset'='earliest';
		CREATE STREAM e (k STRING) WITH (KAFKA_TOPIC='in', VALUE_FORMAT='DELIMITED');
		CREATE TABLE totals WITH (KAFKA_TOPIC='out') AS SELECT k, concat(k, '=', CAST(count(*) AS STRING)) FROM e GROUP BY k;`
	statements := func(text string) string { return fmt.Sprintf(`POST /ksql {"ksql":%q}`, text) }

	s := newSite(t)
	s.createTopics("in")
	survivor := s.startService(services.SQL, services.Process{}, "klamm.postgres.listener=", sql.KeyStateDir+"="+t.TempDir())
	survivor.want(statements(script), "200 ")
	s.produce("in", "a")
	s.read("out", "a=1")
	s.takePoint()

	survivor.want(statements("CREATE TYPE lost AS STRING;"), "200 ")
	s.produce("in", "a")
	s.read("out", "a=2")

	s.lose()
	s.connect()
	s.restore(survivor.awaitSuccessor)

	survivor.want(statements("CREATE TYPE lost AS INTEGER;"), "200 ")
	s.produce("in", "a", "end")
	if got := s.read("out", "end=1"); got != "a=1 a=2 end=1" {
		t.Errorf("the results are %s", got)
	}
}
