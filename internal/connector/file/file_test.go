package file_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/connector/file"
)

func value(r connect.Record) string { return fmt.Sprint(r.Value) }

func write(t testing.TB, content string) string {
	path := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func env(t *testing.T, c connect.Connector, path string) connect.Env {
	config, err := c.Definition().Parse(map[string]string{"file": path, "topic": "t"})
	if err != nil {
		t.Fatal(err)
	}
	return connect.Env{Config: config, CheckPath: func(string) error { return nil }}
}

func open(t *testing.T, path string, position int64) connect.SourceTask {
	return resume(t, path, map[string]any{"position": position})
}

func TestTheSourceCountsBytesAndSurvivesCrashes(t *testing.T) {
	test := connecttest.Source{Connector: file.Source{}, Records: 5, ID: value, Setup: func(t testing.TB) map[string]string {
		return map[string]string{"file": write(t, "één\n日本語\r\n\nfour\nfive\nunfinished"), "topic": "t", "batch.size": "2"}
	}}
	records := test.Run(t)
	if records[1].Value != "日本語" || records[1].SourceOffset["position"] != int64(17) {
		t.Errorf("got %+v", records[1])
	}
	test.Crash(t)
}

func TestTheSourceStopsAtWhatItCannotRead(t *testing.T) {
	for want, content := range map[string]string{
		"byte 3 of":          "ok\n\xff\n",
		"longer than 16 MiB": "ok\n" + strings.Repeat("x", 17<<20),
	} {
		task := open(t, write(t, content), 0)
		if records, err := task.Poll(t.Context()); len(records) != 1 || err != nil {
			t.Errorf("before the bad line: %d records, %v", len(records), err)
		}
		if _, err := task.Poll(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if _, err := open(t, write(t, "a\n"), 10).Poll(t.Context()); !strings.Contains(fmt.Sprint(err), "truncated") {
		t.Errorf("past the end: %v", err)
	}
	if _, err := open(t, t.TempDir(), 0).Poll(t.Context()); !strings.Contains(fmt.Sprint(err), "not a regular file") {
		t.Errorf("a directory: %v", err)
	}
}

func TestTheSourceDoesNotContinueInAReplacedFile(t *testing.T) {
	path := write(t, "a\n")
	task := open(t, path, 0)
	if _, err := task.Poll(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(write(t, "other\nlines\n"), path); err != nil {
		if runtime.GOOS == "windows" {
			t.Skip("this system cannot replace an open file:", err)
		}
		t.Fatal(err)
	}
	if _, err := task.Poll(t.Context()); !strings.Contains(fmt.Sprint(err), "replaced") {
		t.Errorf("got %v", err)
	}
	if _, err := open(t, path, 2).Poll(t.Context()); !strings.Contains(fmt.Sprint(err), "replaced") {
		t.Errorf("after a restart: %v", err)
	}
}

func TestTheSinkSurvivesCrashesAndEndsATornLine(t *testing.T) {
	schema := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "a"}, {Name: "b"}, {Name: "c"}}}
	lines := []string{"text", "null", "AQI=", "Struct{a=[1, 2],c={k=true}}"}
	connecttest.Sink{
		Connector: file.Sink{},
		Setup: func(t testing.TB) (map[string]string, func() []string) {
			path := write(t, "torn")
			return map[string]string{"file": path}, func() []string {
				data, _ := os.ReadFile(path)
				return strings.Split(string(data), "\n")
			}
		},
		Records: []connect.Record{
			{Value: "text"}, {}, {Value: []byte{1, 2}},
			{Value: connect.NewStruct(schema).Set("a", []any{int8(1), int8(2)}).Set("c", map[string]any{"k": true})},
		},
		ID: func(r connect.Record) string { return lines[r.Origin.Offset] },
	}.Crash(t)
}

func TestChecksCreateNothingAndObeyTheWorker(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new")
	e := env(t, file.Sink{}, path)
	if err := (file.Sink{}).Check(t.Context(), e); err != nil {
		t.Error(err)
	}
	refused := errors.New("refused")
	e.CheckPath = func(string) error { return refused }
	if _, err := (file.Sink{}).OpenSink(t.Context(), connect.SinkEnv{Env: e}); !errors.Is(err, refused) {
		t.Errorf("got %v", err)
	}
	if err := (file.Source{}).Check(t.Context(), env(t, file.Source{}, path)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want that the file still does not exist", err)
	}
}

func TestAnUnavailableValueIsABadRecord(t *testing.T) {
	path := filepath.Join(t.TempDir(), "out")
	task := connecttest.OpenSink(t, file.Sink{}, connecttest.Config("file="+path))
	if err := task.Put(connect.Record{Value: "__debezium_unavailable_value"}, connect.Record{Value: "a"}); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "a\n" || len(task.Rejected) != 1 {
		t.Errorf("wrote %q (%v), and rejected %v", text, err, task.Rejected)
	}
}
