//go:build unix

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// The ports of the services, counted from the site's first.
const (
	registryPort = 6 + iota
	connectPort
	sqlPort
)

// site is a cluster with a registry, a Connect worker and a SQL server.
type site struct {
	klamm string
	place string
	port  int
	dir   string

	all      []*launcher.Process
	services []*launcher.Process // those that have a service
}

// settings returns the keys of each service.
func (s *site) settings() map[string][]string {
	return map[string][]string{
		"registry": {"listeners=" + s.url(registryPort)},
		"connect": {
			"listeners=" + s.url(connectPort),
			"allowed.paths=" + filepath.Join(s.dir, "files"),
			"value.converter=StringConverter",
			"offset.storage.partitions=1",
			"status.storage.partitions=1",
		},
		"sql": {
			"listeners=" + s.url(sqlPort),
			"klamm.postgres.listener=",
			"ksql.streams.state.dir=" + filepath.Join(s.dir, "sql"),
		},
	}
}

func (s *site) start(ctx context.Context) error {
	if err := os.Mkdir(filepath.Join(s.dir, "files"), 0o700); err != nil {
		return err
	}
	if err := s.startBrokers(ctx); err != nil || s.place == beside {
		return err
	}

	for name, settings := range s.settings() {
		p := &launcher.Process{
			Log:  filepath.Join(s.dir, name+".log"),
			Args: []string{s.klamm, name, "serve", "-b", s.bootstrap(), "--timeout", "3m"},
			Env:  s.environment(),
		}
		for _, setting := range settings {
			p.Args = append(p.Args, "--override", setting)
		}
		if err := p.Start(); err != nil {
			return err
		}

		s.all = append(s.all, p)
		s.services = append(s.services, p)
	}

	return awaitReady(ctx, s.services)
}

func (s *site) startBrokers(ctx context.Context) error {
	c := launcher.Cluster{
		Broker:     launcher.Klamm,
		Binary:     s.klamm,
		Dir:        filepath.Join(s.dir, "brokers"),
		Properties: []string{"transaction.state.log.num.partitions=3", "offsets.topic.num.partitions=3"},
		Nodes:      launcher.Loopback(s.dir, s.port, 1),
	}

	switch s.place {
	case kafka:
		c.Broker = launcher.Kafka
	case beside:
		c.DynamicVoters = true
		c.Nodes = launcher.Loopback(s.dir, s.port, 3)

		third := &c.Nodes[2]
		third.Properties = append(third.Properties, "klamm.services=registry,connect,sql")
		for name, settings := range s.settings() {
			for _, setting := range settings {
				third.Properties = append(third.Properties, "klamm."+name+"."+setting)
			}
		}
	}

	for _, n := range c.Nodes {
		if err := launcher.CheckFree(n.Address, n.Controller); err != nil {
			return err
		}
		p, err := c.Prepare(ctx, n)
		if err != nil {
			return err
		}
		if err := p.Start(); err != nil {
			return err
		}
		s.all = append(s.all, p)
	}

	if s.place == kafka {
		return launcher.Retry(ctx, func() error { return s.do(ctx, "", "topic", "list") })
	}
	if s.place == beside {
		s.services = s.all[2:]
	}
	return awaitReady(ctx, s.all)
}

func awaitReady(ctx context.Context, processes []*launcher.Process) error {
	for _, p := range processes {
		if err := p.Await(ctx, p.Ready); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) kill() {
	for _, p := range s.all {
		p.Kill()
	}
}

// signal signals the processes that have a service.
func (s *site) signal(signal syscall.Signal) error {
	for _, p := range s.services {
		if err := p.Signal(signal); err != nil {
			return err
		}
	}
	return nil
}

// judge returns an error unless health gives a verdict.
func (s *site) judge(ctx context.Context, want verdict) error {
	output, err := s.output(ctx, "", "cluster", "health", "-o", "json") // it prints its checks also if one fails

	var report health.Report
	if json.Unmarshal([]byte(output), &report) != nil {
		return fmt.Errorf("health prints %q: %v", output, err)
	}

	for check, pattern := range want {
		got := "nothing"
		if i := slices.IndexFunc(report, func(r health.Result) bool { return r.Check == check }); i >= 0 {
			got = report[i].Status + " " + report[i].Detail
		}
		if !regexp.MustCompile(pattern).MatchString(got) {
			return fmt.Errorf("check %s says %q, which does not match %s", check, got, pattern)
		}
	}
	return nil
}

func (s *site) produce(ctx context.Context, topic, lines string) error {
	return s.do(ctx, lines, "produce", topic)
}

func (s *site) sql(ctx context.Context, statements string) error {
	return s.do(ctx, "", "sql", statements, "--server", s.url(sqlPort))
}

func (s *site) deleteTopic(ctx context.Context, names ...string) error {
	return s.do(ctx, "", append([]string{"topic", "delete", "-y"}, names...)...)
}

// putSink creates a connector that copies the topic lines to a file.
func (s *site) putSink(ctx context.Context, name, file string) error {
	path := filepath.Join(s.dir, name+".properties")
	config := fmt.Sprintf("name=%s\nconnector.class=FileStreamSink\ntopics=lines\nfile=%s\n", name, file)
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		return err
	}

	return s.do(ctx, "", "connect", "create", path, "--url", s.url(connectPort))
}

func (s *site) do(ctx context.Context, input string, args ...string) error {
	_, err := s.output(ctx, input, args...)
	return err
}

// output runs klamm, and returns its standard output also after an error.
func (s *site) output(ctx context.Context, input string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, s.klamm, append(args, "-b", s.bootstrap())...)
	cmd.Env = s.environment()
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr

	output, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("klamm %s: %w: %s", strings.Join(args, " "), err, &stderr)
	}
	return string(output), err
}

// environment gives a process a home of its own, so that it finds no profile with the address of a service.
func (s *site) environment() []string { return []string{"HOME=" + s.dir} }

func (s *site) bootstrap() string { return fmt.Sprint("127.0.0.1:", s.port) }

func (s *site) url(port int) string { return fmt.Sprint("http://127.0.0.1:", s.port+port) }
