// Package registrytest runs Klamm's schema registry inside a test or an example. It keeps its schemas in the topic _schemas of
// the brokers that it is given, such as one from klamm.Start.
package registrytest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/foundation/cancellation"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry"
)

// Options configure a Server.
type Options struct {
	// Brokers are the addresses of brokers that need neither TLS nor a login.
	Brokers []string
}

// Server is a running registry.
type Server struct {
	url     string
	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start starts a registry on a free port of 127.0.0.1, and returns when it has read its topic. ctx limits only the start.
func Start(ctx context.Context, o Options) (*Server, error) {
	if len(o.Brokers) == 0 {
		return nil, errors.New("Options.Brokers is empty; give the address of a broker")
	}
	options, err := registry.ParseOptions(map[string]string{"listeners": "http://127.0.0.1:0"}, "")
	if err != nil {
		return nil, err
	}
	r, err := registry.New(options, service.Env{
		Client:  map[string]string{"bootstrap.servers": strings.Join(o.Brokers, ",")},
		Listen:  net.Listen,
		Logger:  slog.New(slog.DiscardHandler),
		Metrics: prometheus.NewRegistry(),
	})
	if err != nil {
		return nil, err
	}
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	s := &Server{url: r.URL(), stop: stop}
	s.running.Go(func() { r.Run(runCtx) })
	if err := r.Load(ctx); err != nil {
		s.Close()
		return nil, fmt.Errorf("start the schema registry: %w", cancellation.Wrap(ctx, err))
	}
	return s, nil
}

// URL returns the registry's URL, such as http://127.0.0.1:40123.
func (s *Server) URL() string { return s.url }

// Close stops the registry, and waits until it has stopped. It may be called more than once.
func (s *Server) Close() {
	s.stop()
	s.running.Wait()
}
