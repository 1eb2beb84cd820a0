package outage

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Fault is what a relay does to an answer, which is whatever one read from the server returns.
type Fault struct {
	// Reset breaks the connection. Otherwise it stays open, and carries nothing more in either direction, not even its end.
	Reset bool
	// Midway lets the answer pass except for its last byte.
	Midway bool
	// Skip is the number of answers that pass first.
	Skip int
	// Lasting applies the fault to all later answers too, until [Relay.Heal].
	Lasting bool
}

// Relay forwards connections to a server, and injects faults. Its methods may be called concurrently.
type Relay struct {
	network *Network
	address string
	running sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	server   string
	links    map[*link]bool
	fault    *Fault
	struck   bool      // by the last fault or throttle
	throttle int       // the status for the next request, or 0
	pause    int       // its Retry-After, in seconds
	resumeAt time.Time // when that pause ends
	early    int       // requests during a pause
}

// NewRelay starts a relay to a server, which runs until the test ends.
func NewRelay(t testing.TB, network *Network, server string) *Relay {
	t.Helper()
	l := network.Listen(t)
	r := &Relay{network: network, address: l.Addr().String(), server: server, links: map[*link]bool{}}

	// The test's own context ends before the clients are closed, and they may still have something to say.
	ctx, cancel := context.WithCancel(context.Background())
	r.running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			r.running.Go(func() { r.connect(ctx, client) })
		}
	})

	t.Cleanup(func() {
		_ = l.Close()
		cancel()
		r.running.Wait()
	})
	return r
}

// Addr returns the host and port for clients.
func (r *Relay) Addr() string { return r.address }

// Inject replaces the pending fault.
func (r *Relay) Inject(f Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault, r.struck = &f, false
}

// Break resets the open connections.
func (r *Relay) Break() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for l := range r.links {
		reset(l.client)
	}
}

// Freeze makes the open connections carry nothing more in either direction. The server keeps its side until the test ends.
func (r *Relay) Freeze() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for l := range r.links {
		l.frozen.Store(true)
		l.silent.Store(true)
	}
}

// Throttle answers the next request of plain HTTP with a status and the header Retry-After, instead of forwarding it.
func (r *Relay) Throttle(status, seconds int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.throttle, r.pause, r.struck = status, seconds, false
}

// Heal removes the pending fault and throttle, and reports whether the last one has struck. Silent connections stay silent.
func (r *Relay) Heal() (struck bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fault, r.throttle = nil, 0
	return r.struck
}

// Switch sends new connections to another server. As with a name in DNS, the open ones stay where they are.
func (r *Relay) Switch(server string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.server = server
}

// Early reports whether a client has sent anything before the end of a pause that [Relay.Throttle] asked for.
func (r *Relay) Early() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.early > 0
}

// link is one client's connection.
type link struct {
	client, server net.Conn
	silent, frozen atomic.Bool
}

func (r *Relay) connect(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()

	r.mu.Lock()
	address := r.server
	r.mu.Unlock()

	server, err := r.network.Dial(ctx, "tcp", address)
	if err != nil {
		reset(client)
		return
	}

	l := &link{client: client, server: server}
	r.mu.Lock()
	r.links[l] = true
	r.mu.Unlock()

	var answers sync.WaitGroup
	answers.Go(func() { r.forwardAnswers(l) })
	r.forwardRequests(l)
	if l.frozen.Load() {
		<-ctx.Done()
	}

	// The server learns even of a silent client's end, as it would from a timeout of its own, and releases its locks.
	_ = server.Close()
	answers.Wait()

	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.links, l)
}

func (r *Relay) forwardRequests(l *link) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := l.client.Read(buffer)
		if err != nil {
			return
		}
		if l.silent.Load() {
			continue
		}

		if status, seconds := r.nextThrottle(); status != 0 {
			l.silent.Store(true)
			refuse(l.client, buffer[:n], status, seconds)
			return
		}
		_, _ = l.server.Write(buffer[:n]) // forwardAnswers notices an error
	}
}

func (r *Relay) forwardAnswers(l *link) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := l.server.Read(buffer)
		if l.silent.Load() {
			return
		}
		if err != nil {
			_ = l.client.Close()
			return
		}

		fault := r.nextFault()
		if fault == nil {
			_, _ = l.client.Write(buffer[:n]) // forwardRequests notices an error
			continue
		}

		l.silent.Store(true)
		if fault.Midway {
			_, _ = l.client.Write(buffer[:n-1])
		}

		switch {
		case fault.Reset && fault.Midway:
			_ = l.client.Close() // a reset could discard the first part
		case fault.Reset:
			reset(l.client)
		}
		return
	}
}

// nextFault returns the fault for an answer, or nil.
func (r *Relay) nextFault() *Fault {
	r.mu.Lock()
	defer r.mu.Unlock()

	fault := r.fault
	if fault == nil {
		return nil
	}
	if fault.Skip > 0 {
		fault.Skip--
		return nil
	}

	r.struck = true
	if !fault.Lasting {
		r.fault = nil
	}
	return fault
}

// nextThrottle returns the status with which to refuse a request, or 0.
func (r *Relay) nextThrottle() (status, seconds int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if time.Now().Before(r.resumeAt) {
		r.early++
	}

	status = r.throttle
	if status != 0 {
		r.throttle, r.struck = 0, true
		r.resumeAt = time.Now().Add(time.Duration(r.pause) * time.Second)
	}
	return status, r.pause
}

// refuse reads the rest of a request that begins with start, and answers it.
func refuse(client net.Conn, start []byte, status, seconds int) {
	request, err := http.ReadRequest(bufio.NewReader(io.MultiReader(bytes.NewReader(start), client)))
	if err != nil {
		return
	}
	if request.Header.Get("Expect") == "" {
		_, _ = io.Copy(io.Discard, request.Body)
	}

	const answer = "HTTP/1.1 %d %s\r\nRetry-After: %d\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
	_, _ = fmt.Fprintf(client, answer, status, http.StatusText(status), seconds)
}

func reset(conn net.Conn) {
	if c, ok := conn.(interface{ SetLinger(int) error }); ok {
		_ = c.SetLinger(0)
	}
	_ = conn.Close()
}
