package java

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/process/child"
	"github.com/klamm/klamm/internal/service/connect/install"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

const (
	// startTimeout allows for a scan of many large plugins on a busy machine.
	startTimeout = 5 * time.Minute
	startPause   = 200 * time.Millisecond

	crashOption = "-XX:+CrashOnOutOfMemoryError"

	fileProperties = "worker.properties"

	// By these two files, package secrets recognizes the directory of a JVM, which Klamm's connectors may not use.
	fileStore     = "identity.jks"
	fileClassPath = "classpath"
)

// launch describes a JVM.
type launch struct {
	spec      *spec.Worker
	installed *spec.Installation
	address   address
	authority string
	// group has the keys for the JVM's group and topics. Without it, the JVM is standalone and writes nothing to Kafka.
	group   map[string]string
	secrets *secretSet
	log     *slog.Logger
}

// process is a running JVM.
type process struct {
	id       string
	api      *API
	dir      string
	cmd      *exec.Cmd
	output   *output
	evidence *evidence // that of output
	started  time.Time
	answered bool          // set by awaitAPI
	exited   chan struct{} // closed once the JVM and its files are gone
}

// fault says why a JVM has ended or has to end, if a connector may be the reason.
type fault struct {
	error
	process *process
}

// start starts a JVM, which ends with this process at the latest. The caller must call kill.
func (l launch) start(ctx context.Context) (*process, error) {
	java, err := install.FindJava(ctx)
	if err != nil {
		return nil, err
	}
	for _, err := range l.installed.Index.Unreadable() {
		l.log.Warn("a problem in the configuration", "event", "config_warning", "warning", err.Error())
	}

	id, err := newIdentity(l.authority, l.address.host)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", ".klamm-java-")
	if err != nil {
		return nil, fmt.Errorf("%w; name a writable directory in TMPDIR", err)
	}
	cmd, err := l.prepare(java, dir, id)
	if err != nil {
		_ = os.RemoveAll(dir) // the first error says more
		return nil, err
	}
	for _, file := range cmd.ExtraFiles {
		defer file.Close() // once the JVM has inherited it
	}

	p := &process{
		id:      l.address.id(),
		started: time.Now(),
		api:     newAPI(l, id.tls),
		dir:     dir,
		cmd:     cmd,
		output:  &output{log: l.log, secrets: l.secrets},
		exited:  make(chan struct{}),
	}
	p.evidence = &p.output.evidence
	p.cmd.Env = l.spec.Environ
	p.cmd.Stdout, p.cmd.Stderr = p.output, p.output
	p.cmd.WaitDelay = time.Second // a child of the JVM may hold its output open

	started := make(chan error, 1)
	go p.run(started, slices.Contains(l.spec.JavaOptions(), crashOption))
	return p, <-started
}

// prepare writes the files of a JVM, and returns its command. The arguments hold no secret, because all users can read them.
func (l launch) prepare(java, dir string, id *identity) (*exec.Cmd, error) {
	values, err := workerProperties(l.spec, l.installed)
	if err != nil {
		return nil, err
	}
	maps.Copy(values, l.group)
	maps.Copy(values, listenerProperties(l.address, filepath.Join(dir, fileStore), id.password))
	l.secrets.addConfig(values, nil)

	main := "org.apache.kafka.connect.cli.ConnectDistributed"
	if l.group == nil {
		main = "org.apache.kafka.connect.cli.ConnectStandalone"
		values["offset.storage.file.filename"] = filepath.Join(dir, "offsets")
	}

	// A class path can be longer than a command line may be.
	classPath := strings.Join(append([]string{dir}, l.installed.ClassPath...), string(os.PathListSeparator))
	files := logConfigurations(l.log)
	files[fileClassPath] = `-cp "` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(classPath) + `"`
	files[fileStore] = string(id.store)

	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			return nil, err
		}
	}

	cmd := exec.Command(java)
	cmd.Args = slices.Concat(
		cmd.Args,
		// The user's options come later, and win.
		memoryOptions(l.spec.JavaOptions()),
		[]string{"-Xms32m", "-Djava.awt.headless=true", "-Dfile.encoding=UTF-8"},
		[]string{"-Djava.io.tmpdir=" + os.TempDir()}, // the JVM ignores TMPDIR
		tokenOptions(values),
		l.spec.JavaOptions(),
		[]string{"@" + filepath.Join(dir, fileClassPath), main},
	)

	return cmd, addProperties(cmd, dir, formatProperties(values))
}

// memoryOptions ends a JVM that has run out of memory, because it may have lost any of its threads. Unlike an exit, a
// crash leaves a report that names the thread.
func memoryOptions(users []string) []string {
	if slices.Contains(users, "-XX:-ExitOnOutOfMemoryError") {
		return nil
	}

	return []string{"-XX:+ExitOnOutOfMemoryError", "-XX:-CreateCoredumpOnCrash", crashOption}
}

// addProperties names the worker's file as the last argument. It has to stay readable for as long as the JVM runs: plugins
// such as Apache Iceberg's sink find it on the command line, and take the brokers and the login from it whenever a task
// starts. Because of that login, it is on a disk only if the system cannot keep it in memory.
func addProperties(cmd *exec.Cmd, dir, content string) error {
	if file, path := memoryFile(fileProperties, content); file != nil {
		cmd.ExtraFiles = []*os.File{file}
		cmd.Args = append(cmd.Args, path)
		return nil
	}

	path := filepath.Join(dir, fileProperties)
	cmd.Args = append(cmd.Args, path)
	return os.WriteFile(path, []byte(content), 0o600)
}

func (p *process) run(started chan<- error, keepsReport bool) {
	defer close(p.exited)
	defer p.api.http.CloseIdleConnections()

	// start takes only the first result. Once the JVM has begun, exitError reads its state.
	started <- child.Run(p.cmd, p.dir, func() { started <- nil })

	if p.cmd.Process != nil {
		if report := p.evidence.readReport(p.cmd.Process.Pid); report != "" && !keepsReport {
			_ = os.Remove(report) // at worst it stays, as after other crashes
		}
	}
}

// awaitAPI waits until the JVM answers requests.
func (p *process) awaitAPI(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("it has not started within %s", startTimeout))
	defer cancel()

	for p.api.ping(ctx) != nil {
		select {
		case <-p.exited:
			return p.exitError()
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(startPause):
		}
	}

	p.answered = true
	return nil
}

// exitError says why the JVM has ended. It is a *fault unless the reason lies outside.
func (p *process) exitError() error {
	state := p.cmd.ProcessState
	reason, isExternal := p.evidence.ending()
	if reason == "" && state.Exited() {
		reason = p.output.lastError
	}

	err := fmt.Errorf("it has ended (%s)", state)
	if reason != "" {
		err = fmt.Errorf("%w: %s", err, p.output.secrets.scrub(reason))
	}

	if isExternal || wasTerminated(state) {
		return err
	}
	return &fault{err, p}
}

// wasTerminated reports whether a JVM has ended by a signal that only others send. It handles most of them, and then
// exits with 128 plus the signal's number.
func wasTerminated(state *os.ProcessState) bool {
	status, _ := state.Sys().(syscall.WaitStatus)
	signal := syscall.Signal(state.ExitCode() - 128)
	if status.Signaled() {
		signal = status.Signal()
	}

	return slices.Contains([]syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP}, signal)
}

// stop gives the JVM some time to commit its offsets and to leave its group. Windows has no such signal.
func (p *process) stop(grace time.Duration) {
	if p.cmd.Process.Signal(syscall.SIGTERM) == nil {
		select {
		case <-p.exited:
		case <-time.After(grace):
		}
	}

	p.kill()
}

// kill ends the JVM at once, and waits for that.
func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.exited
}
