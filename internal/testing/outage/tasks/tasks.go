// Package tasks turns connectors into clients for the contract in package outage. It treats their tasks as the worker does.
package tasks

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/testing/outage"
)

// Run tests the contract for a connector whose servers are on loopback. The cases run side by side.
func Run(t *testing.T, s outage.Subject) {
	s.IsOutage = connect.IsRetriable
	s.Concurrent = true
	outage.Run(t, s)
}

// Sink writes one record in each step. It keeps its task after an error.
type Sink struct {
	Connector connect.Sink
	Config    map[string]string
	// Record returns the record for an item.
	Record func(n int) connect.Record
	// Stored returns the items in the target, as decimal numbers. One may be repeated right after itself.
	Stored func() []string

	// Task is nil until a step has opened it.
	Task connect.SinkTask
}

// Client returns the sink's side of the contract.
func (s *Sink) Client(t *testing.T) outage.Client {
	env := connect.SinkEnv{
		Env:    newEnv(t, s.Connector, s.Config),
		Reject: func(_ connect.Record, reason error) error { return fmt.Errorf("rejected: %v", reason) },
	}
	t.Cleanup(func() {
		if s.Task != nil {
			_ = s.Task.Close()
		}
	})

	return outage.Client{
		Step:   func(ctx context.Context, n int) error { return s.put(ctx, env, n) },
		Verify: func(count int) error { return compare(slices.Compact(s.Stored()), count) },
	}
}

func (s *Sink) put(ctx context.Context, env connect.SinkEnv, n int) error {
	if s.Task == nil {
		task, err := s.Connector.OpenSink(ctx, env)
		if err != nil {
			return err
		}
		s.Task = task
	}

	r := s.Record(n)
	r.Origin = connect.Position{TopicPartition: connect.TopicPartition{Topic: r.Topic}, Offset: int64(n)}
	return s.Task.Put(ctx, []connect.Record{r})
}

// Source adds an item to the other system in each step, and polls until it has it. It opens a new task after an error.
type Source struct {
	Connector connect.Source
	Config    map[string]string
	// Add adds an item to the other system, without the relay.
	Add func(n int)
	// Item returns the item in a record, as a decimal number.
	Item func(connect.Record) string
	// AtLeastOnce allows any item to come again.
	AtLeastOnce bool

	task    connect.SourceTask
	offsets map[string]map[string]any
	added   int
	items   []string
}

// Client returns the source's side of the contract.
func (s *Source) Client(t *testing.T) outage.Client {
	s.offsets = map[string]map[string]any{}
	env := connect.SourceEnv{
		Env:      newEnv(t, s.Connector, s.Config),
		Offset:   func(partition map[string]any) map[string]any { return s.offsets[fmt.Sprint(partition)] },
		Progress: func(connect.Progress) {},
	}
	t.Cleanup(s.close)

	return outage.Client{
		Step:   func(ctx context.Context, n int) error { return s.copy(ctx, env, n) },
		Verify: func(count int) error { return compare(s.items, count) },
	}
}

func (s *Source) copy(ctx context.Context, env connect.SourceEnv, n int) error {
	if s.added == n {
		s.Add(n)
		s.added++
	}

	for !slices.Contains(s.items, strconv.Itoa(n)) {
		if err := s.poll(ctx, env); err != nil {
			s.close()
			return err
		}
	}
	return nil
}

func (s *Source) poll(ctx context.Context, env connect.SourceEnv) error {
	if s.task == nil {
		task, err := s.Connector.OpenSource(ctx, env)
		if err != nil {
			return err
		}
		s.task = task
	}

	records, err := s.task.Poll(ctx)
	if err != nil {
		return err
	}

	for _, r := range records {
		if r.SourceOffset != nil {
			s.offsets[fmt.Sprint(r.SourcePartition)] = r.SourceOffset
		}
		if r.Topic != "" && !(s.AtLeastOnce && slices.Contains(s.items, s.Item(r))) {
			s.items = append(s.items, s.Item(r))
		}
	}

	if task, ok := s.task.(connect.Acknowledger); ok && len(records) > 0 {
		return task.Acknowledge(ctx)
	}
	return nil
}

func (s *Source) close() {
	if s.task != nil {
		_ = s.task.Close()
		s.task = nil
	}
}

func newEnv(t *testing.T, c connect.Connector, properties map[string]string) connect.Env {
	t.Helper()
	config, err := c.Definition().Parse(properties)
	if err != nil {
		t.Fatal(err)
	}

	return connect.Env{
		Name:      "test",
		Config:    config,
		Logger:    slog.New(slog.DiscardHandler),
		CheckPath: func(string) error { return nil },
	}
}

func compare(items []string, count int) error {
	want := make([]string, count)
	for n := range want {
		want[n] = strconv.Itoa(n)
	}

	if !slices.Equal(items, want) {
		return fmt.Errorf("got %v, want the %d items from 0", items, count)
	}
	return nil
}
