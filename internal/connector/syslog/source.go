// Package syslog has the source that receives syslog messages over TCP, TLS and UDP.
package syslog

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/intake"
)

// Source writes a JSON record for each message, with the sender's host as the key. Syslog has no acknowledgements, so a crash
// loses the messages that were not committed yet.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	return intake.Definition("klamm.connect.SyslogSourceConnector", []string{"tcp", "udp", "tls"},
		"tcp://localhost:5514,udp://localhost:5514",
		connect.Key{Name: "topic", Default: "syslog", Required: true, Importance: connect.High, Doc: "The topic to write to."},
		connect.Key{
			Name: "timezone", Default: "Local", Validate: checkZone,
			Doc: "The zone of times in the format of RFC 3164, which have none. By default, the worker's.",
		},
	)
}

// Check implements connect.Checker.
func (Source) Check(_ context.Context, env connect.Env) error {
	_, err := intake.Endpoints(env)
	return err
}

// OpenSource implements connect.Source.
func (Source) OpenSource(_ context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	endpoints, err := intake.Endpoints(env.Env)
	if err != nil {
		return nil, err
	}

	t := &task{Queue: intake.NewQueue(), env: env.Env, topic: env.Config.String("topic")}
	t.zone, _ = time.LoadLocation(env.Config.String("timezone")) // checkZone has accepted it
	t.ctx, t.cancel = context.WithCancel(context.Background())

	// A trial would swallow messages.
	if env.DryRun {
		return t, nil
	}
	for _, e := range endpoints {
		if err := t.listen(e); err != nil {
			return nil, errors.Join(err, t.Close())
		}
	}
	return t, nil
}

func checkZone(name string) error {
	_, err := time.LoadLocation(name)
	return err
}

type task struct {
	*intake.Queue
	env       connect.Env
	topic     string
	zone      *time.Location
	addresses []net.Addr

	ctx     context.Context // ends when the task is closed
	cancel  context.CancelFunc
	running sync.WaitGroup

	dropped, truncated, recoded, refused intake.Counter
	abandoned                            intake.Counter // waited for room in the queue when the task was closed
}

// Close implements connect.SourceTask.
func (t *task) Close() error {
	t.cancel()
	t.running.Wait()

	if count, _ := t.abandoned.Add(t.Unacknowledged()); count > 0 {
		t.env.Warn("the task has stopped with messages that may not be stored, and their senders do not repeat them",
			"event", "connect_messages_dropped", "count", count)
	}
	return nil
}

func (t *task) listen(e intake.Endpoint) error {
	if e.Scheme == "udp" {
		conn, err := e.ListenUDP(t.env)
		if err != nil {
			return err
		}
		prepareSocket(conn)
		t.addresses = append(t.addresses, conn.LocalAddr())
		t.serve(conn.Close, func() { t.readDatagrams(conn) })
		return nil
	}

	listener, err := e.Listen(t.env)
	if err != nil {
		return err
	}
	t.addresses = append(t.addresses, listener.Addr())
	t.serve(listener.Close, func() { t.accept(listener) })
	return nil
}

// serve runs work in a goroutine. It closes the work's socket when the work returns or the task is closed.
func (t *task) serve(closeSocket func() error, work func()) {
	closeOnce := sync.OnceFunc(func() { _ = closeSocket() }) // nothing was written

	t.running.Go(func() {
		defer closeOnce()
		defer context.AfterFunc(t.ctx, closeOnce)()
		work()
	})
}

// record returns false for an empty message.
func (t *task) record(f frame, peer string) (connect.Record, bool) {
	if f.truncated {
		if count, due := t.truncated.Add(1); due {
			t.env.Warn("a message was longer than 128 KiB or its connection ended early, so its end is missing",
				"event", "connect_message_truncated", "peer", peer, "count", count)
		}
	}

	text := f.text()
	if text == "" {
		return connect.Record{}, false
	}
	if !utf8.ValidString(text) {
		if count, due := t.recoded.Add(1); due {
			t.env.Warn("a message is not UTF-8, so its invalid bytes were read as Latin-1",
				"event", "connect_log_recoded", "peer", peer, "count", count)
		}
		text = intake.Repair(text)
	}

	m := parse(text, time.Now().In(t.zone))
	m.Peer = peer
	m.Truncated = f.truncated

	key := peer
	if m.Host != "" {
		key = m.Host
	}
	return intake.Record(t.topic, key, intake.JSON(m)), true
}
