package services

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// announcer is a node whose incarnations a test chooses.
type announcer chan incarnation.Info

func (a announcer) await(ctx context.Context, _ *incarnation.Info) (incarnation.Info, error) {
	select {
	case now := <-a:
		return now, nil
	case <-ctx.Done():
		return incarnation.Info{}, ctx.Err()
	}
}

// announce returns once the instance has acted on an incarnation.
func (a announcer) announce(now incarnation.Info) {
	a <- now
	a <- now
}

func TestEveryServiceWaitsForARestoreAndKeepsItsSockets(t *testing.T) {
	for _, kind := range All() {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			node := make(announcer)
			instance := startUnused(t, kind, node)
			endpoints := instance.Endpoints()
			url := instance.Service().URL()
			node.announce(incarnation.Info{})

			// The second job replaces one that was given up.
			for _, id := range []string{"x", "y"} {
				before := instance.Service()
				node.announce(incarnation.Info{ID: id, Restoring: true})
				testcluster.Until(t, "another service runs", func(context.Context) bool {
					return kind.Stateless || instance.Service() != before
				})

				if status, text := get(t, url+"/healthz"); status != 503 || !strings.HasPrefix(text, string(service.Restoring)) {
					t.Errorf("/healthz: %d %s", status, text)
				}
			}

			waiting := instance.Service()
			node.announce(incarnation.Info{ID: "y"})
			if status, text := get(t, url+"/healthz"); status != http.StatusOK {
				t.Errorf("/healthz: %d %s", status, text)
			}
			if status, text := get(t, url+"/metrics"); status != http.StatusOK {
				t.Errorf("/metrics: %d %s", status, text)
			}
			if instance.Service() != waiting || !slices.Equal(instance.Endpoints(), endpoints) {
				t.Errorf("the end of the restore has replaced the service, or it has moved to %v", instance.Endpoints())
			}
		})
	}
}

// startUnused runs a service as klamm dev does, where it needs no connection until it is used.
func startUnused(t *testing.T, kind Kind, node announcer) *Instance {
	never := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	beside := &Node{
		Dev:              true,
		Ephemeral:        true,
		AwaitTopic:       func(ctx context.Context, _ string) error { return never(ctx) },
		AwaitDelayTopics: func(ctx context.Context, _ []delay.Topic) ([]delay.Topic, error) { return nil, never(ctx) },
	}

	properties := map[string]string{"listeners": "http://127.0.0.1:0"}
	if kind.Name == SQL {
		properties["klamm.postgres.listener"] = "127.0.0.1:0"
	}
	config, err := kind.Parse(properties, Process{Node: beside})
	if err != nil {
		t.Fatal(err)
	}

	// The worker looks for its topic once. Nobody answers on this socket.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { silent.Close() })

	return run(t, config, service.Env{
		Client:           map[string]string{"bootstrap.servers": silent.Addr().String()},
		HasTopic:         func(string) bool { return false },
		AwaitIncarnation: node.await,
	})
}

// run runs a service until the test ends. It completes env.
func run(t *testing.T, config *Config, env service.Env) *Instance {
	env.Listen = net.Listen
	env.Logger = slog.New(slog.NewTextHandler(t.Output(), nil)).With("service", config.Kind.Name)
	env.Metrics = prometheus.NewRegistry()
	instance, err := config.Open(env)
	if err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	running.Go(func() { instance.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return instance
}
