//go:build unix

package main

import (
	"context"
	cryptorand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// trial is a round with one connector, whose input the oracle writes itself.
type trial struct {
	*rig
	name string
	seed uint64
	play func(*trial) error

	ctx context.Context
	rng *rand.Rand
	// id names the connector, its topic, and its table or queue.
	id, dir  string
	kafka    *kgo.Client
	pipeline *pipeline
}

// trialsOf returns a trial for each seed, if the name is selected.
func (r *rig) trialsOf(name string, play func(*trial) error) (trials []*trial) {
	for seed := r.seed; seed < r.seed+r.seeds && r.only.MatchString(name); seed++ {
		trials = append(trials, &trial{
			rig:  r,
			name: name,
			seed: seed,
			play: play,
			rng:  rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(name))))),
			id:   "t" + strings.ToLower(cryptorand.Text()[:8]),
			dir:  filepath.Join(r.dir, fmt.Sprint(strings.ReplaceAll(name, "/", "-"), "-", seed)),
		})
	}
	return trials
}

// runTrials runs several trials at a time, and reports each.
func (r *rig) runTrials(ctx context.Context, trials []*trial) {
	var running sync.WaitGroup
	for lane := range lanes {
		running.Go(func() {
			for i := lane; i < len(trials) && ctx.Err() == nil; i += lanes {
				trials[i].report(trials[i].run(ctx, r.port+portWorkers+lane))
			}
		})
	}
	running.Wait()
}

func (t *trial) run(ctx context.Context, port int) (err error) {
	t.ctx = ctx
	t.kafka, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(t.bootstrap, ",")...), kgo.DefaultProduceTopic(t.id))
	if err != nil {
		return err
	}
	defer t.kafka.Close()

	limit := map[string]*string{"max.message.bytes": new(fmt.Sprint(topicLimit))}
	_, err = kadm.NewClient(t.kafka).CreateTopic(ctx, 1, -1, limit, t.id)
	if err := errors.Join(err, os.Mkdir(t.dir, 0o755)); err != nil {
		return err
	}

	t.pipeline = &pipeline{id: t.id, url: fmt.Sprint("http://127.0.0.1:", port)}
	t.pipeline.worker.Log = filepath.Join(t.dir, "worker.log")
	defer t.pipeline.worker.Kill()
	return t.play(t)
}

func (t *trial) report(err error) {
	if stop, ok := errors.AsType[stoppedWithCause](err); ok {
		fmt.Printf("ok %s seed %d: loud: %.300s\n", t.name, t.seed, oneLine(stop.trace))
		return
	}
	if err == nil {
		fmt.Printf("ok %s seed %d: equal\n", t.name, t.seed)
		return
	}

	t.failures.Add(1)
	fmt.Printf("FAIL %s: %s | files: %s | replay: SEED=%d STEPS=%d ONLY='%[1]s$' interop/run connect-oracle\n",
		t.name, oneLine(err.Error()), t.dir, t.seed, t.steps)
}

// sinkSettings returns what every sink of a trial has.
func (t *trial) sinkSettings() settings {
	return settings{"topics": t.id, "consumer.override.group.instance.id": "only"}
}

// start runs a worker with the connector. It commits as seldom as Java's, so that a kill repeats many records.
func (t *trial) start(config settings) error {
	config["errors.retry.delay.max.ms"] = "200"
	file := filepath.Join(t.dir, "connector.json")
	text, _ := json.MarshalIndent(map[string]any{"name": t.id, "config": config}, "", "  ") // strings cannot fail
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}

	t.pipeline.worker.Args = []string{
		t.klamm, "connect", "run", file, "-b", t.bootstrap, "--listen", t.pipeline.url, "--timeout", "3m",
		"--override", "offset.storage.topic=" + t.id + "-offsets", "--override", "offset.storage.partitions=1",
		"--override", "offset.flush.interval.ms=60000",
	}
	return t.restart()
}

// restart kills the worker if it runs, and starts it.
func (t *trial) restart() error {
	t.pipeline.worker.Kill()
	return t.pipeline.worker.Start()
}

// await returns nil once compare finds no difference, or stoppedWithCause once the status matches a cause that is not
// empty.
func (t *trial) await(cause string, compare func() error) error {
	deadline := time.Now().Add(t.timeout)
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 400*time.Millisecond) {
		difference := compare()
		if difference == nil {
			return nil
		}

		status, failures := t.pipeline.status(t.ctx)
		if cause != "" && regexp.MustCompile("(?i)"+cause).MatchString(status) {
			return stoppedWithCause{status}
		}
		if len(failures) > 0 || time.Now().After(deadline) || t.ctx.Err() != nil {
			return fmt.Errorf("%w; the task: %s", difference, status)
		}
		time.Sleep(pause)
	}
}

// awaitStatus waits until the status matches a pattern.
func (t *trial) awaitStatus(pattern string) error {
	err := t.await(pattern, func() error { return fmt.Errorf("the status does not match %q", pattern) })
	if _, matches := errors.AsType[stoppedWithCause](err); matches {
		return nil
	}
	return err
}

// checkQuiet returns an error if the worker has warned that its target differs.
func (t *trial) checkQuiet() error {
	log, err := os.ReadFile(t.pipeline.worker.Log)
	if line := regexp.MustCompile(`.*connect_(rows_differ|messages_dropped).*`).Find(log); line != nil {
		return fmt.Errorf("the target is equal, and the task warns: %s", line)
	}
	return err
}
