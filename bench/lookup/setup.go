package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/klamm/klamm/bench/internal/webserver"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// setup is a broker and a REST proxy, each in a process of its own.
type setup struct {
	dir, data            string
	broker, admin, proxy string // addresses
	servers              []*webserver.Server
}

func startSetup(ctx context.Context) (*setup, error) {
	addresses, err := webserver.Addresses(*port, 3)
	if err != nil {
		return nil, err
	}

	s := &setup{broker: addresses[0], admin: addresses[1], proxy: addresses[2]}
	if s.dir, err = os.MkdirTemp("", "klamm-bench-lookup"); err != nil {
		return nil, err
	}
	s.data = filepath.Join(s.dir, "data")

	c := launcher.Cluster{Broker: launcher.Klamm, Binary: *klamm, Dir: s.dir, Properties: []string{"admin.listener=" + s.admin}}
	node, err := c.Prepare(ctx, launcher.Node{ID: 1, Address: s.broker, Data: s.data})
	if err == nil {
		err = s.start(ctx, "http://"+s.admin+"/readyz", node.Args...)
	}
	if err == nil {
		err = s.start(ctx, "http://"+s.proxy+"/ready", *klamm, "rest", "serve", "-b", s.broker, "--listen", "http://"+s.proxy)
	}

	if err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
}

func (s *setup) start(ctx context.Context, readyURL string, args ...string) error {
	server, err := webserver.Start(ctx, readyURL, args...)
	if err == nil {
		s.servers = append(s.servers, server)
	}
	return err
}

func (s *setup) stop() {
	for _, server := range s.servers {
		server.Stop()
	}
	os.RemoveAll(s.dir)
}

// metric returns a metric of the broker that has no labels.
func (s *setup) metric(ctx context.Context, name string) (float64, error) {
	page, err := webserver.Request(ctx, http.MethodGet, "http://"+s.admin+"/metrics", "", nil)
	if err != nil {
		return 0, err
	}

	for line := range strings.Lines(string(page)) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(strings.TrimSpace(value), 64)
		}
	}
	return 0, fmt.Errorf("the broker has no metric %s", name)
}
