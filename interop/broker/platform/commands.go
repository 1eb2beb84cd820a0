//go:build unix

package main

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

	"github.com/klamm/klamm/interop/broker/platform/business"
)

// commandTimeout guards against a command that hangs.
const commandTimeout = 4 * time.Minute

// do runs commands one after another, until one fails.
func (s *site) do(ctx context.Context, commands ...command) error {
	for _, c := range commands {
		if _, err := s.output(ctx, c); err != nil {
			return err
		}
	}

	return nil
}

// output runs a command as the site's administrator, and returns its standard output, also after an error.
func (s *site) output(ctx context.Context, c command) (string, error) {
	if err := c.checkPrinted(); err != nil {
		return "", err
	}

	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()

	var stdout, stderr bytes.Buffer
	process := exec.CommandContext(ctx, s.klamm, slices.Concat(strings.Fields(c.name), c.args)...)
	process.Dir = s.dir
	process.Env = append(s.environment("operator"), c.env...)
	if c.name != "init" { // which creates the profile
		process.Env = append(process.Env, "KLAMM_PROFILE="+secureDir)
	}
	process.Stdin = strings.NewReader(c.input)
	process.Stdout = &stdout
	process.Stderr = &stderr

	began := time.Now()
	err := process.Run()
	took := time.Since(began).Round(time.Millisecond)
	s.note("%s $ %s\n%s%s[%v after %s]\n", began.Format(time.TimeOnly), c, &stdout, &stderr, err, took)
	if err != nil {
		return stdout.String(), fmt.Errorf("%s: %w: %s", c, err, strings.TrimSpace(stderr.String()))
	}

	return stdout.String(), nil
}

// line returns the output of a command that prints one line.
func (s *site) line(ctx context.Context, c command) (string, error) {
	out, err := s.output(ctx, c)
	return strings.TrimSpace(out), err
}

// parse runs a command with -o json, and parses its output.
func (s *site) parse(ctx context.Context, c command, result any) error {
	c.args = append(slices.Clone(c.args), "-o", "json")
	out, err := s.output(ctx, c)
	if err != nil {
		return err
	}

	return json.Unmarshal([]byte(out), result)
}

// withRegistry tells a command how the shop reaches the registry.
func (s *site) withRegistry(c command) command {
	c.args = append(slices.Clone(c.args),
		"--registry", strings.Join(s.urls(registry), ","),
		"-X", "schema.registry.ssl.ca.location="+s.authority(),
		"-X", "basic.auth.user.info="+business.Team+":env:PASSWORD",
	)
	c.env = []string{"PASSWORD=" + s.teamPassword}
	return c
}

// withServices tells a command where Connect and SQL are. klamm cluster health is never told.
func (s *site) withServices(c command) command {
	c.env = []string{
		"KLAMM_CONNECT=" + s.urls(connect)[0],
		"KLAMM_SQL_SERVER=" + s.urls(sql)[0],
	}
	return c
}

// environment gives a process a home of its own, so that it finds no profile or node of anybody else.
func (s *site) environment(user string) []string {
	home := s.path("home", user)
	_ = os.MkdirAll(home, 0o700) // the process reports a home that it cannot use
	return []string{"PATH=" + os.Getenv("PATH"), "HOME=" + home, "XDG_RUNTIME_DIR=" + home}
}

// note adds to the operator's log, which is only for people.
func (s *site) note(format string, args ...any) {
	if log, err := os.OpenFile(s.path("operator.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err == nil {
		_, _ = fmt.Fprintf(log, format, args...)
		_ = log.Close()
	}
}
