package mqtt

import (
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/eclipse/paho.mqtt.golang/packets"
)

// broker is a fake with one session. It sends its queue right after CONNACK, at most window messages without an acknowledgement.
type broker struct {
	uri     string // the line of the configuration
	address string
	window  int

	mu      sync.Mutex
	session net.Conn // the connection that gets new messages, or nil
	queue   []*packets.PublishPacket
	events  []string
	hangUp  string // the payload at which to close the connection, once
}

func newBroker(t testing.TB, window int, queued ...string) *broker {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &broker{address: listener.Addr().String(), uri: "mqtt.server.uri=tcp://" + listener.Addr().String(), window: window, hangUp: "hang up"}
	for i, payload := range queued {
		b.enqueue(uint16(i+1), payload)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		// One connection at a time, so that the next finds all acknowledgements of the last.
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			b.serve(conn)
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		wg.Wait()
	})
	return b
}

// enqueue adds a message to the session.
func (b *broker) enqueue(id uint16, payload string) {
	p := packets.NewControlPacket(packets.Publish).(*packets.PublishPacket)
	p.Qos, p.MessageID, p.TopicName, p.Payload = 1, id, "a/b", []byte(payload)

	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, p)
	if b.session != nil && len(b.queue) <= b.window {
		_ = p.Write(b.session) // the next connection gets it again
	}
}

func (b *broker) serve(conn net.Conn) {
	defer conn.Close()
	for {
		p, err := packets.ReadPacket(conn)
		if err != nil {
			return
		}

		b.mu.Lock()
		answers, open := b.answer(p)
		for _, answer := range answers {
			_ = answer.Write(conn) // the next read fails too
		}
		b.session = conn
		b.mu.Unlock()

		if !open {
			return
		}
	}
}

func (b *broker) answer(p packets.ControlPacket) (answers []packets.ControlPacket, open bool) {
	switch p := p.(type) {
	case *packets.ConnectPacket:
		b.events = append(b.events, fmt.Sprint("connect ", p.ClientIdentifier, " clean=", p.CleanSession))
		ack := packets.NewControlPacket(packets.Connack).(*packets.ConnackPacket)
		if p.Username == "stranger" {
			ack.ReturnCode = packets.ErrRefusedNotAuthorised
		}
		ack.SessionPresent = !p.CleanSession && p.Username != "forgotten"
		answers = append(answers, ack)
		for i := 0; i < min(b.window, len(b.queue)) && !p.CleanSession; i++ {
			answers = append(answers, b.queue[i])
		}
	case *packets.PubackPacket:
		b.queue = slices.DeleteFunc(b.queue, func(queued *packets.PublishPacket) bool { return queued.MessageID == p.MessageID })
		if len(b.queue) >= b.window {
			answers = append(answers, b.queue[b.window-1])
		}
	case *packets.PingreqPacket:
		answers = append(answers, packets.NewControlPacket(packets.Pingresp))
	case *packets.UnsubscribePacket:
		b.events = append(b.events, fmt.Sprint("unsubscribe ", p.Topics))
	case *packets.SubscribePacket:
		if p.Topics[0] == markerTopic {
			return nil, false
		}
		ack := packets.NewControlPacket(packets.Suback).(*packets.SubackPacket)
		ack.MessageID, ack.ReturnCodes = p.MessageID, p.Qoss
		if p.Topics[0] == "forbidden" {
			ack.ReturnCodes[0] = subscriptionRefused
		}
		if p.Topics[0] == "lowered" {
			ack.ReturnCodes[0]--
		}
		answers = append(answers, ack)
	case *packets.PublishPacket:
		if string(p.Payload) == b.hangUp {
			b.hangUp = "never again"
			return nil, false
		}
		b.events = append(b.events, fmt.Sprintf("%s=%s", p.TopicName, p.Payload))
		ack := packets.NewControlPacket(packets.Puback).(*packets.PubackPacket)
		ack.MessageID = p.MessageID
		answers = append(answers, ack)
	}
	return answers, true
}

func (b *broker) log() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.events)
}
