package validation_test

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/registry/catalog"
	"github.com/klamm/klamm/internal/service/validation"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// fixture is a broker that validates against a registry, which can be taken away.
type fixture struct {
	t        *testing.T
	addr     string
	kafka    *client.Client
	schemas  *registryclient.Client
	registry *registry.Registry
	down     atomic.Bool
	lookups  atomic.Int64
}

func (f *fixture) RoundTrip(q *http.Request) (*http.Response, error) {
	if f.lookups.Add(1); f.down.Load() {
		return nil, errors.New("down")
	}
	return f.registry.RoundTrip(q)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func start(t *testing.T) *fixture {
	f, log := &fixture{t: t}, slog.New(slog.DiscardHandler)
	f.schemas = must(registryclient.New(registryclient.Options{URLs: []string{"registry"}, Transport: f}))
	host := node.MemHost()
	host.SchemaValidator = validation.New(f.schemas, log)
	n := must(node.New(must(nodeconfig.Dev("/memory", "127.0.0.1:0", []string{"admin.listener="})), host, log, prometheus.NewRegistry()))
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { _ = n.Run(t.Context()) })
	<-n.Ready()
	f.addr = n.Info().Addr
	f.kafka = testclient.Connect(t, f.addr)
	f.registry = must(registry.New(must(registry.ParseOptions(map[string]string{"listeners": "http://127.0.0.1:0"}, "")), service.Env{
		Client: map[string]string{"bootstrap.servers": f.addr}, Listen: net.Listen, Logger: log, Metrics: prometheus.NewRegistry(),
	}))
	wg.Go(func() { f.registry.Run(t.Context()) })
	return f
}

func (f *fixture) createTopic(name string, configs ...string) {
	values := map[string]*string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		values[key] = &value
	}
	must(f.kafka.Admin.CreateTopic(f.t.Context(), 1, 1, values, name))
}

// register returns the prefix of data with a schema.
func (f *fixture) register(subject string, format sr.SchemaType, text string) string {
	id := must(f.schemas.RegisterSchema(f.t.Context(), subject, sr.Schema{Type: format, Schema: text}, -1, -1))
	return string(schema.Header{ID: int32(id)}.Append(nil))
}

// produce sends one compressed batch, and returns the broker's answer.
func (f *fixture) produce(topic string, records ...record.Record) kmsg.ProduceResponseTopicPartition {
	b := record.NewBuilder(record.NewCodecs(1), record.BuilderOptions{Codec: record.Gzip})
	for i, r := range records {
		r.Offset, r.Timestamp = int64(i), 1
		b.AppendRecord(r)
	}
	id := must(f.kafka.Admin.ListTopics(f.t.Context(), topic))[topic].ID
	q := kmsg.NewPtrProduceRequest()
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: must(b.Finish())}}}}
	return must(q.RequestWith(f.t.Context(), f.kafka.Broker(1))).Topics[0].Partitions[0]
}

func value(data string) record.Record { return record.Record{Value: []byte(data)} }

const order = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},{"name":"paid","type":"boolean"}]}`

func TestATopicAcceptsOnlyWhatItsKeysDemand(t *testing.T) {
	f := start(t)
	f.createTopic("plain")
	f.createTopic("ids", "confluent.value.schema.validation=true")
	f.createTopic("keys", "confluent.key.schema.validation=true")
	f.createTopic("payloads", "klamm.value.payload.validation=true")
	f.createTopic("named", "confluent.value.schema.validation=true", "confluent.value.subject.name.strategy=RecordNameStrategy")
	avro := f.register("ids-value", sr.TypeAvro, order)
	f.register("payloads-value", sr.TypeAvro, order)
	other := f.register("other-value", sr.TypeJSON, `{"type":"string"}`)
	proto := f.register("B", sr.TypeProtobuf, `syntax = "proto3"; message A {} message B {}`)
	guid := must(catalog.ParseGUID(must(f.schemas.SchemaByVersion(t.Context(), "ids-value", 1)).GUID))
	inHeader := record.AppendHeaders(nil, record.Header{Key: []byte(schema.ValueHeader), Value: schema.Header{Magic: 1, GUID: guid}.Append(nil)})

	for _, c := range []struct {
		topic   string
		record  record.Record
		refusal string
	}{
		{"plain", value("anything"), ""},
		{"ids", value(avro + "\x02\x07"), ""},
		{"ids", record.Record{Key: []byte("a tombstone")}, ""},
		{"ids", value("text"), "value: no schema id"},
		{"ids", value(other + `"a"`), "is not registered under subject ids-value"},
		{"ids", value("\x00\x00\x00\x00\x63"), "the registry has no schema id 99"},
		{"keys", value("text"), ""},
		{"keys", record.Record{Key: []byte(avro)}, "key: schema id 1 is not registered under subject keys-key"},
		{"payloads", value(avro + "\x02\x01"), ""},
		{"payloads", value(avro + "\x02\x07"), "paid"},
		{"payloads", record.Record{Value: []byte("\x02\x01"), Headers: inHeader}, ""},
		{"payloads", record.Record{Value: []byte("\x02"), Headers: inHeader}, "paid"},
		{"named", value(proto + "\x02\x02"), ""},
		{"named", value(proto + "\x00"), "not registered under subject A"},
	} {
		before := must(f.kafka.Admin.ListEndOffsets(t.Context(), c.topic))[c.topic][0].Offset
		got := f.produce(c.topic, record.Record{}, c.record)
		written := must(f.kafka.Admin.ListEndOffsets(t.Context(), c.topic))[c.topic][0].Offset - before
		message := client.Deref(got.ErrorMessage)
		switch {
		case c.refusal == "" && (got.ErrorCode != 0 || written != 2):
			t.Errorf("%s %q: %s", c.topic, c.record.Value, message)
		case c.refusal == "":
		case got.ErrorCode != kerr.InvalidRecord.Code || written != 0 || len(got.ErrorRecords) != 1 || got.ErrorRecords[0].RelativeOffset != 1,
			!strings.Contains(message, "record 1 of the batch"), !strings.Contains(message, c.refusal):
			t.Errorf("%s %q: code %d, %d written, %s; want %s", c.topic, c.record.Value, got.ErrorCode, written, message, c.refusal)
		}
	}
}

func TestTinyRecordsShareTheStepsOfTheirBatch(t *testing.T) {
	f := start(t)
	manyTypes := `{"allOf":[` + strings.Repeat(`{"type":"integer"},`, 5000) + `{}]}`
	for topic, c := range map[string]struct {
		format        sr.SchemaType
		text, payload string
	}{
		"avro": {sr.TypeAvro, `{"type":"array","items":"null"}`, string(binary.AppendVarint(nil, 90_000)) + "\x00"},
		"json": {sr.TypeJSON, manyTypes, "1"},
	} {
		f.createTopic(topic, "klamm.value.payload.validation=true")
		costly := []record.Record{value(f.register(topic+"-value", c.format, c.text) + c.payload)}
		if got := f.produce(topic, costly...); got.ErrorCode != 0 {
			t.Errorf("%s, one record: %s", topic, client.Deref(got.ErrorMessage))
		}
		got := f.produce(topic, slices.Repeat(costly, 200)...)
		message := client.Deref(got.ErrorMessage)
		if got.ErrorCode != kerr.InvalidRecord.Code || len(got.ErrorRecords) != 1 || !strings.Contains(message, "send smaller batches") {
			t.Errorf("%s, many records: code %d, %d named, %s", topic, got.ErrorCode, len(got.ErrorRecords), message)
		}
	}

	f.createTopic("orders", "klamm.value.payload.validation=true")
	ordinary := []record.Record{value(f.register("orders-value", sr.TypeAvro, order) + "\x02\x01")}
	if got := f.produce("orders", slices.Repeat(ordinary, schema.BatchSteps/2)...); got.ErrorCode != 0 {
		t.Errorf("ordinary records: %s", client.Deref(got.ErrorMessage))
	}
}

func TestAnUnavailableRegistryGivesARetriableError(t *testing.T) {
	f := start(t)
	f.createTopic("plain")
	f.createTopic("t", "confluent.value.schema.validation=true")
	known, fresh := f.register("t-value", sr.TypeAvro, `"int"`), f.register("t-value", sr.TypeAvro, `"long"`)
	f.produce("t", value(known))
	f.down.Store(true)
	lookups := f.lookups.Load()
	if a, b := f.produce("plain", value("a")), f.produce("t", value(known)); a.ErrorCode != 0 || b.ErrorCode != 0 || f.lookups.Load() != lookups {
		t.Errorf("another topic: %d, a known schema: %d, %d lookups", a.ErrorCode, b.ErrorCode, f.lookups.Load()-lookups)
	}
	if err := kerr.ErrorForCode(f.produce("t", value(fresh)).ErrorCode); !kerr.IsRetriable(err) {
		t.Errorf("a new schema: %v", err)
	}

	// The broker still counts the registry as unavailable, so the producer's first attempts fail.
	f.down.Store(false)
	producer := testclient.Connect(t, f.addr, kgo.DefaultProduceTopic("t"))
	results := producer.ProduceSync(t.Context(), kgo.StringRecord(fresh+"1"), kgo.StringRecord(known+"2"))
	if err := results.FirstErr(); err != nil || results[0].Record.Offset != 2 || results[1].Record.Offset != 3 {
		t.Errorf("%v, offsets %d and %d", err, results[0].Record.Offset, results[1].Record.Offset)
	}
}

func TestValidationFollowsTheTopicsConfig(t *testing.T) {
	f := start(t)
	f.createTopic("t", "confluent.value.schema.validation=true")
	if f.produce("t", value("text")).ErrorCode == 0 {
		t.Error("a new topic does not validate")
	}
	must(f.kafka.Admin.DeleteTopic(t.Context(), "t"))
	f.createTopic("t")
	f.kafka = testclient.Connect(t, f.addr) // without the old topic's id
	if got := f.produce("t", value("text")); got.ErrorCode != 0 {
		t.Errorf("a topic validates like its deleted namesake: %s", client.Deref(got.ErrorMessage))
	}
}
