package oracle

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/kafka/backlog"
	"github.com/klamm/klamm/internal/testing/sim"
	"github.com/klamm/klamm/streams"
)

const (
	application = "app"
	// sessionTimeout is how long a group waits for a member that has failed.
	sessionTimeout = 10 * time.Second
	// stopTimeout is how long an instance may take to stop while the network works.
	stopTimeout = 8 * time.Second
	// cutOffStopTimeout is how long it may take without a network.
	cutOffStopTimeout = 15 * time.Second
	memoryBytes       = 8 << 20
)

// instance is a host that runs the application or a SQL server, one process at a time.
type instance struct {
	r    *run
	name string
	// home is its disk, and dir the state directory on it.
	home, dir string
	dirs      int      // how many directories it has had
	process   *process // nil if none was started since the last stop
}

// process is one life of an instance.
type process struct {
	sim.Process
	logger *slog.Logger
	killed atomic.Bool
	cancel context.CancelFunc
	ended  chan struct{}
	app    *streams.App // nil for SQL
}

// running reports whether the instance has a process that has not ended.
func (in *instance) running() bool {
	if in.process == nil {
		return false
	}

	select {
	case <-in.process.ended:
		return false
	default:
		return true
	}
}

// start starts a process unless one is running.
func (in *instance) start() {
	if in.running() {
		return
	}

	r := in.r
	r.journal.say("start %s", in.name)
	ctx, cancel := context.WithCancel(context.Background())
	if r.smallBacklogs {
		ctx = backlog.WithSpan(ctx, 2)
	}

	p := &process{Process: r.cluster.Net.Spawn(in.name), cancel: cancel, ended: make(chan struct{})}
	p.logger = slog.New(processLog{journal: r.journal, name: in.name, killed: &p.killed})
	in.process = p

	open := in.openApplication
	if r.isSQL() {
		open = in.openServer
	}
	serve, err := open(p)
	if r.push != "" && in == r.fleet[0] {
		r.reader.subscribe(in)
	}

	r.processes.Go(func() {
		defer close(p.ended)
		defer cancel()

		if err == nil {
			err = serve(ctx)
		}
		expected := err == nil && (ctx.Err() != nil || r.hazard.twists.bounded)
		if !expected && !p.killed.Load() {
			r.journal.note(in.name, notice{stopped, fmt.Sprint("ended: ", err)})
		}
	})
}

func (in *instance) openApplication(p *process) (serve func(context.Context) error, err error) {
	r := in.r
	builder := streams.NewBuilder()
	r.topology(builder)

	p.app, err = streams.New(builder, streams.Config{
		ApplicationID:  application,
		Brokers:        r.cluster.Servers(),
		Dial:           p.Dial,
		StateDir:       in.dir,
		MemoryBytes:    memoryBytes,
		Threads:        r.threads,
		Standbys:       r.standbys,
		ClassicGroup:   r.classicGroup,
		SessionTimeout: sessionTimeout,
		CommitInterval: r.commitInterval,
		AtLeastOnce:    r.hazard.atLeastOnce,
		Bounded:        r.hazard.twists.bounded,
		Logger:         p.logger,
	})
	if err != nil {
		return nil, err
	}
	return p.app.Run, nil
}

// stop ends the process cleanly. It returns an error if that takes too long.
func (in *instance) stop() error { return in.stopWithin(stopTimeout) }

func (in *instance) stopWithin(timeout time.Duration) error {
	if !in.running() {
		return nil
	}

	in.r.journal.say("stop %s", in.name)
	p := in.process
	in.process = nil
	p.cancel()

	if in.r.hazard.twists.stuck {
		timeout += stuckTime // nothing can interrupt a function
	}
	began := time.Now()
	select {
	case <-p.ended:
	case <-time.After(maxTime):
	}

	if took := time.Since(began); took > timeout {
		return fmt.Errorf("slow stop: %s has run for %s after the end of its context", in.name, took.Round(time.Millisecond))
	}
	return nil
}

// kill ends the process as kill -9 does. Its goroutines end later, without a network, and the next process gets a copy of its
// directory as it is now.
func (in *instance) kill() error {
	if !in.running() {
		return nil
	}

	in.r.journal.say("kill %s", in.name)
	dir, err := in.snapshot()
	in.dir = dir
	in.abandon()
	return err
}

// abandon cuts the process off, and lets it end.
func (in *instance) abandon() {
	if p := in.process; p != nil {
		in.process = nil
		p.killed.Store(true)
		in.r.cluster.Net.Kill(in.name)
		p.cancel()
	}
}

// snapshot copies the state directory at one instant, and returns the copy's path.
func (in *instance) snapshot() (string, error) {
	synctest.Wait()
	return in.newDir(in.dir)
}

// replaceState gives the next process a copy of a directory, or an empty one if from is "".
func (in *instance) replaceState(from string) (err error) {
	in.dir, err = in.newDir(from)
	return err
}

func (in *instance) newDir(from string) (string, error) {
	in.dirs++
	dir := filepath.Join(in.home, fmt.Sprint(in.dirs))
	if from == "" {
		return dir, os.MkdirAll(dir, 0o700)
	}
	return dir, os.CopyFS(dir, os.DirFS(from))
}

// noteStalls adds what the application's status says to the notices.
func (in *instance) noteStalls() {
	if !in.running() || in.process.app == nil {
		return
	}

	for _, task := range in.process.app.Tasks() {
		if task.Stall != "" {
			in.r.journal.note(in.name, notice{warned, "stalled: " + task.Stall})
		}
	}
}
