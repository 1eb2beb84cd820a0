//go:build unix

package rig

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// maxShown is how many bytes of a command line or of its output go into the log or an error.
const maxShown = 16 << 10

// Do runs commands one after another, until one fails.
func (s *Site) Do(ctx context.Context, commands ...Command) error {
	for _, c := range commands {
		if _, err := s.Output(ctx, c); err != nil {
			return err
		}
	}

	return nil
}

// Output runs a command as the site's administrator, and returns its standard output, also after an error.
func (s *Site) Output(ctx context.Context, c Command) (string, error) {
	if err := c.checkPrinted(); err != nil {
		return "", err
	}

	ctx, cancel := context.WithTimeout(ctx, s.CommandTimeout)
	defer cancel()

	var stdout, stderr bytes.Buffer
	process := exec.CommandContext(ctx, s.Klamm, slices.Concat(strings.Fields(c.name), c.Args)...)
	process.Dir = s.Dir
	process.Env = append(s.environment("operator"), c.Env...)
	if c.name != "init" { // which creates the profile
		process.Env = append(process.Env, "KLAMM_PROFILE="+SecureDir)
	}
	process.Stdin = strings.NewReader(c.Input)
	process.Stdout = &stdout
	process.Stderr = &stderr

	began := time.Now()
	err := process.Run()
	took := time.Since(began).Round(time.Millisecond)
	messages := shorten(stderr.String())
	s.Note("%s $ %s\n%s%s[%v after %s]\n", began.Format(time.TimeOnly), c, shorten(stdout.String()), messages, err, took)
	if err != nil {
		return stdout.String(), fmt.Errorf("%s: %w: %s", c, err, strings.TrimSpace(messages))
	}

	return stdout.String(), nil
}

// Line returns the output of a command that prints one line.
func (s *Site) Line(ctx context.Context, c Command) (string, error) {
	out, err := s.Output(ctx, c)
	return strings.TrimSpace(out), err
}

// Parse runs a command with -o json, and parses its output.
func (s *Site) Parse(ctx context.Context, c Command, result any) error {
	c.Args = append(slices.Clone(c.Args), "-o", "json")
	out, err := s.Output(ctx, c)
	if err != nil {
		return err
	}

	return json.Unmarshal([]byte(out), result)
}

// environment gives a process a home of its own, so that it finds no profile or node of anybody else.
func (s *Site) environment(user string) []string {
	home := s.Path("home", user)
	_ = os.MkdirAll(home, 0o700) // the process reports a home that it cannot use
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "XDG_RUNTIME_DIR=" + home}
}

// Note adds to the operator's log, which is only for people.
func (s *Site) Note(format string, args ...any) {
	if log, err := os.OpenFile(s.Path("operator.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err == nil {
		_, _ = fmt.Fprintf(log, format, args...)
		_ = log.Close()
	}
}

// shorten leaves out the middle of a long text.
func shorten(text string) string {
	if len(text) <= maxShown {
		return text
	}

	return text[:maxShown/2] + " [...] " + text[len(text)-maxShown/2:]
}
