package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/node/memnet"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// node is a server that answers the requests of a connection in order, as Klamm's does.
type node struct {
	*memnet.Listener
	// answer returns the response, or nil to close the connection.
	answer func(h wire.Header, q wire.Message) wire.Message
	// serves are the versions that ApiVersions shows.
	serves []wire.ApiVersionsResponseApiVersion

	wg       sync.WaitGroup
	mu       sync.Mutex
	accepted int
	conns    []net.Conn
}

func startNode(answer func(h wire.Header, q wire.Message) wire.Message) *node {
	n := &node{Listener: memnet.Listen("node"), answer: answer}
	for _, a := range wire.APIs() {
		n.serves = append(n.serves, wire.ApiVersionsResponseApiVersion{ApiKey: a.Key, MinVersion: a.Min, MaxVersion: a.Max})
	}
	n.wg.Go(func() {
		for {
			c, err := n.Accept()
			if err != nil {
				return
			}
			n.mu.Lock()
			n.accepted++
			n.conns = append(n.conns, c)
			n.mu.Unlock()
			n.wg.Go(func() { defer c.Close(); n.serve(c) })
		}
	})
	return n
}

func (n *node) serve(c net.Conn) {
	for {
		var size [4]byte
		if _, err := io.ReadFull(c, size[:]); err != nil {
			return
		}
		b := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(c, b); err != nil {
			return
		}
		h, body, err := wire.ReadHeader(b)
		if err != nil {
			panic(err)
		}
		q, d := wire.NewRequest(h.Key), wire.NewDecoder(body)
		if q.Decode(&d, h.Version); d.Done() != nil {
			panic(d.Done())
		}
		var a wire.Message = &wire.ApiVersionsResponse{ApiKeys: n.serves}
		if h.Key != 18 {
			if a = n.answer(h, q); a == nil {
				return
			}
		}
		frame := wire.AppendResponseHeader(make([]byte, 4), h.Key, h.Version, h.CorrelationID)
		frame = a.Append(frame, h.Version)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		if _, err := c.Write(frame); err != nil {
			return
		}
	}
}

// connections returns how many connections the node has accepted.
func (n *node) connections() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.accepted
}

// stop ends the node as a crash does.
func (n *node) stop() {
	n.Close()
	n.mu.Lock()
	for _, c := range n.conns {
		c.Close()
	}
	n.mu.Unlock()
	n.wg.Wait()
}

// meet answers Meet with the id of the request, plus one, and lists topics with the version of the request.
func meet(h wire.Header, q wire.Message) wire.Message {
	if m, ok := q.(*wire.MeetRequest); ok {
		return &wire.MeetResponse{NodeId: m.NodeId + 1, ClusterId: h.ClientID}
	}
	return &wire.DescribeClusterResponse{ControllerId: int32(h.Version)}
}

// network is where tests look for nodes.
type network struct {
	mu    sync.Mutex
	nodes map[string]*node
}

func (w *network) set(addr string, n *node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[addr] = n
}

func (w *network) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	w.mu.Lock()
	n := w.nodes[addr]
	w.mu.Unlock()
	if n == nil {
		<-ctx.Done() // an address that nobody answers at
		return nil, ctx.Err()
	}
	return n.Dial(ctx)
}

// bubble runs a test in virtual time, with a client that runs and one node at "a:1".
func bubble(t *testing.T, answer func(h wire.Header, q wire.Message) wire.Message, test func(t *testing.T, c *Client, n *node, w *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := startNode(answer)
		w := &network{nodes: map[string]*node{"a:1": n}}
		c := New(Options{Dial: w.dial, ClientID: "tester"})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- c.Run(ctx) }()
		test(t, c, n, w)
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		if _, err := c.Call(t.Context(), "a:1", &wire.MeetRequest{}); !errors.Is(err, ErrNotSent) {
			t.Errorf("a call after the end: %v", err)
		}
		for _, n := range w.nodes {
			n.stop()
		}
	})
}

func ask(ctx context.Context, c *Client, id int32) error {
	a, err := c.Call(ctx, "a:1", &wire.MeetRequest{NodeId: id})
	if err != nil {
		return err
	}
	if m := a.(*wire.MeetResponse); m.NodeId != id+1 || m.ClusterId != "tester" {
		return fmt.Errorf("request %d got %+v", id, m)
	}
	return nil
}

func TestManyCallersShareAConnection(t *testing.T) {
	bubble(t, meet, func(t *testing.T, c *Client, n *node, _ *network) {
		var wg sync.WaitGroup
		for id := range int32(500) {
			wg.Go(func() {
				if err := ask(t.Context(), c, id); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		if got := n.connections(); got != 1 {
			t.Errorf("%d connections, want 1", got)
		}
	})
}

func TestBothNodesKnowTheVersion(t *testing.T) {
	bubble(t, meet, func(t *testing.T, c *Client, n *node, _ *network) {
		n.serves = []wire.ApiVersionsResponseApiVersion{{ApiKey: 60, MaxVersion: 1}, {ApiKey: 3, MaxVersion: 99}, {ApiKey: 76, MaxVersion: 0}}
		a, err := c.Call(t.Context(), "a:1", wire.NewDescribeClusterRequest())
		if err != nil || a.(*wire.DescribeClusterResponse).ControllerId != 1 {
			t.Errorf("DescribeCluster: %+v, %v; want version 1", a, err)
		}
		for _, q := range []wire.Message{wire.NewCreateTopicsRequest(), wire.NewShareGroupHeartbeatRequest()} {
			if _, err := c.Call(t.Context(), "a:1", q); !errors.Is(err, code.UnsupportedVersion) || !errors.Is(err, ErrNotSent) {
				t.Errorf("%T: %v, want an unsupported version", q, err)
			}
		}
		conn, err := c.Connect(t.Context(), "a:1")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for range 3 {
			version, body, err := conn.Call(t.Context(), wire.NewDescribeClusterRequest())
			d, a := wire.NewDecoder(body), new(wire.DescribeClusterResponse)
			if a.Decode(&d, version); err != nil || d.Done() != nil || version != 1 || a.ControllerId != 1 {
				t.Errorf("DescribeCluster v%d: %+v, %v, %v; want version 1", version, a, err, d.Done())
			}
		}
		if _, _, err := conn.Call(t.Context(), wire.NewCreateTopicsRequest()); !errors.Is(err, code.UnsupportedVersion) {
			t.Errorf("CreateTopics: %v, want an unsupported version", err)
		}
	})
}

// The caller must know whether a request may have been executed, since only then it must not repeat it.
func TestErrorsSayWhetherTheRequestWasSent(t *testing.T) {
	var release chan struct{} // made in the bubble
	answer := func(_ wire.Header, q wire.Message) wire.Message {
		switch q.(*wire.MeetRequest).NodeId {
		case 1:
			return nil
		case 2:
			<-release
		}
		return &wire.MeetResponse{}
	}
	bubble(t, answer, func(t *testing.T, c *Client, n *node, w *network) {
		release = make(chan struct{})
		if _, err := c.Call(t.Context(), "a:1", &wire.MeetRequest{NodeId: 1}); !errors.Is(err, io.EOF) || errors.Is(err, ErrNotSent) {
			t.Errorf("the node closed the connection after the request: %v", err)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.Call(short, "a:1", &wire.MeetRequest{NodeId: 2}); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, ErrNotSent) {
			t.Errorf("the node has the request and is slow: %v", err)
		}
		close(release)
		short, cancel = context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if _, err := c.Call(short, "nowhere:1", &wire.MeetRequest{}); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrNotSent) {
			t.Errorf("the address does not answer: %v", err)
		}
		began := time.Now()
		if _, err := c.Call(t.Context(), "nowhere:1", &wire.MeetRequest{}); !errors.Is(err, ErrNotSent) || time.Since(began) > dialTimeout {
			t.Errorf("the address does not answer: %v after %v", err, time.Since(began))
		}
		n.stop()
		_, err := c.Call(t.Context(), "a:1", &wire.MeetRequest{})
		_, connect := c.Connect(t.Context(), "a:1")
		for _, err := range []error{err, connect} {
			if !errors.Is(err, syscall.ECONNREFUSED) || !errors.Is(err, ErrNotSent) {
				t.Errorf("the port is closed: %v", err)
			}
		}
	})
}

func TestARestartedNodeIsReachedAtOnce(t *testing.T) {
	bubble(t, meet, func(t *testing.T, c *Client, n *node, w *network) {
		for i := range int32(5) {
			if err := ask(t.Context(), c, i); err != nil {
				t.Fatal(err)
			}
			n.stop()
			n = startNode(meet)
			w.set("a:1", n)
		}
	})
}

// A node answers the requests of a connection in order, so those that may wait for long must not hold up the others.
func TestSlowRequestsDoNotDelayThoseThatAreAnsweredAtOnce(t *testing.T) {
	var release chan struct{} // made in the bubble
	answer := func(h wire.Header, q wire.Message) wire.Message {
		if _, ok := q.(*wire.DescribeClusterRequest); ok {
			<-release
		}
		if h.Key == brokerHeartbeat {
			return &wire.BrokerHeartbeatResponse{}
		}
		return meet(h, q)
	}
	bubble(t, answer, func(t *testing.T, c *Client, n *node, w *network) {
		release = make(chan struct{})
		var slow sync.WaitGroup
		for range 20 {
			slow.Go(func() {
				if _, err := c.Call(t.Context(), "a:1", wire.NewDescribeClusterRequest()); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait() // calls that begin at the same moment may choose the same connection
		}
		if err := ask(t.Context(), c, 7); err != nil {
			t.Error(err)
		}
		if _, err := c.Call(t.Context(), "a:1", wire.NewBrokerHeartbeatRequest()); err != nil {
			t.Error(err)
		}
		close(release)
		slow.Wait()
		if got := n.connections(); got != lanes {
			t.Errorf("%d connections, want %d", got, lanes)
		}
	})
}

// TCP notices late that the way to a node was cut. A call that waited in vain makes the next one connect again.
func TestASilentConnectionIsReplaced(t *testing.T) {
	var stuck chan struct{} // made in the bubble
	answer := func(h wire.Header, q wire.Message) wire.Message {
		if q.(*wire.MeetRequest).NodeId == 1 {
			<-stuck
		}
		return meet(h, q)
	}
	bubble(t, answer, func(t *testing.T, c *Client, n *node, w *network) {
		stuck = make(chan struct{})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		var patient sync.WaitGroup
		patient.Go(func() {
			if err := ask(t.Context(), c, 1); err != nil {
				t.Errorf("a caller with more patience: %v", err)
			}
		})
		if err := ask(ctx, c, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a silent node: %v", err)
		}
		if err := ask(t.Context(), c, 2); err != nil {
			t.Error(err)
		}
		if got := n.connections(); got != 2 {
			t.Errorf("%d connections, want 2", got)
		}
		close(stuck)
		patient.Wait()
	})
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	bubble(t, meet, func(t *testing.T, c *Client, n *node, w *network) {
		for i := range int32(3) {
			if err := ask(t.Context(), c, i); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * idleTimeout)
			synctest.Wait()
			c.mu.Lock()
			open := len(c.shared)
			c.mu.Unlock()
			if open != 0 {
				t.Errorf("%d connections are open after %v without calls", open, 2*idleTimeout)
			}
		}
	})
}

func TestInvalidResponsesEndTheConnection(t *testing.T) {
	for name, response := range map[string][]byte{
		"too large":                {0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 1},
		"too small":                {0, 0, 0, 3, 0, 0, 0},
		"another request":          {0, 0, 0, 5, 0, 0, 0, 9, 0},
		"cut short":                {0, 0, 1, 0, 0, 0, 0, 1, 0, 0},
		"a body that is no answer": {0, 0, 0, 6, 0, 0, 0, 1, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := memnet.Listen("node")
				c := New(Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return l.Dial(ctx) }})
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan error, 1)
				go func() { ended <- c.Run(ctx) }()
				var server sync.WaitGroup
				server.Go(func() {
					for range 2 {
						nc, err := l.Accept()
						if err != nil {
							t.Error(err)
							return
						}
						_, _ = io.ReadAtLeast(nc, make([]byte, 1000), 12)
						_, _ = nc.Write(response)
						nc.Close()
					}
				})
				if a, err := c.Call(t.Context(), "a:1", &wire.MeetRequest{}); err == nil || errors.Is(err, ErrNotSent) {
					t.Errorf("%+v, %v", a, err)
				}
				conn, err := c.Connect(t.Context(), "a:1")
				if err != nil {
					t.Fatal(err)
				}
				_, body, err := conn.Call(t.Context(), &wire.MeetRequest{})
				if name == "a body that is no answer" { // which the caller decodes
					if err != nil || len(body) != 1 {
						t.Errorf("%x, %v", body, err)
					}
				} else if err == nil || errors.Is(err, ErrNotSent) {
					t.Errorf("%x, %v", body, err)
				} else if _, _, err := conn.Call(t.Context(), &wire.MeetRequest{}); !errors.Is(err, ErrNotSent) {
					t.Errorf("the next call: %v", err)
				}
				conn.Close()
				cancel()
				<-ended
				server.Wait()
				l.Close()
			})
		})
	}
}

func TestAConnectionNoticesThatTheNodeHasEnded(t *testing.T) {
	bubble(t, meet, func(t *testing.T, c *Client, n *node, w *network) {
		conn, err := c.Connect(t.Context(), "a:1")
		if err != nil {
			t.Fatal(err)
		}
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := conn.Wait(short); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a node that is alive: %v", err)
		}
		if _, _, err := conn.Call(t.Context(), &wire.MeetRequest{}); err != nil {
			t.Errorf("a call after Wait: %v", err)
		}
		if _, _, err := conn.Call(short, &wire.MeetRequest{}); !errors.Is(err, ErrNotSent) {
			t.Errorf("a call without time: %v", err)
		}
		go func() { time.Sleep(time.Second); n.stop() }()
		if err := conn.Wait(t.Context()); !errors.Is(err, io.EOF) {
			t.Errorf("a node that has ended: %v", err)
		}
		time.Sleep(time.Second)
	})
}

func TestTheEndOfASharedConnectionIsNoticed(t *testing.T) {
	bubble(t, meet, func(t *testing.T, c *Client, n *node, w *network) {
		if c.Lost("a:1") != nil {
			t.Error("there is a connection before the first call")
		}
		if _, err := c.Call(t.Context(), "a:1", &wire.MeetRequest{}); err != nil {
			t.Fatal(err)
		}
		lost := c.Lost("a:1")
		synctest.Wait()
		select {
		case <-lost:
			t.Error("the connection has ended before the node")
		default:
		}
		n.stop()
		<-lost
	})
}
