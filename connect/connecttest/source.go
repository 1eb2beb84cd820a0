package connecttest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

// quietTime is how long a task that was restarted after its last record is watched for repeated ones.
const quietTime = 50 * time.Millisecond

// Source describes the test of a source connector.
type Source struct {
	// Connector is the connector to test.
	Connector connect.Source
	// Setup fills the other system with the same data for each run, and returns the connector's configuration. A small batch size
	// gives more points to crash at.
	Setup func(t testing.TB) map[string]string
	// Records is how many different records that data gives.
	Records int
	// ID tells the records apart. It returns the same text whenever a record is read again.
	ID func(connect.Record) string
	// Timeout limits each run. 0 means 30 seconds.
	Timeout time.Duration
}

// Run runs the connector once without a crash, and returns its records.
func (s Source) Run(t testing.TB) []connect.Record {
	t.Helper()
	r, err := s.run(t, &crasher{})
	if err != nil {
		t.Fatal(err)
	}
	return r.records
}

// Crash runs the connector once for each point at which it can crash. It fails the test if a record is lost, or if a source that
// is a [connect.Replayer] writes one twice.
func (s Source) Crash(t *testing.T) {
	t.Helper()
	crashEverywhere(t, func(t testing.TB, c *crasher) error {
		_, err := s.run(t, c)
		return err
	})
}

// sourceRun holds what Kafka would have.
type sourceRun struct {
	Source
	crasher     *crasher
	exactlyOnce bool
	records     []connect.Record
	seen        map[string]bool
	offsets     map[string][]byte // JSON, by the partition's
}

func (s Source) run(t testing.TB, c *crasher) (*sourceRun, error) {
	properties := s.Setup(t)
	ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(s.Timeout, defaultTimeout))
	defer cancel()
	env, err := taskEnv(ctx, t, s.Connector, properties)
	if err != nil {
		return nil, err
	}
	replayer, ok := s.Connector.(connect.Replayer)
	r := &sourceRun{
		Source: s, crasher: c, exactlyOnce: ok && replayer.CanReplay(env.Config), seen: map[string]bool{}, offsets: map[string][]byte{},
	}
	err = restart(ctx, func(ctx context.Context, cancel context.CancelFunc) error { return r.attempt(ctx, cancel, env) })
	if ctx.Err() != nil {
		return nil, fmt.Errorf("only %d of %d records arrived in time: %w", len(r.seen), s.Records, err)
	}
	return r, err
}

func (r *sourceRun) attempt(ctx context.Context, cancel context.CancelFunc, env connect.Env) (err error) {
	committed := maps.Clone(r.offsets)
	task, err := r.Connector.OpenSource(ctx, connect.SourceEnv{
		Env:      env,
		Offset:   func(partition map[string]any) map[string]any { return lookUp(committed, partition) },
		Progress: func(connect.Progress) {},
	})
	if err != nil {
		return err
	}
	defer func() {
		cancel()
		err = errors.Join(err, task.Close())
	}()
	if len(r.seen) >= r.Records {
		return r.watch(ctx, cancel, task)
	}
	for len(r.seen) < r.Records {
		records, err := task.Poll(ctx)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if len(records) == 0 {
			continue
		}
		if err := r.commit(ctx, task, records); err != nil {
			return err
		}
	}
	return nil
}

// watch polls a task that should have nothing left.
func (r *sourceRun) watch(ctx context.Context, cancel context.CancelFunc, task connect.SourceTask) error {
	defer time.AfterFunc(quietTime, cancel).Stop()
	records, err := task.Poll(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return cmp.Or(err, r.write(records))
}

func (r *sourceRun) commit(ctx context.Context, task connect.SourceTask, records []connect.Record) error {
	if err := r.crasher.point("a crash after Poll, before Kafka has its records"); err != nil {
		return err
	}
	if err := r.write(records); err != nil {
		return err
	}
	if !r.exactlyOnce {
		if err := r.crasher.point("a crash after Kafka has the records of a Poll, before it has their offsets"); err != nil {
			return err
		}
	}
	for _, record := range records {
		if record.SourceOffset == nil {
			continue
		}
		partition, partitionErr := json.Marshal(record.SourcePartition)
		offset, err := json.Marshal(record.SourceOffset)
		if err = errors.Join(partitionErr, err); err != nil {
			return fmt.Errorf("an offset cannot be stored: %w", err)
		}
		r.offsets[string(partition)] = offset
	}
	if acknowledger, ok := task.(connect.Acknowledger); ok {
		if err := r.crasher.point("a crash after a commit, before Acknowledge"); err != nil {
			return err
		}
		if err := acknowledger.Acknowledge(ctx); err != nil {
			return err
		}
	}
	return r.crasher.point("a crash after a commit, before the next Poll")
}

func (r *sourceRun) write(records []connect.Record) error {
	for _, record := range records {
		if record.Topic == "" {
			continue
		}
		id := r.ID(record)
		if r.seen[id] && r.exactlyOnce {
			return fmt.Errorf("record %s was written twice, although CanReplay is true", id)
		}
		r.seen[id], r.records = true, append(r.records, record)
	}
	if len(r.seen) > r.Records {
		return fmt.Errorf("got %d different records, want %d", len(r.seen), r.Records)
	}
	return nil
}

// lookUp returns an offset with the types that it has after a trip through Kafka.
func lookUp(offsets map[string][]byte, partition map[string]any) (offset map[string]any) {
	key, _ := json.Marshal(partition) // commit has refused a partition for which this fails
	d := json.NewDecoder(bytes.NewReader(offsets[string(key)]))
	d.UseNumber()
	if d.Decode(&offset) != nil {
		return nil
	}
	for field, value := range offset {
		if n, ok := value.(json.Number); ok {
			var err error
			if offset[field], err = n.Int64(); err != nil {
				offset[field], _ = n.Float64()
			}
		}
	}
	return offset
}
