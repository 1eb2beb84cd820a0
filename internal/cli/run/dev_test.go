package run

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/node"
)

// block is what a person would read.
func block(d dev, env map[string]string, i node.Info, addr string) string {
	var b bytes.Buffer
	d.app = &app.App{Env: func(k string) string { return env[k] }}
	d.readyBlock(&b, i, addr, nil)
	return b.String()
}

func TestTheReadyBlockSaysWhatIsTrue(t *testing.T) {
	fresh := node.Info{ClusterID: "abc", New: true, Addr: "127.0.0.1:9092", Free: 61e9, ReadyIn: 12 * time.Millisecond}
	for _, c := range []struct {
		name      string
		text      string
		has, lack []string
	}{
		{"new", block(dev{dir: "./klamm-data"}, nil, fresh, "localhost:9092"),
			[]string{`new cluster "abc"`, "ready in 12 ms", "localhost:9092", "61 GB free", "kept after Ctrl-C", "\n    klamm topic create orders -p 6\n", "./klamm-data"}, []string{"Metrics", "export", "\x1b"}},
		{"restarted", block(dev{dir: "d", admin: "127.0.0.1:9644"}, nil, node.Info{ClusterID: "abc", Topics: 3, Bytes: 1.2e9, Admin: "http://127.0.0.1:9644"}, clientAddr("localhost:0", "127.0.0.1:4711")),
			[]string{`restarted cluster "abc", 3 topics, 1.2 GB`, "localhost:4711", "http://127.0.0.1:9644/metrics"}, []string{"export"}},
		{"another address in the environment", block(dev{dir: "d"}, map[string]string{"KLAMM_BROKERS": "other:1"}, fresh, "localhost:9092"),
			[]string{"export KLAMM_BROKERS=localhost:9092", "other:1"}, nil},
		{"the admin port is another's", block(dev{dir: "d", admin: "127.0.0.1:9644"}, nil, fresh, "localhost:9092"), []string{"Metrics     none: 127.0.0.1:9644 is in use"}, []string{"http://"}},
		{"ephemeral", block(dev{dir: "/memory", ephemeral: true}, nil, fresh, "localhost:9092"), []string{"in memory", "gone after Ctrl-C"}, []string{"kept", "klamm.log"}},
	} {
		for _, want := range c.has {
			if !strings.Contains(c.text, want) {
				t.Errorf("%s lacks %q:\n%s", c.name, want, c.text)
			}
		}
		for _, no := range c.lack {
			if strings.Contains(c.text, no) {
				t.Errorf("%s has %q:\n%s", c.name, no, c.text)
			}
		}
	}
}

func TestATakenPortNamesItsHolder(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, err = net.Listen("tcp", l.Addr().String())
	wrapped := fmt.Errorf("listener PLAINTEXT cannot listen: port is taken by process 1; stop it: %w", err)
	d := dev{listen: "localhost:19092", dir: "x"}
	f := app.StartFailure(wrapped, "the node", d.elsewhere(true), "klamm dev --data-dir ANOTHER")
	if !strings.Contains(f.What, "is in use") || f.Try != "klamm dev --data-dir x --listen localhost:29092" || strings.Contains(f.Why, "stop it") {
		t.Errorf("%+v", f)
	}
	if d := (&dev{listen: "localhost:9092", ephemeral: true}); d.elsewhere(false) != "klamm dev --ephemeral --listen localhost:19092" {
		t.Error(d.elsewhere(false))
	}
	f = app.StartFailure(errors.New("mkdir x: permission denied"), "the node", "", "klamm dev --data-dir ANOTHER")
	if f.What != "the node could not start" || f.Try != "klamm dev --data-dir ANOTHER" {
		t.Errorf("%+v", f)
	}
}

func TestADevNodeWhosePortIsTakenLeavesNoFiles(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dir := filepath.Join(t.TempDir(), "data")
	r := apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{Dev(a)} }, "", "", "dev", "--listen", l.Addr().String(), "--data-dir", dir)
	if r.Exit != app.ExitFailed || !strings.Contains(r.Err, "is in use") {
		t.Errorf("exit %d: %s", r.Exit, r.Err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("%s was created: %v", dir, err)
	}
}

func TestATakenAdminPortIsNotBlamedOnListeners(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	file := filepath.Join(t.TempDir(), "server.properties")
	text := "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:0\nlog.dirs=" + t.TempDir() + "\nadmin.listener=" + l.Addr().String() + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	r := apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{Server(a)} }, "", "", "server", "--config", file)
	if r.Exit != app.ExitFailed || !strings.Contains(r.Err, "try: another port in admin.listener") {
		t.Errorf("exit %d: %s", r.Exit, r.Err)
	}
}
