package formats_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

// chain joins n copies of a text, in which @ is the number of the copy, from 1, and ^ the number before it.
func chain(n int, text, separator string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = strings.NewReplacer("@", fmt.Sprint(i+1), "^", fmt.Sprint(i)).Replace(text)
	}
	return strings.Join(parts, separator)
}

func nest(n int, open, middle, closing string) string {
	return strings.Repeat(open, n) + middle + strings.Repeat(closing, n)
}

func wantTooLarge(t *testing.T, name string, err error) {
	t.Helper()
	if !errors.Is(err, schema.ErrTooLarge) || len(err.Error()) > 1000 {
		t.Errorf("%.100s: got %.1200v", name, err)
	}
}

func TestMalformedSchemasAreRefusedWithTheReason(t *testing.T) {
	for format, cases := range map[schema.Type]map[string]string{
		schema.Avro: {
			``:                 "invalid JSON",
			`"int" x`:          "line 1, column 7",
			`{"type":"array"}`: `"items" is missing`,
			`["int","int"]`:    "contains int twice",
			`[["int"]]`:        "cannot contain a union",
			`[<>,{"type":"fixed","name":"R","size":1}]`:             "defined twice",
			`<{"name":"a","type":"Nope"}>`:                          `field a: unknown type "Nope"`,
			`<{"name":"a-b","type":"int"}>`:                         `invalid name "a-b"`,
			`<{"name":"a","type":"int"},{"name":"a","type":"int"}>`: "used twice",
			`{"type":"fixed","name":"F","size":-1}`:                 `needs a "size"`,
			`{"type":"enum","name":"E","symbols":[],"default":"A"}`: "not one of its symbols",
		},
		schema.Protobuf: {
			`<int32 a;>`:                  "line 1, column",
			`<Nope a = 1;>`:               "unknown type Nope",
			`<int32 a = 1; int32 b = 1;>`: "same tag",
			`import "other.proto";`:       `the import "other.proto" is unknown`,
			`import "../builtin.go";`:     "is unknown",
			`syntax`:                      "syntax error",
			`syntaxes`:                    "neither .proto text nor a descriptor",
		},
		schema.JSON: {
			`[]`:                                  "expected a schema",
			`{"properties":{"a":{"type":"int"}}}`: `#/properties/a/type: unknown type "int"`,
			`{"required":true}`:                   "#/required: expected an array",
			`{"minLength":-1}`:                    "not negative",
			`{"multipleOf":0}`:                    "greater than 0",
			`{"pattern":"("}`:                     "invalid pattern",
			`{"$ref":"#/definitions/a"}`:          "points to nothing",
			`{"$ref":"#"}`:                        "loop",
			`{"items":{"$ref":"#/a"},"a":{"not":{"$ref":"#/b"}},"b":{"anyOf":[{"$ref":"#/a"}]}}`: "loop",
		},
		"XML": {`x`: "unknown schema type"},
	} {
		for text, want := range cases {
			s, err := formats.Parse(format, expand(format, text), nil)
			if wantError(t, text, err, want); s != nil {
				t.Errorf("%s: got a schema", text)
			}
		}
	}
	cycle := []schema.Import{{Name: "a", Text: `import "b";`}, {Name: "b", Text: `import "a";`}}
	_, err := formats.Parse(schema.Protobuf, `import "a";`, cycle)
	wantError(t, "a cycle", err, `reference b: "a" imports itself`)
}

func TestSchemasNeverReadFiles(t *testing.T) {
	file := filepath.ToSlash(filepath.Join(t.TempDir(), "other"))
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, target := range []string{file, "file://" + file} {
		_, err := formats.Parse(schema.JSON, `{"$ref":"`+target+`"}`, nil)
		wantError(t, target, err, "never fetched")
		_, err = formats.Parse(schema.Protobuf, `import "`+target+`";`, nil)
		wantError(t, target, err, "is unknown")
	}
}

func TestExcessiveSchemasAreRefused(t *testing.T) {
	for format, texts := range map[schema.Type][]string{
		schema.Avro: {
			nest(300, `{"type":"array","items":`, `"int"`, "}"),
			strings.Repeat("[", 500_000),
			`{"type":"fixed","size":1,"name":"` + strings.Repeat("a", 2000) + `"}`,
			`{"type":"int","x":[` + strings.Repeat("1e6,", 120_000) + `1]}`,
		},
		schema.Protobuf: {
			nest(50_000, "message M{", "", "}"),
			"option (a) = " + nest(100_000, "{a", "", "}") + ";",
			"message M {" + chain(5001, "optional M a@ = 20@0;", "") + "}",
			"message M {" + chain(101, "extensions @;", "") + "}",
			"package " + strings.Repeat("a.", 100_000) + "a;",
			"message " + strings.Repeat("M", 2000) + "{}",
		},
		schema.JSON: {
			nest(300, `{"not":`, "{}", "}"),
			`{"$ref":"#/d50","d0":{},` + chain(50, `"d@":{"allOf":[{"$ref":"#/d^"},{"$ref":"#/d^"}]}`, ",") + "}",
			`{"$ref":"#/d999","d0":{},` + chain(999, `"d@":{"$ref":"#/d^"}`, ",") + "}",
			`{"pattern":"` + strings.Repeat("a{999}", 1000) + `"}`,
			`{"pattern":"(?i)` + strings.Repeat("[a-\uFFFF]", 1000) + `"}`,
			`{"maximum":` + strings.Repeat("9", 2000) + "}",
		},
	} {
		for _, text := range append(texts, strings.Repeat(" ", schema.MaxSchemaSize+1)) {
			_, err := formats.Parse(format, text, nil)
			wantTooLarge(t, text, err)
		}
		_, err := formats.Parse(format, "{}", make([]schema.Import, schema.MaxImports+1))
		wantTooLarge(t, "many imports", err)
		_, err = formats.Parse(format, "{}", slices.Repeat([]schema.Import{{Text: strings.Repeat(" ", schema.MaxSchemaSize)}}, 8))
		wantTooLarge(t, "large imports", err)
	}
}

func TestPublicImportsCannotMultiplyTheWorkOfLinking(t *testing.T) {
	imports := []schema.Import{{Name: "a0", Text: "package a;"}, {Name: "b0", Text: "package b;"}}
	for i := range 60 {
		text := fmt.Sprintf(`import public "a%d"; import public "b%d";`, i, i)
		for _, name := range []string{"a", "b"} {
			imports = append(imports, schema.Import{Name: fmt.Sprint(name, i+1), Text: text})
		}
	}
	_, err := formats.Parse(schema.Protobuf, `import "a60"; message M { optional Nope a = 1; }`, imports)
	wantTooLarge(t, "diamonds", err)
}

// doubling is a union of records, each with two of the one before it. The last has 2^50 values and no bytes.
func doubling(def string) string {
	field := `{"name":"a","type":"R^"` + def + `},{"name":"b","type":"R^"` + def + `}`
	return `[{"type":"record","name":"R0","fields":[]},` + chain(50, `{"type":"record","name":"R@","fields":[`+field+`]}`, ",") + "]"
}

func TestExcessivePayloadsAreRefused(t *testing.T) {
	var messages, anys []byte
	for range 300 {
		messages = protowire.AppendBytes([]byte{0x0a}, messages)
		anys = protowire.AppendBytes([]byte("\x0a\x15x/google.protobuf.Any\x12"), anys)
	}
	anys = protowire.AppendBytes([]byte{0, 0x0a}, anys)
	const negatedBomb = `{"not":{"$ref":"#/a"},"a":{"allOf":[{"items":{"$ref":"#/a"}},{"items":{"$ref":"#/a"}}]}}`
	const dynamicLoop = `{"$schema":"https://json-schema.org/draft/2020-12/schema","$dynamicAnchor":"a","$dynamicRef":"#a"}`
	for _, c := range []struct {
		format        schema.Type
		text, payload string
		validate      bool // Validate refuses it
		print         bool // AppendJSON refuses it
	}{
		{schema.Avro, `{"type":"array","items":"null"}`, string(binary.AppendVarint(nil, 1<<62)), true, true},
		{schema.Avro, `<{"name":"self","type":"R"}>`, "", true, true},
		{schema.Avro, `<{"name":"next","type":["null","R"]}>`, strings.Repeat("\x02", 100_000), true, true},
		{schema.Avro, doubling(""), "\x64", true, true},
		{schema.Protobuf, `<M m = 1;>`, "\x00" + string(messages), true, true},
		{schema.Protobuf, `<>`, "\x00" + strings.Repeat("\x0b", 100_000), true, true},
		{schema.Protobuf, `import "google/protobuf/any.proto"; <google.protobuf.Any a = 1;>`, string(anys), false, true},
		{schema.Protobuf, `<repeated M m = 1;` + chain(500, "int32 f@ = 1@;", "") + `>`, "\x00" + strings.Repeat("\x0a\x00", 1000),
			false, true},
		{schema.JSON, `{}`, nest(300, "[", "", "]"), true, true},
		{schema.JSON, `{"allOf":[{"items":{"$ref":"#"}},{"items":{"$ref":"#"}}]}`, nest(100, "[", "", "]"), true, false},
		{schema.JSON, negatedBomb, nest(100, "[", "", "]"), true, false},
		{schema.JSON, `{}`, "[" + strings.Repeat("0,", schema.MaxJSONValues) + "0]", true, true},
		{schema.JSON, dynamicLoop, "1", true, false},
	} {
		s := parse(t, c.format, expand(c.format, c.text))
		if c.validate {
			wantTooLarge(t, c.text, s.Validate([]byte(c.payload)))
		}
		if _, err := s.AppendJSON(nil, []byte(c.payload)); c.print {
			wantTooLarge(t, c.text, err)
		}
	}
	_, err := parse(t, schema.Avro, doubling(`,"default":{}`)).AppendPayload(nil, []byte(`{"R50":{}}`), "")
	wantTooLarge(t, "defaults", err)
	if err := parse(t, schema.JSON, `{"type":"integer","multipleOf":5,"minimum":1e-999999999}`).Validate([]byte("1e999999999")); err != nil {
		t.Error(err)
	}
}

func TestComparisonsEndWithAVerdictOrSayTheyCannot(t *testing.T) {
	ring := func(n int) string {
		return fmt.Sprintf(`{"$ref":"#/d%d","d0":{"items":{"$ref":"#"}},%s}`, n, chain(n, `"d@":{"items":{"$ref":"#/d^"}}`, ","))
	}
	branches := `{"$ref":"#/d50","d0":{},` +
		chain(50, `"d@":{"anyOf":[{"items":{"$ref":"#/d^"}},{"additionalProperties":{"$ref":"#/d^"}}]}`, ",") + "}"
	constants := `{"oneOf":[` + chain(3000, `{"const":@}`, ",") + "]}"
	fixed := func(name string) string {
		return "[" + chain(1500, `{"type":"fixed","size":1,"name":"`+name+`@"}`, ",") + "]"
	}
	for _, c := range []struct {
		format     schema.Type
		old, new   string
		tooComplex bool
	}{
		{schema.Avro, doubling(""), doubling(""), false},
		{schema.Avro, fixed("A"), fixed("B"), true},
		{schema.JSON, branches, branches, false},
		{schema.JSON, constants, strings.Replace(constants, "[", `[{"const":0},`, 1), false},
		{schema.JSON, ring(300), ring(302), true},
	} {
		got := schema.Breaking(parse(t, c.format, c.new).Changes(parse(t, c.format, c.old), schema.Options{}))
		if len(got) > schema.MaxChanges+1 || c.tooComplex != (len(got) > 0) ||
			c.tooComplex && got[len(got)-1].Rule != schema.RuleTooComplex {
			t.Errorf("%.100s: %.500s", c.new, fmt.Sprint(got))
		}
	}
}
