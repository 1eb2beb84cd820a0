package services

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/file"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/console"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/sql"
)

func TestANodeKnowsTheServicesOfTheTable(t *testing.T) {
	if got := nodeconfig.ServiceNames(); !slices.Equal(got, Names()) {
		t.Errorf("a node knows %q, and the table has %q", got, Names())
	}
	for _, kind := range All() {
		if got := nodeconfig.ServicePrefix(kind.Name); got != kind.Prefix() {
			t.Errorf("a node has the prefix %s for %s", got, kind.Prefix())
		}
	}
}

func TestEveryKeyHasASentenceAndAValidDefault(t *testing.T) {
	for _, kind := range All() {
		for _, key := range kind.Keys() {
			if len(strings.Fields(key.Doc)) < 4 || !strings.HasSuffix(key.Doc, ".") {
				t.Errorf("%s %s: %q does not explain it", kind.Name, key.Name, key.Doc)
			}
			if key.Default == "" {
				continue
			}
			if _, err := kind.Parse(map[string]string{key.Name: key.Default}, Process{}); err != nil {
				t.Errorf("%s: %v", kind.Name, err)
			}
		}
	}
}

// A parser could take a key beside its table, as the SQL server does with other spellings of its settings.
func TestEveryKeyThatAParserKnowsIsExplained(t *testing.T) {
	knows := map[string]func(key string) bool{
		Registry: registry.KnownKey,
		SQL: func(key string) bool {
			o, _ := sql.ParseOptions(map[string]string{key: "1"}, "")
			return !slices.Contains(o.Warnings, key+" has no effect")
		},
		Console: func(key string) bool {
			_, err := console.ParseOptions(map[string]string{key: "1"}, "")
			return err == nil || !strings.Contains(err.Error(), "no such key")
		},
	}

	for name, known := range knows {
		var source []byte
		for _, file := range []string{"keys.go", "options.go"} {
			text, err := os.ReadFile("../" + name + "/" + file)
			if err != nil {
				t.Fatal(err)
			}
			source = append(source, text...)
		}

		checked := 0
		for _, literal := range regexp.MustCompile(`"([a-z]+(\.[a-z]+)*)"`).FindAllStringSubmatch(string(source), -1) {
			if key := literal[1]; known(key) && key != "login" { // a prefix
				checked++
				if _, ok := Named(name).Key(key); !ok {
					t.Errorf("%s does not explain %s", name, key)
				}
			}
		}
		if checked < 5 {
			t.Errorf("found only %d keys of %s", checked, name)
		}
	}
}

func TestEveryServiceSaysThatItCannotReachTheCluster(t *testing.T) {
	for _, kind := range All() {
		for _, protocol := range []string{"PLAINTEXT", "SASL_PLAINTEXT"} {
			t.Run(kind.Name+"/"+protocol, func(t *testing.T) {
				t.Parallel()
				instance, stop := startWithoutBrokers(t, kind, protocol)
				url, open := instance.Service().URL(), protocol == "PLAINTEXT"
				instance.Health.Check(t.Context())

				status, text := get(t, url+"/healthz")
				if status != 503 || !strings.HasPrefix(text, string(service.Unreachable)) || strings.Contains(text, "127.0.0.1:1") != open {
					t.Errorf("/healthz: %d %s", status, text)
				}

				status, text = get(t, url+"/metrics")
				if open && !strings.Contains(text, `klamm_service_healthy{service="`+kind.Name+`"} 0`) || !open && status != 401 {
					t.Errorf("/metrics: %d %s", status, text)
				}

				stop()
				if problem := instance.Health.Problem(); problem == nil || problem.Reason != service.Stopped {
					t.Errorf("after the stop: %v", problem)
				}
			})
		}
	}
}

func TestAMonitorFollowsItsServiceAndLogsEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		began := time.Now()
		monitor := service.NewMonitor(func(context.Context) *service.Problem {
			if age := time.Since(began); age > time.Minute && age < 2*time.Minute {
				return &service.Problem{Reason: service.Behind, Cause: errors.New("slow")}
			}
			return nil
		}, slog.New(slog.NewTextHandler(&log, nil)))
		go monitor.Run(t.Context())

		time.Sleep(30 * time.Second)
		for _, healthy := range []bool{true, false, true} {
			synctest.Wait()
			if problem := monitor.Problem(); (problem == nil) != healthy {
				t.Errorf("after %v: %v", time.Since(began), problem)
			}
			time.Sleep(time.Minute)
		}

		synctest.Wait()
		events := regexp.MustCompile(`event=\w+`).FindAllString(log.String(), -1)
		if !slices.Equal(events, []string{"event=service_unhealthy", "event=service_healthy"}) {
			t.Error(log.String())
		}
	})
}

func TestAProblemThatAnotherCallerFindsIsCheckedAgainSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var problem atomic.Pointer[service.Problem]
		check := func(context.Context) *service.Problem { return problem.Swap(nil) }
		monitor := service.NewMonitor(check, slog.New(slog.DiscardHandler))
		go monitor.Run(t.Context())
		synctest.Wait()

		problem.Store(&service.Problem{Reason: service.Restoring})
		monitor.Check(t.Context())

		time.Sleep(2 * time.Second)
		if left := monitor.Problem(); left != nil {
			t.Error(left)
		}
	})
}

func startWithoutBrokers(t *testing.T, kind Kind, protocol string) (instance *Instance, stop func()) {
	client := map[string]string{"bootstrap.servers": "127.0.0.1:1", "security.protocol": protocol}
	if protocol != "PLAINTEXT" {
		client["sasl.mechanism"] = "PLAIN"
		client["sasl.username"] = "service"
		client["sasl.password"] = "test"
	}
	return start(t, kind, client)
}

// start runs a service as it runs beside a node.
func start(t *testing.T, kind Kind, client map[string]string, keysAndValues ...string) (instance *Instance, stop func()) {
	properties := map[string]string{"listeners": "http://127.0.0.1:0"}
	if kind.Name == Connect {
		properties["allowed.paths"] = "."
	}
	for pair := range slices.Chunk(keysAndValues, 2) {
		properties[pair[0]] = pair[1]
	}
	if kind.Name == SQL {
		properties["klamm.postgres.listener"] = ""
	}
	config, err := kind.Parse(properties, Process{Connectors: []connect.Connector{file.Sink{}}, Node: &Node{Ephemeral: true}})
	if err != nil {
		t.Fatal(err)
	}
	instance, err = config.Open(service.Env{
		Client:  client,
		Listen:  net.Listen,
		Logger:  slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
	})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { instance.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return instance, stop
}

func get(t *testing.T, url string) (status int, text string) {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}
