package search

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

// fake is a server that logs its requests, and answers each action with a result that the test has queued for its id, or with 201.
type fake struct {
	url     string
	mu      sync.Mutex
	log     string
	stored  []string
	results map[string][]string // "STATUS TYPE REASON"
}

func newFake(t testing.TB, results map[string][]string) *fake {
	f := &fake{results: results}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	f.url = server.URL
	return f
}

func (f *fake) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	body, _ := io.ReadAll(q.Body)
	f.log += fmt.Sprintf("%s %s\n%s", q.Method, q.URL.Path, body)
	switch {
	case q.Method == http.MethodHead:
		w.WriteHeader(http.StatusNotFound)
	case strings.Contains(string(body), "huge"):
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	case q.URL.Path == "/_bulk":
		var items []string
		for lines := strings.Split(strings.TrimSpace(string(body)), "\n"); len(lines) > 0; lines = lines[1:] {
			var action map[string]metadata
			_ = json.Unmarshal([]byte(lines[0]), &action)
			for op, meta := range action {
				items = append(items, fmt.Sprintf("{%q:%s}", op, f.result(meta.ID)))
				if op != opDelete {
					lines = lines[1:]
				}
			}
		}
		fmt.Fprintf(w, `{"items":[%s]}`, strings.Join(items, ","))
	}
}

func (f *fake) result(id string) string {
	if len(f.results[id]) == 0 {
		f.stored = append(f.stored, id)
		return `{"status":201}`
	}
	parts := strings.SplitN(f.results[id][0]+" ", " ", 3)
	f.results[id] = f.results[id][1:]
	return fmt.Sprintf(`{"status":%s,"error":{"type":%q,"reason":%q}}`, parts[0], parts[1], parts[2])
}

func (f *fake) ids() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.stored)
}

func (f *fake) requests() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.log
}

func (f *fake) open(t *testing.T, lines ...string) *connecttest.SinkTask {
	return connecttest.OpenSink(t, Elasticsearch{}, connecttest.Config(append([]string{"connection.url=" + f.url}, lines...)...))
}

func documents(keys ...string) (records []connect.Record) {
	for _, key := range keys {
		records = append(records, connect.Record{Key: key, Value: map[string]any{"name": key}})
	}
	return records
}

func TestNoCrashLosesADocument(t *testing.T) {
	connecttest.Sink{
		Connector: OpenSearch{},
		Setup: func(t testing.TB) (map[string]string, func() []string) {
			f := newFake(t, map[string][]string{"b": {"429 es_rejected_execution_exception"}})
			return connecttest.Config("connection.url=" + f.url), f.ids
		},
		Records: documents("a", "b", "c"),
		ID:      func(r connect.Record) string { return r.Key.(string) },
	}.Crash(t)
}

func TestRecordsBecomeActions(t *testing.T) {
	const versioned = `{"index":{"_index":"test","_id":"k","version":0,"version_type":"external_gte"}}` + "\n"
	schema := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "at", Schema: connect.TimestampSchema()}}}
	for name, c := range map[string]struct {
		config string
		record connect.Record
		want   string
	}{
		"text stays on one line": {"", connect.Record{Key: "k", Value: "{\n\"a\": 9007199254740993\n}"}, versioned + `{"a":9007199254740993}`},
		"a key is escaped":       {"", connect.Record{Key: "\"}\n/", Value: "{}"}, `"_id":"\"}\n/"`},
		"an index is lower case": {"key.ignore=true", connect.Record{Topic: "_Orders", Value: "{}"}, `{"_index":"orders","_id":"test+0+0"}`},
		"a tombstone deletes":    {"", connect.Record{Key: int32(7)}, `{"delete":{"_index":"test","_id":"7"`},
		"a header is the version": {"external.version.header=v",
			connect.Record{Key: "k", Value: "{}", Headers: []connect.Header{{Key: "v", Value: int8(5)}}}, `"version":5,`},
		"an upsert keeps what was left out": {"write.method=upsert",
			connect.Record{Key: "k", Value: map[string]any{
				"a": "__debezium_unavailable_value", "b": []byte("__debezium_unavailable_value"), "c": true,
			}},
			`{"doc":{"c":true},"doc_as_upsert":false}`},
		"a data stream gets a time": {"data.stream.type=logs data.stream.dataset=app",
			connect.Record{Key: "k", Value: `{"a":1}`, Timestamp: time.UnixMilli(42)},
			`{"create":{"_index":"logs-app-test","_id":"k"}}` + "\n" + `{"@timestamp":42,"a":1}`},
		"a schema becomes a mapping": {"",
			connect.Record{Key: "k", ValueSchema: schema, Value: connect.NewStruct(schema).Set("at", time.UnixMilli(42))},
			"PUT /test\n" + `{"mappings":{"properties":{"at":{"type":"date"}}}}POST /_bulk` + "\n" + versioned + `{"at":42}`},
	} {
		f := newFake(t, nil)
		if err := f.open(t, strings.Fields(c.config)...).Put(c.record); err != nil || !strings.Contains(f.requests(), c.want) {
			t.Errorf("%s: got %s (%v), want %s", name, f.requests(), err, c.want)
		}
	}
}

func TestRecordsThatGiveNoDocumentAreRejected(t *testing.T) {
	records := []connect.Record{
		{Value: "{}"}, {Key: strings.Repeat("k", 513), Value: "{}"}, {Key: 1.5, Value: "{}"},
		{Key: "k", Value: "[]"}, {Key: "k", Value: "{}\n{}"}, {Key: "k", Value: `{"a":"__debezium_unavailable_value"}`},
	}
	for _, topic := range []string{"a/b", "*", "a,b", "<a-{now}>", ".security", "__all", "remote:a", "a\n"} {
		records = append(records, connect.Record{Topic: topic, Key: "k", Value: "{}"})
	}
	f := newFake(t, nil)
	task := f.open(t)
	if err := task.Put(records...); err != nil || len(task.Rejected) != len(records) || f.requests() != "" {
		t.Errorf("got %v, rejected %v, and sent %s", err, task.Rejected, f.requests())
	}
}

func TestTheResultOfEachActionDecides(t *testing.T) {
	const conflict, stream = "409 version_conflict_engine_exception", "data.stream.type=logs data.stream.dataset=app"
	for _, c := range []struct{ config, result, want string }{
		{"", "429 es_rejected_execution_exception", "retry"},
		{"", "503 unavailable_shards_exception", "retry"},
		{"", "403 cluster_block_exception", "retry"},
		{"", "403 security_exception", "fail"},
		{"", "400 illegal_argument_exception no write index is defined for alias", "fail"},
		{"", "400 mapper_parsing_exception", "reject"},
		{"behavior.on.malformed.documents=warn", "400 document_parsing_exception", "done"},
		{"behavior.on.version.conflict=fail", conflict, "reject"},
		{"", conflict, "fail"},
		{"write.method=upsert", conflict, "retry"},
		{"behavior.on.version.conflict=fail " + stream, conflict, "done"},
	} {
		task := newFake(t, map[string][]string{"b": {c.result}}).open(t, strings.Fields(c.config)...)
		got := "done"
		switch err := task.Put(documents("a", "b", "c")...); {
		case connect.IsRetriable(err):
			got = "retry"
		case err != nil:
			got = "fail"
		case task.Rejected[1] != nil:
			got = "reject"
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestARetrySendsOnlyWhatIsMissingAndKeepsTheOrderOfADocument(t *testing.T) {
	f := newFake(t, map[string][]string{"busy": {"429 busy"}, "bad": {"400 mapper_parsing_exception"}})
	task, records := f.open(t), documents("a", "busy", "bad", "busy")
	if err := task.Put(records...); !connect.IsRetriable(err) {
		t.Fatal(err)
	}
	if err := task.Put(records...); err != nil || task.Rejected[2] == nil || fmt.Sprint(f.ids()) != "[a busy busy busy]" {
		t.Errorf("got %v, rejected %v, stored %v", err, task.Rejected, f.ids())
	}
}

func TestADocumentThatIsTooLargeIsFound(t *testing.T) {
	f := newFake(t, nil)
	task := f.open(t)
	err := task.Put(documents("a", "b", "huge", "c")...)
	if got := fmt.Sprint(err, slices.Collect(maps.Keys(task.Rejected)), f.ids()); got != "<nil> [2] [a b c]" {
		t.Error(got)
	}
}

func TestAnOutageMovesOnToTheNextServer(t *testing.T) {
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer down.Close()
	f := newFake(t, nil)
	task := f.open(t, "connection.url="+down.URL+","+f.url)
	if first, second := task.Put(documents("a")...), task.Put(documents("a")...); !connect.IsRetriable(first) || second != nil {
		t.Errorf("got %v, then %v", first, second)
	}
}

func TestKeysThatCannotBeHonoredAreRefusedByName(t *testing.T) {
	for _, line := range []string{
		"topic.index.map=a", "topic.index.map=a:*", "topic.to.external.resource.mapping=a:b", "kerberos.user.principal=a",
		"external.resource.usage=TABLE", "connection.url=localhost:9200",
		"elastic.https.ssl.truststore.location=ca.pem", "behavior.on.null.values=delete key.ignore=true", "data.stream.dataset=app",
	} {
		_, err := Elasticsearch{}.Definition().Parse(connecttest.Config(strings.Fields("connection.url=http://127.0.0.1 " + line)...))
		if key, _, _ := strings.Cut(line, "="); err == nil || !strings.HasPrefix(err.Error(), key+": ") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}
