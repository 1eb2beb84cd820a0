package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"time"
)

const (
	// busyTimeout replaces handshakeTimeout while the gate is busy. Then the server or the clients' hosts are short of CPU
	// time, and a login that is cut off only has to be done again.
	busyTimeout = 30 * time.Second
	// mostGuestWrites is more than any login needs. Without it, a client could keep its place at a busy gate by asking for
	// the API versions again and again, or by not reading them.
	mostGuestWrites = 32
	// stallCheckInterval is how often the server asks whether a guest that it waits for has to make room.
	stallCheckInterval = 250 * time.Millisecond
	// A guest has stalled once the server has waited longestSilence for its next byte, or longestTotalSilence for all.
	longestSilence      = time.Second
	longestTotalSilence = 3 * time.Second
	// shortestClientTimeout is how long a connection has to be queued before its client may have given up.
	shortestClientTimeout = 4 * time.Second
)

var errStalled = errors.New("the client did not continue its login while other connections waited")

// guestConn takes a connection through the gate, and reads and writes for it until it has authenticated.
type guestConn struct {
	*guest
	gate *gate
	nc   net.Conn

	ahead  []byte        // what was read before it entered
	err    error         // of reading that
	waited time.Duration // for the client's bytes
	queued time.Duration
	writes int

	ctx      context.Context // of the login; set by enter
	cancel   context.CancelFunc
	deadline time.Time // of the login, unless the gate is busy
}

// newGuestConn adds a connection to a gate. The caller must call enter, and leave if that returns true.
func newGuestConn(g *gate, nc net.Conn, ip netip.Addr) *guestConn {
	return &guestConn{guest: g.arrive(ip, func() { nc.Close() }), gate: g, nc: nc}
}

// enter waits for the client's first byte, and then for its turn. It returns false if the connection is refused. One that
// ends or stays silent needs no turn: its first Read fails, so that it is reported like any other failed login.
func (c *guestConn) enter(ctx context.Context) bool {
	arrived := time.Now()
	c.awaitFirstByte(ctx)
	spoke := time.Now()

	if c.err == nil && !c.gate.await(ctx, c.guest) {
		return false
	}

	c.queued = time.Since(spoke)
	c.deadline = arrived.Add(c.queued + handshakeTimeout)
	c.ctx, c.cancel = context.WithTimeout(ctx, busyTimeout)
	return true
}

// leave ends the login.
func (c *guestConn) leave(outcome loginOutcome) {
	c.cancel()

	// If these counted as failures, a long queue would throttle its own address, and so become longer.
	if outcome == loginBroken && c.queued >= shortestClientTimeout {
		outcome = loginAbandoned
	}
	c.gate.leave(c.guest, outcome)
}

// Read reads from the connection. It fails with errStalled if the client has lost its place.
func (c *guestConn) Read(p []byte) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	if len(c.ahead) > 0 {
		n := copy(p, c.ahead)
		c.ahead = c.ahead[n:]
		return n, nil
	}

	defer c.nc.SetReadDeadline(time.Time{})
	for silence := time.Duration(0); ; silence += stallCheckInterval {
		// Even a slow client sends its first message in one piece, so nothing is lost by closing one that does not.
		slow := silence >= longestSilence || c.waited >= longestTotalSilence
		expendable := c.writes == 0 || c.waited >= handshakeTimeout
		if slow && !c.gate.stall(c.guest) && expendable {
			c.gate.leave(c.guest, loginAbandoned)
			return 0, errStalled
		}

		if !time.Now().Before(c.deadline) && !c.gate.busy() {
			return 0, context.DeadlineExceeded
		}

		// The end of ctx interrupts reads with a deadline, which this one may replace. So ctx is checked afterward.
		began := time.Now()
		c.nc.SetReadDeadline(began.Add(stallCheckInterval))
		if err := c.ctx.Err(); err != nil {
			return 0, err
		}

		// A busy server may take seconds to run this goroutine again. That is not the client's silence.
		n, err := c.nc.Read(p)
		c.waited += min(time.Since(began), stallCheckInterval)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
	}
}

// Write writes to the connection.
func (c *guestConn) Write(p []byte) (int, error) {
	c.writes++
	if c.writes > mostGuestWrites && c.gate.busy() {
		return 0, errStalled
	}

	return c.nc.Write(p)
}

func (c *guestConn) awaitFirstByte(ctx context.Context) {
	defer c.nc.SetReadDeadline(time.Time{})
	defer context.AfterFunc(ctx, func() { c.nc.SetReadDeadline(time.Unix(1, 0)) })()

	c.ahead = make([]byte, 1)
	for range busyTimeout / handshakeTimeout {
		c.nc.SetReadDeadline(time.Now().Add(handshakeTimeout))
		if ctx.Err() != nil { // see Read
			break
		}

		_, c.err = io.ReadFull(c.nc, c.ahead)
		if !errors.Is(c.err, os.ErrDeadlineExceeded) {
			return
		}
		if !c.gate.busy() {
			break
		}
	}
	c.err = context.DeadlineExceeded
}

// detectHangUp sets err if the connection ends after its first message. Otherwise a server with a long queue could spend
// all its time on TLS handshakes with clients that have left. It reads ahead, so it is only for TLS, where no request can
// arrive before the server has answered.
func (c *guestConn) detectHangUp() {
	if c.err != nil || c.queued < shortestClientTimeout {
		return
	}

	c.nc.SetReadDeadline(time.Now().Add(time.Millisecond))
	defer c.nc.SetReadDeadline(time.Time{})

	rest, err := io.ReadAll(io.LimitReader(c.nc, mostBefore))
	c.ahead = append(c.ahead, rest...)
	if len(rest) < mostBefore && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.err = io.EOF
	}
}
