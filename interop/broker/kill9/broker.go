//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/klamm/klamm/interop/internal/launcher"
)

// broker is the process that is killed and started again. One goroutine uses it.
type broker struct {
	addr string
	cmd  *exec.Cmd // nil while it is down
	args []string
	log  *os.File
	done chan error // receives the end of the process
}

// prepareBroker configures a broker, with a listener on loopback.
func prepareBroker(ctx context.Context, o options) (*broker, error) {
	dir := filepath.Join(o.dir, "broker")
	c := launcher.Cluster{
		Broker:        o.broker,
		Binary:        o.klamm,
		Dir:           dir,
		DynamicVoters: o.broker == launcher.Klamm,
		Nodes:         launcher.Loopback(dir, o.port, 1),
	}
	node := c.Nodes[0]

	if conn, err := net.DialTimeout("tcp", node.Address, time.Second); err == nil {
		conn.Close()
		return nil, fmt.Errorf("something listens on %s already; choose another -port", node.Address)
	}

	args, err := c.Prepare(ctx, node)
	if err != nil {
		return nil, err
	}

	log, err := os.OpenFile(c.Log(node), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}

	return &broker{addr: node.Address, args: args, log: log}, nil
}

// start runs the broker; it does not wait until it serves.
func (b *broker) start() error {
	b.cmd = exec.Command(b.args[0], b.args[1:]...)
	b.cmd.Stdout, b.cmd.Stderr = b.log, b.log
	if err := b.cmd.Start(); err != nil {
		return fmt.Errorf("start the broker: %w", err)
	}
	b.done = make(chan error, 1)
	go func(cmd *exec.Cmd, done chan<- error) { done <- cmd.Wait() }(b.cmd, b.done)
	return nil
}

// kill ends the process with SIGKILL and waits for its end. It returns an error
// when the broker had ended before.
func (b *broker) kill() error {
	select {
	case err := <-b.done:
		b.cmd = nil
		return fmt.Errorf("the broker ended on its own: %w\n%s", errors.Join(err, errors.New("see its log")), b.tail())
	default:
	}
	b.cmd.Process.Kill()
	<-b.done
	b.cmd = nil
	return nil
}

// close ends what runs.
func (b *broker) close() {
	if b.cmd != nil {
		b.cmd.Process.Kill()
		<-b.done
	}
	b.log.Close()
}

// tail is the end of the broker's log.
func (b *broker) tail() string { return launcher.Tail(b.log.Name(), 5) }
