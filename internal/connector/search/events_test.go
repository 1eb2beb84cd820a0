package search

import (
	"errors"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

// event returns a change event of a table whose only column is its key.
func event(op string, id int32) connect.Record {
	fields := []connect.Field{{Name: "id", Schema: &connect.Schema{Type: connect.TypeInt32}}}
	row := &connect.Schema{Type: connect.TypeStruct, Optional: true, Fields: fields}
	envelope := &connect.Schema{Type: connect.TypeStruct, Name: "shop.t.Envelope", Fields: []connect.Field{
		{Name: "after", Schema: row}, {Name: "op", Schema: &connect.Schema{Type: connect.TypeString}},
	}}

	value := connect.NewStruct(envelope).Set("op", op)
	r := connect.Record{ValueSchema: envelope, Value: value}
	if op != "t" {
		r.KeySchema = row
		r.Key = connect.NewStruct(row).Set("id", id)
	}
	if op == "c" {
		value.Set("after", r.Key)
	}

	return r
}

func TestAnIndexFollowsChangeEventsWithoutSettings(t *testing.T) {
	f := newFake(t, nil)
	err := f.open(t).Put(event("c", 7), event("d", 7), event("t", 0), event("c", 8))

	const want = `"_id":"7","version":0,"version_type":"external_gte"}}` + "\n" + `{"id":7}` + "\n" +
		`{"delete":{"_index":"test","_id":"7","version":1,"version_type":"external_gte"}}` + "\n"
	if !strings.HasSuffix(f.requests(), want) {
		t.Errorf("the requests are %s", f.requests())
	}
	if loss, ok := errors.AsType[*connect.Loss](err); !ok || !strings.HasSuffix(loss.Position, "offset 2") {
		t.Errorf("the truncation gives %v", err)
	}
}

func TestKeysWithFieldsGiveDifferentIDs(t *testing.T) {
	f := newFake(t, nil)
	var records []connect.Record
	for _, key := range []map[string]any{{"a": "null"}, {"a": nil}, {"a": `{"a":null}`}, {"b": int64(2), "a": "x"}} {
		records = append(records, connect.Record{Key: key, Value: "{}"})
	}

	err := f.open(t).Put(records...)
	if got := strings.Join(f.ids(), " "); err != nil || got != `null {"a":null} {"a":"{\"a\":null}"} {"a":"x","b":2}` {
		t.Errorf("got %s and %v", got, err)
	}
}
