// Package sqlserver runs the engine and the supervisor of a SQL server without its listeners, for suites and benchmarks.
package sqlserver

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/sql/supervisor"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
)

// Start returns a session in the standard dialect, on a new service whose catalog is in memory. The caller must call stop.
func Start(ctx context.Context, brokers, stateDir string) (_ *engine.Session, stop func(), err error) {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": brokers}, nil)
	if err != nil {
		return nil, nil, err
	}

	o := engine.Options{
		Store:     catalog.InMemory(),
		ServiceID: rand.Text()[:8],
		OnFault:   func(id string, f exec.Fault) { fmt.Fprintf(os.Stderr, "query %s: %v\n", id, f) },
	}
	s := supervisor.New(supervisor.Options{
		Client:   config,
		Store:    o.Store,
		StateDir: stateDir,
		Logger:   slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		Metrics:  prometheus.NewRegistry(),
	})
	s.Serve(&o)

	cl, err := s.OwnClient(ctx)
	if err != nil {
		return nil, nil, err
	}

	e := engine.New(o)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx, e) })

	return e.NewSession(engine.NewCluster(cl, nil)), func() {
		cancel()
		running.Wait()
		s.Close()
	}, nil
}
