package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/cli/transcript"
)

const (
	columns, rows = 106, 28
	// readyText ends what klamm dev says when it is ready.
	readyText = "Stop: Ctrl-C"
	// patience is how long a command may take.
	patience = 2 * time.Minute
)

// step is a command line and its output. A line that begins with # is a comment without output.
type step struct {
	line string
	out  []chunk
}

// chunk is a piece of output, and the time since the command started.
type chunk struct {
	after time.Duration
	text  string
}

// text returns the whole output of a step.
func (s step) text() string {
	var b strings.Builder
	for _, c := range s.out {
		b.WriteString(c.text)
	}
	return b.String()
}

// errTaken is the error if something else took a port after it was found free.
var errTaken = errors.New("a port was taken meanwhile")

// record runs command lines in a terminal. The first one starts a broker, which listens on free ports. The
// recording shows Klamm's default ports instead.
func record(ctx context.Context, klamm string, lines []string) (steps []step, err error) {
	for range 5 {
		if steps, err = attempt(ctx, klamm, lines); !errors.Is(err, errTaken) {
			break
		}
	}
	return steps, err
}

// attempt is one attempt of record.
func attempt(ctx context.Context, klamm string, lines []string) ([]step, error) {
	klamm, err := filepath.Abs(klamm)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "session")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	bin := filepath.Join(dir, "bin")
	if err := os.Mkdir(bin, 0o755); err != nil {
		return nil, err
	}
	if err := os.Symlink(klamm, filepath.Join(bin, "klamm")); err != nil {
		return nil, err
	}
	ports, err := freePorts(8)
	if err != nil {
		return nil, err
	}
	client, admin, registry, worker, sql, postgres, console := ports[0], ports[1], ports[2], ports[3], ports[4], ports[5], ports[6]
	rest := ports[7]
	t := terminal{
		dir: dir,
		env: append(os.Environ(), "PATH="+bin+string(os.PathListSeparator)+os.Getenv("PATH"), "HOME="+dir, "XDG_RUNTIME_DIR="+dir, "XDG_CONFIG_HOME="+dir,
			"KLAMM_BROKERS=", "KAFKA_BOOTSTRAP_SERVERS=", "KLAMM_PROFILE=", "NO_COLOR=", "TERM=xterm-256color", "TZ=UTC"),
		here: strings.NewReplacer("localhost:9092", "localhost:"+client),
		there: strings.NewReplacer("localhost:"+client, "localhost:9092", "127.0.0.1:"+admin, "127.0.0.1:9644",
			"localhost:"+registry, "localhost:8081", "localhost:"+worker, "localhost:8083", "localhost:"+rest, "localhost:8082",
			"localhost:"+sql, "localhost:8088", "127.0.0.1:"+postgres, "127.0.0.1:5433", "localhost:"+console, "localhost:9021"),
	}
	broker, err := t.start(ctx, lines[0]+" --listen localhost:"+client+" --override admin.listener=127.0.0.1:"+admin+
		" --override klamm.registry.listeners=http://localhost:"+registry+" --override klamm.connect.listeners=http://localhost:"+worker+
		" --override klamm.sql.listeners=http://localhost:"+sql+" --override klamm.sql.klamm.postgres.listener=127.0.0.1:"+postgres+
		" --override klamm.console.listeners=http://localhost:"+console+" --override klamm.rest.listeners=http://localhost:"+rest)
	if err != nil {
		return nil, err
	}
	defer broker.end()
	first, err := broker.read(func(said string) bool { return strings.Contains(said, readyText) })
	if strings.Contains(step{out: first}.text(), "address already in use") {
		return nil, errTaken
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w; it said: %s", lines[0], err, step{out: first}.text())
	}

	// Commands prefer a broker on the default port, which may be the user's own.
	t.env = append(t.env, "KLAMM_BROKERS=localhost:"+client)

	steps := []step{{lines[0], first}}
	for _, line := range lines[1:] {
		s := step{line: line}
		if !strings.HasPrefix(line, "#") {
			c, err := t.start(ctx, line)
			if err != nil {
				return nil, err
			}
			s.out, err = c.read(nil)
			c.end()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", line, err)
			}
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// freePorts returns n free ports with as many digits as the default ports, so that
// columns stay aligned. If something else takes them before the broker does, record tries others.
func freePorts(n int) ([]string, error) {
	var free []string
	for range 1000 {
		port := fmt.Sprint(1024 + rand.IntN(10000-1024))
		l, err := net.Listen("tcp", "127.0.0.1:"+port)
		if err != nil {
			continue
		}
		defer l.Close() // so that the next is another one
		if free = append(free, port); len(free) == n {
			return free, nil
		}
	}
	return nil, errors.New("no port of four digits is free on 127.0.0.1; stop what listens there")
}

// terminal is the terminal in which command lines run.
type terminal struct {
	dir         string
	env         []string
	here, there *strings.Replacer // addresses of the session to those of this run, and back
}

// running is a command line that runs in its own terminal.
type running struct {
	cmd   *exec.Cmd
	pty   *os.File
	began time.Time
	there *strings.Replacer
}

// start starts a command line.
func (t *terminal) start(ctx context.Context, line string) (*running, error) {
	pty, tty, err := openTerminal(columns, rows)
	if err != nil {
		return nil, err
	}
	defer tty.Close()
	c := exec.CommandContext(ctx, "sh", "-c", t.here.Replace(line))
	c.Dir, c.Env = t.dir, t.env
	c.Stdin, c.Stdout, c.Stderr = tty, tty, tty
	c.SysProcAttr = session()
	if err := c.Start(); err != nil {
		_ = pty.Close()
		return nil, err
	}
	return &running{cmd: c, pty: pty, began: time.Now(), there: t.there}, nil
}

// read reads the output until it is enough or the command ends.
func (r *running) read(enough func(string) bool) ([]chunk, error) {
	if err := r.pty.SetReadDeadline(r.began.Add(patience)); err != nil {
		return nil, err
	}
	var out []chunk
	var said strings.Builder
	buf := make([]byte, 32<<10)
	for {
		n, err := r.pty.Read(buf)
		if n > 0 {
			said.Write(buf[:n])
			out = append(out, chunk{time.Since(r.began), r.there.Replace(string(buf[:n]))})
		}
		switch {
		case enough != nil && enough(said.String()):
			return out, nil
		case ended(err) && enough == nil:
			return out, nil
		case err != nil:
			return out, err
		}
	}
}

// end interrupts the command and waits until it ends.
func (r *running) end() {
	interrupt(r.cmd.Process)
	_ = r.cmd.Wait()
	_ = r.pty.Close()
}

// normal returns a text without the parts that differ between runs.
func normal(text string) string {
	text = strings.ReplaceAll(transcript.Normal(strings.ReplaceAll(text, "\r", "")), "\t", " ")
	text = regexp.MustCompile(`klamm \d+\.\d+\.\d+\S*`).ReplaceAllString(text, "klamm VERSION")
	text = strings.ReplaceAll(text, " in DURATION, RATE", "") // said when there was any to speak of
	return strings.TrimSpace(text)
}
