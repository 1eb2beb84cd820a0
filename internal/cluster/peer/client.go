// Package peer calls other nodes. All callers share a few connections for each address, on which many requests are under
// way at a time. A caller that wants a connection for itself, such as a fetcher, gets one from Connect.
//
// An error that wraps ErrNotSent means that the other node certainly has not executed the request, so that it can be sent
// again. After any other error nobody knows.
package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ErrNotSent is wrapped by errors of requests that were not sent, or only in part.
var ErrNotSent = errors.New("the request was not sent")

// errEnded is why calls fail after Run has returned.
var errEnded = errors.New("this node is stopping")

const (
	// dialTimeout is how long it may take to connect. The next call tries again at once, while TCP would wait longer and
	// longer between its attempts, also after the network works again.
	dialTimeout = time.Second
	// handshakeTimeout is how long TLS and the login may take after that. Unlike the system's part, they wait for both processes.
	handshakeTimeout = 3 * time.Second
	// idleTimeout is how long a shared connection stays open without calls. Servers close idle connections later, so that
	// no request meets a connection that is being closed.
	idleTimeout = time.Minute
	// silence is how long a connection may say nothing while a call waits. If that call gives up then, new calls use
	// another connection.
	silence = time.Second
	// maxResponse is the size of the largest response, in bytes.
	maxResponse = 256 << 20
	// lanes is how many shared connections an address may have, as a node answers the requests of a connection in order.
	// Private requests have the first one, because they are answered at once, and heartbeats the second. The others are
	// for requests that may wait.
	lanes      = 6
	firstOther = 2
)

// Options configure a Client.
type Options struct {
	// Dial connects to an address like net.Dialer.DialContext, which is the default.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// ClientID is sent with each request.
	ClientID string
	// TLS returns the configuration for a new connection; nil means plain text. ServerName is set for each address.
	TLS func() *tls.Config
	// Login authenticates on a new connection to a host; nil if the other nodes do not ask for it.
	Login func(ctx context.Context, host string, nc net.Conn) error
	// Logger may be nil.
	Logger *slog.Logger
}

// Client calls other nodes. It is safe for concurrent use.
type Client struct {
	o  Options
	wg sync.WaitGroup // the goroutines of shared connections

	guess fetchGuess

	base context.Context // of all shared connections, also those that new calls no longer use
	end  context.CancelCauseFunc

	mu     sync.Mutex // guards what follows; a shared connection's lock may be taken while holding it
	shared map[lane]*shared
	own    map[*Conn]struct{}
	ended  bool
}

// lane is one of the shared connections of an address.
type lane struct {
	addr string
	n    int
}

// New returns a client without connections.
func New(o Options) *Client {
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Client{o: o, shared: map[lane]*shared{}, own: map[*Conn]struct{}{}}
	c.base, c.end = context.WithCancelCause(context.Background())
	return c
}

// Run waits until ctx ends, and then closes all connections. Their calls fail, and so do later ones. It returns nil when all
// goroutines of the client have ended.
func (c *Client) Run(ctx context.Context) error {
	<-ctx.Done()
	c.mu.Lock()
	c.ended = true
	c.end(errEnded)
	for conn := range c.own {
		conn.nc.Close()
	}
	c.mu.Unlock()
	c.wg.Wait()
	return nil
}

// Call sends a request to the node at addr (host:port) and returns its response. It uses the highest version that both nodes
// know, and connects if necessary. Error codes in the response are no errors of Call.
func (c *Client) Call(ctx context.Context, addr string, q wire.Message) (wire.Message, error) {
	for first := true; ; first = false {
		s, err := c.pick(addr, q.Key())
		if err != nil {
			return nil, failed(q, addr, err)
		}
		response, err := s.call(ctx, q)
		if err == nil {
			return response, nil
		}
		// The other node may have restarted since the connection was last used.
		if !first || !errors.Is(err, ErrNotSent) || errors.Is(err, code.UnsupportedVersion) || !s.worked.Load() || ctx.Err() != nil {
			return nil, failed(q, addr, err)
		}
	}
}

// Lost returns a channel that is closed when the connection to addr ends that carries private requests, or nil if there is none. A process that dies closes its connections, so this is the first sign of it.
func (c *Client) Lost(addr string) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.shared[lane{addr, 0}]; s != nil {
		return s.ctx.Done()
	}
	return nil
}

// failed names the request and the address of a failed call.
func failed(q wire.Message, addr string, err error) error {
	a, _ := wire.APIOf(q.Key())
	return fmt.Errorf("%s to the node at %s: %w", a.Name, addr, err)
}

// unsent returns an error that wraps ErrNotSent and the reason.
func unsent(err error) error {
	if errors.Is(err, ErrNotSent) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrNotSent, err)
}

// The keys of wire.BackupStepRequest and wire.ReadReplicaRequest.
const (
	backupStep  = wire.FirstPrivate + 8
	readReplica = wire.FirstPrivate + 9
)

// pick returns the shared connection for the next call: one that nobody uses, a new one, or the one with the fewest calls.
func (c *Client) pick(addr string, key int16) (*shared, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return nil, unsent(errEnded)
	}
	first, end := firstOther, lanes
	switch {
	case key == backupStep, key == readReplica: // they may be large, and must not hold up raft
	case key >= wire.FirstPrivate:
		first, end = 0, 1
	case key == brokerHeartbeat:
		first, end = 1, 2
	}
	var best *shared
	fewest := 0
	for n := first; n < end; n++ {
		s := c.shared[lane{addr, n}]
		if s == nil {
			return c.open(lane{addr, n}), nil
		}
		if calls := s.calls(); best == nil || calls < fewest {
			best, fewest = s, calls
		}
		if fewest == 0 {
			break
		}
	}
	return best, nil
}

// open starts a shared connection; mu must be held.
func (c *Client) open(l lane) *shared {
	s := newShared(c, l)
	c.shared[l] = s
	c.wg.Go(s.run)
	return s
}

// forget makes new calls use another connection than s.
func (c *Client) forget(s *shared) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shared[s.lane] == s {
		delete(c.shared, s.lane)
	}
}

// dial connects to a node, and logs in there.
func (c *Client) dial(ctx context.Context, addr string) (net.Conn, error) {
	connecting, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	nc, err := c.o.Dial(connecting, "tcp", addr)
	if err != nil || c.o.TLS == nil && c.o.Login == nil {
		return nc, err
	}
	ctx, cancel = context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(addr)
	if c.o.TLS != nil {
		config := c.o.TLS().Clone()
		config.ServerName = cmp.Or(config.ServerName, host)
		secure := tls.Client(nc, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			nc.Close()
			return nil, fmt.Errorf("TLS handshake: %w", err)
		}
		nc = secure
	}
	if c.o.Login != nil {
		if err := c.o.Login(ctx, host, nc); err != nil {
			nc.Close()
			return nil, fmt.Errorf("login: %w", err)
		}
	}
	return nc, nil
}
