package sql_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/streams/local"
)

// running is a persistent query without brokers.
type running struct {
	t       *testing.T
	runner  *local.Runner
	results []*kgo.Record
	faults  []exec.Fault
}

// run starts the query of the last statement. setUp, which may be nil, prepares the cluster.
func run(t *testing.T, statements string, limits exec.TopicLimits, setUp func(*sqltest.Cluster)) *running {
	t.Helper()
	cluster := &sqltest.Cluster{}
	if setUp != nil {
		setUp(cluster)
	}

	s := ksqlSession(engine.New(engine.Options{Store: catalog.InMemory()}), cluster)
	var id string
	for _, text := range syntax.Split(statements) {
		result, err := s.Run(t.Context(), text)
		if err != nil {
			t.Fatal(err)
		}
		id = result.(*engine.Status).QueryID
	}

	r := &running{t: t}
	current, _ := s.Store.Current()
	topology, err := exec.Persistent(current.Queries[id].Plan, exec.Env{
		Functions: s.Functions,
		Registry:  cluster.Registry(),
		Limits:    limits,
		OnFault:   func(f exec.Fault) { r.faults = append(r.faults, f) },
	})
	if err != nil {
		t.Fatal(err)
	}

	output := func(record *kgo.Record) { r.results = append(r.results, record) }
	if r.runner, err = local.New(t.Context(), topology, local.Options{InMemory: true, Output: output}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.runner.Close() })
	return r
}

// send processes a record of topic s. An empty key or value is null.
func (r *running) send(ms int64, key, value string) {
	r.t.Helper()
	record := &kgo.Record{Topic: "s", Timestamp: time.UnixMilli(ms)}
	if key != "" {
		record.Key = []byte(key)
	}
	if value != "" {
		record.Value = []byte(value)
	}

	if err := r.runner.Process(record); err != nil {
		r.t.Fatalf("the query has stopped: %.300v", err)
	}
}

// wantTable checks the last value of each key.
func (r *running) wantTable(want string) {
	r.t.Helper()
	if got := r.table(); got != want {
		r.t.Errorf("the table is %.300s, want %s", got, want)
	}
}

// table returns the last value of each key.
func (r *running) table() string {
	rows := map[string]string{}
	for _, record := range r.results {
		rows[string(record.Key)] = fmt.Sprintf("%s=%s", record.Key, record.Value)
		if record.Value == nil {
			delete(rows, string(record.Key))
		}
	}

	return strings.Join(slices.Sorted(maps.Values(rows)), " ")
}

// wantFault checks that there is one fault.
func (r *running) wantFault(kind exec.FaultKind, part string) {
	r.t.Helper()
	if len(r.faults) != 1 || r.faults[0].Kind != kind || !strings.Contains(r.faults[0].Error(), part) {
		r.t.Errorf("got the faults %v, want one of kind %d with %q", r.faults, kind, part)
	}
}
