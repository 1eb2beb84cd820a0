package logfile

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

// worker plays the worker's part for one task, and has a directory of logs.
type worker struct {
	t      *testing.T
	dir    string
	config []string
	task   connect.SourceTask // nil while it is stopped

	checkPath func(string) error
	offsets   map[any]map[string]any
	events    map[string][]string // by the base name of the key
	warnings  []string
	step      string
}

// run calls test in a bubble. The source reads *.log, unless config has another path, in which DIR stands for the directory.
func run(t *testing.T, config []string, test func(*worker)) {
	if runtime.GOOS == "windows" {
		t.Skip("this system cannot rename an open file")
	}

	synctest.Test(t, func(t *testing.T) {
		w := &worker{t: t, dir: t.TempDir(), offsets: map[any]map[string]any{}, events: map[string][]string{}}
		w.checkPath = func(string) error { return nil }
		for _, line := range append([]string{"topic=logs", "path=DIR/*.log"}, config...) {
			w.config = append(w.config, strings.ReplaceAll(line, "DIR", w.dir))
		}

		defer w.stop()
		test(w)
	})
}

func (w *worker) start() {
	committed := maps.Clone(w.offsets)
	env := connecttest.SourceEnv(w.t, Source{}, connecttest.Config(w.config...))
	env.Logger = slog.New(slog.DiscardHandler)
	env.CheckPath = w.checkPath
	env.Offset = func(partition map[string]any) map[string]any { return committed[partition[slotField]] }
	env.Progress = func(p connect.Progress) { w.step = p.Step }
	env.ShowWarning = func(text string) { w.warnings = append(w.warnings, text) }

	var err error
	w.task, err = Source{}.OpenSource(w.t.Context(), env)
	w.must(err)
}

func (w *worker) stop() {
	if w.task != nil {
		w.must(w.task.Close())
		w.task = nil
	}
}

// poll returns one batch, or nil if none comes in time. It starts the task if necessary.
func (w *worker) poll(timeout time.Duration) []connect.Record {
	if w.task == nil {
		w.start()
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()

	records, err := w.task.Poll(ctx)
	if !errors.Is(err, context.DeadlineExceeded) {
		w.must(err)
	}
	return records
}

func (w *worker) commit(records []connect.Record) {
	for _, r := range records {
		if r.Topic != "" {
			log := filepath.Base(r.Key.(string))
			w.events[log] = append(w.events[log], r.Value.(string))
		}
		if r.SourceOffset != nil {
			w.must(Source{}.CheckOffset(connect.Config{}, r.SourcePartition, r.SourceOffset))
			w.offsets[r.SourcePartition[slotField]] = r.SourceOffset
		}
	}
}

// drain commits batches until none has come for some time.
func (w *worker) drain(quiet time.Duration) {
	for records := w.poll(quiet); records != nil; records = w.poll(quiet) {
		w.commit(records)
	}
}

// expect drains the task, and checks the events of app.log since the last call.
func (w *worker) expect(want ...string) {
	w.t.Helper()
	w.drain(rotationTime + time.Second)

	if got := w.events["app.log"]; !slices.Equal(got, want) {
		w.t.Fatalf("got %.200q, want %.200q; the warnings are %q", got, want, w.warnings)
	}
	clear(w.events)
}

// expectWarnings checks that there is one warning for each text since the last call, and no other.
func (w *worker) expectWarnings(texts ...string) {
	w.t.Helper()
	if got := slices.Compact(w.warnings); !slices.EqualFunc(got, texts, strings.Contains) {
		w.t.Fatalf("got the warnings %q, want %q", got, texts)
	}
	w.warnings = nil
}

func (w *worker) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *worker) path(name string) string { return filepath.Join(w.dir, name) }

func (w *worker) write(name, text string) {
	w.must(os.MkdirAll(filepath.Dir(w.path(name)), 0o700))
	w.must(os.WriteFile(w.path(name), []byte(text), 0o600))
}

func (w *worker) append(name, text string) {
	f, err := os.OpenFile(w.path(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	w.must(err)
	_, err = f.WriteString(text)
	w.must(errors.Join(err, f.Close()))
}

func (w *worker) read(name string) string {
	data, err := os.ReadFile(w.path(name))
	w.must(err)
	return string(data)
}

func (w *worker) link(name, target string) {
	w.must(os.MkdirAll(filepath.Dir(w.path(name)), 0o700))
	w.must(os.Symlink(target, w.path(name)))
}

func (w *worker) rename(from, to string) { w.must(os.Rename(w.path(from), w.path(to))) }

func (w *worker) remove(name string) { w.must(os.Remove(w.path(name))) }

func gzipped(text string) string {
	var out bytes.Buffer
	writer, _ := gzip.NewWriterLevel(&out, gzip.HuffmanOnly)
	_, _ = writer.Write([]byte(text)) // a buffer cannot fail
	_ = writer.Close()
	return out.String()
}
