//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// pipeline copies a file of numbered lines into a topic, and the topic into another file.
type pipeline struct {
	suite         *suite
	name, in, out string
	more          string // further members for the JSON of both connectors, each after a comma
	lines, bytes  int
}

func (s *suite) newPipeline(name string) *pipeline {
	name = s.prefix + name
	return &pipeline{suite: s, name: name, in: filepath.Join(s.dir, name+".in"), out: filepath.Join(s.dir, name+".out")}
}

func (p *pipeline) create(ctx context.Context, w *worker, batchSize int) error {
	replicas := -1
	if len(p.suite.brokers) > 0 {
		replicas = len(p.suite.brokers)
	}
	for _, request := range []string{
		fmt.Sprintf(`PUT /connectors/%s/config {"connector.class": "FileStreamSource", "file": %q, "topic": %[1]q, "batch.size": %[4]d,
			"topic.creation.default.partitions": 1, "topic.creation.default.replication.factor": %[3]d}`, p.name, p.in, replicas, batchSize),
		fmt.Sprintf(`PUT /connectors/%s-sink/config {"connector.class": "FileStreamSink", "file": %q, "topics": %[1]q}`, p.name, p.out),
	} {
		if _, err := w.await(ctx, strings.TrimSuffix(request, "}")+p.more+"}", `"config"`); err != nil {
			return err
		}
		if err := p.grow(1); err != nil {
			return err
		}
		// The topic has to exist before the sink, or Java's consumer would create it with the broker's defaults.
		if _, err := w.await(ctx, "GET /connectors/"+p.name+"/offsets", "position"); err != nil {
			return err
		}
	}
	return nil
}

// grow appends lines to the source's file.
func (p *pipeline) grow(lines int) error {
	var text strings.Builder
	for range lines {
		fmt.Fprintln(&text, p.lines)
		p.lines++
	}
	f, err := os.OpenFile(p.in, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text.String())
	p.bytes += text.Len()
	return errors.Join(err, f.Close())
}

// copied waits until the sink's file has every line, and returns how many it has more than once.
func (p *pipeline) copied(ctx context.Context) (repeated int, err error) {
	err = launcher.Retry(ctx, func() error {
		data, err := os.ReadFile(p.out)
		lines, seen := strings.Fields(string(data)), map[string]bool{}
		for _, line := range lines {
			seen[line] = true
		}
		for n := range p.lines {
			if !seen[strconv.Itoa(n)] {
				time.Sleep(100 * time.Millisecond)
				return errors.Join(err, fmt.Errorf("%s lacks line %d of %d", p.out, n, p.lines))
			}
		}
		repeated = len(lines) - p.lines
		return nil
	})
	return repeated, err
}

// checkTopic requires each line once and in order. A last line shows that nothing comes after the others.
func (p *pipeline) checkTopic(ctx context.Context) error {
	if err := p.grow(1); err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(p.suite.bootstrap, ",")...),
		kgo.ConsumeTopics(p.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for next := 0; next < p.lines; {
		for _, r := range cl.PollFetches(ctx).Records() {
			if string(r.Value) != strconv.Itoa(next) {
				return fmt.Errorf("topic %s has line %s at offset %d, where %d belongs", p.name, r.Value, r.Offset, next)
			}
			next++
		}
		if ctx.Err() != nil {
			return fmt.Errorf("topic %s ends after %d of %d lines", p.name, next, p.lines)
		}
	}
	return nil
}

// settle waits until both connectors have committed everything, so that the next worker has nothing to repeat.
func (p *pipeline) settle(ctx context.Context, w *worker) error {
	if _, err := p.copied(ctx); err != nil {
		return err
	}
	if _, err := w.await(ctx, "GET /connectors/"+p.name+"/offsets", fmt.Sprintf(`"position":%d}`, p.bytes)); err != nil {
		return err
	}
	// Pausing does not commit in Java's worker, and stopping does.
	sink := "/connectors/" + p.name + "-sink"
	for _, step := range [][2]string{
		{"PUT " + sink + "/stop", "204"},
		{"GET " + sink + "/status", `"tasks":[]`},
		{"PUT " + sink + "/resume", "202"},
		{"GET " + sink + "/tasks/0/status", "RUNNING"},
	} {
		if _, err := w.await(ctx, step[0], step[1]); err != nil {
			return err
		}
	}
	return nil
}

// takeOver has Java's worker, Klamm's and Java's again continue one pipeline.
func (s *suite) takeOver(ctx context.Context) error {
	p := s.newPipeline("takeover")
	for turn, kind := range []string{java, klamm, java} {
		if err := s.takeTurn(ctx, p, kind, turn); err != nil {
			return fmt.Errorf("turn %d, %s: %w", turn+1, kind, err)
		}
	}
	if repeated, err := p.copied(ctx); err != nil || repeated > 0 {
		return errors.Join(err, fmt.Errorf("the sink repeated %d lines", repeated))
	}
	return nil
}

func (s *suite) takeTurn(ctx context.Context, p *pipeline, kind string, turn int) error {
	w, err := s.newWorker(kind, p.name, 0)
	if err != nil {
		return err
	}
	defer w.Kill()
	// A worker of the other kind is refused until the session of the killed one has expired.
	if err := s.awaitEmptyGroup(ctx, p.name); err != nil {
		return err
	}
	if err := w.Start(); err != nil {
		return err
	}
	if turn == 0 {
		paused := fmt.Sprintf(`POST /connectors {"name": "paused", "initial_state": "PAUSED",
			"config": {"connector.class": "FileStreamSource", "file": %q, "topic": %q}}`, p.in, p.name)
		// After a full batch, Java's source holds its remaining lines back until the file grows again.
		if err := p.create(ctx, w, 2000); err != nil {
			return err
		}
		if _, err := w.await(ctx, paused, "201"); err != nil {
			return err
		}
		if err := s.checkRefused(ctx, p.name); err != nil {
			return err
		}
	}
	if _, err := w.await(ctx, "GET /connectors/paused/status", "PAUSED"); err != nil {
		return err
	}
	if err := errors.Join(p.grow(1000), p.checkTopic(ctx)); err != nil {
		return err
	}
	return p.settle(ctx, w)
}

func (s *suite) awaitEmptyGroup(ctx context.Context, group string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.bootstrap, ",")...))
	if err != nil {
		return err
	}
	defer cl.Close()
	return launcher.Retry(ctx, func() error {
		described, err := kadm.NewClient(cl).DescribeGroups(ctx, group)
		if err == nil && len(described[group].Members) > 0 {
			err = fmt.Errorf("group %s still has members", group)
		}
		return err
	})
}

// checkRefused starts Klamm's worker beside a running Java worker.
func (s *suite) checkRefused(ctx context.Context, cluster string) error {
	w, err := s.newWorker(klamm, cluster, 1)
	if err != nil {
		return err
	}
	return w.checkRefused(ctx, "stop them all first")
}

// checkRefused requires the worker to end at its start, for a reason.
func (w *worker) checkRefused(ctx context.Context, reason string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, w.Args[0], w.Args[1:]...).CombinedOutput()
	if err == nil || ctx.Err() != nil || !strings.Contains(string(out), reason) {
		return fmt.Errorf("a worker beside Java's ended with %v: %s", err, out)
	}
	return nil
}

// crash kills and pauses two workers and the brokers while the file grows.
func (s *suite) crash(ctx context.Context) error {
	p := s.newPipeline("crash")
	var workers []*worker
	for number := range 2 {
		w, err := s.startWorker(ctx, klamm, p.name, number)
		if err != nil {
			return err
		}
		defer w.Kill()
		workers = append(workers, w)
	}
	if err := p.create(ctx, workers[0], 50); err != nil {
		return err
	}
	// Each step ends with a backlog, so that the next fault hits the tasks in the middle of their work.
	step := func() error {
		if err := p.grow(100); err != nil {
			return err
		}
		if _, err := p.copied(ctx); err != nil {
			return err
		}
		err := p.grow(s.backlog)
		time.Sleep(150 * time.Millisecond)
		return err
	}
	recovered := func() error {
		for _, w := range workers {
			if _, err := w.await(ctx, "GET /health", `"healthy"`); err != nil {
				return err
			}
		}
		return step()
	}
	rng := rand.New(rand.NewPCG(s.seed, 0))
	for range s.rounds {
		first, second := []*launcher.Process{workers[0].Process}, []*launcher.Process{workers[1].Process}
		if err := launcher.Attack(rng, step, recovered, first, second, s.brokers); err != nil {
			return err
		}
	}
	if err := p.checkTopic(ctx); err != nil {
		return err
	}
	_, err := p.copied(ctx)
	return err
}
