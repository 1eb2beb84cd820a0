package rabbitmq

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
)

// The types of frames.
const (
	methodFrame = 1
	headerFrame = 2
	bodyFrame   = 3
)

// method is the class and the id of a method of AMQP 0-9-1.
type method [2]uint16

// server is a fake with one quorum queue. The first time that it gets one of the bodies "return", "nack" or
// "hang up", it does that.
type server struct {
	address  []string // the lines of the configuration
	hostPort string

	mu         sync.Mutex
	current    *client // the latest connection
	queue      []string
	seen       map[string]bool
	deliveries map[string]int // by body
}

// client is the server's side of a connection.
type client struct {
	*server
	conn       net.Conn
	channel    uint16
	delivered  []string // by their tags, from 1
	prefetch   int
	consumer   string   // the tag of the latest one, until it is canceled
	pending    []string // what that consumer has not acknowledged
	published  uint64
	properties []byte // the header frame of the message that is arriving
	closing    bool
}

func newServer(t testing.TB, queued ...string) *server {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	host, port, _ := net.SplitHostPort(listener.Addr().String())
	s := &server{address: []string{"rabbitmq.host=" + host, "rabbitmq.port=" + port}, queue: queued, seen: map[string]bool{}}
	s.hostPort = listener.Addr().String()
	s.deliveries = map[string]int{}
	var wg sync.WaitGroup
	wg.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			(&client{server: s, conn: conn}).serve()
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
	return s
}

func (s *server) enqueue(body string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.queue = append(s.queue, body)
	if s.current != nil {
		s.current.deliver()
	}
}

func (s *server) messages() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.queue)
}

func (s *server) deliveryCounts() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprint(s.deliveries)
}

func (c *client) serve() {
	defer c.conn.Close()
	_, _ = io.CopyN(io.Discard, c.conn, 8)
	c.call(method{10, 10}, uint8(0), uint8(9), uint32(0), uint32(5), []byte("PLAIN"), uint32(5), []byte("en_US"))
	for {
		var head struct {
			Type    uint8
			Channel uint16
			Size    uint32
		}
		if binary.Read(c.conn, binary.BigEndian, &head) != nil {
			return
		}
		payload := make([]byte, head.Size+1)
		if _, err := io.ReadFull(c.conn, payload); err != nil {
			return
		}
		c.mu.Lock()
		c.current = c
		switch c.channel, payload = head.Channel, payload[:head.Size]; head.Type {
		case methodFrame:
			c.answer(method{binary.BigEndian.Uint16(payload), binary.BigEndian.Uint16(payload[2:])}, payload[4:])
		case headerFrame:
			c.properties = payload
		case bodyFrame:
			c.receive(string(payload))
		}
		c.mu.Unlock()
	}
}

func (c *client) answer(m method, args []byte) {
	ok := method{m[0], m[1] + 1}
	switch m {
	case method{10, 11}: // connection.start-ok
		if strings.Contains(string(args), "wrong") {
			c.refuseLogin(string(args))
			return
		}
		c.call(method{10, 30}, uint16(0), uint32(4096), uint16(0))
	case method{10, 40}: // connection.open
		c.call(ok, "")
	case method{20, 10}: // channel.open
		c.call(ok, uint32(0))
	case method{10, 50}, method{20, 40}, method{85, 10}: // the two closes and confirm.select
		c.call(ok)
	case method{60, 10}: // basic.qos
		c.prefetch = int(binary.BigEndian.Uint16(args[4:]))
		c.call(ok)
	case method{60, 30}: // basic.cancel
		tag := string(args[1 : 1+args[0]])
		if tag == c.consumer {
			c.consumer = ""
		}
		c.call(ok, tag)
	case method{60, 20}: // basic.consume
		queue, rest := args[3:3+args[2]], args[3+args[2]:]
		tag := string(rest[1 : 1+rest[0]])
		c.call(ok, tag)
		if strings.Contains(string(rest), "x-priority") {
			return
		}
		c.consumer = tag
		c.pending = nil
		c.deliver()
		if string(queue) == "deleted" {
			c.call(method{60, 30}, tag, true)
		}
	case method{60, 80}: // basic.ack
		c.remove(binary.BigEndian.Uint64(args))
		c.deliver()
	case method{60, 120}: // basic.nack
		body := c.remove(binary.BigEndian.Uint64(args))
		c.queue = slices.Insert(c.queue, 0, body)
	}
}

// refuseLogin gives a reason only to a client that has asked for one, as RabbitMQ does.
func (c *client) refuseLogin(properties string) {
	if strings.Contains(properties, "authentication_failure_close") {
		c.call(method{10, 50}, uint16(403), "ACCESS_REFUSED", uint32(0))
	} else {
		_ = c.conn.Close()
	}
}

// remove takes a delivered message out of the queue, and returns it.
func (c *client) remove(tag uint64) string {
	body := c.delivered[tag-1]
	same := func(other string) bool { return other == body }
	c.queue = slices.DeleteFunc(c.queue, same)
	c.pending = slices.DeleteFunc(c.pending, same)

	return body
}

// deliver sends as many messages as the prefetch count allows.
func (c *client) deliver() {
	const hasHeaders, countHeader = 0x2000, "x-delivery-count"

	for _, body := range c.queue {
		if c.consumer == "" || len(c.pending) == c.prefetch || slices.Contains(c.delivered, body) {
			continue
		}

		count := c.deliveries[body]
		c.deliveries[body]++
		c.delivered = append(c.delivered, body)
		c.pending = append(c.pending, body)

		c.call(method{60, 60}, c.consumer, uint64(len(c.delivered)), count > 0, "", "q")
		c.write(headerFrame, uint16(60), uint16(0), uint64(len(body)), uint16(hasHeaders),
			uint32(1+len(countHeader)+1+8), countHeader, byte('l'), int64(count))
		c.write(bodyFrame, []byte(body))
	}
}

func (c *client) receive(body string) {
	if c.closing {
		return
	}
	first := !c.seen[body]
	c.seen[body] = true
	c.published++
	switch {
	case strings.HasPrefix(body, "large"):
		c.closing = true
		c.call(method{20, 40}, uint16(406), "PRECONDITION_FAILED - message size 5 is larger than configured max size 4", uint32(0))
		return
	case first && body == "hang up":
		_ = c.conn.Close()
		return
	case first && body == "nack":
		c.call(method{60, 120}, c.published, false)
		return
	case first && body == "return":
		c.call(method{60, 50}, uint16(312), "NO_ROUTE", "", "")
		c.write(headerFrame, c.properties)
		c.write(bodyFrame, []byte(body))
	default:
		c.queue = append(c.queue, body)
	}
	c.call(method{60, 80}, c.published, false)
}

func (c *client) call(m method, args ...any) { c.write(methodFrame, append([]any{m}, args...)...) }

// write sends a frame. Strings are short strings.
func (c *client) write(frameType uint8, fields ...any) {
	var payload []byte
	for _, field := range fields {
		if text, ok := field.(string); ok {
			field = append([]byte{byte(len(text))}, text...)
		}
		payload, _ = binary.Append(payload, binary.BigEndian, field)
	}
	head := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16([]byte{frameType}, c.channel), uint32(len(payload)))
	_, _ = c.conn.Write(slices.Concat(head, payload, []byte{0xce})) // the next read fails too
}
