package intake

import (
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/connect"
)

// MaxConnections limits the open connections of a listener.
const MaxConnections = 1024

// Listen listens for TCP connections, with TLS if the endpoint has it. It closes those beyond MaxConnections, and warns.
func (e Endpoint) Listen(env connect.Env) (net.Listener, error) {
	inner, err := net.ListenTCP(e.network("tcp"), net.TCPAddrFromAddrPort(e.Address))
	if err != nil {
		return nil, e.explain(err)
	}
	e.announce(env, inner.Addr())

	l := &listener{Listener: inner, env: env}
	if e.TLS != nil {
		return tls.NewListener(l, e.TLS), nil
	}
	return l, nil
}

// ListenUDP listens for datagrams.
func (e Endpoint) ListenUDP(env connect.Env) (*net.UDPConn, error) {
	conn, err := net.ListenUDP(e.network("udp"), net.UDPAddrFromAddrPort(e.Address))
	if err != nil {
		return nil, e.explain(err)
	}

	e.announce(env, conn.LocalAddr())
	return conn, nil
}

// network keeps 0.0.0.0 from including IPv6, which the worker may not have allowed.
func (e Endpoint) network(protocol string) string {
	if e.Address.Addr().Is4() {
		return protocol + "4"
	}
	return protocol + "6"
}

func (e Endpoint) explain(err error) error {
	return fmt.Errorf("cannot listen on %s: %w; free that address, or change the key listeners", e, err)
}

func (e Endpoint) announce(env connect.Env, address net.Addr) {
	env.Logger.Info("the task is listening", "event", "connect_listening", "url", e.Scheme+"://"+address.String())
}

type listener struct {
	net.Listener
	env     connect.Env
	open    atomic.Int32
	refused Counter
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	for {
		inner, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		c := &conn{Conn: inner, release: sync.OnceFunc(func() { l.open.Add(-1) })}
		if l.open.Add(1) <= MaxConnections {
			return c, nil
		}

		_ = c.Close() // nothing was written
		if count, due := l.refused.Add(1); due {
			l.env.Warn("a connection was refused", "event", "connect_sender_refused",
				"error", fmt.Sprintf("the listener has its limit of %d connections", MaxConnections), "count", count)
		}
	}
}

type conn struct {
	net.Conn
	release func()
}

// Close implements net.Conn.
func (c *conn) Close() error {
	c.release()
	return c.Conn.Close()
}
