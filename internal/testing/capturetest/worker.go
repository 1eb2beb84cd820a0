// Package capturetest plays the Connect worker's part for one task of change data capture, a step at a time, so that a test
// decides when the task polls, commits and crashes.
package capturetest

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/testing/outage"
)

// Server is what a Worker needs to know about a database server.
type Server interface {
	// Pending returns a function that reports whether the worker's offset is still before the present end of the server's log.
	Pending() func() bool
	// AwaitRelease waits until the server has let go of a task that has crashed.
	AwaitRelease()
}

// Worker runs one task. Its methods fail the test on an error that they do not return.
type Worker struct {
	*testing.T
	Ctx        context.Context
	Source     connect.Source
	Server     Server
	Properties map[string]string

	// Task is nil before the first poll and after a crash.
	Task connect.SourceTask
	// Offset is the committed offset, or nil.
	Offset map[string]any
	// Restored tells the next tasks that the cluster comes from a restore point.
	Restored bool
	// Progress and Messages have what all tasks so far have reported and logged.
	Progress []connect.Progress
	Messages strings.Builder
	// Warnings has what the last task has shown in its status.
	Warnings []string
	// Boundaries has the number of records so far at each committed frontier, and TableEvents what the tasks have reported.
	Boundaries  []int
	TableEvents []connect.TableEvent

	written int
	// stopped is the position of the last loss that has stopped a task, and accepted has those that Accept has passed.
	stopped  string
	accepted []string
	// others has the offsets of the source partitions that are not the server's own.
	others map[string]map[string]any
	// signals wait for a commit. The task has got the first taken of them.
	signals [][]byte
	taken   int
}

// Signal sends the task a signal, as the REST API or the signal topic would.
func (w *Worker) Signal(text string) { w.signals = append(w.signals, []byte(text)) }

func (w *Worker) takeSignals() ([][]byte, error) {
	fresh := w.signals[w.taken:]
	w.taken = len(w.signals)
	return fresh, nil
}

// Accept accepts the loss at which a task has last stopped, as an operator would.
func (w *Worker) Accept() {
	w.Helper()
	if w.stopped == "" {
		w.Fatal("no task has stopped at a loss")
	}

	w.accepted = append(w.accepted, w.stopped)
	w.stopped = ""
}

func (w *Worker) checkLoss(loss connect.Loss) error {
	if slices.Contains(w.accepted, loss.Position) {
		return nil
	}

	w.stopped = loss.Position
	return &loss
}

// Stops commits what tasks write until one fails, and returns that. The error must have all the words, and the next task must
// fail in the same way.
func (w *Worker) Stops(words ...string) (written []connect.Record) {
	w.Helper()
	var positions [2]string
	for i := range positions {
		var err error
		w.stopped = ""
		if w.Task == nil {
			err = w.Open(w.Env())
		}

		for err == nil {
			var records []connect.Record
			if records, err = w.Task.Poll(w.Ctx); err == nil {
				written = append(written, w.commitAll(records)...)
			}
		}

		positions[i] = w.stopped
		w.Fails(err, words...)
		w.Crash()
	}

	if positions[0] != positions[1] {
		w.Errorf("a task has stopped at %q, and the next at %q", positions[0], positions[1])
	}
	return written
}

// Set sets properties, each given as KEY=VALUE.
func (w *Worker) Set(pairs ...string) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		w.Properties[key] = value
	}
}

// Through makes later tasks connect through a relay.
func (w *Worker) Through(login outage.Login) {
	host, port, _ := net.SplitHostPort(login.Address)
	w.Set("database.hostname="+host, "database.port="+port, "database.password="+login.Password(w.Properties["database.password"]),
		fmt.Sprint("klamm.silence.timeout.ms=", login.Timeout.Milliseconds()))
}

// Outage polls until the task reports an outage, closes it, and returns the error. The task must write nothing until then.
func (w *Worker) Outage() error {
	w.Helper()
	for {
		records, err := w.Task.Poll(w.Ctx)
		if task, ok := w.Task.(connect.Acknowledger); ok && len(records) > 0 {
			err = task.Acknowledge(w.Ctx)
		}
		for _, r := range records {
			if r.Topic != "" {
				w.Fatalf("got a record for %s, want an outage", r.Topic)
			}
			if r.SourceOffset != nil {
				w.commit(r.SourcePartition, r.SourceOffset)
			}
		}
		if err == nil {
			continue
		}

		if !connect.IsRetriable(err) || w.Ctx.Err() != nil {
			w.Fatalf("got %v, want an outage", err)
		}
		w.Crash()
		return err
	}
}

// OK ends the test if err is not nil.
func (w *Worker) OK(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// Env returns the environment for a task with the present properties.
func (w *Worker) Env() connect.Env {
	config, err := w.Source.Definition().Parse(w.Properties)
	w.OK(err)
	return connect.Env{
		Name:        w.Properties["name"],
		Config:      config,
		CheckLoss:   w.checkLoss,
		Logger:      slog.New(slog.NewTextHandler(&w.Messages, nil)),
		ShowWarning: func(text string) { w.Warnings = append(w.Warnings, text) },
	}
}

// Open starts a task at the committed offset.
func (w *Worker) Open(env connect.Env) (err error) {
	w.taken = 0
	w.Warnings = nil
	w.Task, err = w.Source.OpenSource(w.Ctx, connect.SourceEnv{
		Env:      env,
		Offset:   w.offsetOf,
		Progress: func(p connect.Progress) { w.Progress = append(w.Progress, p) },
		Signals:  w.takeSignals,
		Restored: w.Restored,
	})
	return err
}

func (w *Worker) offsetOf(partition map[string]any) map[string]any {
	if len(partition) > 1 {
		return w.others[fmt.Sprint(partition)]
	}
	return w.Offset
}

func (w *Worker) commit(partition, offset map[string]any) {
	if len(partition) <= 1 {
		w.Offset = offset
		return
	}

	if w.others == nil {
		w.others = map[string]map[string]any{}
	}
	w.others[fmt.Sprint(partition)] = offset
}

// Crash closes the task, if there is one, and commits nothing.
func (w *Worker) Crash() {
	if w.Task != nil {
		w.OK(w.Task.Close())
		w.Task = nil
	}
	w.Server.AwaitRelease()
}

// Read polls once, from a new task after a crash, and commits nothing.
func (w *Worker) Read() []connect.Record {
	w.Helper()
	if w.Task == nil {
		w.OK(w.Open(w.Env()))
	}

	records, err := w.Task.Poll(w.Ctx)
	w.OK(err)
	return records
}

// Poll commits a batch, and returns its records that have a topic.
func (w *Worker) Poll() []connect.Record {
	w.Helper()
	return w.commitAll(w.Read())
}

func (w *Worker) commitAll(records []connect.Record) (written []connect.Record) {
	w.Helper()
	w.commitFrontier(records)
	for _, r := range records {
		if r.SourceOffset != nil {
			w.commit(r.SourcePartition, r.SourceOffset)
		}
		if r.Topic != "" {
			written = append(written, r)
		}
	}

	if len(records) > 0 {
		w.signals = w.signals[w.taken:]
		w.taken = 0
	}
	if task, ok := w.Task.(connect.Acknowledger); ok && len(records) > 0 {
		w.OK(task.Acknowledge(w.Ctx))
	}
	return written
}

// Until polls until it has at least so many events.
func (w *Worker) Until(count int) (records []connect.Record) {
	w.Helper()
	for len(records) < count {
		records = append(records, w.Poll()...)
	}
	return records
}

// Drain returns all events so far.
func (w *Worker) Drain() (records []connect.Record) {
	w.Helper()
	for pending := w.Server.Pending(); pending(); {
		records = append(records, w.Poll()...)
	}
	return records
}

// DrainSnapshots is like Drain, and also waits for the signals and the incremental snapshots.
func (w *Worker) DrainSnapshots() (records []connect.Record) {
	w.Helper()
	records = w.Drain() // a new task may find tables to copy
	for len(w.signals) > 0 || w.Offset["incremental_snapshot_collections"] != nil {
		records = append(records, w.Poll()...)
	}
	return append(records, w.Drain()...)
}

// Expect compares events, each as its operation and its rows.
func (w *Worker) Expect(records []connect.Record, want string) {
	w.Helper()
	var got []string
	for _, r := range records {
		op, _ := Field(r.Value, "op").(string)
		if r.Value == nil {
			op = "-" + Row(r.Key)
		}
		got = append(got, op+Row(Field(r.Value, "before"))+Row(Field(r.Value, "after")))
	}

	if strings.Join(got, " ") != want {
		w.Errorf("\n got %s\nwant %s", strings.Join(got, " "), want)
	}
}

// Hides checks that no key and no row of some events has a text.
func (w *Worker) Hides(records []connect.Record, text string) {
	w.Helper()
	for _, r := range records {
		if rows := Row(r.Key) + Row(Field(r.Value, "before")) + Row(Field(r.Value, "after")); strings.Contains(rows, text) {
			w.Errorf("topic %s has %s", r.Topic, rows)
		}
	}
}

// Shows checks that the task's status has one warning for each text, in this order, and no other.
func (w *Worker) Shows(texts ...string) {
	w.Helper()
	if !slices.EqualFunc(w.Warnings, texts, strings.Contains) {
		w.Errorf("the status has the warnings %q, want %q", w.Warnings, texts)
	}
}

// Fails checks that err is final, and has all the words.
func (w *Worker) Fails(err error, words ...string) {
	w.Helper()
	for _, word := range words {
		if err == nil || connect.IsRetriable(err) || !strings.Contains(err.Error(), word) {
			w.Errorf("got %v, want a final error with %q", err, word)
		}
	}
}

// CrashThroughSnapshot takes a snapshot with poll while write changes the tables and the task crashes at random. It returns how
// often the events have left each row, by its topic and its Row. Each event must apply to the state that the earlier ones have
// built, so a lost or doubled one fails the test.
func (w *Worker) CrashThroughSnapshot(rng *rand.Rand, poll func() []connect.Record, write func(step int)) map[string]int {
	w.Helper()
	rows := map[string]int{}

	for step := 100; w.Offset == nil || w.Offset["snapshot"] != nil; step++ {
		// The writes end at some point, because a task that keeps crashing may never catch up with them.
		if step < 300 {
			write(step)
		}
		w.apply(rows, poll())

		switch rng.IntN(4) {
		case 0:
			w.Read()
			w.Crash()
		case 1:
			w.Crash()
		}

		for range 3 * rng.IntN(3) {
			w.apply(rows, poll())
		}
	}

	w.apply(rows, w.Drain())
	maps.DeleteFunc(rows, func(_ string, n int) bool { return n == 0 })
	return rows
}

func (w *Worker) apply(rows map[string]int, events []connect.Record) {
	w.Helper()
	for _, r := range events {
		if before := Row(Field(r.Value, "before")); before != "" {
			if rows[r.Topic+before] == 0 {
				w.Fatalf("%s has no row %s", r.Topic, before)
			}
			rows[r.Topic+before]--
		}
		if after := Row(Field(r.Value, "after")); after != "" {
			rows[r.Topic+after]++
		}
	}
}

// Field returns the value at a path of names in nested structs, or nil.
func Field(v any, path ...string) any {
	for _, name := range path {
		s, ok := v.(*connect.Struct)
		if !ok {
			return nil
		}
		v = s.Get(name)
	}
	return v
}

// Row returns the values of a struct as text, or "" for another value.
func Row(v any) string {
	if s, ok := v.(*connect.Struct); ok {
		return fmt.Sprint(s.Values)
	}
	return ""
}

// Repetitions returns the inputs with which a test repeats one check. With -short, that is only the last one.
func Repetitions[T any](inputs ...T) []T {
	if testing.Short() {
		return inputs[len(inputs)-1:]
	}
	return inputs
}
