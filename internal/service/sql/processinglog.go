package sql

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
)

const (
	// queuedFaults is how many faults may wait for the processing log, which writes once in each faultInterval.
	queuedFaults  = 256
	faultInterval = 250 * time.Millisecond
	// faultRetryDelay is the pause after a write has failed.
	faultRetryDelay = 30 * time.Second
	// lastFaultsTimeout is how long a server that stops tries to write the faults that wait.
	lastFaultsTimeout = 2 * time.Second
)

// processingLog writes the faults of queries to a topic, as far as it can keep up. It creates the topic for the first one.
type processingLog struct {
	config   *client.Config
	topic    string
	replicas int16
	logger   *slog.Logger
	queue    chan loggedFault
	cl       *client.Client // nil until the first write

	skipped, failed, dropped prometheus.Counter
}

type loggedFault struct {
	exec.Fault
	query string
	at    time.Time
}

func newProcessingLog(config *client.Config, o Options, env service.Env) *processingLog {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(env.Metrics).NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	return &processingLog{
		config: config, topic: o.ProcessingLog, replicas: o.ReplicationFactor, logger: env.Logger, queue: make(chan loggedFault, queuedFaults),
		skipped: counter("klamm_sql_skipped_records_total", "Records that a query could not read."),
		failed:  counter("klamm_sql_failed_expressions_total", "Expressions that have failed and given NULL."),
		dropped: counter("klamm_sql_processing_log_dropped_total", "Faults that were not written to the processing log."),
	}
}

// add never waits.
func (l *processingLog) add(query string, f exec.Fault) {
	switch f.Kind {
	case exec.Unreadable:
		l.skipped.Inc()
	case exec.FailedExpression:
		l.failed.Inc()
	}
	select {
	case l.queue <- loggedFault{f, query, time.Now()}:
	default:
		l.dropped.Inc()
	}
}

// run writes the faults until ctx ends, and then those that still wait.
func (l *processingLog) run(ctx context.Context) {
	writing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	context.AfterFunc(ctx, func() {
		client.Sleep(writing, lastFaultsTimeout)
		cancel()
	})

	defer func() {
		if l.cl != nil {
			l.cl.Close()
		}
	}()

	for ctx.Err() == nil {
		select {
		case first := <-l.queue:
			if !l.flush(writing, first) {
				client.Sleep(ctx, faultRetryDelay)
			}
			client.Sleep(ctx, faultInterval)
		case <-ctx.Done():
		}
	}

	if len(l.queue) > 0 {
		l.flush(writing, <-l.queue)
	}
}

// flush writes a fault and all that wait behind it, and reports whether it could.
func (l *processingLog) flush(ctx context.Context, first loggedFault) bool {
	batch := []*kgo.Record{l.record(first)}
	for range len(l.queue) {
		batch = append(batch, l.record(<-l.queue))
	}

	var err error
	if l.cl == nil {
		l.cl, err = l.config.Connect(ctx)
	}
	if err == nil {
		err = l.write(ctx, engine.NewCluster(l.cl, nil), batch)
	}

	if err != nil {
		l.dropped.Add(float64(len(batch)))
		l.logger.Warn("cannot write the processing log", "event", "processing_log_failed", "topic", l.topic, "error", err)
	}
	return err == nil
}

func (l *processingLog) write(ctx context.Context, cluster engine.Cluster, batch []*kgo.Record) error {
	if err := l.ensureTopic(ctx, cluster); err != nil {
		return err
	}
	return cluster.Produce(ctx, batch...)
}

// createTopic is for a query that waits for the first fault. Any goroutine may call it.
func (l *processingLog) createTopic(ctx context.Context) error {
	cl, err := l.config.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	return l.ensureTopic(ctx, engine.NewCluster(cl, nil))
}

func (l *processingLog) ensureTopic(ctx context.Context, cluster engine.Cluster) error {
	_, err := cluster.Topic(ctx, l.topic)
	if errors.Is(err, engine.ErrNoTopic) {
		configs := map[string]string{"retention.bytes": "67108864", "segment.bytes": "16777216"}
		err = cluster.CreateTopic(ctx, l.topic, plan.TopicSpec{Partitions: 1, Replicas: l.replicas, Configs: configs})
	}
	return err
}

// record returns a fault in the layout of ksqlDB's processing log, with the position of the record in place of its contents.
func (l *processingLog) record(f loggedFault) *kgo.Record {
	detail := map[string]any{"errorMessage": f.Err.Error(), "topic": f.Topic, "partition": f.Partition, "offset": f.Offset}
	message := map[string]any{"type": 1, "recordProcessingError": detail}
	level := "ERROR"
	switch f.Kind {
	case exec.Unreadable:
		message = map[string]any{"type": 0, "deserializationError": detail}
	case exec.Dropped:
		message = map[string]any{"type": 2, "productionError": detail}
	case exec.Late, exec.Warning:
		level = "WARN"
	}

	entry := map[string]any{"logger": "processing." + f.query, "level": level, "time": f.at.UnixMilli(), "message": message}
	value, _ := json.Marshal(entry) // it has only strings and integers
	return &kgo.Record{Topic: l.topic, Value: value, Timestamp: f.at}
}
