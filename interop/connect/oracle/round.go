//go:build unix

package main

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// scenario is what one kind of round adds to the common workload.
type scenario struct {
	name string
	// servers limits it to some kinds of servers.
	servers []string
	// ownServer gives it a source that it may kill.
	ownServer bool
	// isPlain keeps the connectors to their required settings with each seed, and chooses Debezium's JDBC sink.
	isPlain bool
	// prepare creates tables and chooses settings before the connectors start. It may be nil.
	prepare func(*round)
	// begin follows the first start of the connectors. It may be nil.
	begin func(*round)
	// event is what an administrator does in the middle of the round. It may be nil.
	event func(*round)
	// afterStop has more writes that must succeed if a task has stopped. It may be nil.
	afterStop func(*round)
}

// round is one scenario with one seed, in databases of its own. Its steps do nothing after the first error.
type round struct {
	*rig
	scenario
	ctx  context.Context
	kind string
	seed uint64
	rng  *rand.Rand
	// id names the databases, the connectors, the topics and the indices.
	id, dir string
	journal *os.File
	steps   []string
	err     error

	primary, standby *server
	source, target   *session
	pipeline         *pipeline
	tables           []*table
	// undecided are the prepared transactions that a scenario has yet to decide.
	undecided []*preparedTransaction
	// causes match the errors with which a task may stop, after what has happened so far.
	causes []string
}

// stoppedWithCause ends a round in which a task has stopped for a good reason.
type stoppedWithCause struct{ trace string }

func (s stoppedWithCause) Error() string { return s.trace }

func newRound(r *rig, kind string, s scenario, seed uint64) *round {
	// The broker may have seen earlier runs.
	id := "r" + strings.ToLower(cryptorand.Text()[:8])
	return &round{
		rig:      r,
		scenario: s,
		kind:     kind,
		seed:     seed,
		rng:      rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(s.name))))),
		id:       id,
		dir:      filepath.Join(r.dir, fmt.Sprintf("%s-%s-%d", kind, s.name, seed)),
	}
}

func (r *round) name() string { return r.kind + "/" + r.scenario.name }

// isTuned reports whether the connectors get more than their required settings, as they do with even seeds.
func (r *round) isTuned() bool { return r.seed%2 == 0 && !r.isPlain }

func (r *round) indexOf(t *table) string { return r.id + "-" + t.name }

// run returns nil if the targets equal the source, and stoppedWithCause for the other result that keeps the invariant.
func (r *round) run(ctx context.Context, shared *server, workerPort int) (err error) {
	r.ctx = ctx
	if err := os.Mkdir(r.dir, 0o755); err != nil {
		return err
	}
	if r.journal, err = os.Create(filepath.Join(r.dir, "statements.sql")); err != nil {
		return err
	}
	defer r.journal.Close()

	r.primary = shared
	if r.ownServer {
		r.ownPorts.Lock()
		defer r.ownPorts.Unlock()

		r.primary = r.newServer(r.kind, r.id+"-primary", portPrimary)
		r.standby = r.newServer(r.kind, r.id+"-standby", portReplica)
		defer r.primary.Kill()
		defer r.standby.Kill()
		r.try(func() error { return r.primary.start(ctx) })
	}

	r.try(func() error { return r.primary.exec(ctx, "CREATE DATABASE "+r.id) })
	r.try(func() error { return shared.exec(ctx, "CREATE DATABASE "+r.id+"_copy") })
	r.try(func() (err error) { r.target, err = shared.connect(ctx, r.id+"_copy"); return err })
	defer r.target.close()
	r.reconnect()
	defer func() { r.source.close() }()
	if r.err != nil {
		return r.err
	}

	r.pipeline = newPipeline(r, shared, workerPort)
	defer r.release()
	r.play()
	return r.err
}

func (r *round) play() {
	r.create(newTable("items", r.plainColumns()...))
	if r.prepare != nil {
		r.prepare(r)
	}
	r.fill()

	// These writes race with the snapshot.
	r.try(r.pipeline.start)
	if r.begin != nil {
		r.begin(r)
	}
	r.work(r.rig.steps / 2)

	if r.event != nil {
		r.settle()
		r.note("EVENT")
		r.event(r)
	}
	r.work(r.rig.steps / 2)
	r.fill()
	r.settle()
	r.try(r.checkRetention)

	// A connector that has stopped must not keep the application from writing either.
	if stop, stopped := errors.AsType[stoppedWithCause](r.err); stopped {
		r.err = nil
		for _, t := range r.tables {
			if !t.frozen {
				r.updateAll(t)
			}
		}
		if r.afterStop != nil {
			r.afterStop(r)
		}
		r.try(func() error { return stop })
	}
}

// reconnect opens the application's connection, which ends with its server.
func (r *round) reconnect() {
	r.try(func() (err error) {
		r.source.close()
		r.source, err = r.primary.connect(r.ctx, r.id)
		return err
	})
}

// release deletes the round's indices and its slot, because the shared servers limit the number of both.
func (r *round) release() {
	r.pipeline.worker.Kill()
	for _, t := range r.undecided {
		t.session.close()
	}

	for _, t := range r.tables {
		if err := r.deleteIndex(r.ctx, r.indexOf(t)); err != nil {
			fmt.Fprintf(os.Stderr, "%s leaves an index behind: %v\n", r.name(), err)
		}
	}

	if isPostgres(r.kind) && !r.ownServer {
		_, _ = r.source.ExecContext(r.ctx, `SELECT pg_terminate_backend(active_pid, 10000) FROM pg_replication_slots
			WHERE database = current_database() AND active`)
		_, _ = r.source.ExecContext(r.ctx, `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
			WHERE database = current_database()`)
	}
}

func (r *round) try(step func() error) {
	if r.err == nil {
		r.err = step()
	}
}

func (r *round) note(step string) {
	if r.err == nil {
		r.steps = append(r.steps, step)
		fmt.Fprintf(r.journal, "-- %s %s\n", time.Now().Format("15:04:05.000"), step)
	}
}

// exec runs a statement of the application or its administrator. None may fail.
func (r *round) exec(format string, args ...any) { r.execOn(r.source, "source", format, args...) }

// execBoth runs a migration on the source and on the target.
func (r *round) execBoth(format string, args ...any) {
	r.execOn(r.target, "target", format, args...)
	r.exec(format, args...)
}

func (r *round) execOn(db *session, side, format string, args ...any) {
	r.try(func() error {
		statement := fmt.Sprintf(format, args...)
		fmt.Fprintf(r.journal, "/* %s */ %s;\n", side, statement)
		if _, err := db.ExecContext(r.ctx, statement); err != nil {
			return fmt.Errorf("the %s refuses %.150q: %w", side, statement, err)
		}
		return nil
	})
}

// mayStop allows a task to stop from now on, with an error that matches a pattern.
func (r *round) mayStop(cause string) { r.causes = append(r.causes, cause) }

// awaitWarning waits until the status of a task has a warning that contains a text.
func (r *round) awaitWarning(text string) {
	r.note("wait for a warning")
	r.try(r.pipeline.start)
	r.awaitStatus(func(all string, _ []string) bool { return strings.Contains(all, text) }, "no task warns with "+text)
}

// awaitStatus waits until the status of the pipeline meets a condition.
func (r *round) awaitStatus(isMet func(all string, failures []string) bool, problem string) {
	deadline := time.Now().Add(r.timeout)
	for r.err == nil {
		status, failures := r.pipeline.status(r.ctx)
		if isMet(status, failures) {
			return
		}

		if time.Now().After(deadline) || r.ctx.Err() != nil {
			r.err = fmt.Errorf("%s: %s", problem, status)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// acceptLoss waits until a task has stopped with a cause, calls repair, and runs the command in the task's error.
func (r *round) acceptLoss(cause string, repair func() error) {
	r.note("wait for a stop, and accept it")
	r.try(r.pipeline.start)

	pattern := regexp.MustCompile("(?s)" + cause + `.*klamm job accept (\w+)`)
	var match []string
	r.awaitStatus(func(_ string, failures []string) bool {
		match = pattern.FindStringSubmatch(strings.Join(failures, "\n"))
		return match != nil
	}, "no task stops with "+cause)

	r.try(repair)
	r.try(func() error { return r.runCommand("job", "accept", match[1], "-y", "-b", r.bootstrap) })
	r.awaitStatus(func(_ string, failures []string) bool {
		return !strings.Contains(strings.Join(failures, "\n"), match[1])
	}, "the task stays stopped")
}

func (r *round) runCommand(args ...string) error {
	if out, err := exec.CommandContext(r.ctx, r.klamm, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("klamm %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// settle waits until the invariant holds. A task that has stopped must do so again after a restart.
func (r *round) settle() {
	r.note("compare")
	r.try(func() error {
		err := r.await()
		if _, stopped := errors.AsType[stoppedWithCause](err); !stopped {
			return err
		}

		r.note("restart after the stop")
		r.pipeline.worker.Kill()
		if err := r.pipeline.start(); err != nil {
			return err
		}
		return r.await()
	})
}

func (r *round) await() error {
	if err := r.pipeline.start(); err != nil {
		return err
	}

	deadline := time.Now().Add(r.timeout)
	for pause := 20 * time.Millisecond; ; pause = min(2*pause, 400*time.Millisecond) {
		difference := r.compare()
		if difference == nil {
			return nil
		}

		status, failures := r.pipeline.status(r.ctx)
		for _, trace := range failures {
			if len(r.causes) > 0 && regexp.MustCompile("(?i)"+strings.Join(r.causes, "|")).MatchString(trace) {
				return stoppedWithCause{trace}
			}
		}
		if len(failures) > 0 {
			return fmt.Errorf("a task has stopped for another reason than %q: %s; %w", r.causes, status, difference)
		}
		if time.Now().After(deadline) || r.ctx.Err() != nil {
			return fmt.Errorf("%w; the tasks: %s", difference, status)
		}
		time.Sleep(pause)
	}
}
