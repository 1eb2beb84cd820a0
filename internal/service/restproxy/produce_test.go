package restproxy

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/testing/mutate"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestABodyBecomesARecordAsItIs(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.startProxy().as("application/x-www-form-urlencoded") // what curl -d sends

	p.expect("POST /topics/orders", `{"id":1}`, 200, `"partition":0,"offset":0`)
	p.expect("POST /topics/orders?key=a%26b&header=x-delay:5000&header=url:http://x", "a=b c\n", 200, `"offset":1`)
	p.expect("POST /topics/orders/partitions/0", byteOrderMark+`{"id":2}`, 200)
	p.as("application/octet-stream").expect("POST /topics/orders", `{"records":[{"value":1}]}`, 200)

	p.expect("POST /topics/orders", `{"records":[{"value":1}]}`, 415, typeJSONRecords)
	p.expect("POST /topics/orders", "", 422, "empty")
	p.expect("POST /topics/orders?kye=1", "v", 422, "kye")
	p.expect("POST /topics/orders?format=json", "{", 422, "not valid JSON")
	p.as("application/json").expect("POST /topics/orders", "{", 422, "not valid JSON")
	p.with("X-Delay", "5000").expect("POST /topics/orders", "v", 422, "?header=x-delay:")
	p.expect("POST /topics/orders?partition=7", "v", 404, "40402")
	p.expect("POST /topics/no%20spaces", "v", 422, "INVALID_TOPIC")
	p.with("Content-Encoding", "gzip").expect("POST /topics/orders", "v", 415)
	p.expect("POST /topics/orders", strings.Repeat("x", maxBodyBytes+1), 413, "8")

	equal(t, c.values("orders"), `{"id":1}`, "a=b c\n", `{"id":2}`, `{"records":[{"value":1}]}`)
	r := c.stored("orders")[1]
	if got := fmt.Sprintf("%s %s", r.Key, r.Headers); got != "a&b [{x-delay 5000} {url http://x}]" {
		t.Error(got)
	}
}

func TestEachFormatReturnsWhatItWasGiven(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.startProxy(c.startRegistry())

	const avro = `{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}`
	for _, test := range []struct{ format, schema, value, stored string }{
		{format: "binary", value: `"AP8="`, stored: "\x00\xff"},
		{format: "json", value: `{"a":[1,"b c"]}`, stored: `{"a":[1,"b c"]}`},
		{format: "text", value: `"é\n"`, stored: "é\n"},
		{format: "avro", schema: avro, value: `{"id":7}`, stored: "\x00\x00\x00\x00\x01\x0e"},
		{
			format: "protobuf", schema: `syntax = "proto3"; message Order { int32 id = 1; }`,
			value: `{"id":7}`, stored: "\x00\x00\x00\x00\x02\x00\x08\x07",
		},
		{format: "jsonschema", schema: `{"type":"object"}`, value: `{"id":7}`, stored: "\x00\x00\x00\x00\x03" + `{"id":7}`},
	} {
		topic := test.format
		c.createTopic(topic, 1)
		body := fmt.Sprintf(`{"value_schema":%s,"records":[{"value":%s,"timestamp":1700000000000,`+
			`"headers":[{"key":"h","value":"dg=="}]}]}`, marshal(test.schema), test.value)
		p.as(format(test.format).mediaType()).expect("POST /topics/"+topic, body, 200)
		equal(t, c.values(topic), test.stored)

		instance := p.consumer("g", fmt.Sprintf(`{"format":%q,"auto.offset.reset":"earliest"}`, test.format))
		p.expect("POST "+instance+"/assignments", fmt.Sprintf(`{"partitions":[{"topic":%q,"partition":0}]}`, topic), 204)
		p.expect("GET "+instance+"/records?timeout=30000", "", 200,
			fmt.Sprintf(`[{"topic":%q,"key":null,"value":%s,"partition":0,`+
				`"offset":0,"timestamp":1700000000000,"headers":[{"key":"h","value":"dg=="}]}]`, topic, test.value))
	}

	asAvro := p.as(formatAvro.mediaType())
	asAvro.expect("POST /topics/avro", `{"value_schema_id":1,"records":[{"value":{"id":8}}]}`, 200, `"value_schema_id":1`)
	p.expect("POST /topics/avro?format=avro&key=plain", `{"id":9}`, 200)
	asAvro.expect("POST /topics/avro", `{"records":[{"value":{"id":1}},{"value":{"id":"x"}}]}`, 422, "42203", "records[1]")
	asAvro.expect("POST /topics/avro", `{"value_schema":"\"string\"","records":[{"value":"x"}]}`, 422, "42205", "not compatible")
	asAvro.expect("POST /topics/avro", `{"value_schema_id":99,"records":[{"value":1}]}`, 422, "42205")
	asAvro.expect("POST /topics/avro", `{"value_schema_id":2,"records":[{"value":{}}]}`, 422, "is PROTOBUF")
	asAvro.expect("POST /topics/avro", `{"value_schema":"{","records":[{"value":1}]}`, 422, "42205")
	asAvro.expect("POST /topics/other", `{"records":[{"value":1}]}`, 422, "other-value")

	p.expect("GET /topics/avro/events?from=2&limit=1", "", 200, `"key":"plain","value":{"id":9}`)
	p.expect("GET /topics/binary/events?from=start&limit=1", "", 200, `"value_base64":"AP8="`)
	p.expect("GET /topics/avro/partitions/0/offsets", "", 200, `{"beginning_offset":0,"end_offset":3}`)
}

func TestAMissingPartitionDoesNotFailALargeRecordBesideIt(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	p := c.startProxy().as(typeTextRecords)

	large := strings.Repeat("x", maxSharedRecordBytes+1)
	p.expect("POST /topics/orders", `{"records":[{"value":"a","partition":9},{"value":"`+large+`"}]}`, 200,
		`"error":"topic orders has no partition 9`, `{"partition":0,"offset":0,`)
	equal(t, c.values("orders"), large)
}

func TestAnInvalidEnvelopeWritesNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 2)
	p := c.startProxy().as(typeTextRecords)

	for body, want := range map[string]string{
		`[]`:                         "must be an object",
		`{"records":[]}`:             "no records",
		`{"record":[{"value":"a"}]}`: "unknown field",
		`{"records":[{"value":"a"},{"vlaue":1}]}`: "records[1]: unknown field",
		`{"records":[{"value":"a"},{"value":1}]}`: "needs a string",
		`{"records":[{"value":"a"},{}]}`:          "neither",
		`{"records":[{"value":"a"}]} x`:           "byte 28",
		`{"records":[{"value":"\ud83d"}]}`:        "half of a surrogate pair",
		`{"records":[{"value":"a"`:                "not valid JSON",
		"{\"records\":[{\"value\":\"\xff\"}]}":    "UTF-8",

		`{"records":[{"value":"a","partition":-1}]}`:                      "whole number",
		`{"records":[{"value":"a","headers":[{"key":"h","value":"!"}]}]}`: "base64",
		`{"records":[{"value":"a","headers":[{"key":"\ud83d"}]}]}`:        "half of a surrogate pair",
		`{"value_schema_id":1,"records":[{"value":"a"}]}`:                 "has none",
	} {
		p.expect("POST /topics/orders", body, 422, want)
	}
	p.expect("POST /topics/orders/partitions/0", `{"records":[{"value":"a","partition":1}]}`, 422, "the URL names 0")
	p.as(formatAvro.mediaType()).expect("POST /topics/orders", `{"records":[{"value":1}]}`, 501, "schema.registry.url")
	equal(t, c.values("orders"))

	p.expect("POST /topics/orders", `{"records":[{"value":"","partition":1},{"key":"k","value":null,"partition":1}]}`, 200)
	if stored := c.stored("orders"); stored[0].Value == nil || stored[1].Value != nil {
		t.Errorf("an empty value and a null became %#v and %#v", stored[0].Value, stored[1].Value)
	}
	p.expect("POST /topics/orders", `{"records":[{"value":"a","partition":0},{"value":"b","partition":9}]}`, 200,
		`{"partition":0,"offset":0,`, `"error_code":1,"error":"topic orders has no partition 9`)
}

func TestARefusedRecordFailsNoOtherRequest(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("compacted", 1, "cleanup.policy=compact")
	p := c.startProxy()

	const writers, rounds = 6, 15
	var writing sync.WaitGroup
	for writer := range writers {
		writing.Go(func() {
			for _, value := range numbers(fmt.Sprint(writer, "-"), rounds) {
				query := "?key=" + value
				status, reason := 200, ""
				if writer == 0 {
					query = ""
					status, reason = 422, "has no key"
				}
				if response, text := p.call("POST /topics/compacted"+query, value); response.StatusCode != status ||
					!strings.Contains(text, reason) {
					t.Errorf("%s: %s", value, text)
				}
			}
		})
	}
	writing.Wait()

	stored := c.values("compacted")
	for writer := 1; writer < writers; writer++ {
		prefix := fmt.Sprint(writer, "-")
		own := slices.DeleteFunc(slices.Clone(stored), func(v string) bool { return !strings.HasPrefix(v, prefix) })
		equal(t, own, numbers(prefix, rounds)...)
	}
}

func TestOnlyAWriteBringsADeletedTopicBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.startProxy()
	p.expect("POST /topics/orders", "old", 200)
	if _, err := c.client.Admin.DeleteTopic(t.Context(), "orders"); err != nil {
		t.Fatal(err)
	}

	// A record that goes past the proxy makes its producer ask about the topic, as it does every few seconds.
	p.sessions.mu.Lock()
	sessions := slices.Collect(maps.Values(p.sessions.byCredentials))
	p.sessions.mu.Unlock()
	_ = sessions[0].producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"})

	if topics, err := c.client.Admin.ListTopics(t.Context()); err != nil || topics.Has("orders") {
		t.Errorf("the topics are %v; %v", topics.Names(), err)
	}
	p.expect("POST /topics/orders", "new", 200, `"offset":0`)
}

func TestTheProducerFollowsChangesOfTopics(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "auto.create.topics.enable=false")
	p := c.startProxy()

	p.expect("POST /topics/orders", "lost", 404, "40401", "klamm topic create orders")
	c.createTopic("orders", 1)
	p.expect("POST /topics/orders", "old", 200)

	c.recreateTopic("orders", 1)
	p.expect("POST /topics/orders", "new", 200, `"offset":0`)
	p.expect("POST /topics/orders", "newer", 200, `"offset":1`)

	if _, err := c.client.Admin.UpdatePartitions(t.Context(), 2, "orders"); err != nil {
		t.Fatal(err)
	}
	c.awaitPartitions("orders", 2)
	p.expect("POST /topics/orders?partition=1", "added", 200, `"partition":1`)
	equal(t, c.values("orders"), "new", "newer", "added")
}

func TestTheTopicDecidesHowLargeRecordsAndBatchesAre(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("large", 1, "max.message.bytes=4000000")
	c.createTopic("small", 1, "max.message.bytes=2000")
	p := c.startProxy().as(typeTextRecords)
	envelope := func(values []string) string {
		return fmt.Sprintf(`{"records":%s}`,
			marshal(client.Map(values, func(v string) any { return map[string]string{"value": v} })))
	}

	large := []string{"before", strings.Repeat("x", 2<<20), "after"}
	p.expect("POST /topics/large", envelope(large), 200)
	equal(t, c.values("large"), large...)

	small := numbers(strings.Repeat("y", 500), 20)
	p.expect("POST /topics/small", envelope(small), 200)
	p.expect("POST /topics/small", envelope(large[1:2]), 413, "max.message.bytes")
	equal(t, c.values("small"), small...)
}

func TestRequestsStayWithinTheBudget(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.startProxyWith(budget.New(4 << 20))

	p.expect("POST /topics/orders", strings.Repeat("x", 4<<20), 413, "memory")
	p.as(typeJSONRecords).expect("POST /topics/orders", `{"records":[`+strings.Repeat(`{"value":1},`, 20_000)+`{"value":1}]}`,
		413, "memory")
	p.expect("POST /topics/orders", "small", 200, `"offset":0`)

	for range 7 {
		p.consumer("g", "")
	}
	p.expect("POST /consumers/g", "", 503, "memory")
}

func TestV3AnswersEachRecordOfAStreamAtOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	p := c.startProxy(c.startRegistry()).as(typeJSON)

	var clusters struct {
		Data []struct {
			ID string `json:"cluster_id"`
		}
	}
	decodeJSON(t, p.expect("GET /v3/clusters", "", 200), &clusters)
	route := "POST /v3/clusters/" + clusters.Data[0].ID + "/topics/orders/records"

	p.expect(route, `{"key":{"type":"BINARY","data":"aw=="},"value":{"type":"JSON","data":{"a": 1}},"partition_id":0,`+
		`"headers":[{"name":"h","value":"dg=="}],"timestamp":"2024-02-05T19:14:42Z"}`, 200,
		`"error_code":200`, `"offset":0,"timestamp":"2024-02-05T19:14:42.000Z","key":{"type":"BINARY","size":1}`)
	p.expect(route, `{"value":{"type":"AVRO","schema":"\"int\"","data":7}} {"value":{"data":8,"schema_version":-1}}`, 200, `"offset":2`,
		`"schema_id":1`)
	p.expect(route, `{"value":{"type":"XML","data":1}}`, 422, "XML")
	p.expect(route, `{"value":{"type":"JSON","date":1}}`, 422, `unknown field \"date\"`)
	p.expect(route, `{"value":{"type":"JSON","data":1},"partition_id":-1}`, 422, "partition_id")
	p.expect(route, `{"value":{"type":"JSON","data":1},"timestamp":"today"}`, 422, "not a timestamp")
	p.expect(route, `{"value":{"type":"JSON","data":1},"headers":[{"key":"h"}]}`, 422, "it has a name")
	p.expect(route, `{"key":null,"value":null}`, 422, "neither")
	p.expect(route, `[1]`, 422, "must be an object")
	p.expect(route, `{"value":`, 400)
	p.expect(route, "", 422, "empty")
	p.expect(route, `{"value":{"type":"STRING","data":"`+strings.Repeat("x", maxBodyBytes)+`"}}`, 413)
	p.expect("POST /v3/clusters/other/topics/orders/records", "{}", 404, clusters.Data[0].ID)

	body, sender := io.Pipe()
	defer sender.Close()
	response := p.open(route, io.MultiReader(strings.NewReader(`{"value":{"type":"STRING","data":"first"}}`), body))
	lines := bufio.NewScanner(response.Body)
	expectLine := func(want string) {
		t.Helper()
		if !lines.Scan() || !strings.Contains(lines.Text(), want) {
			t.Fatalf("got %q, %v; want %s", lines.Text(), lines.Err(), want)
		}
	}

	expectLine(`"offset":3`)
	fmt.Fprint(sender, `{"value":{"type":"STRING","data":1}}`+"\n"+`{"value":{"type":"STRING","data":"second"}}`)
	expectLine(`"error_code":422`)
	expectLine(`"offset":4`)
	equal(t, c.values("orders"), `{"a":1}`, "\x00\x00\x00\x00\x01\x0e", "\x00\x00\x00\x00\x01\x10", "first", "second")

	p.stop() // an open stream does not hold it up
}

// routeV3 returns the route for a topic's records, from the list of clusters.
func routeV3(t *testing.T, list, topic string) string {
	var clusters struct {
		Data []struct {
			ID string `json:"cluster_id"`
		}
	}
	decodeJSON(t, list, &clusters)
	return "POST /v3/clusters/" + clusters.Data[0].ID + "/topics/" + topic + "/records"
}

func TestV3WritesTheRecordsBesideARefusedOneAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("compacted", 1, "cleanup.policy=compact")
	p := c.startProxy().as(typeJSON)

	lacksKey := func(i int) bool { return i%700 == 3 }
	var body strings.Builder
	var want []string
	for i := range 2000 {
		if lacksKey(i) {
			// Its size keeps it from the shared producer. There, a later record may be written first, which rules out a retry.
			fmt.Fprintf(&body, `{"value":{"type":"STRING","data":"%s"}}`, strings.Repeat("x", maxSharedRecordBytes+1))
			continue
		}

		want = append(want, fmt.Sprint(i))
		fmt.Fprintf(&body, `{"key":{"type":"JSON","data":%d},"value":{"type":"JSON","data":%[1]d}}`, i)
	}

	lines := p.expect(routeV3(t, p.expect("GET /v3/clusters", "", 200), "compacted"), body.String(), 200)
	for i, line := range strings.Split(strings.TrimSpace(lines), "\n") {
		if strings.Contains(line, `"error_code":200`) == lacksKey(i) {
			t.Fatalf("record %d has the result %s", i, line)
		}
	}
	equal(t, c.values("compacted"), want...)
}

func TestV3KeepsTheOrderOfALongStream(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("orders", 1)
	p := c.startProxy().as(typeJSON)

	var body bytes.Buffer
	var want []string
	for i := range 3 * maxPipelined {
		value := fmt.Sprint(i)
		if i > maxPipelined && i < maxPipelined+20 { // more bytes than may wait
			value += strings.Repeat("x", 800_000)
		}
		want = append(want, value)
		fmt.Fprintf(&body, `{"value":{"data":%q,"type":"STRING"}}`, value)
	}

	response := p.open(routeV3(t, p.expect("GET /v3/clusters", "", 200), "orders"), io.MultiReader(&body))
	results := json.NewDecoder(response.Body)
	for i, value := range want {
		var result struct {
			Code   int `json:"error_code"`
			Offset int
			Value  struct{ Size int }
		}
		if err := results.Decode(&result); err != nil || result.Code != 200 || result.Offset != i || result.Value.Size != len(value) {
			t.Fatalf("record %d has the result %+v, %v", i, result, err)
		}
	}
	equal(t, c.values("orders"), want...)
}

// What the parser accepts, the standard library reads in the same way.
func FuzzRecordV3(f *testing.F) {
	mutate.Add(f, 200, []byte(`{"key":{"type":"BINARY","data":"aw=="},"value":{"schema_id":7,"subject":"s","data":{"a": [1]}},`+
		`"partition_id":3,"headers":[{"name":"h","value":"dg=="}],"timestamp":"2024-02-05T19:14:42+01:00"}`))

	f.Fuzz(func(t *testing.T, text []byte) {
		got, err := parseRecordV3(bytes.Clone(text))
		if err != nil {
			return
		}

		var fields, value map[string]json.RawMessage
		if err := json.Unmarshal(text, &fields); err != nil {
			t.Fatal(err)
		}
		json.Unmarshal(fields["value"], &value)
		if (got.value == nil) != (value == nil) || value != nil && !bytes.Equal(got.value.data, value["data"]) {
			t.Fatalf("the value is %+v instead of %s", got.value, fields["value"])
		}
	})
}

func TestTopicsAreDescribedAsConfluentDoes(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	p := c.startProxy()
	p.expect("GET /topics", "", 200, "[]")

	c.createTopic("orders", 2, "retention.ms=5000")
	const second = `{"partition":1,"leader":1,"replicas":[{"broker":1,"leader":true,"in_sync":true}]}`
	p = c.startProxy() // a client keeps metadata for a moment
	p.expect("GET /topics", "", 200, `["orders"]`)
	p.expect("GET /topics/orders", "", 200, `"name":"orders"`, `"retention.ms":"5000"`, second)
	p.expect("GET /topics/orders/partitions", "", 200, second)
	p.expect("GET /topics/orders/partitions/1", "", 200, second)
	p.expect("GET /brokers", "", 200, `{"brokers":[1]}`)

	p.expect("GET /topics/order", "", 404, "40401", "did you mean orders")
	p.expect("GET /topics/orders/partitions/2/offsets", "", 404, "40402")
	p.expect("PUT /topics/orders", "", http.StatusNotFound, "no route")
}

// FuzzEnvelope compares the parser with the standard library's.
func FuzzEnvelope(f *testing.F) {
	mutate.Add(f, 200,
		[]byte(`{"records": [{"key": {"a": "b \" c"}, "value": [1, 2.5e3, null], "partition": 1}, {"value": "\\"}]}`))
	mutate.Add(f, 200,
		[]byte(`{"value_schema_id":null,"records":[{"value":true,"timestamp":5,"headers":[{"key":"h","value":"dg"}]}]}`))

	f.Fuzz(func(t *testing.T, body []byte) {
		for _, other := range []format{formatBinary, formatText} {
			_, _ = parseEnvelope(t.Context(), slices.Clone(body), other)
		}
		got, err := parseEnvelope(t.Context(), slices.Clone(body), formatJSON)
		if err != nil {
			return
		}

		var want struct {
			Records []struct{ Value json.RawMessage }
		}
		if err := json.Unmarshal(bytes.TrimPrefix(body, []byte(byteOrderMark)),
			&want); err != nil || len(want.Records) != len(got.records) {
			t.Fatalf("%d records, but the standard library finds %d: %v", len(got.records), len(want.Records), err)
		}
		for i, r := range want.Records {
			var compact bytes.Buffer
			if len(r.Value) > 0 && string(r.Value) != "null" {
				_ = json.Compact(&compact, r.Value) // it is valid
			}
			if !bytes.Equal(got.records[i].Value, compact.Bytes()) {
				t.Fatalf("records[%d] is %s, not %s", i, got.records[i].Value, &compact)
			}
		}
	})
}
