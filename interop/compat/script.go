//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"
)

var failedLine = regexp.MustCompile(`(?m)^FAIL: .*\.txtar:(\d+): (.*)`)

// runScript runs a test of the command line, with the commands and variables that internal/cli/script_test.go gives it.
func (t *trial) runScript(ctx context.Context, text string) error {
	const broker = "127.0.0.1:29092"
	args := append([]string{"--override", "admin.listener=", "--override", "klamm.services="}, noExpiry...)
	if err := t.startNode(ctx, broker, args...); err != nil {
		return err
	}

	// Each line gets another one before it, so line 2N of the copy is line N of the original.
	archive := txtar.Parse([]byte(text))
	lines := strings.Split(string(archive.Comment), "\n")
	archive.Comment = nil
	for i, line := range lines {
		archive.Comment = fmt.Appendf(archive.Comment, "line %d\n%s\n", i+1, line)
	}
	path := filepath.Join(t.Dir, filepath.Base(t.Path))
	if err := os.WriteFile(path, txtar.Format(archive), 0o600); err != nil {
		return err
	}

	var log scriptLog
	testscript.RunT(&log, testscript.Params{
		Files:           []string{path},
		WorkdirRoot:     t.Dir,
		ContinueOnError: true,
		Condition:       func(name string) (bool, error) { return name == "klamm", nil },
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, "KLAMM_BROKERS="+broker, "PORT=10001", "ADMIN_PORT=10004",
				"HOME="+env.WorkDir, "XDG_CONFIG_HOME="+env.WorkDir+"/.config")
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exits,
			"retry": func(ts *testscript.TestScript, _ bool, args []string) { retry(ctx, ts, args) },
			"line": func(_ *testscript.TestScript, _ bool, args []string) {
				n, _ := strconv.Atoi(args[0])
				if line := lines[n-1]; strings.Contains(line, "exec ") && !strings.Contains(line, "--dry-run") {
					t.noteBeforeDeletion(ctx, "line "+args[0], line)
				}
			},
		},
	})

	failures := failedLine.FindAllStringSubmatch(log.text, -1)
	if log.ended && len(failures) == 0 {
		return fmt.Errorf("the script has ended early: %s", log.text)
	}
	for _, failure := range failures {
		n, _ := strconv.Atoi(failure[1])
		t.got[fmt.Sprint("line ", n/2)] = failure[2]
	}
	return os.WriteFile(filepath.Join(t.Dir, "script.log"), []byte(log.text), 0o600)
}

// exits checks the exit code of a command: exits CODE COMMAND ARG...
func exits(ts *testscript.TestScript, _ bool, args []string) {
	code := "0"
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		code = strings.TrimPrefix(err.Error(), "exit status ")
	}

	if code != args[0] {
		ts.Fatalf("%v exited with %s, want %s", args[1:], code, args[0])
	}
}

// retry runs a command until its output matches: retry PATTERN COMMAND ARG...
func retry(ctx context.Context, ts *testscript.TestScript, args []string) {
	pattern, err := regexp.Compile(args[0])
	ts.Check(err)

	if !until(ctx, func() bool { return ts.Exec(args[1], args[2:]...) == nil && pattern.MatchString(ts.ReadFile("stdout")) }) {
		ts.Fatalf("%v never printed %q", args[1:], args[0])
	}
}

// scriptLog takes the place of a testing.T.
type scriptLog struct {
	text string
	// ended is set if the script has failed or was skipped.
	ended bool
}

func (l *scriptLog) Run(_ string, f func(testscript.T)) {
	var wg sync.WaitGroup
	wg.Go(func() { f(l) }) // FailNow ends its goroutine
	wg.Wait()
}

func (l *scriptLog) FailNow() {
	l.ended = true
	runtime.Goexit()
}

func (l *scriptLog) Fatal(args ...any) {
	l.Log(args...)
	l.FailNow()
}

func (l *scriptLog) Skip(args ...any) { l.Fatal(args...) }
func (l *scriptLog) Log(args ...any)  { l.text += fmt.Sprintln(args...) }
func (l *scriptLog) Parallel()        {}
func (l *scriptLog) Verbose() bool    { return false }
