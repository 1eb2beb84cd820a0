package client

import (
	"net"
	"slices"
	"testing"
	"time"
)

func TestAnAddressThatStaysSilentIsLeftOut(t *testing.T) {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	frozen, running := listen(), listen()
	go func() {
		for conn, err := running.Accept(); err == nil; conn, err = running.Accept() {
			_, _ = conn.Write([]byte{0})
			_ = conn.Close()
		}
	}()
	c := Config{Brokers: []string{frozen.Addr().String(), running.Addr().String()}, Timeout: time.Minute}
	if seeds, err := c.seeds(t.Context()); err != nil || !slices.Equal(seeds, c.Brokers[1:]) {
		t.Errorf("%v, %v; want %v", seeds, err, c.Brokers[1:])
	}
}

func TestTheNameOfAListenerBeforeAnAddressIsIgnored(t *testing.T) {
	if got := SplitBrokers("SASL_SSL://a:1, plaintext://b"); !slices.Equal(got, []string{"a:1", "b:9092"}) {
		t.Error(got)
	}
}
