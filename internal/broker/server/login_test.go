package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/node/memnet"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// withLogin makes the listener ask for a login with PLAIN, as alice with the password secret.
func withLogin(t *testing.T) func(*Config) {
	l, err := sasl.New(sasl.Options{Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "secret"}, MaxSession: map[string]time.Duration{sasl.Plain: time.Minute},
		MaxRequest: 8 << 10, FailureDelay: 100 * time.Millisecond}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return func(c *Config) { c.Listeners[0].Login = l }
}

// login sends a name and a password, and returns the response.
func (c *client) login(token string) *wire.SaslAuthenticateResponse {
	c.tb.Helper()
	c.send(frame(saslHandshake, 1, 1, (&wire.SaslHandshakeRequest{Mechanism: sasl.Plain}).Append(nil, 1)))
	c.reply()
	c.send(frame(saslAuthenticate, 1, 2, (&wire.SaslAuthenticateRequest{AuthBytes: []byte(token)}).Append(nil, 1)))
	_, body := c.reply()
	a, d := new(wire.SaslAuthenticateResponse), wire.NewDecoder(body)
	if a.Decode(&d, 1); d.Err() != nil {
		c.tb.Fatal(d.Err())
	}
	return a
}

func TestBeforeTheLoginNothingElseIsServed(t *testing.T) {
	bubble(t, withLogin(t), func(r *rig) {
		for name, request := range map[string][]byte{
			"another API":                       frame(toyEcho, 3, 1, []byte("x")),
			"a large request":                   frame(apiVersions, 0, 1, make([]byte, 5<<10)),
			"a token without a mechanism":       frame(saslAuthenticate, 1, 1, (&wire.SaslAuthenticateRequest{}).Append(nil, 1)),
			"an HTTP request":                   []byte("GET / HTTP/1.1\r\n\r\n"),
			"a frame that claims two gigabytes": {0x7f, 0xff, 0xff, 0xff, 0},
		} {
			c := r.dial()
			go c.Write(request)
			if n, err := c.Read(make([]byte, 4)); n > 0 && name != "a token without a mechanism" || n == 0 && err == nil {
				t.Errorf("%s is answered", name)
			}
			c.Close()
		}
		began := time.Now()
		r.dial().closed()
		if waited := time.Since(began); waited != handshakeTimeout {
			t.Errorf("a client that says nothing is disconnected after %s", waited)
		}
	})
}

// Case 55 of the failure catalogue: whoever guesses passwords has to wait for each answer, and connect again.
func TestAFailedLoginIsAnsweredLateAndEndsTheConnection(t *testing.T) {
	bubble(t, withLogin(t), func(r *rig) {
		c, began := r.dial(), time.Now()
		if a := c.login("\x00alice\x00guess"); a.ErrorCode != int16(code.SaslAuthenticationFailed) {
			t.Errorf("%+v", a)
		}
		if waited := time.Since(began); waited < 100*time.Millisecond || waited > 200*time.Millisecond {
			t.Errorf("it is answered after %s", waited)
		}
		c.closed()
	})
}

func TestSilentConnectionsDoNotUseUpMaxConnections(t *testing.T) {
	const limit = mostGuests + 10
	configure := func(c *Config) {
		withLogin(t)(c)
		c.Limits.MaxConnections = limit
	}

	bubble(t, configure, func(r *rig) {
		began := time.Now()
		for range limit + 10 {
			r.dial()
			synctest.Wait()
		}

		if a := r.dial().login("\x00alice\x00secret"); a.ErrorCode != 0 || time.Since(began) > 0 {
			t.Errorf("got %+v after %s", a, time.Since(began))
		}
	})
}

// A defect in what strangers reach costs them their connection, and nobody else anything.
func TestAPanicBeforeTheLoginEndsOneConnection(t *testing.T) {
	bubble(t, withLogin(t), func(r *rig) {
		r.toys.table[apiVersions].Handle = func(context.Context, *rpc.Call, *rpc.Reply) { panic("toy") }
		c := r.dial()
		c.send(frame(apiVersions, 0, 1, nil))
		c.closed()
		if a := r.dial().login("\x00alice\x00secret"); a.ErrorCode != 0 {
			t.Errorf("another client is answered %+v", a)
		}
	})
}

func TestAClientStaysOnlyIfItAuthenticatesAgain(t *testing.T) {
	bubble(t, withLogin(t), func(r *rig) {
		c := r.dial()
		if a := c.login("\x00alice\x00secret"); a.ErrorCode != 0 || a.SessionLifetimeMs != 60_000 {
			t.Fatalf("%+v", a)
		}
		c.send(frame(toyEcho, 3, 3, []byte("in")))
		c.expect(3, []byte("in"))
		time.Sleep(2 * time.Minute)
		c.send(frame(toyEcho, 3, 4, []byte("late")))
		c.closed()
	})
}

// Clients that only know SaslHandshake v0 send tokens without requests around them.
func TestOldClientsLogInWithBareTokens(t *testing.T) {
	bubble(t, withLogin(t), func(r *rig) {
		c := r.dial()
		c.send(frame(saslHandshake, 0, 1, (&wire.SaslHandshakeRequest{Mechanism: sasl.Plain}).Append(nil, 0)))
		c.reply()
		token := []byte("\x00alice\x00secret")
		c.send(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...))
		if n, err := c.Read(make([]byte, 4)); n != 4 || err != nil {
			t.Fatal(n, err)
		}
		c.send(frame(toyEcho, 3, 2, []byte("in")))
		c.expect(2, []byte("in"))
	})
}

// FuzzFramesOfALogin sends whole conversations of requests, tokens and garbage. A connection always comes to an end, and nobody is served who
// has not sent the password.
func FuzzFramesOfALogin(f *testing.F) {
	l, err := sasl.New(sasl.Options{Mechanisms: []string{sasl.Plain, "SCRAM-SHA-256"}, Passwords: map[string]string{"alice": "secret"}, MaxRequest: 8 << 10}, nil)
	if err != nil {
		f.Fatal(err)
	}
	mem := memnet.Listen("memory")
	s := New(Config{Listeners: []Listener{{Name: "CLIENTS", Addrs: []string{"memory:1"}, Login: l}}, Listen: func(string, string) (net.Listener, error) { return mem, nil }},
		newToys(), slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err := s.Listen(); err != nil {
		f.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	f.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			f.Error(err)
		}
	})
	right, served := []byte("\x00alice\x00secret"), []byte("this was served")
	// Each step is a letter and an argument: n names a mechanism, p and w are the right and a wrong password, b is the right one without a
	// request around it, v asks for versions, e is another request, c cuts it, and r sends as many of the next bytes as they are.
	mutate.Add(f, 50, []byte("v\x03n\x01p\x01e\x00"))
	mutate.Add(f, 50, []byte("n\x00b\x00e\x00"))
	mutate.Add(f, 50, []byte("e\x00n\x01"))
	mutate.Add(f, 50, []byte("n\x01w\x01p\x01e\x00"))
	mutate.Add(f, 50, []byte("n\x03p\x02n\x01v\x00p\x00n\x01p\x00e\x00"))
	mutate.Add(f, 50, []byte("r\x05\x7f\xff\xff\xff\x00"))
	mutate.Add(f, 50, []byte("n\x01p\x01c\x07e\x00"))
	f.Fuzz(func(t *testing.T, steps []byte) {
		var b []byte
		request := func(key, version int16, m wire.Message) []byte {
			body := m.Append(nil, version)
			if key == saslAuthenticate && version >= 2 {
				body = append([]byte{0}, body...) // the tags of the header
			}
			return frame(key, version, 1, body)
		}
		for len(steps) >= 2 && len(b) < 64<<10 {
			step, arg := steps[0], steps[1]
			switch steps = steps[2:]; step {
			case 'n':
				b = append(b, request(saslHandshake, int16(arg&1), &wire.SaslHandshakeRequest{Mechanism: []string{sasl.Plain, "SCRAM-SHA-256", "", "GSSAPI"}[arg>>1&3]})...)
			case 'p':
				b = append(b, request(saslAuthenticate, int16(arg%3), &wire.SaslAuthenticateRequest{AuthBytes: right})...)
			case 'w':
				b = append(b, request(saslAuthenticate, int16(arg%3), &wire.SaslAuthenticateRequest{AuthBytes: right[:arg%14]})...)
			case 'b':
				b = append(binary.BigEndian.AppendUint32(b, uint32(len(right))), right...)
			case 'v':
				b = append(b, frame(apiVersions, int16(int8(arg)), 1, nil)...)
			case 'e':
				b = append(b, frame(toyEcho, 3, 1, served)...)
			case 'c':
				b = append(b, frame(toyEcho, 3, 1, served)[:arg%30]...)
			case 'r':
				n := min(int(arg), len(steps))
				b, steps = append(b, steps[:n]...), steps[n:]
			}
		}
		c, err := mem.Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(5 * time.Minute))
		go func() {
			_, _ = c.Write(b) // the server may close the connection before it has read everything
			_ = c.(*memnet.Conn).CloseWrite()
		}()
		answers, err := io.ReadAll(c)
		if e, ok := err.(net.Error); ok && e.Timeout() {
			t.Fatal("the connection is still open")
		}
		if bytes.Contains(answers, served) && !bytes.Contains(b, right) {
			t.Errorf("%x was served", b)
		}
	})
}
