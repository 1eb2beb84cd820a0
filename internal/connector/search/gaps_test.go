package search

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/data/unavailable"
)

func withGap(key string, headers ...connect.Header) connect.Record {
	return connect.Record{Key: key, Value: map[string]any{"body": []any{unavailable.Placeholder}, "n": true}, Headers: headers}
}

func TestAnUpdateOfTheKeyCarriesUnavailableValues(t *testing.T) {
	f := newFake(t, nil)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if q.URL.Path == "/test/_doc/old" && strings.Contains(f.requests(), "earlier") {
			fmt.Fprint(w, `{"_source":{"body":["large"],"n":false}}`)
			return
		}
		f.ServeHTTP(w, q)
	}))
	defer server.Close()

	task := f.open(t, "connection.url="+server.URL, "write.method=upsert", "behavior.on.null.values=delete")
	err := task.Put(
		documents("earlier")[0],
		connect.Record{Key: "old", Headers: []connect.Header{{Key: "__debezium.newkey", Value: map[string]any{"id": "new"}}}},
		withGap("new", connect.Header{Key: "__debezium.oldkey", Value: map[string]any{"id": "old"}}),
	)
	if want := `{"doc":{"n":true},"upsert":{"body":["large"],"n":true}}`; err != nil || !strings.Contains(f.requests(), want) {
		t.Errorf("got %s (%v), want %s", f.requests(), err, want)
	}
}

func TestADocumentThatCannotBeCompletedIsABadRecord(t *testing.T) {
	const missing = "404 document_missing_exception"
	f := newFake(t, map[string][]string{"absent": {missing}, "repeated": {missing}})
	task := f.open(t, "write.method=upsert", "behavior.on.null.values=delete")
	nested := connect.Record{Key: "nested", Value: map[string]any{"after": withGap("").Value}}
	if err := task.Put(withGap("absent"), nested, withGap("repeated"), connect.Record{Key: "repeated"}); err != nil {
		t.Fatal(err)
	}

	got := fmt.Sprint(task.Rejected)
	if len(task.Rejected) != 2 || !strings.Contains(got, "has no document") || !strings.Contains(got, `"after.body"`) {
		t.Error(got)
	}
}

func TestOlderKeysChooseTheIndexAndTheFormOfMaps(t *testing.T) {
	text := &connect.Schema{Type: connect.TypeString}
	tags := &connect.Schema{Type: connect.TypeMap, Key: text, Value: text}
	schema := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "tags", Schema: tags}}}
	r := connect.Record{Key: "k", ValueSchema: schema, Value: connect.NewStruct(schema).Set("tags", map[string]any{"a": "b"})}

	for config, want := range map[string]string{
		"topic.index.map=other:x,test:Orders": `{"index":{"_index":"orders"`,
		"topic.index.map=other:x":             `{"index":{"_index":"test"`,
		"external.resource.usage=datastream topic.to.external.resource.mapping=test:log": `{"create":{"_index":"log"`,
		"compact.map.entries=false":                    `{"tags":[{"key":"a","value":"b"}]}`,
		"compact.map.entries=false schema.ignore=true": `{"tags":{"a":"b"}}`,
	} {
		f := newFake(t, nil)
		if err := f.open(t, strings.Fields(config)...).Put(r); err != nil || !strings.Contains(f.requests(), want) {
			t.Errorf("%s: got %s (%v), want %s", config, f.requests(), err, want)
		}
	}

	config, err := OpenSearch{}.Definition().Parse(connecttest.Config("connection.url=http://127.0.0.1", "topic.index.map=a:b", "type.name=log"))
	if err != nil || len(config.Warnings()) != 2 {
		t.Errorf("got the warnings %q and %v", config.Warnings(), err)
	}
}
