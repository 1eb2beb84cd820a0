package connectavro_test

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectavro"
)

// AvroConverter reads a union as a struct with a field for each branch.
func TestAUnionIsWrittenAsItWasRead(t *testing.T) {
	union := &connect.Schema{Type: connect.TypeStruct, Name: "io.confluent.connect.avro.Union", Optional: true, Fields: []connect.Field{
		{Name: "int", Schema: &connect.Schema{Type: connect.TypeInt32, Optional: true}},
		{Name: "string", Schema: &connect.Schema{Type: connect.TypeString, Optional: true}},
	}}
	e, err := connectavro.NewEncoder(union, connectavro.Options{})
	if err != nil {
		t.Fatal(err)
	}
	data, err := e.Append(nil, connect.NewStruct(union).Set("string", "a"))
	if e.Schema() != `["null","int","string"]` || string(data) != "\x04\x02a" || err != nil {
		t.Errorf("got %s, %q, %v", e.Schema(), data, err)
	}
}

func TestInvalidNamesAreRefusedOrScrubbed(t *testing.T) {
	s := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "a-b", Schema: &connect.Schema{Type: connect.TypeInt32}}}}
	if _, err := connectavro.NewEncoder(s, connectavro.Options{}); err == nil || !strings.Contains(err.Error(), "a-b") {
		t.Errorf("got %v", err)
	}
	if e, err := connectavro.NewEncoder(s, connectavro.Options{ScrubNames: true}); err != nil || !strings.Contains(e.Schema(), "a_b") {
		t.Errorf("got %v", err)
	}
}
