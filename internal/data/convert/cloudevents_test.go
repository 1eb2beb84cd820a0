package convert_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/values"
)

// The tests of package transform compare the bytes with Debezium's.
const changeEvent = `{"schema":{"type":"struct","name":"t.Envelope","fields":[
	{"field":"after","type":"struct","name":"t.Value","fields":[{"field":"sku","type":"int32"}]},
	{"field":"source","type":"struct","fields":[{"field":"connector","type":"string"},{"field":"name","type":"string"}]},
	{"field":"op","type":"string"}
]},"payload":{"after":{"sku":42},"source":{"connector":"mysql","name":"my-shop"},"op":"c"}}`

func TestCloudEventsAreReadBackInEachFormat(t *testing.T) {
	registry := startRegistry(t)
	url := "avro.schema.registry.url=" + strings.Replace(registry.url, "//", "//me:s3cret@", 1)
	s, event, err := open(t, "JsonConverter").Decode(t.Context(), "", []byte(changeEvent))
	if err != nil {
		t.Fatal(err)
	}

	for topic, keys := range map[string][]string{
		"json":  nil,
		"plain": {"json.schemas.enable=false"},
		"mixed": {url, "data.serializer.type=avro"},
		"avro":  {url, "data.serializer.type=avro", "serializer.type=avro"},
	} {
		c := open(t, "CloudEventsConverter", keys...)
		data, err := c.Encode(t.Context(), topic, s, event)
		if err != nil {
			t.Fatal(err)
		}

		_, v, err := c.Decode(t.Context(), topic, data)
		got := values.String(v)
		namesSchema := strings.Contains(got, "dataschema="+registry.url+"/schemas/ids/1,")
		if err != nil || !strings.Contains(got, "{sku=42}") || namesSchema != slices.Contains(keys, url) {
			t.Errorf("%s gives %s, %v", topic, got, err)
		}
	}

	subjects, err := registry.Subjects(t.Context())
	if !slices.Equal(subjects, []string{"avro-data-value", "avro-value", "mixed-value"}) {
		t.Errorf("the subjects are %q, %v", subjects, err)
	}
}

// Debezium writes a tombstone instead.
func TestARecordThatIsNoChangeEventIsNoCloudEvent(t *testing.T) {
	s, v, err := open(t, "JsonConverter").Decode(t.Context(), "", []byte(everything))
	if err != nil {
		t.Fatal(err)
	}

	c := open(t, "CloudEventsConverter")
	if data, err := c.Encode(t.Context(), "t", s, v); err == nil {
		t.Errorf("it writes %q", data)
	}
	if _, v, err := c.Decode(t.Context(), "t", []byte(everyValue)); err == nil {
		t.Errorf("it reads %v", v)
	}
}
