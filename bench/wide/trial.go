package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
)

// errNotInstalled makes a row skipped instead of failed.
var errNotInstalled = errors.New("not installed")

// cost is what the timed part of a trial took. CPU time covers its commands and Klamm's servers.
type cost struct{ wall, cpu time.Duration }

// trial is one run of one side of a row. Like a test, it ends at its first failure, so its methods return no errors.
type trial struct {
	*servers
	*input
	// node gets the trial's commands and topics.
	*node

	ctx context.Context
	// name is unique, and fits a topic, a table, a group or a connector.
	name string
	// topic is the one that gets the trial's result. It is the name, unless a connector chooses its own.
	topic string
	// agreed is the first result of the row's trials, for the rows that compare the two sides.
	agreed *digest

	cost cost
	// commandCPU adds up the commands that have ended.
	commandCPU time.Duration
	hasTopic   bool
	cleanups   []func()
	err        error
}

// runTrial runs a side, and removes what it has created.
func runTrial(ctx context.Context, s *servers, in *input, agreed *digest, run func(*trial)) (cost, error) {
	ctx, cancel := context.WithTimeout(ctx, *timeout)
	defer cancel()

	s.trials++
	name := fmt.Sprint("trial_", s.trials)
	t := &trial{servers: s, input: in, node: s.nodes[0], ctx: ctx, name: name, topic: name, agreed: agreed}

	var wg sync.WaitGroup
	wg.Go(func() { run(t) })
	wg.Wait()

	// A connector that has hung must still be deleted, or it would slow the next rows down.
	t.ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()

	for _, cleanup := range slices.Backward(t.cleanups) {
		wg.Go(cleanup)
		wg.Wait()
	}

	return t.cost, t.err
}

// must ends the trial if there is an error.
func (t *trial) must(err error) {
	if err == nil {
		return
	}

	if t.err == nil {
		t.err = err
	}
	runtime.Goexit()
}

func (t *trial) cleanUp(f func()) { t.cleanups = append(t.cleanups, f) }

// background runs f until the trial ends.
func (t *trial) background(f func(ctx context.Context)) {
	ctx, cancel := context.WithCancel(t.ctx)

	var wg sync.WaitGroup
	wg.Go(func() { f(ctx) })

	t.cleanUp(func() {
		cancel()
		wg.Wait()
	})
}

// measure times f.
func (t *trial) measure(f func()) {
	cpu, start := t.cpuTime(), time.Now()
	f()
	t.cost = cost{wall: time.Since(start), cpu: t.cpuTime() - cpu}
}

// measureUntil times what begin sets off, up to the start of the first poll that finds it done.
func (t *trial) measureUntil(begin func(), isDone func() bool) {
	var lastPoll time.Duration
	t.measure(func() {
		begin()
		lastPoll = t.await(isDone)
	})
	t.cost.wall -= lastPoll
}

// await polls until a condition holds, and returns how long the last poll took. The pauses grow with the wait, to a
// fiftieth of it, so that polling costs little.
func (t *trial) await(holds func() bool) time.Duration {
	for start := time.Now(); ; {
		poll := time.Now()
		if holds() {
			return time.Since(poll)
		}

		t.must(t.ctx.Err())
		time.Sleep(max(time.Millisecond, time.Since(poll), time.Since(start)/50))
	}
}

func (t *trial) cpuTime() time.Duration {
	total := t.commandCPU
	for _, n := range t.nodes {
		ran, _, err := usage.Scheduling(n.process.Pid())
		t.must(err)
		total += ran
	}
	return total
}

// expand replaces the variables in a text:
//
//	$name     a name that nothing has yet
//	$new      the trial's own topic, which is empty
//	$out      the file that gets the output of commands
//	$dir      a directory for the trial's other files
//	$records  the size of the input
//	$broker   the broker's address
//
// Any other variable is a fixture.
func (t *trial) expand(text string) string {
	return os.Expand(text, func(variable string) string {
		switch variable {
		case "name":
			return t.name
		case "new":
			return t.newTopic()
		case "out":
			return t.output()
		case "dir":
			return t.scratchDir()
		case "records":
			return strconv.Itoa(t.records)
		case "broker":
			return t.broker
		default:
			return t.fixture(variable)
		}
	})
}

func (t *trial) output() string { return filepath.Join(t.dir, "output") }

func (t *trial) scratchDir() string {
	dir := filepath.Join(t.dir, t.name)
	t.must(os.MkdirAll(dir, 0o700))
	t.cleanUp(func() { t.must(os.RemoveAll(dir)) })
	return dir
}

// prepare expands the words of a line and further arguments, which may have spaces. It returns a function that runs them
// as a command, with its output in the file $out. A last argument of the form <FILE is its input.
func (t *trial) prepare(line string, more ...string) (run func()) {
	args := append(strings.Fields(line), more...)
	for i, arg := range args {
		args[i] = t.expand(arg)
	}

	stdin := os.DevNull
	if path, ok := strings.CutPrefix(args[len(args)-1], "<"); ok {
		stdin, args = path, args[:len(args)-1]
	}

	if args[0] == "klamm" {
		args[0] = *klamm
	}
	t.require(args[0])

	// Truncating a large file takes time, which is not the command's.
	_ = os.Remove(t.output())

	return func() {
		input, err := os.Open(stdin)
		t.must(err)
		defer input.Close()

		output, err := os.Create(t.output())
		t.must(err)
		defer output.Close()

		var messages bytes.Buffer
		cmd := exec.CommandContext(t.ctx, args[0], args[1:]...)
		cmd.Env = append(os.Environ(), t.environment()...)
		cmd.Stdin = input
		cmd.Stdout = output
		cmd.Stderr = &messages

		if err := cmd.Run(); err != nil {
			t.must(fmt.Errorf("%.200s: %w: %.500s", strings.Join(args, " "), errors.Join(t.ctx.Err(), err), messages.Bytes()))
		}
		t.commandCPU += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
}

// run runs a command as prepare describes.
func (t *trial) run(line string, more ...string) { t.prepare(line, more...)() }

// require skips the row unless a program is installed.
func (t *trial) require(program string) {
	if _, err := exec.LookPath(program); err != nil {
		t.must(fmt.Errorf("%s is %w", program, errNotInstalled))
	}
}

func (t *trial) readFile(path string) []byte {
	data, err := os.ReadFile(path)
	t.must(err)
	return data
}

func (t *trial) digest(f format, data []byte) digest {
	d, err := f(data)
	t.must(err)
	return d
}

// expect fails the trial unless data has the expected records. Without an expectation, they must match the row's
// first trial, which is the peer's.
func (t *trial) expect(data []byte, f format, want expectation) {
	got := t.digest(f, data)
	if got.count == 0 {
		t.must(errors.New("wrong result: no records"))
	}

	if want != nil {
		t.compare(got, want(t))
		return
	}

	if t.agreed.count == 0 {
		*t.agreed = got
	}
	t.compare(got, *t.agreed)
}

func (t *trial) compare(got, want digest) {
	if got != want {
		t.must(fmt.Errorf("wrong result: %v, want %v", got, want))
	}
}

// command returns a side that times a command, and then checks its result.
func command(line string, check func(*trial), more ...string) func(*trial) {
	return func(t *trial) {
		t.measure(t.prepare(line, more...))
		check(t)
	}
}

// prints returns a check of the file $out.
func prints(f format, want expectation) func(*trial) {
	return func(t *trial) { t.expect(t.readFile(t.output()), f, want) }
}
