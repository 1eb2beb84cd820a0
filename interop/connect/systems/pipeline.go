//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// pipeline sends numbered records from the topic NAME through a sink into a server, and perhaps through a source into NAME-out.
type pipeline struct {
	*suite
	name         string
	sink, source []string // the connectors' properties; source may be nil
	bad          string   // a value that the sink must make a dead letter
	server       *launcher.Process
	stopServer   func()
	// count returns how many different numbers have arrived. Without it, NAME-out is read.
	count func(context.Context) (int, error)

	produced int
}

func (p *pipeline) run(ctx context.Context) error {
	create := exec.Command(p.klamm, "topic", "create", p.name, p.name+"-out", p.name+"-dead", "-p", "3", "-b", p.bootstrap)
	if out, err := create.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	workers, err := p.startWorkers()
	for _, w := range workers {
		defer w.Kill()
	}
	if err != nil {
		return err
	}
	if p.count == nil {
		out, err := p.read(p.name + "-out")
		if err != nil {
			return err
		}
		defer out.Close()
		if err := p.awaitSubscription(ctx, out); err != nil {
			return err
		}
		p.count = out.countNumbers
	}
	if err := p.producer.ProduceSync(ctx, &kgo.Record{Topic: p.name, Key: []byte("bad"), Value: []byte(p.bad)}).FirstErr(); err != nil {
		return err
	}
	if err := errors.Join(p.produce(ctx), p.await(ctx, p.produced)); err != nil {
		return err
	}
	for _, w := range workers {
		if err := p.survive(ctx, w.Kill, w); err != nil {
			return fmt.Errorf("after a crash of the worker of %s: %w", w.Log, err)
		}
	}
	if err := p.survive(ctx, p.stopServer, p.server); err != nil {
		return fmt.Errorf("after an outage of the server: %w", err)
	}
	if err := p.checkDeadLetters(ctx); err != nil {
		return err
	}
	fmt.Println("ok", p.name, p.produced, "records")
	return nil
}

// startWorkers starts a standalone worker for each connector.
func (p *pipeline) startWorkers() (workers []*launcher.Process, _ error) {
	connectors := [][]string{append([]string{
		"name=" + p.name + "-sink", "topics=" + p.name, "errors.tolerance=all", "errors.deadletterqueue.topic.name=" + p.name + "-dead",
		"consumer.override.session.timeout.ms=6000",
	}, p.sink...)}
	if p.source != nil {
		connectors = append(connectors, append([]string{"name=" + p.name + "-source", "kafka.topic=" + p.name + "-out"}, p.source...))
	}
	for _, properties := range connectors {
		path := filepath.Join(p.dir, strings.TrimPrefix(properties[0], "name="))
		properties = append(properties, "key.converter=StringConverter", "value.converter=ByteArrayConverter", "errors.retry.delay.max.ms=500")
		if err := os.WriteFile(path+".properties", []byte(strings.Join(properties, "\n")), 0o600); err != nil {
			return workers, err
		}
		if out, err := exec.Command(p.klamm, "connect", "check", path+".properties", "-n", "0", "-b", p.bootstrap).CombinedOutput(); err != nil {
			return workers, fmt.Errorf("check %s: %w: %s", properties[0], err, out)
		}
		w := &launcher.Process{
			Args: []string{p.klamm, "connect", "run", path + ".properties", "-b", p.bootstrap, "--listen", "", "--timeout", "3m"},
			Log:  path + ".log",
		}
		if err := w.Start(); err != nil {
			return workers, err
		}
		workers = append(workers, w)
	}
	return workers, nil
}

// awaitSubscription sends probes until one arrives, because an MQTT broker keeps nothing for a client that it does not know yet.
func (p *pipeline) awaitSubscription(ctx context.Context, out *reader) error {
	return launcher.Retry(ctx, func() error {
		if err := p.producer.ProduceSync(ctx, &kgo.Record{Topic: p.name, Value: []byte("probe")}).FirstErr(); err != nil {
			return err
		}
		if out.poll(ctx); !out.values["probe"] {
			return errors.New("no probe has arrived")
		}
		return nil
	})
}

// survive stops a process while records are on their way, and waits for all of them after its restart.
func (p *pipeline) survive(ctx context.Context, stop func(), process *launcher.Process) error {
	before := p.produced
	if err := errors.Join(p.produce(ctx), p.await(ctx, before+1)); err != nil {
		return err
	}
	stop()
	if err := p.produce(ctx); err != nil {
		return err
	}
	time.Sleep(time.Second)
	if err := process.Start(); err != nil {
		return err
	}
	return p.await(ctx, p.produced)
}

func (p *pipeline) produce(ctx context.Context) error {
	records := make([]*kgo.Record, p.records)
	for i := range records {
		records[i] = &kgo.Record{Topic: p.name, Key: []byte(strconv.Itoa(p.produced)), Value: fmt.Appendf(nil, `{"n":%d}`, p.produced)}
		p.produced++
	}
	return p.producer.ProduceSync(ctx, records...).FirstErr()
}

func (p *pipeline) await(ctx context.Context, least int) error {
	return launcher.Retry(ctx, func() error {
		count, err := p.count(ctx)
		if err == nil && (count < least || count > p.produced) {
			err = fmt.Errorf("%d of %d records have arrived", count, p.produced)
		}
		return err
	})
}

func (p *pipeline) checkDeadLetters(ctx context.Context) error {
	dead, err := p.read(p.name + "-dead")
	if err != nil {
		return err
	}
	defer dead.Close()
	return launcher.Retry(ctx, func() error {
		if dead.poll(ctx); len(dead.values) != 1 || !dead.values[p.bad] {
			return fmt.Errorf("there are %d different dead letters, and not only the bad record", len(dead.values))
		}
		return nil
	})
}

// reader collects the values of a topic.
type reader struct {
	*kgo.Client
	values map[string]bool
}

func (s *suite) read(topic string) (*reader, error) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.bootstrap, ",")...), kgo.ConsumeTopics(topic))
	return &reader{cl, map[string]bool{}}, err
}

func (r *reader) poll(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	for _, record := range r.PollFetches(ctx).Records() {
		r.values[string(record.Value)] = true
	}
}

func (r *reader) countNumbers(ctx context.Context) (int, error) {
	r.poll(ctx)
	return len(r.values) - 1, nil // the probe
}
