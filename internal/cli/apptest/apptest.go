// Package apptest helps to test commands: it runs command lines in this process, and brokers to run them against.
package apptest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/ready"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// patience is how long a command or a start may take on a machine that is busy. Only a failing test takes that long.
const patience = 3 * time.Minute

// Result is the result of a command line.
type Result struct {
	Exit     int
	Out, Err string
}

// Run runs one command line against a broker ("" for none), without a terminal and with its own environment. build
// returns klamm's subcommands.
func Run(t testing.TB, build func(*app.App) []*cobra.Command, broker, in string, args ...string) Result {
	t.Helper()
	var out, text bytes.Buffer
	a := &app.App{In: strings.NewReader(in), Out: &out, Err: &text, Env: func(string) string { return "" }}
	exit := RunApp(t, a, build, broker, args...)
	return Result{exit, out.String(), text.String()}
}

// RunApp is like Run for an App that the test has created, and returns the exit code.
func RunApp(t testing.TB, a *app.App, build func(*app.App) []*cobra.Command, broker string, args ...string) int {
	t.Helper()
	root := &cobra.Command{Use: "klamm", SilenceErrors: true, SilenceUsage: true}
	a.Flags(root)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return app.Usage(c, "%s", err) })
	root.AddCommand(build(a)...)
	if broker != "" {
		args = append(args[:len(args):len(args)], "-b", broker)
	}
	root.SetArgs(args)
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := root.ExecuteContext(ctx)
	if err == nil {
		return app.ExitOK
	}
	app.PrintFailure(failure.From(err), a.Err)
	return app.ExitCode(err)
}

// Broker runs a node in this process until the test ends, and returns its address for clients. overrides are Kafka
// properties as key=value.
func Broker(t testing.TB, overrides ...string) string {
	t.Helper()
	return LoggingBroker(t, slog.DiscardHandler, overrides...)
}

// LoggingBroker is Broker for a test that reads the node's log.
func LoggingBroker(t testing.TB, h slog.Handler, overrides ...string) string {
	t.Helper()
	return brokerOn(t, node.OSHost(), h, overrides)
}

// InterceptedBroker is Broker for a test that changes how the node handles requests.
func InterceptedBroker(t testing.TB, i node.Interceptor) string {
	t.Helper()
	host := node.OSHost()
	host.Interceptor = i
	return brokerOn(t, host, slog.DiscardHandler, nil)
}

func brokerOn(t testing.TB, host node.Host, h slog.Handler, overrides []string) string {
	t.Helper()
	cfg, err := nodeconfig.Dev(t.TempDir(), "127.0.0.1:0", append([]string{"admin.listener="}, overrides...))
	if err != nil {
		t.Fatal(err)
	}
	return run(t, cfg, host, h)().Info().Addr
}

// Cluster runs a cluster of n nodes in this process until the test ends, and returns the addresses of its brokers and of
// its controllers, and the properties of the last node. All brokers know each other by then.
func Cluster(t testing.TB, n int, overrides ...string) (brokers, controllers []string, last string) {
	t.Helper()
	bound := map[string]net.Listener{} // the addresses must be known before the first node starts
	listen := func() string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		bound[l.Addr().String()] = l
		return l.Addr().String()
	}
	for range n {
		brokers, controllers = append(brokers, listen()), append(controllers, listen())
	}
	var started []func() node.Node
	for i := range n {
		properties := append([]string{
			fmt.Sprintf("node.id=%d", i+1), "process.roles=broker,controller", "controller.listener.names=CONTROLLER", "admin.listener=",
			"listeners=PLAINTEXT://" + brokers[i] + ",CONTROLLER://" + controllers[i],
			"controller.quorum.bootstrap.servers=" + strings.Join(controllers, ","), "log.dirs=" + t.TempDir(),
		}, overrides...)
		last = strings.Join(properties, "\n")
		cfg, err := nodeconfig.Read(nodeconfig.Source{File: "test", Overrides: properties})
		if err != nil {
			t.Fatal(err)
		}
		host := node.OSHost()
		host.Listen = func(_, addr string) (net.Listener, error) { return bound[addr], nil }
		started = append(started, run(t, cfg, host))
	}

	cluster := ready.Cluster{Brokers: map[int32]string{}}
	for i, await := range started {
		await()
		cluster.Brokers[int32(i+1)] = brokers[i]
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	if err := cluster.Await(ctx); err != nil {
		t.Fatal(err)
	}

	return brokers, controllers, last
}

// run runs a node until the test ends. The function that it returns waits until the node is ready.
func run(t testing.TB, cfg nodeconfig.Config, host node.Host, more ...slog.Handler) (await func() node.Node) {
	t.Helper()
	logs := new(output)
	handlers := append(more, slog.NewJSONHandler(logs, &slog.HandlerOptions{Level: slog.LevelWarn}))
	n, err := node.New(cfg, host, slog.New(slog.NewMultiHandler(handlers...)), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the broker ended with %v\n%s", err, logs)
		}
	})
	return func() node.Node {
		t.Helper()
		select {
		case <-n.Ready():
		case err := <-ended:
			ended <- nil
			t.Fatalf("the broker ended before it was ready: %v\n%s", err, logs)
		case <-time.After(patience):
			t.Fatalf("the broker is not ready after %s\n%s", patience, logs)
		}
		return n
	}
}

// output is a buffer that can be read while a node still writes.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// Discard returns an App for building a command tree without running it.
func Discard() *app.App {
	return &app.App{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard, Env: func(string) string { return "" }}
}
