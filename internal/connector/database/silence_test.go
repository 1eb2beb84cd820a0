package database

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/node/memnet"
)

// watchedPair returns a watched socket and its server's end. The server works until a time.
func watchedPair(t *testing.T, env connect.Env, worksFor time.Duration) (client, server net.Conn, questions *atomic.Int64) {
	near, far := memnet.Pipe()
	end := time.Now().Add(worksFor)
	questions = new(atomic.Int64)

	watch := silenceWatch{timeout: time.Minute, stall: env.Stall}
	watch.activity = func(context.Context, dialFunc, mark, time.Duration) string {
		questions.Add(1)
		if time.Now().Before(end) {
			return runsStatement
		}
		return ""
	}
	client, _ = watch.wrap(func(context.Context, string, string) (net.Conn, error) { return near, nil })(t.Context(), "", "")
	client.(*watchedSocket).mark.Store(new(noMark))

	t.Cleanup(func() { _ = client.Close() })
	return client, far, questions
}

func TestSilenceEndsAConnectionOnceTheServerNoLongerWorks(t *testing.T) {
	waits := map[string]func(net.Conn) error{
		"read": func(c net.Conn) error {
			_, err := io.ReadAll(c)
			return err
		},
		"write": func(c net.Conn) error {
			_, err := c.Write(make([]byte, 16<<20))
			return err
		},
		"polls with messages of its own": func(c net.Conn) (err error) {
			for err = os.ErrDeadlineExceeded; errors.Is(err, os.ErrDeadlineExceeded); {
				_, _ = c.Write([]byte{0})
				_ = c.SetReadDeadline(time.Now().Add(7 * time.Second))
				_, err = c.Read(make([]byte, 1))
			}
			return err
		},
	}

	for name, wait := range waits {
		for _, worksFor := range []time.Duration{0, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				client, _, _ := watchedPair(t, connect.Env{}, worksFor)
				start := time.Now()

				err := wait(client)
				if took := time.Since(start); err != errSilent || took < max(worksFor, time.Minute) || took > worksFor+80*time.Second {
					t.Errorf("%s, with a server that works for %v: got %v after %v", name, worksFor, err, took)
				}
			})
		}
	}
}

func TestAnIdleOrSlowConnectionIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server, questions := watchedPair(t, connect.Env{}, 0)
		<-time.After(time.Hour)

		for range 10 {
			time.AfterFunc(55*time.Second, func() { _, _ = server.Write([]byte{0}) })
			if _, err := client.Read(make([]byte, 1)); err != nil || questions.Load() > 0 {
				t.Fatalf("got %v after %d questions", err, questions.Load())
			}
		}
	})
}

func TestALongStatementShowsAsAStallUntilTheServerAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stalls atomic.Int64
		env := connect.Env{ShowStall: func(string) func() {
			stalls.Add(1)
			return func() { stalls.Add(-1) }
		}}
		client, server, _ := watchedPair(t, env, time.Hour)
		go func() { _, _ = client.Read(make([]byte, 1)) }()

		expect := func(after time.Duration, want int64) {
			t.Helper()
			<-time.After(after)
			if got := stalls.Load(); got != want {
				t.Errorf("got %d stalls, want %d", got, want)
			}
		}

		expect(59*time.Second, 0)
		expect(10*time.Minute, 1)
		_, _ = server.Write([]byte{0})
		expect(10*time.Second, 0)
	})
}
