package syslog

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/connector/intake"
)

func open(t *testing.T, lines ...string) (*task, chan string) {
	warnings := make(chan string, 100)
	env := connecttest.SourceEnv(t, Source{}, connecttest.Config(lines...))
	env.ShowWarning = func(text string) { warnings <- text }

	opened, err := Source{}.OpenSource(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = opened.Close() })
	return opened.(*task), warnings
}

func dial(t *testing.T, address net.Addr) net.Conn {
	conn, err := net.Dial(address.Network(), address.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func send(t *testing.T, conn net.Conn, text string) {
	if _, err := io.WriteString(conn, text); err != nil {
		t.Error(err)
	}
}

// receive commits batches until it has a number of messages, and returns them by key.
func receive(t *testing.T, task *task, count int) map[any][]string {
	got := map[any][]string{}
	for count > 0 {
		records, err := task.Poll(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		for _, r := range records {
			var m message
			if err := json.Unmarshal([]byte(r.Value.(string)), &m); err != nil {
				t.Fatal(err)
			}
			got[r.Key] = append(got[r.Key], m.Message)
		}
		count -= len(records)
		_ = task.Acknowledge(t.Context())
	}
	return got
}

func expectWarning(t *testing.T, warnings chan string, want string) {
	t.Helper()
	if got := <-warnings; !strings.Contains(got, want) {
		t.Errorf("got the warning %q, want %q", got, want)
	}
}

func TestTheMessagesOfEachConnectionArriveInOrder(t *testing.T) {
	const senders, messages = 4, 3000
	task, _ := open(t, "listeners=tcp://localhost:0")
	padding := strings.Repeat("x", 1000)

	var sending sync.WaitGroup
	defer sending.Wait()
	for sender := range senders {
		conn := dial(t, task.addresses[0])
		sending.Go(func() {
			for i := range messages {
				send(t, conn, fmt.Sprintf("<14>1 - host%d app - - - %d %s\n", sender, i, padding))
			}
		})
	}

	for host, got := range receive(t, task, senders*messages) {
		for i, text := range got {
			if len(got) != messages || text != fmt.Sprint(i, " ", padding) {
				t.Fatalf("message %d of %d from %s is %.20q", i, len(got), host, text)
			}
		}
	}
}

func TestADatagramIsOneMessageAndLossesAreNamed(t *testing.T) {
	task, warnings := open(t, "listeners=udp://localhost:0")
	conn := dial(t, task.addresses[0])

	send(t, conn, "<14>two\nlines, caf\xe9\n")
	if got := receive(t, task, 1)["127.0.0.1"]; len(got) != 1 || got[0] != "two\nlines, café" {
		t.Errorf("got %q", got)
	}
	expectWarning(t, warnings, "not UTF-8")

	task.TryAdd(intake.Record("t", nil, strings.Repeat("x", 8<<20)))
	send(t, conn, "<14>no room")
	expectWarning(t, warnings, "datagrams were dropped")

	_ = task.Close()
	expectWarning(t, warnings, "may not be stored")
}

func TestTLSOnAPlainListenerIsNamed(t *testing.T) {
	task, warnings := open(t, "listeners=tcp://localhost:0")

	if tls.Client(dial(t, task.addresses[0]), &tls.Config{ServerName: "localhost"}).Handshake() == nil {
		t.Error("the handshake succeeded")
	}
	expectWarning(t, warnings, "it uses TLS")
}

func TestATrialDoesNotListenAndABusyPortIsNamed(t *testing.T) {
	first, _ := open(t, "listeners=tcp://localhost:0")
	env := connecttest.SourceEnv(t, Source{}, connecttest.Config("listeners=tcp://"+first.addresses[0].String()))

	if _, err := (Source{}).OpenSource(t.Context(), env); !strings.Contains(fmt.Sprint(err), "cannot listen on tcp://") {
		t.Errorf("got %v", err)
	}

	env.DryRun = true
	trial, err := Source{}.OpenSource(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	_ = trial.Close()
}
