//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/cli/transcript"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/testclient"
)

const (
	tieredPage = "tiered-storage.md"
	// timeoutAttempts is how often a command with --timeout may run, because a busy machine needs longer than a page allows.
	timeoutAttempts = 10
)

// runGuide runs the blocks of a page that are marked with "tour". TestPagesAreTrue in internal/cli describes them.
func (t *trial) runGuide(ctx context.Context, text string) error {
	if err := t.startGuide(ctx); err != nil {
		return err
	}

	blocks := transcript.Blocks(neutral(text))
	for i, b := range blocks {
		words := strings.Fields(b.Info)
		if len(words) < 2 || words[1] != "tour" {
			continue
		}

		var err error
		switch words[0] {
		case "text":
		case "sh":
			want := "..."
			if i+1 < len(blocks) && blocks[i+1].Info == "text tour" {
				want = blocks[i+1].Text
			}
			t.runShellBlock(ctx, b, want)
		case "console":
			err = t.runConsoleBlock(ctx, b)
		default:
			err = os.WriteFile(words[2], []byte(b.Text), 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startGuide starts klamm dev as the page tells its readers to.
func (t *trial) startGuide(ctx context.Context) error {
	var args []string
	switch filepath.Base(t.Path) {
	case "secure.md":
		_, err := t.startDev(ctx, defaultBroker, "--secure")
		return err
	case "acls.md":
		args = []string{
			"--override", "authorizer.class.name=" + acl.StandardAuthorizer,
			"--override", "super.users=User:ANONYMOUS",
		}
	case tieredPage, "backup.md":
		args = []string{"--tier", "klamm-tier", "--override", "admin.listener=", "--override", "klamm.services="}
		if _, err := t.startDev(ctx, "localhost:19092", slices.Concat(args, []string{"--data-dir", "drill"})...); err != nil {
			return err
		}
	}
	return t.startNode(ctx, defaultBroker, args...)
}

func (t *trial) runShellBlock(ctx context.Context, b transcript.Block, want string) {
	place := fmt.Sprint("line ", b.Line+1)
	t.noteBeforeDeletion(ctx, place, b.Text)

	out, err := shell(ctx, b.Text)
	if err != nil || !transcript.Match(want, neutral(out)) {
		t.got[place] = departure(b.Text, out, err)
	}
}

func (t *trial) runConsoleBlock(ctx context.Context, b transcript.Block) error {
	line := b.Line + 1
	for _, c := range transcript.Commands(b.Text) {
		place := fmt.Sprint("line ", line)
		line += strings.Count(c.String(), "\n")
		t.noteBeforeDeletion(ctx, place, c.Line)

		attempts := 1
		switch {
		case strings.Contains(c.Line, " --timeout "):
			attempts = timeoutAttempts
		case strings.HasPrefix(c.Line, "klamm local up"):
			t.node.Stop() // the cluster needs its ports
			t.cl = nil
			c.Line += " --timeout 2m"
		case c.Line == "klamm cluster health --wait":
			c.Line += " --timeout 2m"
		case filepath.Base(t.Path) == tieredPage:
			if !until(ctx, func() bool { return testclient.IsUploaded(ctx, t.cl) }) {
				return fmt.Errorf("%s: the broker has not uploaded its records", place)
			}
		}

		for range attempts {
			out, err := t.runCommand(ctx, c)
			mayFail := strings.HasSuffix(b.Info, " fails") || strings.Contains(out, "error K")
			if transcript.Match(strings.Replace(c.Want, "^C\n", "", 1), out) && (err == nil || mayFail) {
				delete(t.got, place)
				break
			}
			t.got[place] = departure(c.Line, out, err)
		}

		if strings.HasPrefix(c.Line, "klamm local down") {
			if err := t.startGuide(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// runCommand returns what a command prints on both streams. It interrupts the command where the page shows ^C.
func (t *trial) runCommand(ctx context.Context, c transcript.Command) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()

	file, err := os.CreateTemp(t.Dir, "output")
	if err != nil {
		return "", err
	}
	defer file.Close()
	output := func() string {
		text, _ := os.ReadFile(file.Name())
		return neutral(string(text))
	}

	before, _, interrupted := strings.Cut("\n"+c.Want, "\n^C\n")
	if interrupted {
		c.Line = "exec " + c.Line
	}
	cmd := exec.CommandContext(ctx, "sh", "-uc", c.Line)
	cmd.Stdout = file
	cmd.Stderr = file
	if err := cmd.Start(); err != nil {
		return "", err
	}

	if interrupted {
		until(ctx, func() bool { return transcript.Begins(before, output()) })
		_ = cmd.Process.Signal(os.Interrupt)
		_ = cmd.Wait()
		return output(), nil
	}

	err = cmd.Wait()
	return output(), err
}

// departure returns the result of a command that does not do what its page says.
func departure(command, out string, err error) string {
	if err != nil {
		out += err.Error()
	}
	return "$ " + command + "\n" + transcript.Normal(neutral(out))
}

var version = regexp.MustCompile(`klamm \d+\.\d+\.\d+\S*`)

// neutral removes the case's directory and the binary's version from a text.
func neutral(text string) string {
	text = version.ReplaceAllString(text, "klamm VERSION")
	home := os.Getenv("HOME")
	return strings.NewReplacer(home+"/", "", home, ".").Replace(text)
}
