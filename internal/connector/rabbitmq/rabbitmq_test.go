package rabbitmq

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/connect/connecttest"
)

func (s *server) config(lines ...string) map[string]string {
	return connecttest.Config(slices.Concat(s.address, []string{"kafka.topic=t", "rabbitmq.queue=q"}, lines)...)
}

func TestNoCrashLosesAMessage(t *testing.T) {
	connecttest.Source{
		Connector: Source{},
		Setup:     func(t testing.TB) map[string]string { return newServer(t, "a", "b").config("batch.size=1") },
		Records:   2,
		ID:        func(r connect.Record) string { return string(r.Value.([]byte)) },
	}.Crash(t)
}

func TestAMessageLeavesItsQueueOnceItIsAcknowledged(t *testing.T) {
	s := newServer(t, "a", "b")
	task, err := Source{}.OpenSource(t.Context(), connecttest.SourceEnv(t, Source{}, s.config("batch.size=1")))
	if err != nil {
		t.Fatal(err)
	}
	_, first := task.Poll(t.Context())
	acknowledged := task.(connect.Acknowledger).Acknowledge(t.Context())
	_, second := task.Poll(t.Context())
	if got := fmt.Sprint(first, acknowledged, second, task.Close(), s.messages()); got != "<nil> <nil> <nil> <nil> [b]" {
		t.Error(got)
	}
}

func TestADeletedQueueIsAnOutage(t *testing.T) {
	task, err := Source{}.OpenSource(t.Context(), connecttest.SourceEnv(t, Source{}, newServer(t).config("rabbitmq.queue=q,deleted")))
	if err != nil {
		t.Fatal(err)
	}
	defer task.Close()
	if _, err := task.Poll(t.Context()); !connect.IsRetriable(err) || !strings.Contains(err.Error(), "queue deleted") {
		t.Errorf("got %v", err)
	}
}

func TestPropertiesAndHeadersBecomeHeaders(t *testing.T) {
	r := record("t", delivery{from: &subscription{}, Delivery: &amqp.Delivery{MessageId: "7", RoutingKey: "k", Headers: amqp.Table{
		"x": []any{uint8(1), uint16(2), uint32(3), amqp.Table{"price": amqp.Decimal{Scale: 2, Value: 150}}},
	}}})
	headers := map[string]string{}
	for _, h := range r.Headers {
		text, err := connectjson.Payload(h.Schema, h.Value)
		if headers[h.Key] = string(text); err != nil {
			t.Error(err)
		}
	}
	if r.Key != "7" || r.Value.([]byte) == nil || headers["rabbitmq.routing.key"] != "k" ||
		headers["rabbitmq.headers.x"] != `[1,2,3,{"price":1.50}]` {
		t.Errorf("got %+v", r)
	}
}

func TestAnIDAndAnExpirationBecomeThoseOfAJob(t *testing.T) {
	for want, d := range map[string]*amqp.Delivery{
		"":                            {Expiration: "0"},
		"x-message-id=7;":             {MessageId: "7"},
		"x-message-id=7;x-ttl=60000;": {MessageId: "7", Expiration: "60000"},
	} {
		got := ""
		for _, h := range record("t", delivery{from: &subscription{}, Delivery: d}).Headers {
			if text, _ := connectjson.Payload(h.Schema, h.Value); strings.HasPrefix(h.Key, "x-") {
				got += h.Key + "=" + string(text) + ";"
			}
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func bodies(texts ...string) (records []connect.Record) {
	for _, text := range texts {
		records = append(records, connect.Record{Value: text})
	}
	return records
}

func TestNoCrashOrRefusalLosesARecord(t *testing.T) {
	connecttest.Sink{
		Connector: Sink{},
		Setup: func(t testing.TB) (map[string]string, func() []string) {
			s := newServer(t)
			return s.config(), s.messages
		},
		Records: bodies("return", "a", "nack", "b", "c", "hang up"),
		ID:      func(r connect.Record) string { return r.Value.(string) },
	}.Crash(t)
}

func TestOnlyAReturnedMessageIsSentAgain(t *testing.T) {
	s := newServer(t)
	task, records := connecttest.OpenSink(t, Sink{}, s.config()), bodies("a", "return", "b")
	if err := task.Put(records...); !connect.IsRetriable(err) || !strings.Contains(err.Error(), "no queue is bound") {
		t.Fatal(err)
	}
	if err := task.Put(records...); err != nil || fmt.Sprint(s.messages()) != "[a b return]" {
		t.Errorf("got %v (%v)", s.messages(), err)
	}
}

func TestRecordsThatTheServerCannotTakeAreRejected(t *testing.T) {
	s := newServer(t)
	task := connecttest.OpenSink(t, Sink{}, s.config("rabbitmq.forward.kafka.key=true", "rabbitmq.forward.kafka.headers=true"))
	long := strings.Repeat("x", 256)
	records := append(bodies("a", "large", "b"), connect.Record{Key: long, Value: "x"})
	for _, h := range []connect.Header{{Key: "CC", Value: "other"}, {Key: long}, {Key: "h", Value: strings.Repeat(long, 16)}} {
		records = append(records, connect.Record{Value: "x", Headers: []connect.Header{h}})
	}
	if err := task.Put(records...); err != nil || fmt.Sprint(s.messages()) != "[a b]" || len(task.Rejected) != 5 {
		t.Errorf("got %v (%v), and rejected %v", s.messages(), err, task.Rejected)
	}
}

func TestKeysThatCannotBeHonoredAreRefusedByName(t *testing.T) {
	for _, line := range []string{
		"message.converter=a.B", "rabbitmq.ssl=true", "rabbitmq.https.ssl.truststore.location=ca.pem", "rabbitmq.queue=,",
	} {
		_, err := Source{}.Definition().Parse(new(server).config(line))
		if key, _, _ := strings.Cut(line, "="); err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestAnUnavailableValueIsABadRecord(t *testing.T) {
	s := newServer(t)
	task := connecttest.OpenSink(t, Sink{}, s.config())
	if err := task.Put(bodies("__debezium_unavailable_value", "a")...); err != nil || fmt.Sprint(s.messages()) != "[a]" {
		t.Errorf("got %v (%v), and rejected %v", s.messages(), err, task.Rejected)
	}
}

func TestAfterARefusalNoMessageOvertakesAnother(t *testing.T) {
	s := newServer(t)
	task := connecttest.OpenSink(t, Sink{}, s.config())

	for _, records := range [][]connect.Record{bodies("return"), bodies("a", "nack", "b")} {
		if err := task.Put(records...); !connect.IsRetriable(err) {
			t.Fatal(err)
		}
		if err := task.Put(records...); err != nil {
			t.Fatal(err)
		}
	}

	if got := fmt.Sprint(s.messages()); got != "[return a nack b]" {
		t.Errorf("got %s", got)
	}
}
