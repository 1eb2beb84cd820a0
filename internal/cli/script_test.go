package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/race"
)

// otherBroker is the environment variable for another broker to run the scripts against, with its kind:
// kafka=HOST:PORT.
const otherBroker = "KLAMM_TEST_BROKER"

// TestScripts runs testdata/script, which checks the output and the exit code of every command. The
// condition [klamm] or [kafka] in a script is the kind of broker that it runs against. Each such line is a
// difference between the two and has a comment that explains it. With Klamm, each script has its own broker.
// Otherwise all scripts share one, and run in a fixed order.
func TestScripts(t *testing.T) {
	if race.Enabled {
		t.Skip("a process for each command, which the race detector slows tenfold; each noun's own tests run in this one")
	}
	kind, addr, other := strings.Cut(os.Getenv(otherBroker), "=")
	if !other {
		kind = "klamm"
	}

	run := testscript.Run
	if other {
		run = runInOrder
	}
	run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			broker := addr
			if !other {
				broker = apptest.Broker(env.T().(testing.TB))
			}
			env.Setenv("KLAMM_BROKERS", broker)
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("XDG_CONFIG_HOME", env.WorkDir+"/.config")
			ports := freePorts(env.T().(testing.TB), 4)
			env.Setenv("PORT", ports[0]) // for klamm local
			env.Setenv("ADMIN_PORT", ports[3])
			env.Defer(func() { // a failed script can leave a cluster of klamm local
				if dir := filepath.Join(env.WorkDir, "klamm-local"); exists(dir) {
					Main(context.Background(), []string{"klamm", "local", "down", "--delete", "--dir", dir}, strings.NewReader(""), io.Discard, io.Discard)
				}
			})
			return nil
		},
		Condition: func(cond string) (bool, error) { return cond == kind, nil },
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"exits": exits,
			"retry": retry,
		},
	})
}

// runInOrder runs the scripts one by one, from the last name to the first. Some leave groups and topics that others must not
// see: sql_serve must come after streams, for example. Parallel tests would run in any order, even with -parallel 1.
func runInOrder(t *testing.T, p testscript.Params) {
	files, err := filepath.Glob(filepath.Join(p.Dir, "*.txtar"))
	if err != nil {
		t.Fatal(err)
	}
	slices.Reverse(files)

	p.Dir, p.Files = "", files
	testscript.RunT(serial{t}, p)
}

// serial is a testscript.T whose subtests do not run in parallel.
type serial struct{ *testing.T }

func (serial) Parallel()     {}
func (serial) Verbose() bool { return testing.Verbose() }

func (s serial) Run(name string, test func(testscript.T)) {
	s.T.Run(name, func(t *testing.T) { test(serial{t}) })
}

// exists reports whether there is a file or directory.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// exits runs a command line and checks its exit code: exits CODE klamm ARG...
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND ARG...")
	}
	err := ts.Exec(args[1], args[2:]...)
	got := "0"
	if err != nil {
		got = strings.TrimPrefix(err.Error(), "exit status ")
	}
	if got != args[0] {
		ts.Fatalf("%v exited with %s, want %s", args[1:], got, args[0])
	}
}

// retry runs a command until its output matches a regular expression: retry PATTERN COMMAND ARG...
func retry(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: retry PATTERN COMMAND ARG...")
	}
	pattern, err := regexp.Compile(args[0])
	ts.Check(err)

	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	// Each try is a process, so a loop without pauses would take a processor from what it waits for.
	pause := backoff.New(10*time.Millisecond, 250*time.Millisecond)
	for again := true; again; again = pause.Wait(ctx) {
		if err := ts.Exec(args[1], args[2:]...); err == nil && pattern.MatchString(ts.ReadFile("stdout")) {
			return
		}
	}
	ts.Fatalf("%v never printed %q", args[1:], args[0])
}
