package syslog

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"
)

const (
	handshakeTimeout = 10 * time.Second
	// errorDelay is the pause after a socket's error, such as a lack of file descriptors.
	errorDelay = 100 * time.Millisecond
	// socketBytes is the buffer for bursts of datagrams. The system may grant less.
	socketBytes = 4 << 20
)

func (t *task) accept(listener net.Listener) {
	for t.ctx.Err() == nil {
		conn, err := listener.Accept()
		if err != nil {
			t.pauseAfter(err)
			continue
		}
		t.serve(conn.Close, func() { t.readStream(conn) })
	}
}

// readStream waits while the queue is full, which slows the sender down.
func (t *task) readStream(conn net.Conn) {
	peer, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	input := bufio.NewReader(conn)
	if err := t.handshake(conn, input); err != nil {
		t.warnOfRefusal(peer, err)
		return
	}

	for {
		f, readErr := readFrame(input)
		if r, ok := t.record(f, peer); ok {
			if _, err := t.Add(t.ctx, r); err != nil {
				t.abandoned.Add(1)
			}
		}
		if readErr != nil {
			return
		}
	}
}

// handshake returns an error unless the sender and the listener agree about TLS. A health check that sends nothing is no error.
func (t *task) handshake(conn net.Conn, input *bufio.Reader) error {
	secure, ok := conn.(*tls.Conn)
	if !ok {
		const handshakeRecord = 0x16
		if first, _ := input.Peek(1); len(first) == 1 && first[0] == handshakeRecord {
			return errors.New("it uses TLS, and the listener does not; use a listener with the scheme tls")
		}
		return nil
	}

	ctx, cancel := context.WithTimeout(t.ctx, handshakeTimeout)
	defer cancel()
	if err := secure.HandshakeContext(ctx); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// readDatagrams never waits for the queue, because only some systems say how many datagrams they have dropped meanwhile.
func (t *task) readDatagrams(conn *net.UDPConn) {
	data := make([]byte, 64<<10)
	control := make([]byte, 64)
	var known uint32

	for t.ctx.Err() == nil {
		size, controlSize, _, sender, err := conn.ReadMsgUDPAddrPort(data, control)
		if err != nil {
			t.pauseAfter(err)
			continue
		}

		if total, ok := droppedBySystem(control[:controlSize]); ok {
			t.countDropped(int(total - known))
			known = total
		}
		if r, ok := t.record(frame{data: data[:size]}, sender.Addr().String()); ok && !t.TryAdd(r) {
			t.countDropped(1)
		}
	}
}

func (t *task) countDropped(n int) {
	if count, due := t.dropped.Add(n); due {
		t.env.Warn("datagrams were dropped, because they came faster than they were stored; send them over TCP",
			"event", "connect_messages_dropped", "count", count)
	}
}

func (t *task) pauseAfter(err error) {
	t.warnOfRefusal("unknown", err)
	select {
	case <-t.ctx.Done():
	case <-time.After(errorDelay):
	}
}

func (t *task) warnOfRefusal(peer string, err error) {
	if t.ctx.Err() != nil {
		return
	}
	if count, due := t.refused.Add(1); due {
		t.env.Warn("a sender was refused", "event", "connect_sender_refused", "peer", peer, "error", err.Error(), "count", count)
	}
}
