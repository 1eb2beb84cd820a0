package rabbitmq

import (
	"fmt"
	"os"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/connect/connecttest"
)

// realServer is the server in KLAMM_TEST_RABBITMQ, and a queue that has the test's name.
type realServer struct {
	*testing.T
	channel *amqp.Channel
	config  map[string]string
}

func newRealServer(t *testing.T, lines ...string) realServer {
	url := os.Getenv("KLAMM_TEST_RABBITMQ")
	if url == "" {
		t.Skip("the suite connect-systems runs this test")
	}
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	uri, _ := amqp.ParseURI(url)
	s := realServer{T: t, config: connecttest.Config(append([]string{
		"rabbitmq.host=" + uri.Host, fmt.Sprint("rabbitmq.port=", uri.Port), "rabbitmq.username=" + uri.Username,
		"rabbitmq.password=" + uri.Password, "kafka.topic=t", "rabbitmq.queue=" + t.Name(), "rabbitmq.routing.key=" + t.Name(),
	}, lines...)...)}
	if s.channel, err = conn.Channel(); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s realServer) declare(args amqp.Table) {
	if _, err := s.channel.QueueDeclare(s.Name(), true, false, false, false, args); err != nil {
		s.Fatal(err)
	}
}

func (s realServer) openSource() (connect.SourceTask, error) {
	task, err := Source{}.OpenSource(s.Context(), connecttest.SourceEnv(s, Source{}, s.config))
	if err == nil {
		s.Cleanup(func() { _ = task.Close() })
	}
	return task, err
}

func (s realServer) wantOutage(err error, part string) {
	s.Helper()
	if !connect.IsRetriable(err) || !strings.Contains(err.Error(), part) {
		s.Fatalf("got %v, want an outage with %s", err, part)
	}
}

func TestARealServerLosesNothingWhileAQueueIsRecreated(t *testing.T) {
	s := newRealServer(t, "rabbitmq.forward.kafka.key=true", "rabbitmq.forward.kafka.headers=true", "rabbitmq.forward.kafka.metadata=true")
	s.declare(nil)
	source, err := s.openSource()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.channel.QueueDelete(t.Name(), false, false, false); err != nil {
		t.Fatal(err)
	}
	_, err = source.Poll(t.Context())
	s.wantOutage(err, "may have been deleted")
	_, err = s.openSource()
	s.wantOutage(err, "NOT_FOUND")
	sink := connecttest.OpenSink(t, Sink{}, s.config)
	sent := connect.Record{Key: "k", Value: "v", Headers: []connect.Header{{Key: "h", Value: "a\r\nb"}}}
	s.wantOutage(sink.Put(sent), "no queue is bound")
	s.declare(nil)
	if source, err = s.openSource(); err != nil {
		t.Fatal(err)
	}
	if err := sink.Put(sent); err != nil {
		t.Fatal(err)
	}
	records, err := source.Poll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, h := range records[0].Headers {
		text, _ := connectjson.Payload(h.Schema, h.Value)
		got[strings.TrimPrefix(h.Key, "rabbitmq.")] = string(text)
	}
	for name, want := range map[string]string{
		"correlation.id": "k", "message.id": "test+0+0", "delivery.mode": "2", "headers.h": "a\r\nb", "headers.KAFKA_OFFSET": "0",
	} {
		if got[name] != want {
			t.Errorf("%s: got %q, want %q", name, got[name], want)
		}
	}
}

func TestARealServerWithAFullQueueIsAnOutage(t *testing.T) {
	s := newRealServer(t)
	s.declare(amqp.Table{"x-max-length": int32(1), "x-overflow": "reject-publish"})
	s.wantOutage(connecttest.OpenSink(t, Sink{}, s.config).Put(bodies("a", "b")...), "may be full")
}

func TestARealServerWithoutTheExchangeIsAnOutage(t *testing.T) {
	s := newRealServer(t, "rabbitmq.exchange=missing")
	s.wantOutage(connecttest.OpenSink(t, Sink{}, s.config).Put(bodies("a", "b")...), "no exchange 'missing'")
}

func TestARealServerRefusesAWrongPassword(t *testing.T) {
	if _, err := newRealServer(t, "rabbitmq.password=wrong").openSource(); err == nil || connect.IsRetriable(err) {
		t.Errorf("got %v", err)
	}
}

func TestARealServerKeepsDeliveringWhenThePrefetchWidens(t *testing.T) {
	for _, kind := range []string{"classic", "quorum"} {
		t.Run(kind, func(t *testing.T) {
			s := newRealServer(t, "batch.size=1")
			s.declare(amqp.Table{"x-queue-type": kind, "x-single-active-consumer": true})
			sent := []string{"a", "b", "c"}
			if err := connecttest.OpenSink(t, Sink{}, s.config).Put(bodies(sent...)...); err != nil {
				t.Fatal(err)
			}

			source, err := s.openSource()
			if err != nil {
				t.Fatal(err)
			}

			w, task := worker{T: t}, source.(*sourceTask)
			for _, want := range sent {
				if got := w.poll(task).Value.([]byte); string(got) != want {
					t.Fatalf("got %s, want %s", got, want)
				}
				w.acknowledge(task)
			}
		})
	}
}

func TestARealServerSaysThatThePasswordIsWrong(t *testing.T) {
	s := newRealServer(t, "rabbitmq.password=wrong")

	_, err := Source{}.OpenSource(t.Context(), connecttest.SourceEnv(t, Source{}, s.config))
	if err == nil || connect.IsRetriable(err) || !strings.Contains(err.Error(), "ACCESS_REFUSED") {
		t.Errorf("got %v", err)
	}
}
