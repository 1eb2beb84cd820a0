package connecttest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

// batchSize is small, so that a few records give many points to crash at.
const batchSize = 2

// Sink describes the test of a sink connector.
type Sink struct {
	// Connector is the connector to test.
	Connector connect.Sink
	// Setup prepares an empty target for each run. It returns the connector's configuration, and a function that returns the ID of
	// each record in the target, as often as the target has the record.
	Setup func(t testing.TB) (config map[string]string, read func() []string)
	// Records are the records of one partition, in order. The test sets their Origin, and their Topic if it is empty. No record may
	// replace another in the target.
	Records []connect.Record
	// ID tells the records apart.
	ID func(connect.Record) string
	// ExactlyOnce requires that the target has no record twice.
	ExactlyOnce bool
	// Timeout limits each run. 0 means 30 seconds.
	Timeout time.Duration
}

// Run runs the connector once without a crash. It fails the test unless the target ends up with all records.
func (s Sink) Run(t testing.TB) {
	t.Helper()
	if err := s.run(t, &crasher{}); err != nil {
		t.Fatal(err)
	}
}

// Crash runs the connector once for each point at which it can crash. It fails the test if the task lets the worker commit a
// record that the target lacks, if it rejects a record, or if it breaks ExactlyOnce.
func (s Sink) Crash(t *testing.T) {
	t.Helper()
	crashEverywhere(t, s.run)
}

type sinkRun struct {
	Sink
	crasher   *crasher
	read      func() []string
	partition connect.TopicPartition
	committed int64
}

func (s Sink) run(t testing.TB, c *crasher) error {
	if len(s.Records) == 0 {
		return errors.New("the test has no records")
	}
	properties, read := s.Setup(t)
	ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(s.Timeout, defaultTimeout))
	defer cancel()
	env, err := taskEnv(ctx, t, s.Connector, properties)
	if err != nil {
		return err
	}
	r := &sinkRun{Sink: s, crasher: c, read: read, partition: connect.TopicPartition{Topic: cmp.Or(s.Records[0].Topic, "test")}}
	r.Records = slices.Clone(s.Records)
	for i := range r.Records {
		record := &r.Records[i]
		record.Topic, record.Partition = cmp.Or(record.Topic, r.partition.Topic), new(r.partition.Partition)
		record.Origin = connect.Position{TopicPartition: r.partition, Offset: int64(i)}
	}
	err = restart(ctx, func(ctx context.Context, cancel context.CancelFunc) error { return r.attempt(ctx, cancel, env) })
	if ctx.Err() != nil {
		return fmt.Errorf("only %d of %d records were committed in time: %w", r.committed, len(s.Records), err)
	}
	if err != nil {
		return err
	}
	return r.check(int64(len(r.Records)))
}

func (r *sinkRun) attempt(ctx context.Context, cancel context.CancelFunc, env connect.Env) (err error) {
	task, err := r.Connector.OpenSink(ctx, connect.SinkEnv{Env: env, Reject: func(record connect.Record, reason error) error {
		return fmt.Errorf("record %s was rejected: %w", r.ID(record), reason)
	}})
	if err != nil {
		return err
	}
	defer func() {
		cancel()
		err = errors.Join(err, task.Close())
	}()
	next, end := r.committed, int64(len(r.Records))
	if owner, ok := task.(connect.PartitionOwner); ok {
		starts, err := owner.Assign(ctx, []connect.TopicPartition{r.partition})
		if err != nil {
			return err
		}
		if start, ok := starts[r.partition]; ok {
			next, r.committed = min(max(start, 0), end), min(max(start, 0), end)
		}
	}
	for r.committed < end {
		if next == end && !pause(ctx) {
			return ctx.Err()
		}
		batch := r.Records[next:min(next+batchSize, end)]
		next += int64(len(batch))
		if err := r.copy(ctx, task, batch, next); err != nil {
			return err
		}
	}
	return nil
}

// copy puts a batch that ends before next, and commits what the task allows.
func (r *sinkRun) copy(ctx context.Context, task connect.SinkTask, batch []connect.Record, next int64) error {
	if len(batch) > 0 {
		if err := retry(ctx, func() error { return task.Put(ctx, slices.Clone(batch)) }); err != nil {
			return err
		}
		if err := r.crasher.point("a crash after Put, before the commit"); err != nil {
			return err
		}
	}
	stored := next
	if flusher, ok := task.(connect.Flusher); ok {
		err := retry(ctx, func() error {
			offsets, err := flusher.Flush(ctx, map[connect.TopicPartition]int64{r.partition: next})
			stored = min(offsets[r.partition], next)
			return err
		})
		if err != nil || stored <= r.committed {
			return err
		}
		if err := r.crasher.point("a crash after Flush, before the commit"); err != nil {
			return err
		}
	}
	// Close has not run yet, so it cannot hide what a real crash would lose.
	if err := r.check(stored); err != nil {
		return err
	}
	r.committed = stored
	return r.crasher.point("a crash after a commit")
}

// check requires the target to have the records before end.
func (r *sinkRun) check(end int64) error {
	counts := map[string]int{}
	for _, id := range r.read() {
		if counts[id]++; counts[id] > 1 && r.ExactlyOnce {
			return fmt.Errorf("the target has record %s twice", id)
		}
	}
	for _, record := range r.Records[:end] {
		if counts[r.ID(record)] == 0 {
			return fmt.Errorf("offset %d counts as stored, but the target lacks record %s", record.Origin.Offset, r.ID(record))
		}
	}
	return nil
}

func retry(ctx context.Context, f func() error) error {
	err := f()
	for connect.IsRetriable(err) && pause(ctx) {
		err = f()
	}
	return err
}
