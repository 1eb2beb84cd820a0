package server

import (
	"fmt"
	"net"
	"runtime"
	"testing"
)

func TestAWaitingReplyHasNoGoroutine(t *testing.T) {
	r := start(t, nil)
	clients := make([]*client, 20)
	for i := range clients {
		clients[i] = r.dial()
		clients[i].send(frame(toyEcho, 3, 0, nil))
		clients[i].expect(0, nil)
	}
	before := runtime.NumGoroutine()
	for i, c := range clients {
		c.send(frame(toyPark, 3, 1, fmt.Append(nil, i)))
	}
	for i := range clients {
		eventually(t, "parked", func() bool { return r.toys.has(fmt.Sprint(i)) })
	}
	eventually(t, "goroutines end", func() bool { return runtime.NumGoroutine() <= before })
}

func TestAProducerSendsTheRepliesThatItWakes(t *testing.T) {
	r := start(t, nil)
	producer, consumer, other := r.dial(), r.dial(), r.dial()
	for i := range 100 {
		a, b := fmt.Appendf(nil, "a%d", i), fmt.Appendf(nil, "b%d", i)
		consumer.send(frame(toyPark, 3, int32(i), a))
		other.send(frame(toyPark, 3, int32(i), b))
		eventually(t, "parked", func() bool { return r.toys.has(string(a)) && r.toys.has(string(b)) })
		producer.send(append(frame(toyWake, 3, int32(i), a), frame(toyWake, 3, int32(i), b)...))
		producer.expect(int32(i), nil)
		producer.expect(int32(i), nil)
		consumer.expect(int32(i), a)
		other.expect(int32(i), b)
	}
}

func TestAProducerDoesNotWaitForASlowConsumer(t *testing.T) {
	r := start(t, nil)
	r.toys.fill(t, 200<<10)
	producer, consumer := r.dial(), r.dial()
	consumer.Conn.(*net.TCPConn).SetReadBuffer(64 << 10)
	const n = 80 // more than the consumer's socket takes
	for i := range n {
		name := fmt.Appendf(nil, "bulk%d", i)
		consumer.send(frame(toyPark, 3, int32(i), name))
		eventually(t, "parked", func() bool { return r.toys.has(string(name)) })
		producer.send(frame(toyWake, 3, int32(i), name))
		producer.expect(int32(i), nil)
		producer.send(frame(toyEcho, 3, int32(i), name))
		producer.expect(int32(i), name)
	}
	for i := range n {
		consumer.expect(int32(i), fmt.Appendf(nil, "bulk%d%s", i, r.toys.memory))
	}
}

func TestAConsumerDoesNotWaitForASlowProducer(t *testing.T) {
	r := start(t, nil)
	r.toys.fill(t, 32<<20) // more than the producer's socket takes
	producer, consumer := r.dial(), r.dial()
	consumer.send(frame(toyPark, 3, 1, []byte("loud")))
	eventually(t, "parked", func() bool { return r.toys.has("loud") })
	producer.send(frame(toyWake, 3, 2, []byte("loud")))
	consumer.expect(1, []byte("loud"))
	producer.expect(2, r.toys.memory)
}

func TestAConnectionWithLargeParkedRepliesKeepsItsOrder(t *testing.T) {
	r := start(t, nil)
	r.toys.fill(t, 2*mostGathered)
	c := r.dial()
	for i := range 50 {
		name := fmt.Appendf(nil, "late-bulk%d", i) // its reader finishes it at once
		c.send(append(frame(toyPark, 3, int32(2*i), name), frame(toyEcho, 3, int32(2*i+1), name)...))
		c.expect(int32(2*i), fmt.Appendf(nil, "%s%s", name, r.toys.memory))
		c.expect(int32(2*i+1), name)
	}
	if n := len(r.connections()); n != 1 {
		t.Errorf("%d connections", n)
	}
}
