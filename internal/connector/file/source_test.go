package file_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/connector/file"
)

// source is a task with what it has committed and shown.
type source struct {
	connect.SourceTask
	offset   map[string]any
	step     string
	warnings []string
}

func resume(t *testing.T, path string, offset map[string]any) *source {
	s := &source{offset: offset}
	env := connecttest.SourceEnv(t, file.Source{}, connecttest.Config("file="+path, "topic=t"))
	env.Offset = func(map[string]any) map[string]any { return offset }
	env.Progress = func(p connect.Progress) { s.step = p.Step }
	env.ShowWarning = func(text string) { s.warnings = append(s.warnings, text) }

	var err error
	if s.SourceTask, err = (file.Source{}).OpenSource(t.Context(), env); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// drain polls for five seconds of a bubble's time, and returns the lines and the error, separated by bars.
func (s *source) drain(t *testing.T) string {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()

	var results []string
	for {
		records, err := s.Poll(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			return strings.Join(results, "|")
		} else if err != nil {
			return strings.Join(append(results, err.Error()), "|")
		}

		for _, r := range records {
			s.offset = r.SourceOffset
			if r.Topic != "" {
				results = append(results, value(r))
			}
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func skipWithoutRename(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("this system cannot rename an open file")
	}
}

func TestANewFileWithTheEndOfALineAtTheOffsetIsNotContinued(t *testing.T) {
	skipWithoutRename(t)
	const next = "new 1\nnew 2\nnew 3\n"
	changes := map[string]func(*testing.T, string){
		"renamed": func(t *testing.T, path string) {
			must(t, os.Rename(path, path+".1"))
			must(t, os.WriteFile(path, []byte(next), 0o600))
		},
		"truncated": func(t *testing.T, path string) { must(t, os.WriteFile(path, []byte(next), 0o600)) },
		"replaced":  func(t *testing.T, path string) { must(t, os.Rename(write(t, next), path)) },
	}

	for name, change := range changes {
		for _, first := range []map[string]any{nil, {"position": int64(12)}} {
			synctest.Test(t, func(t *testing.T) {
				path := write(t, "old 1\nold 2\n")
				s := resume(t, path, first)
				s.drain(t)
				change(t, path)

				for _, task := range []*source{s, resume(t, path, s.offset)} {
					if got := task.drain(t); !strings.HasPrefix(got, path+" no longer continues at byte 12") {
						t.Errorf("%s, from %v: got %s", name, first, got)
					}
				}
			})
		}
	}
}

func TestACopyWithMoreLinesIsContinuedWithAWarning(t *testing.T) {
	skipWithoutRename(t)
	synctest.Test(t, func(t *testing.T) {
		path := write(t, "a\n")
		s := resume(t, path, nil)
		s.drain(t)

		must(t, os.Rename(write(t, "a\nb\n"), path))
		if got := s.drain(t); got != "b" || len(s.warnings) != 1 {
			t.Errorf("got %s, with the warnings %q", got, s.warnings)
		}
	})
}

func TestAUserMayMoveThePositionAndLeaveTheChecksum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := write(t, "a\nb\nc\n")
		s := resume(t, path, nil)
		s.drain(t)

		s.offset["position"] = int64(2)
		if got := resume(t, path, s.offset).drain(t); got != "b|c" {
			t.Errorf("got %s", got)
		}
	})
}

func TestFilesAsPeopleSaveThemGiveTheSameLines(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	for content, want := range map[string]string{
		"é\rb\r":                            "é|b",
		"\uFEFFé\r\nb\r\n":                  "é|b",
		"\xff\xfe\xe9\x00\n\x00b\x00\n\x00": "é|b",
		"a\n" + long + "\nb\n":              "a|" + long + "|b",
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := resume(t, write(t, content), nil).drain(t); got != want {
				t.Errorf("%.20q: got %.20q", content, got)
			}
		})
	}
}

func TestTheStatusSaysWhatTheSourceWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "[ab].log")
		s := resume(t, path, nil)

		for _, c := range []struct{ content, lines, step string }{
			{"", "", "waiting for the file %s, which does not exist; the key file takes no pattern, but LogSource does"},
			{"a\nb", "a", "waiting for the end of the last line of %s"},
			{"a\nbc\n", "bc", "%.0s"},
		} {
			if c.content != "" {
				must(t, os.WriteFile(path, []byte(c.content), 0o600))
			}
			if got := s.drain(t); got != c.lines || s.step != fmt.Sprintf(c.step, path) {
				t.Errorf("%q: got %q, and the step %q", c.content, got, s.step)
			}
		}
	})
}

func TestTheCheckMentionsAnUnterminatedLastLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lines")
	for content, want := range map[string]bool{
		"a": true, strings.Repeat("a\n", 9000) + "b": true, "\xff\xfea\x00": true,
		"": false, "a\n": false, "a\r": false, "\ufeff": false, "\xff\xfea\x00\n\x00": false,
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}

		warned := false
		env := connecttest.SourceEnv(t, file.Source{}, connecttest.Config("file="+path, "topic=t"))
		env.ShowWarning = func(text string) { warned = strings.Contains(text, "last line") }
		if err := (file.Source{}).Check(t.Context(), env.Env); err != nil || warned != want {
			t.Errorf("%.20q: warned %t, error %v", content, warned, err)
		}
	}
}
