package app

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// answers listens as somebody who is no broker, and answers the first bytes of each connection with reply; a nil
// one is silence.
func answers(t *testing.T, reply []byte) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer conn.Close()
				buf := make([]byte, 4096)
				for {
					if _, err := conn.Read(buf); err != nil {
						return
					}
					if reply != nil {
						_, _ = conn.Write(reply)
						return
					}
				}
			})
		}
	})
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	return l.Addr().String()
}

// ask asks for the topics as a command does.
func ask(a *App) *failure.Error {
	c := &cobra.Command{}
	c.SetContext(context.Background())
	err := a.Run(c, func(ctx context.Context, cl *client.Client) error {
		if _, err := cl.Admin.ListTopics(ctx); err != nil {
			return failure.Wrap(err, "the topics could not be listed")
		}
		return nil
	})
	if err == nil {
		return nil
	}
	return failure.From(err)
}

func TestWhoIsNoBrokerIsCalledSo(t *testing.T) {
	for _, c := range []struct {
		name       string
		reply      []byte
		properties []string
		why, try   string
	}{
		{"HTTP", []byte("HTTP/1.1 400 Bad Request\r\n\r\n"), nil, "HTTP server", "port of a broker"},
		{"a TLS alert", []byte{0x15, 3, 3, 0, 2, 2, 40, 0}, nil, "the broker uses TLS", "security.protocol=SSL"},
		{"noise of a large size", []byte("\x70aaaaaaaa"), nil, "does not speak Kafka's protocol", "port of a broker"},
		{"noise of a negative size", []byte("\xf0aaaaaaaa"), nil, "does not speak Kafka's protocol", "port of a broker"},
		{"the end at once", []byte{}, nil, "closed the connection immediately", "SASL_SSL"},
		{"no TLS", []byte("hello, this is something else"), []string{"security.protocol=SSL"}, "the broker does not use TLS", "PLAINTEXT"},
		{"no SASL", []byte{}, []string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=u", "sasl.password=p"}, "closed the connection immediately", "PLAINTEXT"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			a := testApp(nil)
			a.brokers, a.properties = answers(t, c.reply), c.properties
			f := ask(a)
			if f == nil || f.Code != failure.CodeUnreachable || ExitCode(f) != ExitFailed || !strings.Contains(f.Why, c.why) || !strings.Contains(f.Try, c.try) {
				t.Errorf("%+v", f)
			}
		})
	}
}

func TestSilenceEndsWithTheTimeoutAndExitCode5(t *testing.T) {
	a := testApp(nil)
	a.brokers, a.timeout = answers(t, nil), timeoutFlag(300*time.Millisecond)
	began := time.Now()
	f := ask(a)
	if f == nil || f.Code != failure.CodeTimeout || ExitCode(f) != ExitTimeout || !strings.Contains(f.Why, "no answer within 300 ms from "+a.brokers) {
		t.Errorf("%+v", f)
	}
	if took := time.Since(began); took > 20*time.Second {
		t.Errorf("it took %s", took)
	}
}

func TestAnAddressThatCannotBeIsRefusedBeforeItIsDialled(t *testing.T) {
	for addr, want := range map[string]string{
		"localhost:":        "the port must be",
		"localhost:abc":     "the port must be",
		"localhost:99999":   "from 1 to 65535",
		"a b":               "not a host name",
		"http://localhost":  "no http://",
		"a:b:c":             "expected HOST:PORT",
		"localhost:0":       "from 1 to 65535",
		"good:1,localhost:": "the port must be",
	} {
		a := testApp(nil)
		a.brokers = addr
		_, _, err := a.Seeds()
		if err == nil {
			t.Errorf("%s is accepted", addr)
			continue
		}
		if f := failure.From(err); ExitCode(f) != ExitUsage || f.Try == "" || !strings.Contains(f.Why, want) {
			t.Errorf("%s: %+v", addr, f)
		}
	}
	for addr, want := range map[string]string{"::1": "[::1]:9092", "[::1]": "[::1]:9092", "[fe80::1]:9093": "[fe80::1]:9093", "10.0.0.1": "10.0.0.1:9092"} {
		a := testApp(nil)
		a.brokers = addr
		if addrs, _, err := a.Seeds(); err != nil || strings.Join(addrs, ",") != want {
			t.Errorf("%s: %v %v", addr, addrs, err)
		}
	}
}
