package java

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// linger is how long a JVM stays after it was last needed, because the next start would take seconds.
	linger = 30 * time.Second
	// silenceLimit is how long a JVM may fail to answer before it is replaced.
	silenceLimit = time.Minute
	// probeInterval is how often the JVM and the files of its plugins are checked.
	probeInterval = 3 * time.Second
	// exitTime is what a JVM or a task that stops gets beyond task.shutdown.graceful.timeout.ms.
	exitTime = 10 * time.Second

	// The pause before a JVM starts again doubles from minBackoff to maxBackoff.
	minBackoff = time.Second
	maxBackoff = 30 * time.Second
)

// supervisor starts, watches and stops the JVM of a worker.
type supervisor struct {
	w    *Worker
	wake chan struct{}

	mu       sync.Mutex // guards what follows
	state    jvmState
	changed  chan struct{} // closed and replaced when state changes
	requests int           // that use the JVM, or wait for it
	needed   time.Time     // when the JVM was last needed
}

// jvmState is what is known about the JVM of this machine.
type jvmState struct {
	api      *API   // nil unless it takes requests
	problem  error  // why the last one has failed, until the next one is up
	failures int    // counts the problems
	lost     string // the id of the last one that has ended. Its group needs a session timeout to notice
}

func (s *supervisor) run(ctx context.Context) {
	var delay time.Duration
	for ctx.Err() == nil {
		pause := tick
		if s.isNeeded() {
			started := time.Now()
			err := s.runOnce(ctx)
			if err == nil || ctx.Err() != nil {
				continue
			}

			if time.Since(started) > maxBackoff {
				delay = 0
			}
			delay = backoff.After(delay, minBackoff, maxBackoff)
			pause = delay
			s.fail(err, delay)

			if f, isFault := errors.AsType[*fault](err); isFault && s.blame(ctx, f) {
				delay = 0
			}
		}

		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-time.After(pause):
		}
	}
}

// blame tells the search for a guilty connector about a crash. It reports whether that has helped, in which case the next
// JVM runs other connectors.
func (s *supervisor) blame(ctx context.Context, f *fault) bool {
	next := s.w.noteCrash(ctx, f)
	if len(next.Guilty) > 0 && next.Probation == 0 && !s.isNeeded() {
		s.update(func(state *jvmState) { state.problem = nil }) // no JVM starts that would clear it
	}

	return next.Step > 0
}

// runOnce runs one JVM. It returns nil if that has stopped in order.
func (s *supervisor) runOnce(ctx context.Context) error {
	l, t, err := s.prepare(ctx)
	if err != nil {
		return err
	}

	p, err := l.start(ctx)
	if err != nil {
		return err
	}
	defer s.update(func(state *jvmState) { state.api, state.lost = nil, p.id })
	defer p.kill()

	// The guard does not wait for the JVM's answers, so a slow JVM cannot delay its own end.
	guarded, cancel := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	wg.Go(func() { cancel(s.guard(guarded, p, t)) })

	if err := p.awaitAPI(guarded); err != nil {
		return err
	}
	s.announce(p)

	if err := s.watch(guarded, p); err != nil && ctx.Err() == nil {
		return err
	}
	s.stop(ctx, p, t)
	return nil
}

// prepare gets the topics ready for a JVM, and describes it.
func (s *supervisor) prepare(ctx context.Context) (l launch, t *topics, err error) {
	w := s.w
	l = launch{spec: w.o.Spec, group: w.names.properties(), secrets: w.secrets, log: w.o.Logger}
	if l.installed, err = findInstallation(w.o.Spec); err != nil {
		return l, nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()

	v, err := w.refresh(ctx)
	if err != nil {
		return l, nil, err
	}

	// A JVM runs whatever its config topic has, which may be from a restore point.
	for name := range v.connectors {
		if err := w.Align(ctx, name); err != nil {
			return l, nil, err
		}
	}

	if l.authority, err = v.topics.authority(ctx); err != nil {
		return l, nil, err
	}
	l.address, err = w.chooseAddress(ctx)
	return l, v.topics, err
}

func (s *supervisor) announce(p *process) {
	s.w.o.Logger.Info("started Java's worker", "event", "connect_java_started", "pid", p.cmd.Process.Pid, "worker", p.id)

	s.update(func(state *jvmState) {
		s.needed = time.Now() // a request that has given up on a slow start may come again
		state.api, state.problem = p.api, nil
		if state.lost == p.id {
			state.lost = ""
		}
	})
}

// guard returns why the JVM has to end at once, or nil when ctx ends. Java's worker knows nothing of restores or of lost
// topics, and would go on writing offsets that are ahead of the records.
func (s *supervisor) guard(ctx context.Context, p *process, t *topics) error {
	limit := max(s.w.o.Spec.Config.Millis("session.timeout.ms"), requestTimeout)
	for client.Sleep(ctx, tick/4) {
		if err := cmp.Or(s.w.o.Forbidden(), t.problem()); err != nil {
			return fmt.Errorf("it was stopped: %w", err)
		}

		v := s.w.current()
		if v.err != nil && time.Since(v.read) > limit {
			return fmt.Errorf("it was stopped until its topics can be read again: %w", v.err)
		}

		// A JVM that has lost a thread would go on reporting its tasks as running. A task that has failed alone says so
		// itself, but during a search it must not pass its trial: the memory that it has kept may be what the others lack.
		text, failedAt, isDamaged := p.evidence.memory()
		if isDamaged || v.isolation.Probation > 0 && failedAt.After(v.stepAt) {
			return &fault{fmt.Errorf("it was stopped after %s", s.w.secrets.scrub(text)), p}
		}
	}

	return nil
}

// watch returns nil once the JVM is no longer needed, or its plugins have changed.
func (s *supervisor) watch(ctx context.Context, p *process) error {
	answered := time.Now()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-p.exited:
			return p.exitError()
		case <-s.wake:
		case <-time.After(probeInterval):
		}

		if installed, err := s.w.o.Spec.Installation(); err == nil && installed != p.api.installed {
			return nil
		}
		if !s.isNeeded() && s.retire() {
			return nil
		}

		if err := p.api.ping(ctx); err == nil {
			answered = time.Now()
		} else if time.Since(answered) > silenceLimit {
			return &fault{fmt.Errorf("it was killed after %s without an answer", silenceLimit), p}
		}
	}
}

// stop lets the JVM commit its offsets, but only to the cluster that it has read them from.
func (s *supervisor) stop(ctx context.Context, p *process, t *topics) {
	s.update(func(state *jvmState) { state.api = nil })

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	if t.guard.Check(ctx, s.w.o.Client) == nil {
		p.stop(s.w.stopTime())
	}
	s.w.o.Logger.Info("stopped Java's worker", "event", "connect_java_stopped")
}

// isNeeded reports whether a request waits for the JVM, or a connector should run in it.
func (s *supervisor) isNeeded() bool {
	needed := false
	guilty := s.w.current().isolation.Guilty
	for name, c := range s.w.connectors() {
		_, isGuilty := guilty[name]
		needed = needed || c.Target == store.Started && !isGuilty
	}
	needed = needed && s.w.o.Forbidden() == nil

	s.mu.Lock()
	defer s.mu.Unlock()

	needed = needed || s.requests > 0
	if needed {
		s.needed = time.Now()
	}
	return needed
}

// isIdle reports whether no JVM runs, and none has been asked for lately.
func (s *supervisor) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.state.api == nil && s.requests == 0 && time.Since(s.needed) > linger
}

// retire reports whether the JVM has been idle for long enough. If so, no further request gets it.
func (s *supervisor) retire() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	idle := s.requests == 0 && time.Since(s.needed) > linger
	if idle {
		s.state.api = nil
	}
	return idle
}

// use calls f with a JVM that has the current plugins. It gives up at the first start that fails.
func (s *supervisor) use(ctx context.Context, f func(*API) error) error {
	before, _ := s.current()
	s.countRequests(1)
	defer s.countRequests(-1)

	for {
		installed, err := findInstallation(s.w.o.Spec)
		if err != nil {
			return unavailable(err)
		}

		state, changed := s.current()
		if state.api != nil && state.api.installed == installed {
			return f(state.api)
		}
		if state.failures > before.failures && state.problem != nil {
			return state.problem
		}

		select {
		case s.wake <- struct{}{}:
		default:
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return unavailable(errors.New("it is still starting; try again"))
		}
	}
}

func (s *supervisor) countRequests(change int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.requests += change
	s.needed = time.Now()
}

func (s *supervisor) fail(reason error, restartIn time.Duration) {
	err := unavailable(reason)
	if before, _ := s.current(); fmt.Sprint(before.problem) != err.Error() {
		s.w.o.Logger.Error("Java's worker has failed", "event", "connect_java_failed", "error", reason,
			"restart_in", restartIn.String())
	}

	s.update(func(state *jvmState) {
		state.problem = err
		state.failures++
	})
}

func (s *supervisor) current() (state jvmState, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.state, s.changed
}

func (s *supervisor) update(change func(*jvmState)) {
	s.mu.Lock()
	defer s.mu.Unlock()

	change(&s.state)
	close(s.changed)
	s.changed = make(chan struct{})
}

// findInstallation returns the plugins of this machine, if it has Apache's worker to run them.
func findInstallation(w *spec.Worker) (*spec.Installation, error) {
	installed, err := w.Installation()
	if err != nil {
		return nil, err
	}

	return installed, installed.NoWorker
}
