package outage

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"syscall"
	"testing"

	"github.com/klamm/klamm/internal/node/memnet"
)

// Network connects the clients, relays and servers of one test. Its zero value is the loopback interface.
type Network struct {
	mu        sync.Mutex                  // guards the entries of listeners
	listeners map[string]*memnet.Listener // nil on loopback
}

// InMemory returns a network without sockets, which lets time pass in a bubble of testing/synctest. Its addresses look
// like loopback addresses, because some clients allow plain HTTP only there.
func InMemory() *Network { return &Network{listeners: map[string]*memnet.Listener{}} }

// Listen returns a listener at a new address, which is closed when the test ends.
func (n *Network) Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := n.listen()
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = l.Close() })
	return l
}

// Serve runs an HTTP server until the test ends, and returns its host and port.
func (n *Network) Serve(t testing.TB, handler http.Handler) string {
	t.Helper()
	l := n.Listen(t)
	server := &http.Server{Handler: handler}

	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(l) })
	t.Cleanup(func() {
		_ = server.Close()
		running.Wait()
	})
	return l.Addr().String()
}

// Dial is like [net.Dialer.DialContext].
func (n *Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if n.listeners == nil {
		return new(net.Dialer).DialContext(ctx, network, address)
	}

	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: memnet.Addr(address), Err: syscall.ECONNREFUSED}
	}
	return l.Dial(ctx)
}

func (n *Network) listen() (net.Listener, error) {
	if n.listeners == nil {
		return net.Listen("tcp", "127.0.0.1:0")
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	address := fmt.Sprintf("127.0.0.1:%d", 1+len(n.listeners))
	n.listeners[address] = memnet.Listen(address)
	return n.listeners[address], nil
}
