//go:build unix

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// runSuite runs a suite with ports of its own, if it has what it needs.
func (r *runner) runSuite(ctx context.Context, s suite) result {
	res := result{name: s.name}

	unavailable, err := r.provide(ctx, s)
	switch {
	case ctx.Err() != nil:
		res.fail("the run was interrupted")
		return res
	case err != nil && r.forbids(err):
		res.fail("it must run in CI: %v", err)
		return res
	case err != nil:
		res.skip(err)
		return res
	}

	began := time.Now()
	if err := r.runWithBroker(ctx, s, &res); err != nil {
		res.fail("%v", err)
	}
	res.elapsed = time.Since(began)

	if r.ci {
		res.forbidSkips(slices.Concat(s.maySkip, unavailable))
	}

	return res
}

// provide returns why a suite cannot run, or else the checks that lack something.
func (r *runner) provide(ctx context.Context, s suite) (unavailable []string, _ error) {
	for _, n := range slices.Concat([]*need{python}, r.needsOf(s)) {
		if err := n.provide(ctx); err != nil {
			return nil, err
		}
	}

	for _, w := range s.wants {
		err := w.need.provide(ctx)
		if err == nil {
			continue
		}
		if r.forbids(err) {
			return nil, err
		}

		unavailable = append(unavailable, w.checks...)
	}

	return unavailable, nil
}

// forbids reports whether a missing need is a failure.
func (r *runner) forbids(missing error) bool { return r.ci && !errors.Is(missing, errManual) }

func (r *runner) runWithBroker(ctx context.Context, s suite, res *result) error {
	ports, err := reservePorts(r.firstPort)
	if err != nil {
		return err
	}
	defer ports.release()

	env, err := r.environment(ctx, s, ports.suite())
	if err != nil {
		return err
	}

	wantsBroker := s.broker == givenBroker || s.broker == givenOnKafka && r.broker == launcher.Kafka
	if !wantsBroker || r.bootstrap != "" {
		return r.execute(ctx, s, env, res)
	}

	// A new broker for each suite lets them run side by side, and makes a suite's result independent of the others.
	data := filepath.Join(r.scratch, s.name)
	defer os.RemoveAll(data)

	c := launcher.Cluster{
		Broker:      r.broker,
		Binary:      r.klamm,
		JavaOptions: []string{"-Xmx" + cmp.Or(os.Getenv("HEAP"), "1g")},
		Dir:         filepath.Join(r.logs, s.name+".broker"),
		Nodes:       launcher.Loopback(data, ports.broker(), 1),
	}
	c.Properties, err = launcher.ReadProperties(filepath.Join(r.root, "kafka.properties"))
	if err != nil {
		return err
	}
	if err := c.Start(ctx); err != nil {
		return errors.Join(err, launcher.Stop(c.Dir, syscall.SIGKILL))
	}

	err = r.execute(ctx, s, append(env, "BOOTSTRAP="+c.Bootstrap()), res)
	if node := c.Nodes[0]; !c.Running(node) {
		res.fail("the broker ended while the suite ran; its log ends with:\n%s", launcher.Tail(c.Log(node), 20))
	}

	return errors.Join(err, launcher.Stop(c.Dir, syscall.SIGTERM))
}

// environment returns the variables of a suite. Of two with the same name, the later one counts.
func (r *runner) environment(ctx context.Context, s suite, port int) ([]string, error) {
	work := filepath.Join(r.cache, s.name)
	if err := os.MkdirAll(work, 0o755); err != nil {
		return nil, err
	}

	skip, err := r.skipPattern(ctx, s)
	if err != nil {
		return nil, err
	}

	form := s.short
	if r.long {
		form = s.long
	}

	own := []string{"KLAMM=" + r.klamm, "WORK=" + work, "SEED=" + r.seed, fmt.Sprint("PORT=", port)}
	own = append(own, "AWS_EC2_METADATA_DISABLED=true") // no suite may get the identity of the machine that runs it
	return slices.Concat(form, []string{"SKIP=" + skip}, os.Environ(), own), nil
}

// skipPattern returns the suite's variable, such as SKIP_FRANZ_GO, from the script with the tests to leave out.
func (r *runner) skipPattern(ctx context.Context, s suite) (string, error) {
	if r.skips == "none" {
		return "", nil
	}

	variable := "SKIP_" + strings.ToUpper(strings.ReplaceAll(s.name, "-", "_"))
	out, err := exec.CommandContext(ctx, "bash", "-c", `. "$0" && printf %s "${!1}"`, r.skips, variable).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("read SKIPS: %w: %s", err, out)
	}

	return string(out), nil
}

func (r *runner) limit(s suite) time.Duration {
	limit := cmp.Or(s.limit, defaultLimit)
	resized := slices.ContainsFunc(s.short, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return os.Getenv(name) != ""
	})
	if r.long || resized {
		return limit * longFactor
	}

	return limit
}

// execute runs the suite's script, and puts its output and totals into res.
func (r *runner) execute(ctx context.Context, s suite, env []string, res *result) error {
	stdout, err := os.Create(filepath.Join(r.logs, s.name))
	if err != nil {
		return err
	}
	defer stdout.Close()

	stderr, err := os.Create(stdout.Name() + ".stderr")
	if err != nil {
		return err
	}
	defer stderr.Close()

	limit := r.limit(s)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("it did not end within %v", limit))
	defer cancel()

	cmd := exec.CommandContext(ctx, filepath.Join(r.root, s.folder, "suite"))
	cmd.Env = env
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	runErr := runInSession(cmd)
	if cmd.ProcessState != nil {
		res.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}

	output, err := os.ReadFile(stdout.Name())
	if err != nil {
		return err
	}

	hasTotals := res.read(string(output))
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case !hasTotals:
		err = fmt.Errorf("it ended without totals (%v)", cmp.Or(runErr, errors.New("exit status 0")))
	case res.failed > 0:
		return nil // its output says why
	case res.passed == 0 && res.skipped > 0:
		return nil // all its parts were skipped, which its exit status calls a failure
	case res.passed == 0:
		err = errors.New("it has checked nothing")
	case runErr != nil:
		err = fmt.Errorf("it ended early: %w", runErr)
	default:
		return nil
	}

	return fmt.Errorf("%w; its errors end with:\n%s", err, launcher.Tail(stderr.Name(), 10))
}
