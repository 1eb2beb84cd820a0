package transform_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/service/connect/transform"
)

func lines(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(strings.ReplaceAll(string(text), "\r", "")), "\n")
}

func properties(prefix string, pairs ...string) map[string]string {
	found := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		found[prefix+key] = value
	}
	return found
}

// apply runs one case, and returns the result in the form of java.jsonl.
func apply(t *testing.T, input, class string, pairs []string) (string, error) {
	if class == "CloudEventsConverter" {
		return cloudEvent(t, input, pairs)
	}

	config := properties("transforms.t.", append(pairs, "type="+class)...)
	config["transforms"] = "t"
	chain, err := transform.NewChain(config)
	if err != nil {
		return "", err
	}
	c, _ := convert.New("JsonConverter", properties("", "replace.null.with.default=false"), false)
	r := connect.Record{
		Topic: "shop.orders", Partition: new(int32(3)), KeySchema: &connect.Schema{Type: connect.TypeString}, Key: "17",
		Timestamp: time.UnixMilli(1735606861002), Headers: []connect.Header{{Key: "trace", Value: "abc"}},
		Origin: connect.Position{TopicPartition: connect.TopicPartition{Topic: "shop.orders", Partition: 3}, Offset: 42},
	}
	if r.ValueSchema, r.Value, err = c.Decode(t.Context(), "t", []byte(input)); err != nil {
		t.Fatal(err)
	}
	original, before := r, values.String(r.Value)
	if keep, err := chain.Apply(&r); !keep {
		return `"dropped"`, err
	}
	if values.String(original.Value) != before || original.Headers[0].Key != "trace" {
		t.Errorf("%s has changed the original record", class)
	}
	headers := []string{}
	for _, h := range r.Headers {
		headers = append(headers, h.Key+"="+values.Format(h.Value))
	}
	if !r.Timestamp.Equal(original.Timestamp) {
		headers = append(headers, fmt.Sprint("(timestamp)=", r.Timestamp.UnixMilli()))
	}
	key, keyErr := c.Encode(t.Context(), "t", r.KeySchema, r.Key)
	value, valueErr := c.Encode(t.Context(), "t", r.ValueSchema, r.Value)
	text, err := json.Marshal([]any{r.Topic, json.RawMessage(key), json.RawMessage(value), headers})
	return string(text), errors.Join(keyErr, valueErr, err)
}

// cloudEvent converts a record whose headers have all the metadata that the converter may ask for.
func cloudEvent(t *testing.T, input string, pairs []string) (string, error) {
	r := recordOf(t, input)
	for _, name := range []string{"id", "type", "traceparent", "dataSchemaName"} {
		r.Headers = append(r.Headers, connect.Header{Key: name, Value: "my-" + name})
	}
	if event, ok := r.Value.(*connect.Struct); ok {
		for i, f := range event.Schema.Fields {
			r.Headers = append(r.Headers, connect.Header{Key: f.Name, Value: event.Values[i]})
		}
	}

	c, err := convert.New("io.debezium.converters.CloudEventsConverter", properties("", pairs...), false)
	if err != nil {
		return "", err
	}
	data, err := c.(convert.RecordEncoder).EncodeValue(t.Context(), &r)
	return string(data), err
}

// parsed keeps the spelling of numbers, and forgets the order of members.
func parsed(text string) (v any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&v)
	return v
}

// interop/connect/transforms checks that java.jsonl is what Java gives.
func TestTransformsGiveJavasResults(t *testing.T) {
	inputs := map[string]string{}
	for _, line := range lines(t, "inputs.txt") {
		name, envelope, _ := strings.Cut(line, " ")
		inputs[name] = envelope
	}
	java := lines(t, "java.jsonl")
	for i, line := range lines(t, "cases.txt") {
		parts := strings.Split(line, " | ")

		// These are Java's defaults. A case may override them.
		settings := []string{
			"replace.null.with.default=true", "json.replace.null.with.default=true", "klamm.truncations=drop", "klamm.optional.fields=*",
		}
		got, err := apply(t, inputs[parts[0]], parts[1], append(settings, parts[2:]...))
		if err != nil {
			got = `"error"`
		}
		if !reflect.DeepEqual(parsed(got), parsed(java[i])) {
			t.Errorf("%s\n got %s (%v)\nJava %s", line, got, err, java[i])
		}
	}
}

func TestPredicatesSelectRecords(t *testing.T) {
	chain, err := transform.NewChain(properties("",
		"transforms=drop, route, mark", "predicates=gone, mine, traced",
		"transforms.drop.type=Filter", "transforms.drop.predicate=gone",
		"transforms.route.type=RegexRouter", "transforms.route.regex=.*", "transforms.route.replacement=other",
		"transforms.route.predicate=mine", "transforms.route.negate=true",
		"transforms.mark.type=HoistField$Value", "transforms.mark.field=traced", "transforms.mark.predicate=traced",
		"predicates.gone.type=org.apache.kafka.connect.transforms.predicates.RecordIsTombstone",
		"predicates.mine.type=TopicNameMatches", "predicates.mine.pattern=my|mine",
		"predicates.traced.type=HasHeaderKey", "predicates.traced.name=trace"))
	if err != nil {
		t.Fatal(err)
	}
	for want, r := range map[string]connect.Record{
		"false mine <nil>":        {Topic: "mine"},
		"true mine v":             {Topic: "mine", Value: "v"},
		"true other v":            {Topic: "myself", Value: "v"},
		"true my map[traced:yes]": {Topic: "my", Value: "yes", Headers: []connect.Header{{Key: "trace"}}},
	} {
		keep, err := chain.Apply(&r)
		if got := fmt.Sprint(keep, " ", r.Topic, " ", r.Value); got != want || err != nil {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

func TestMistakesNameTheirKeys(t *testing.T) {
	_, err := transform.NewChain(properties("",
		"transforms=a,b,c,d,e,a", "predicates=p", "predicates.p.type=Filter",
		"transforms.a.type=com.example.Mine",
		"transforms.b.type=Filter", "transforms.b.predicate=q",
		"transforms.c.type=RegexRouter", "transforms.c.regex=(a)", "transforms.c.replacement=$2",
		"transforms.d.type=TimestampRouter", "transforms.d.timestamp.format=yyyy-MM-ddTHH",
		"transforms.e.type=HeaderFrom$Key"))
	for _, want := range []string{
		"predicates.p.type: ",
		`transforms.a.type: the class "com.example.Mine" is unknown; use one of ByLogicalTableRouter, Cast$Key`,
		"transforms.b.predicate: ",
		"transforms.c.replacement: ", "transforms.d.timestamp.format: ", "transforms.e.fields: ", "transforms.e.operation: ", "listed twice",
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("the error lacks %q:\n%v", want, err)
		}
	}
}

// Ignoring the former names would publish the fields that a file from before Kafka 4.0 hides.
func TestReplaceFieldKnowsItsFormerKeys(t *testing.T) {
	got, err := apply(t, `{"schema":null,"payload":{"a":1,"secret":2}}`, "ReplaceField$Value", []string{"blacklist=secret"})
	if err != nil || !strings.Contains(got, `{"a":1}`) {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestABadRecordNamesTheTransformAndTheField(t *testing.T) {
	_, err := apply(t, `{"schema":null,"payload":{"pin":"secret"}}`, "Cast$Value", []string{"spec=pin:int32"})
	if want := "transform t (Cast$Value): field pin: the string is no number of type int32"; fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
