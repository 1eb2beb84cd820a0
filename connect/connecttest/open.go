package connecttest

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

// SinkTask is a task that a test drives call by call. It tolerates bad records.
type SinkTask struct {
	// Rejected holds the reasons for the records that the last call of Put rejected, by their offsets.
	Rejected map[int64]error

	t    testing.TB
	task connect.SinkTask
	next int64
}

// OpenSink opens a task, which is closed when the test ends.
func OpenSink(t testing.TB, sink connect.Sink, config map[string]string) *SinkTask {
	t.Helper()
	s := &SinkTask{t: t}
	env, err := taskEnv(t.Context(), t, sink, config)
	if err != nil {
		t.Fatal(err)
	}
	s.task, err = sink.OpenSink(t.Context(), connect.SinkEnv{Env: env, Reject: func(r connect.Record, reason error) error {
		s.Rejected[r.Origin.Offset] = reason
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.task.Close() })
	return s
}

// Put calls the task's Put once. The records come from partition 0 of the topic "test", which is also their default Topic. Their
// offsets count from 0, and advance only after a success, so a test can repeat a call that failed.
func (s *SinkTask) Put(records ...connect.Record) error {
	records, s.Rejected = slices.Clone(records), map[int64]error{}
	for i := range records {
		records[i].Topic = cmp.Or(records[i].Topic, "test")
		records[i].Origin = connect.Position{TopicPartition: connect.TopicPartition{Topic: "test"}, Offset: s.next + int64(i)}
	}
	err := s.task.Put(s.t.Context(), records)
	if err == nil {
		s.next += int64(len(records))
	}
	return err
}

// SourceEnv returns the environment of a source's only task, without offsets, for a test that opens and polls the task itself.
func SourceEnv(t testing.TB, source connect.Source, config map[string]string) connect.SourceEnv {
	t.Helper()
	env, err := taskEnv(t.Context(), t, source, config)
	if err != nil {
		t.Fatal(err)
	}
	return connect.SourceEnv{Env: env, Offset: func(map[string]any) map[string]any { return nil }, Progress: func(connect.Progress) {}}
}

// Config returns a configuration from lines of the form key=value. If a key is repeated, the last value wins.
func Config(lines ...string) map[string]string {
	config := map[string]string{}
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		config[key] = value
	}
	return config
}
