//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// jobTimeout only guards against a hang.
const jobTimeout = 10 * time.Minute

// job is a case with all that is needed to run it.
type job struct {
	// ID is RELEASE/KIND/NAME, and Path the case's file.
	ID, Kind, Path string
	// Klamm is the binary, and Dir a directory that does not exist yet.
	Klamm, Dir string
	// Recorded are the release's own results, or nil while they are being recorded. Listed names those that differ.
	Recorded results
	Listed   []string
}

// expect sets the release's results. It moves the names that are listed as varying into them.
func (j *job) expect(recorded results) {
	j.Recorded = recorded
	j.Listed = slices.DeleteFunc(j.Listed, func(entry string) bool {
		name, byChance := strings.CutSuffix(entry, " "+varies)
		if byChance && recorded != nil {
			recorded[name] = varies
		}
		return byChance
	})
}

// run runs the job in namespaces of its own. So a guide can use the default ports as printed, a connector cannot reach
// the hosts that its file names, and no process outlives the case.
func (j *job) run(ctx context.Context) (results, error) {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()

	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	input, err := json.Marshal(j)
	if err != nil {
		return nil, err
	}

	home := filepath.Join(j.Dir, "home")
	if err := errors.Join(os.MkdirAll(home, 0o700), os.Symlink(j.Klamm, filepath.Join(j.Dir, "klamm"))); err != nil {
		return nil, err
	}

	// The shell stays as process 1, because something has to reap the nodes that klamm local detaches.
	cmd := exec.CommandContext(ctx, "unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc",
		"sh", "-c", `ip link set lo up && "$0" -inside; exit`, self)
	cmd.Dir = home
	cmd.Env = []string{"PATH=" + j.Dir + ":" + os.Getenv("PATH") + ":/usr/sbin:/sbin", "HOME=" + home, "LC_ALL=C", "TZ=UTC"}
	cmd.Stdin = bytes.NewReader(input)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %.1000s", err, &stderr)
	}

	got := results{}
	err = json.Unmarshal(out, &got)
	return got, err
}

// runInside is the other side of run. It reads a job from standard input, and prints its results.
func runInside(ctx context.Context) error {
	t := &trial{got: results{}}
	if err := json.NewDecoder(os.Stdin).Decode(&t.job); err != nil {
		return err
	}
	text, err := os.ReadFile(t.Path)
	if err != nil {
		return err
	}

	kinds := map[string]func(context.Context, string) error{
		"script":       t.runScript,
		"guide":        t.runGuide,
		"connector":    t.runConnectors,
		"pipeline":     t.runPipeline,
		"sql":          t.runSQLScript,
		"sql-standard": t.runSQLExamples,
		"sql-test":     t.runSQLTests,
	}
	if err := kinds[t.Kind](ctx, string(text)); err != nil {
		return err
	}

	t.noteFinalState(ctx)
	return json.NewEncoder(os.Stdout).Encode(t.got)
}
