package catalog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/schema"
)

// family makes schemas of one format that differ in little: the order of their parts, and where those are defined.
type family struct {
	// shared returns a schema that others reference.
	shared func(v variant) string
	// root returns a schema that uses the shared one, which it references unless inline is set.
	root func(v variant, inline string) string
	// name is the name of the reference.
	name string
	// values are encoded with each schema, as the message that the key names.
	values map[string][]string
}

// variant chooses among the orders of a schema's parts.
type variant struct{ *rand.Rand }

// join mostly keeps the order, so that many schemas are equal in all but one place.
func (v variant) join(separator string, parts ...string) string {
	if v.IntN(4) == 0 {
		slices.Reverse(parts)
	}

	return strings.Join(parts, separator)
}

func (v variant) pick(usual, rare string) string {
	if v.IntN(4) == 0 {
		return rare
	}

	return usual
}

func families() map[schema.Type]family {
	return map[schema.Type]family{
		schema.Avro: {
			name: "Money",
			shared: func(v variant) string {
				return `{"type":"record","name":"Money","fields":[` + v.join(",",
					`{"name":"euros","type":[`+v.join(",", `"null"`, `"int"`)+`]}`,
					`{"name":"kind","type":{"type":"enum","name":"Kind","symbols":[`+v.join(",", `"NET"`, `"GROSS"`)+`]}}`,
					`{"name":"tax","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":`+v.pick("2", "3")+`}}`,
				) + `]}`
			},
			root: func(v variant, inline string) string {
				if inline == "" {
					inline = `"Money"`
				}

				fields := v.join(",", `{"name":"price","type":`+inline+`}`, `{"name":"count","type":"int"}`)
				return `{"type":"record","name":"Order",` + v.join(",", `"a":1`, `"b":2`) + `,"fields":[` + fields + `]}`
			},
			values: map[string][]string{"": {`{"price":{"euros":1,"kind":"NET","tax":0.25},"count":3}`}},
		},
		schema.Protobuf: {
			name: "money.proto",
			shared: func(v variant) string {
				fields := v.join(" ", v.pick("int32", "sint32")+" euros = 1;", "int32 cents = "+v.pick("2", "3")+";")
				return "message Money { " + fields + " }"
			},
			root: func(v variant, inline string) string {
				if inline == "" {
					inline = `import "money.proto";`
				}

				body := v.join(" ", "Money price = 1;", "map<string, int32> tags = 2;", "Kind kind = 3;",
					v.join(" ", "message Line { int32 n = 1; }", "message Gift { int32 n = 2; }"))
				kind := "enum Kind { NONE = 0; " + v.join(" ", "NET = 1;", "GROSS = 2;") + " }"
				return v.join(" ", inline, "message Order { "+body+" }", "message Note { string text = 1; }", kind)
			},
			values: map[string][]string{
				"Order":      {`{"price":{"euros":1,"cents":2}}`, `{"tags":{"a":1}}`, `{"kind":"GROSS"}`},
				"Order.Line": {`{"n":1}`},
				"Note":       {`{"text":"a"}`},
			},
		},
		schema.JSON: {
			name: "money.json",
			shared: func(v variant) string {
				return `{` + v.join(",", `"type":"`+v.pick("integer", "string")+`"`, `"title":"Money"`) + `}`
			},
			root: func(v variant, inline string) string {
				if inline == "" {
					inline = `{"$ref":"money.json"}`
				}

				pair := `"pair":{"items":[` + v.join(",", `{"type":"integer"}`, `{"type":"string"}`) + `]}`
				return `{"properties":{` + v.join(",", `"price":`+inline, pair) + `}}`
			},
			values: map[string][]string{"": {`{"price":1}`, `{"price":"1"}`, `{"pair":[1,"a"]}`, `{"pair":["a",1]}`}},
		},
	}
}

// encodings returns what a schema makes of the family's values. A value that it refuses has no bytes.
func (f family) encodings(t *testing.T, c *Catalog, d Definition) map[string][]byte {
	t.Helper()
	parsed, err := c.Parse(t.Context(), DefaultContext, d)
	if err != nil {
		t.Fatalf("%s: %v", d.Text, err)
	}

	encoded := map[string][]byte{}
	for message, values := range f.values {
		for _, value := range values {
			encoded[message+value], _ = parsed.AppendPayload(nil, []byte(value), message)
		}
	}

	return encoded
}

func TestSchemasThatShareAnIDEncodeAlike(t *testing.T) {
	for format, f := range families() {
		t.Run(string(format), func(t *testing.T) {
			var shared int
			for seed := range uint64(15) {
				shared += f.check(t, format, seed)
			}

			if shared == 0 {
				t.Error("no schema got the id of another text, so nothing was tested")
			}
		})
	}
}

// check registers and looks up random schemas, and returns how many got the id of a schema that was sent with another text.
func (f family) check(t *testing.T, format schema.Type, seed uint64) (shared int) {
	v := variant{rand.New(rand.NewPCG(seed, 0))}
	c := New(None)
	file := func(text string) Definition {
		if format == schema.Protobuf {
			text = `syntax = "proto3"; ` + text
		}

		return Definition{Type: format, Text: text}
	}

	// Two references may have the same name, and the last one then counts.
	var references []Reference
	for i := range 3 {
		subject := fmt.Sprint("money", i)
		_, records, err := c.Register(t.Context(), subject, Request{Definition: file(f.shared(v))})
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}

		apply(t, c, records)
		references = append(references, Reference{f.name, subject, 1})
	}

	firstTexts := map[int32]string{}
	for range 40 {
		q := Request{Definition: file(f.root(v, f.shared(v))), Normalize: v.IntN(2) == 0}
		if count := v.IntN(3); count > 0 {
			v.Shuffle(len(references), func(i, j int) { references[i], references[j] = references[j], references[i] })
			q.Definition = file(f.root(v, ""))
			q.References = slices.Clone(references[:count])
		}

		subject := v.pick("orders", "returns")
		found, _ := c.Lookup(t.Context(), subject, q, Live)
		registered, records, err := c.Register(t.Context(), subject, q)
		if err != nil && format == schema.Avro && len(q.References) > 1 {
			continue // Avro refuses two different definitions of a name
		}
		if err != nil {
			t.Fatalf("seed %d: %s: %v", seed, q.Text, err)
		}
		apply(t, c, records)

		for _, version := range []*Version{found, registered} {
			if version == nil {
				continue
			}

			stored := f.encodings(t, c, version.Schema.Definition)
			for value, want := range f.encodings(t, c, q.Definition) {
				if !bytes.Equal(stored[value], want) {
					t.Fatalf("seed %d: %s is %x with\n%v\nand %x with the schema of its id\n%v",
						seed, value, want, q.Definition, stored[value], version.Schema.Definition)
				}
			}
		}

		if first, ok := firstTexts[registered.Schema.ID]; !ok {
			firstTexts[registered.Schema.ID] = q.Text
		} else if first != q.Text {
			shared++
		}
	}

	return shared
}
