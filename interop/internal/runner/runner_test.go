//go:build linux

package main

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const interop = "../.."

func TestEveryFolderIsInTheTable(t *testing.T) {
	folders := []string{"broker/golden"} // vectors for unit tests
	names := map[string]bool{}
	for _, s := range suites {
		if names[s.name] || slices.Contains(folders, s.folder) {
			t.Errorf("the name or the folder of %s appears twice", s.name)
		}
		names[s.name] = true
		folders = append(folders, s.folder)

		if info, err := os.Stat(filepath.Join(interop, s.folder, "suite")); err != nil || info.Mode()&0o100 == 0 {
			t.Errorf("%s has no executable file named suite: %v", s.folder, err)
		}
	}

	err := fs.WalkDir(os.DirFS(interop), ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || !entry.IsDir() || path == ".":
			return err
		case path == "internal" || path == ".bin" || slices.Contains(folders, path):
			return fs.SkipDir
		case slices.ContainsFunc(folders, func(folder string) bool { return filepath.Dir(folder) == path }):
			return nil
		}

		t.Errorf("interop/%s is not in the table of suites", path)
		return fs.SkipDir
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheReadmeDescribesEverySuite(t *testing.T) {
	readme, err := os.ReadFile(filepath.Join(interop, "README.md"))
	if err != nil {
		t.Fatal(err)
	}

	for _, s := range suites {
		if !strings.Contains(string(readme), "\n| `"+s.name+"` |") {
			t.Errorf("README.md has no row for %s", s.name)
		}
	}
}

// runScript runs a suite whose file has the script, and returns the output.
func runScript(t *testing.T, r runner, s suite, script string) (string, error) {
	t.Helper()

	var out strings.Builder
	r.out = &out
	r.root = t.TempDir()
	r.cache = t.TempDir()
	r.logs = t.TempDir()
	r.klamm = "unused"
	r.skips = "none"
	r.firstPort = 26200
	r.lanes = 2

	s.name = "example"
	if err := os.WriteFile(filepath.Join(r.root, "suite"), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}

	err := r.run(t.Context(), []suite{s})
	return out.String(), err
}

func TestMain(m *testing.M) {
	python = &need{} // the scripts of these tests count for themselves
	m.Run()
}

func TestOnlyASuiteThatRanToItsEndPasses(t *testing.T) {
	const (
		passes = "echo '2 passed, 0 failed'"
		skips  = "echo 'skip part why'; echo '2 passed, 0 failed, 1 known, 1 skipped'"
	)
	installable := []*need{program("no-such-program", "its-package")}
	manual := []*need{program("no-such-program")}
	ci := runner{ci: true}

	for _, c := range []struct {
		name         string
		runner       runner
		suite        suite
		script       string
		says, totals string
	}{
		{name: "passes", script: passes, totals: "2 passed, 0 failed"},
		{name: "fails", script: "echo '2 passed, 3 failed'; exit 1", totals: "2 passed, 3 failed"},
		{name: "no totals", script: "echo oops >&2", says: "oops", totals: "0 passed, 1 failed"},
		{name: "no checks", script: "echo '0 passed, 0 failed'", says: "checked nothing", totals: "0 passed, 1 failed"},
		{name: "crash after some checks", script: passes + "; exit 2", says: "ended early", totals: "2 passed, 1 failed"},
		{
			name: "hangs", suite: suite{limit: time.Millisecond}, script: "exec sleep 600",
			says: "did not end within", totals: "0 passed, 1 failed",
		},
		{
			name: "lacks a program", suite: suite{needs: installable}, script: passes,
			says: "skip example: no-such-program is missing", totals: "0 passed, 0 failed, 1 skipped",
		},
		{
			name: "download fails", suite: suite{needs: []*need{{download: "echo refused; false"}}}, script: passes,
			says: "refused", totals: "0 passed, 0 failed, 1 skipped",
		},
		{name: "lacks a program in CI", runner: ci, suite: suite{needs: installable}, script: passes, totals: "0 passed, 1 failed"},
		{
			name: "lacks a part in CI", runner: ci, suite: suite{wants: []want{optional(installable[0], "part")}},
			script: skips, totals: "0 passed, 1 failed",
		},
		{name: "cannot be installed", runner: ci, suite: suite{needs: manual}, totals: "0 passed, 0 failed, 1 skipped"},
		{
			name: "a part cannot be installed", runner: ci, suite: suite{wants: []want{optional(manual[0], "part")}},
			script: skips, totals: "2 passed, 0 failed, 1 skipped",
		},
		{
			name: "skips more than that part", runner: ci, suite: suite{wants: []want{optional(manual[0], "other")}},
			script: skips, says: "skipped part", totals: "2 passed, 1 failed, 1 skipped",
		},
		{
			name: "skips a part that is installed", runner: ci, suite: suite{wants: []want{optional(&need{}, "part")}},
			script: skips, says: "skipped part", totals: "2 passed, 1 failed, 1 skipped",
		},
		{name: "does not count a skip", script: "echo skip part; " + passes, totals: "2 passed, 0 failed, 1 skipped"},
		{
			name: "does not name a skip", runner: ci, script: "echo '2 passed, 0 failed, 1 skipped'",
			says: "without naming", totals: "2 passed, 1 failed, 1 skipped",
		},
		{name: "skips a check", script: skips, totals: "2 passed, 0 failed, 1 skipped"},
		{name: "skips a check in CI", runner: ci, script: skips, says: "skipped part", totals: "2 passed, 1 failed, 1 skipped"},
		{
			name: "may skip it", runner: ci, suite: suite{maySkip: []string{"part"}}, script: skips,
			totals: "2 passed, 0 failed, 1 skipped",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, err := runScript(t, c.runner, c.suite, c.script)
			if !strings.HasSuffix(out, "\n"+c.totals+"\n") || !strings.Contains(out, c.says) {
				t.Errorf("want %q and the totals %q, got:\n%s", c.says, c.totals, out)
			}

			passed := strings.HasPrefix(c.totals, "2 passed, 0 failed")
			if passed && err != nil || !passed && !errors.Is(err, errFailed) {
				t.Errorf("the totals are %q, and the error is %v", c.totals, err)
			}
		})
	}
}

func TestTheCallersVariablesOverrideTheForm(t *testing.T) {
	t.Setenv("SECOND", "7")
	s := suite{short: []string{"FIRST=1", "SECOND=2"}, long: []string{"FIRST=3", "SECOND=4"}}

	for long, want := range map[bool]string{false: "17 passed", true: "37 passed"} {
		out, err := runScript(t, runner{long: long}, s, `echo "$FIRST$SECOND passed, 0 failed"`)
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("long is %t: want %s, got %v:\n%s", long, want, err, out)
		}
	}
}

func TestOnlyTheLongFormsGetANewSeed(t *testing.T) {
	seedOf := func(r runner) string {
		out, err := runScript(t, r, suite{}, `echo "got $SEED"; echo '1 passed, 0 failed'`)
		seeds := regexp.MustCompile(`(?s)^SEED=(\d+)\n.*got (\d+)\n`).FindStringSubmatch(out)
		if err != nil || seeds == nil || seeds[1] != seeds[2] {
			t.Fatalf("want the suite's seed in the first line, got %v:\n%s", err, out)
		}

		return seeds[1]
	}

	if seed := seedOf(runner{}); seed != "1" {
		t.Errorf("a short form has the seed %s", seed)
	}
	if seed := seedOf(runner{long: true}); seed == seedOf(runner{long: true}) {
		t.Errorf("two long forms have the seed %s", seed)
	}
	if seed := seedOf(runner{long: true, seed: "7"}); seed != "7" {
		t.Errorf("the seed %s has replaced the caller's", seed)
	}
}

func TestNoProcessIsLeftBehind(t *testing.T) {
	// The first keeps only the session, and the second only the environment. Each prints its id once it has lost the other.
	const script = `
		mkfifo "$WORK/ids"
		for start in 'env -i' setsid; do
			$start /bin/sh -c 'echo $$ >"$0"; exec sleep 600' "$WORK/ids" &
			echo "left $(cat "$WORK/ids")"
		done
		echo '1 passed, 0 failed'`

	out, err := runScript(t, runner{}, suite{}, script)
	left := regexp.MustCompile(`left (\d+)`).FindAllStringSubmatch(out, -1)
	if err != nil || len(left) != 2 {
		t.Fatalf("%v:\n%s", err, out)
	}

	for _, match := range left {
		if pid, _ := strconv.Atoi(match[1]); alive(pid) {
			t.Errorf("process %d still runs", pid)
		}
	}
}

func TestBlocksOfPortsAreDisjoint(t *testing.T) {
	first, err := reservePorts(26200)
	if err != nil {
		t.Fatal(err)
	}
	defer first.release()

	second, err := reservePorts(26200)
	if err != nil {
		t.Fatal(err)
	}
	defer second.release()

	if distance := max(second.first-first.first, first.first-second.first); distance < blockSize {
		t.Errorf("the blocks begin at %d and %d", first.first, second.first)
	}
}

func TestAProcessThatReplacesItsProgramIsNotOverlooked(t *testing.T) {
	const script = `exec /bin/sh -c "$0" "$0"`
	marker := "INTEROP_TEST_" + rand.Text() + "=1"
	cmd := exec.Command("/bin/sh", "-c", script, script)
	cmd.Env = []string{marker}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()

	for range 2000 {
		if environment, whole := environmentOf(cmd.Process.Pid); whole && !strings.Contains(string(environment), marker) {
			t.Fatalf("the environment %q counts as whole", environment)
		}
	}
}
