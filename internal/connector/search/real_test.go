package search

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

// realServer is a server without indices, whose URL is in KLAMM_TEST_SEARCH.
type realServer struct {
	*testing.T
	url string
}

func newRealServer(t *testing.T) realServer {
	url := os.Getenv("KLAMM_TEST_SEARCH")
	if url == "" {
		t.Skip("the suite connect-systems runs this test")
	}
	return realServer{t, url}
}

// put writes records to an index with a new task, so their offsets begin at 0. It returns how many were rejected.
func (s realServer) put(index, config string, records ...connect.Record) int {
	s.Helper()
	task := connecttest.OpenSink(s, OpenSearch{}, connecttest.Config(strings.Fields("connection.url="+s.url+" "+config)...))
	for i := range records {
		records[i].Topic = index
	}
	if err := task.Put(records...); err != nil {
		s.Fatal(err)
	}
	return len(task.Rejected)
}

func (s realServer) do(method, path, body string) string {
	s.Helper()
	q, _ := http.NewRequestWithContext(s.Context(), method, s.url+path, strings.NewReader(body))
	q.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		s.Fatal(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	return string(answer)
}

func (s realServer) isOpenSearch() bool {
	return strings.Contains(s.do(http.MethodGet, "/", ""), "opensearch")
}

func (s realServer) want(path, part string) {
	s.Helper()
	if got := s.do(http.MethodGet, path, ""); !strings.Contains(got, part) {
		s.Errorf("%s: got %s, want %s", path, got, part)
	}
}

func TestARealServerNamesTheVersionOfAnotherRestore(t *testing.T) {
	s := newRealServer(t)
	point := time.Now()
	put := func(restoreID string, keys ...string) error {
		sink := restoredSink{restore: connect.Restore{ID: restoreID, Point: point}}
		return connecttest.OpenSink(t, sink, connecttest.Config("connection.url="+s.url)).Put(documents(keys...)...)
	}

	if err := errors.Join(put("first", "a", "a"), put("first", "a")); err != nil {
		t.Fatal(err)
	}
	if err := put("second", "a"); err == nil || !strings.Contains(err.Error(), "another restore") {
		t.Errorf("Put returns %v", err)
	}
}

func TestARealServerTakesAReplayAndReportsARecreatedTopic(t *testing.T) {
	s := newRealServer(t)
	const config = "behavior.on.version.conflict=fail behavior.on.null.values=delete"
	records := []connect.Record{
		{Key: "a/b", Value: `{"n":1}`}, {Key: "a/b", Value: `{"n":2}`}, {Key: "c", Value: "{}"}, {Key: "c"}, {Key: "d"},
	}
	replayed := s.put("versions", config, records...) + s.put("versions", config, records...)
	if recreated := s.put("versions", config, connect.Record{Key: "a/b", Value: `{"n":3}`}); replayed != 0 || recreated != 1 {
		t.Errorf("%d conflicts in a replay, and %d after the topic was recreated", replayed, recreated)
	}
	s.want("/versions/_doc/a%2Fb", `{"n":2}`)
	s.want("/versions/_doc/c", `"found":false`)
}

func TestARealServerMergesUpsertsAndRefusesOnlyAMalformedOne(t *testing.T) {
	s := newRealServer(t)
	records := []connect.Record{{Key: "k", Value: `{"a":1}`}, {Key: "k", Value: `{"a":"text"}`}, {Key: "k", Value: `{"b":2}`}}
	if rejected := s.put("upserts", "index.write.method=upsert", records...); rejected != 1 {
		t.Errorf("%d were rejected", rejected)
	}
	s.want("/upserts/_doc/k", `{"a":1,"b":2}`)
}

func TestARealServerTakesTheMappingOfASchema(t *testing.T) {
	s := newRealServer(t)
	text, number := &connect.Schema{Type: connect.TypeString}, &connect.Schema{Type: connect.TypeInt16}
	schema := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{
		{Name: "at", Schema: connect.TimestampSchema()},
		{Name: "raw", Schema: &connect.Schema{Type: connect.TypeBytes}},
		{Name: "names", Schema: &connect.Schema{Type: connect.TypeMap, Key: number, Value: text}},
	}}
	value := &connect.Struct{Schema: schema, Values: []any{time.UnixMilli(42), []byte{0xff}, connect.Map{{Key: int16(1), Value: "one"}}}}
	s.put("mapped", "", connect.Record{Key: "k", ValueSchema: schema, Value: value})
	s.want("/mapped/_mapping", `"at":{"type":"date"}`)
	s.want("/mapped/_doc/k", `{"at":42,"raw":"/w==","names":[{"key":1,"value":"one"}]}`)
}

func TestARealServerKeepsOneCopyInADataStream(t *testing.T) {
	s := newRealServer(t)
	if !s.isOpenSearch() {
		t.Skip("Elasticsearch's smallest distribution has no data streams")
	}
	s.do(http.MethodPut, "/_index_template/logs", `{"index_patterns":["logs-*"],"data_stream":{}}`)
	const config = "data.stream.enabled=true data.stream.prefix=logs key.ignore=true behavior.on.version.conflict=fail"
	if rejected := s.put("app", config, documents("a", "b")...) + s.put("app", config, documents("a", "b")...); rejected != 0 {
		t.Errorf("%d were rejected", rejected)
	}
	s.want("/logs-app/_refresh", `"failed":0`)
	s.want("/logs-app/_count", `"count":2,`)
}

func TestARealServerTellsTheCheckAboutLoginsAndRights(t *testing.T) {
	s := newRealServer(t)
	if s.isOpenSearch() {
		t.Skip("OpenSearch's smallest distribution has no logins")
	}
	for login, want := range map[string]string{
		"connection.username=klamm connection.password=klamm-test":  "<nil>",
		"connection.username=klamm connection.password=wrong":       "status 401",
		"connection.username=reader connection.password=klamm-test": "lacks the privilege index on the index orders",
	} {
		lines := append(strings.Fields(login), "topics=orders", "connection.url="+s.url)
		config, err := Elasticsearch{}.Definition().Parse(connecttest.Config(lines...))
		if err == nil {
			err = Elasticsearch{}.Check(t.Context(), connect.Env{Config: config})
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v", login, err)
		}
	}
}
