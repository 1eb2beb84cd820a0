package cli

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// virtual runs commands against a cluster in virtual time.
type virtual struct {
	*testcluster.Cluster
	t *testing.T
}

// startVirtual returns three nodes, and a topic t whose partition P has only one replica, with the record "in P".
func startVirtual(t *testing.T) virtual {
	v := virtual{testcluster.StartWithOneVoter(t, 3), t}
	v.CreateTopic(t, "t", 3, 1)
	for p := range 3 {
		v.expect(fmt.Sprintf("produce t -p %d", p), fmt.Sprintf("in %d\n", p), app.ExitOK)
	}

	time.Sleep(time.Second) // every node learns of the topic
	return v
}

// run returns the exit code of a command line, and all that it has printed.
func (v virtual) run(line, in string) (exit int, printed string) {
	var out bytes.Buffer
	a := &app.App{In: strings.NewReader(in), Out: &out, Err: &out, Env: func(string) string { return "" }, Dial: v.Dial}
	root := Root(a)
	root.SetArgs(append(strings.Fields(line), "-b", "node1:9092,node2:9092,node3:9092"))
	if err := root.ExecuteContext(v.t.Context()); err != nil {
		app.PrintFailure(failure.From(err), &out)
		exit = app.ExitCode(err)
	}

	return exit, out.String()
}

// expect checks the exit code of a command line, and that its output matches some regular expressions.
func (v virtual) expect(line, in string, exit int, patterns ...string) {
	v.t.Helper()
	got, printed := v.run(line, in)
	if got != exit {
		v.t.Errorf("klamm %s exits with %d, not %d:\n%s", line, got, exit, printed)
	}

	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(printed) {
			v.t.Errorf("klamm %s does not print %s:\n%s", line, pattern, printed)
		}
	}
}

func TestCommandsNameTheDeadNodesThatNoControllerCanFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t)
		var kept int32
		var lost []any
		for p := range int32(3) {
			if v.Leader(t, "t", p) == 3 {
				kept = p
			} else {
				lost = append(lost, p)
			}
		}
		v.Stop(1)
		v.Kill(2)

		problem := fmt.Sprintf("partitions %d and %d have no leader", lost...)
		v.expect("node list", "", app.ExitOK, "no active controller", `^2 +node2 +9092( +-){3} +0 +- +does not answer$`)
		v.expect("group list", "", app.ExitOK, `broker \d does not list its groups`, "no groups could be listed")
		v.expect("topic list", "", app.ExitOK, problem)
		v.expect("topic list -o wide", "", app.ExitOK, problem)
		v.expect("cluster health", "", app.ExitUnhealthy, "2 of 3 brokers are unavailable", "2 of 3 partitions have no leader")

		found, lacking := fmt.Sprintf("in %d$", kept), fmt.Sprintf("partitions t/%d and t/%d have no leader", lost...)
		v.expect("topic grep t in", "", app.ExitPartly, found, lacking)
		v.expect("consume t -o -1:end", "", app.ExitPartly, found, lacking)
	})
}

func TestAnExportTakesWhatHasALeaderAndResumesWithTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t)
		dead := v.Leader(t, "t", 1)
		v.Stop(dead)
		awaitProblem := func(want bool) {
			v.Until(t, "the leader has changed", func(context.Context) bool {
				_, printed := v.run("topic list", "")
				return strings.Contains(printed, "no leader") == want
			})
		}
		awaitProblem(true)

		file := filepath.Join(t.TempDir(), "t.klamm")
		export := "topic export t --binary --file " + file
		v.expect("topic export t", "", app.ExitPartly, `"in 0"`, `"in 2"`, "is incomplete", "partition t/1 has no leader")
		v.expect(export, "", app.ExitPartly, `t\.klamm\.part: 2 records`, "--resume --binary")
		if _, err := os.Stat(file); err == nil {
			t.Error("an incomplete export has its final name")
		}

		v.Start(dead)
		awaitProblem(false)
		v.expect(export+" --resume", "", app.ExitOK, `t\.klamm: 1 record `)
		v.CreateTopic(t, "copy", 3, 1)
		v.expect("topic import copy --file "+file, "", app.ExitOK, "3 records")
	})
}

func TestATimeIsNotTakenForAnOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t)
		now := time.Now()
		remedy := "@" + now.UTC().Format("2006-01-02")

		for _, line := range []string{
			"topic trim t -y --before %d", "topic trim t -y --partition 1:%d", "group seek g --topic t --apply --to %d",
			"consume t -o %d", "consume t -o start:%d", "consume t -g g -o %d", "tail t -o %d", "topic grep t in -o %d",
		} {
			v.expect(fmt.Sprintf(line, now.UnixMilli()), "", app.ExitUsage, "looks like a time", remedy)
		}
		v.expect(fmt.Sprintf("topic trim t -y --before @%d", now.Unix()), "", app.ExitUsage, "looks like seconds", remedy)
		v.expect(fmt.Sprintf("group seek g --topic t --to @%d", now.Unix()), "", app.ExitUsage, "looks like seconds", remedy)

		v.expect("topic trim t --dry-run --before 2147483647", "", app.ExitOK, "delete about 3 of 3 records")
		v.expect("topic count t --exact", "", app.ExitOK, "^t +3 ")
	})
}
