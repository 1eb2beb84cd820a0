// Package task runs one task of a connector: it moves records between the plugin and Kafka, through transforms and converters,
// and commits the offsets.
package task

import (
	"context"
	"log/slog"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// minRetryDelay is the first pause during an outage.
const minRetryDelay = 100 * time.Millisecond

// Observer hears what a task does. Its methods must not block.
type Observer interface {
	// Started says that the plugin's task is open.
	Started()
	// Copied says that records have been written, and ends an outage.
	Copied(records int)
	// Skipped says that a bad record was tolerated.
	Skipped()
	// Filtered says that a transform has dropped a record.
	Filtered()
	// OffsetReset says that a sink continues at another offset, because its own is no longer in the partition.
	OffsetReset()
	// Waiting reports an outage that the task waits for.
	Waiting(err error)
	// Resumed says that the outage has ended.
	Resumed()
	// Stalled passes on why the plugin makes no progress, until end is called. Any goroutine may call it, and the reason has no
	// secrets.
	Stalled(reason string) (end func())
	// Progress passes a source's report on.
	Progress(connect.Progress)
	// Warning says that the target may differ from the source. Any goroutine may call it, and the text has no secrets.
	Warning(text string)
	// UsedTopic names a topic that the task has read or written.
	UsedTopic(topic string)
}

// Task is one attempt to run a task.
type Task struct {
	// ID is the task's number.
	ID int
	// Spec is the task's configuration.
	Spec *spec.Connector
	// Offsets are the worker's offsets of sources.
	Offsets *store.Offsets
	// OwnOffsets guards the topic of OwnOffsetsTopic across attempts. It may be nil.
	OwnOffsets *statelog.Guard
	// Session keeps a source open across attempts. The caller closes it after the last.
	Session *Session
	// FetchBytes returns a sink's share of the worker's memory for one fetch. It may be nil.
	FetchBytes func() int64
	// Verify returns an error if the task's configuration is no longer the latest.
	Verify func(context.Context) error
	// Lose is loss.Job.Check for the task's connector.
	Lose func(context.Context, loss.Loss) error
	// Observer hears what the task does.
	Observer Observer
	// Logger names the connector and the task.
	Logger *slog.Logger
}

// Run runs the task until it fails or stop ends. It then takes up to task.shutdown.graceful.timeout.ms to commit what it has done.
func (t *Task) Run(stop context.Context) error {
	work, cancel := context.WithCancel(context.WithoutCancel(stop))
	defer cancel()
	grace := t.Spec.Worker.Config.Millis("task.shutdown.graceful.timeout.ms")
	defer context.AfterFunc(stop, func() { time.AfterFunc(grace, cancel) })()
	t.Spec.WarnOfDefaults(t.env())
	return panics.Catch(func() error {
		if sink, ok := t.Spec.Plugin.(connect.Sink); ok {
			return t.runSink(stop, work, sink)
		}
		return t.runSource(stop, work, t.Spec.Plugin.(connect.Source))
	})
}

// env returns the environment for the plugin's task.
func (t *Task) env() connect.Env {
	env := t.Spec.Env(t.ID, t.Logger)
	env.ShowWarning = func(text string) { t.Observer.Warning(t.Spec.Scrub(text)) }
	env.ShowStall = func(reason string) func() { return t.Observer.Stalled(t.Spec.Scrub(reason)) }

	// A plugin may outlast the attempt that has opened it, and a check ends by itself.
	env.CheckLoss = func(l connect.Loss) error {
		return t.lose(context.Background(), loss.Loss{Position: l.Position, Cause: l.Cause, Remedy: l.Remedy})
	}

	return env
}

// lose returns nil if an operator has accepted a loss, and otherwise the error that stops the task.
func (t *Task) lose(ctx context.Context, l loss.Loss) error {
	l.Position = t.Spec.Scrub(l.Position)
	l.Cause = t.Spec.Scrub(l.Cause)
	l.Remedy = t.Spec.Scrub(l.Remedy)

	return t.Lose(ctx, l)
}

// retry calls f until its error is not retriable. It never gives up on a record: after errors.retry.timeout, the task fails and
// starts again from its offsets.
func (t *Task) retry(stop context.Context, f func() error) error {
	err := f()
	if !connect.IsRetriable(err) {
		return err
	}
	began, timeout := time.Now(), t.Spec.Config.Millis("errors.retry.timeout")
	limit := max(t.Spec.Config.Millis("errors.retry.delay.max.ms"), time.Millisecond)
	delays := backoff.New(minRetryDelay, limit)
	for connect.IsRetriable(err) {
		if timeout > 0 && time.Since(began) > timeout {
			return &timeoutError{err.Error()}
		}
		t.Observer.Waiting(err)
		if !delays.Wait(stop) {
			return err
		}
		err = f()
	}
	if err == nil {
		t.Observer.Resumed()
	}
	return err
}

// timeoutError is an outage that has lasted too long. It is neither retriable nor a bad record.
type timeoutError struct{ last string }

func (e *timeoutError) Error() string { return "still failing after errors.retry.timeout: " + e.last }

// KafkaError marks an error of a Kafka client as retriable, unless a person has to do something about it.
func KafkaError(err error) error {
	if statelog.IsTopicError(err) || errclass.IsPermanent(err) {
		return err
	}

	return connect.Retriable(err)
}
