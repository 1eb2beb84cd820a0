package formats_test

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	library "github.com/twmb/avro"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/avro"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

// sharedFiles returns files of other projects' test data, which is kept outside the repository.
func sharedFiles(t *testing.T, pattern string) []string {
	t.Helper()
	dir := filepath.Join(cmp.Or(os.Getenv("KLAMM_SHARED"), "../../../../../shared"), "data", "schema-cases")
	if _, err := os.Stat(dir); err != nil {
		t.Skipf("needs other projects' test data in %s; see KLAMM_SHARED", dir)
	}
	files, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(files) == 0 {
		t.Fatalf("no file matches %s in %s", pattern, dir)
	}
	return files
}

func read(t testing.TB, file string) []byte {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func readJSON[T any](t *testing.T, file string) (v T) {
	t.Helper()
	if err := json.Unmarshal(read(t, file), &v); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return v
}

// parse also checks that the canonical and the normalized text are stable.
func parse(t testing.TB, format schema.Type, text string, imports ...schema.Import) schema.Schema {
	t.Helper()
	s, err := formats.Parse(format, text, imports)
	if err != nil {
		t.Fatalf("%v in %.2000s", err, text)
	}
	for _, form := range []func(schema.Schema) string{schema.Schema.Canonical, schema.Schema.Normalized} {
		again, err := formats.Parse(format, form(s), imports)
		if err != nil {
			t.Fatalf("%v in the printed form\n%s\nof\n%s", err, form(s), text)
		}
		if form(again) != form(s) {
			t.Fatalf("printed as\n%s\nand then as\n%s", form(s), form(again))
		}
	}
	return s
}

func compatible(old, updated schema.Schema, o schema.Options) bool {
	return len(schema.Breaking(updated.Changes(old, o))) == 0
}

// summary returns the rule and path of each change, sorted.
func summary(changes []schema.Change) []string {
	var lines []string
	for _, c := range changes {
		lines = append(lines, c.Rule+" "+c.Path)
	}
	slices.Sort(lines)
	return lines
}

type confluentCase struct {
	Description     string
	Original        json.RawMessage `json:"original_schema"`
	Update          json.RawMessage `json:"update_schema"`
	Changes         []string
	Compatible      bool
	Lenient         *bool                                  `json:"compatible_lenient"`
	OriginalImports []struct{ Name, Dependency string }    `json:"original_dependencies"`
	UpdateImports   []struct{ Name, Dependency string }    `json:"update_dependencies"`
	OriginalMeta    struct{ Properties map[string]string } `json:"original_metadata"`
	UpdateMeta      struct{ Properties map[string]string } `json:"update_metadata"`
}

func (c *confluentCase) check(t *testing.T, old, updated schema.Schema) {
	o := schema.Options{OldMetadata: c.OriginalMeta.Properties, Metadata: c.UpdateMeta.Properties}
	if got := compatible(old, updated, o); got != c.Compatible {
		t.Errorf("%s: compatible is %t", c.Description, got)
	}
	changes := slices.DeleteFunc(updated.Changes(old, o), func(c schema.Change) bool {
		return c.Rule == "FIELD_TYPE_REPLACED" || c.Rule == "UNCHECKED_KEYWORD_CHANGED" // only Klamm lists these
	})
	slices.Sort(c.Changes)
	// Confluent numbers the branches of an allOf in another order than the schema has.
	branch := regexp.MustCompile(`allOf/\d`)
	got, want := strings.Join(summary(changes), "\n"), strings.Join(c.Changes, "\n")
	if branch.ReplaceAllString(got, "allOf") != branch.ReplaceAllString(want, "allOf") {
		t.Errorf("%s: got\n%s\nwant\n%s", c.Description, got, want)
	}
	o.Lenient = true
	if got := compatible(old, updated, o); got != *cmp.Or(c.Lenient, &c.Compatible) {
		t.Errorf("%s: compatible is %t under the lenient policy", c.Description, got)
	}
}

func TestConfluentsJSONSchemaPairsGetItsVerdictAndChanges(t *testing.T) {
	count := 0
	for _, file := range sharedFiles(t, "confluent/json-schema/*.json") {
		for _, c := range readJSON[[]confluentCase](t, file) {
			c.check(t, parse(t, schema.JSON, string(c.Original)), parse(t, schema.JSON, string(c.Update)))
			count++
		}
	}
	if count != 263 {
		t.Errorf("checked %d pairs", count)
	}
}

func TestConfluentsProtobufPairsGetItsVerdictAndChanges(t *testing.T) {
	// One pair names files that are not among the data. These stand in for them: they import the same, and add the enum.
	const decimal = `syntax = "proto3"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
		message Price { confluent.type.Decimal amount = 1 [(confluent.field_meta).doc = "net"]; }`
	standIns := map[string]string{"DecimalValue.proto": decimal, "DecimalValue2.proto": decimal + "enum Status { NEW = 0; }"}
	load := func(raw json.RawMessage, dependencies []struct{ Name, Dependency string }) schema.Schema {
		var text string
		if err := json.Unmarshal(raw, &text); err != nil {
			t.Fatal(err)
		}
		var imports []schema.Import
		for _, d := range dependencies {
			if d.Dependency != "" {
				imports = append(imports, schema.Import{Name: d.Name, Text: d.Dependency})
			}
		}
		return parse(t, schema.Protobuf, cmp.Or(standIns[filepath.Base(text)], text), imports...)
	}
	count := 0
	for _, file := range sharedFiles(t, "confluent/protobuf/*.json") {
		for _, c := range readJSON[[]confluentCase](t, file) {
			c.check(t, load(c.Original, c.OriginalImports), load(c.Update, c.UpdateImports))
			count++
		}
	}
	if count != 55 {
		t.Errorf("checked %d pairs", count)
	}
}

func TestApicuriosPairsGetItsVerdictExceptWhereConfluentsRulesDiffer(t *testing.T) {
	type pair struct {
		ID, Compatibility string
		Original, Updated json.RawMessage
	}
	var got []string
	for file, format := range map[string]schema.Type{"apicurio/avro.json": schema.Avro, "apicurio/json-schema.json": schema.JSON} {
		for _, c := range readJSON[struct{ Tests []pair }](t, sharedFiles(t, file)[0]).Tests {
			old, err := formats.Parse(format, string(c.Original), nil)
			updated, err2 := formats.Parse(format, string(c.Updated), nil)
			verdict := "invalid"
			if err == nil && err2 == nil {
				verdict = map[[2]bool]string{{}: "none", {true, false}: "backward", {false, true}: "forward", {true, true}: "both"}[[2]bool{
					compatible(old, updated, schema.Options{}), compatible(updated, old, schema.Options{}),
				}]
			}
			if verdict != c.Compatibility {
				got = append(got, fmt.Sprintf("%s: %s, not %s", c.ID, verdict, c.Compatibility))
			}
		}
	}
	want := slices.DeleteFunc(strings.Split(string(read(t, "testdata/apicurio-differences.txt")), "\n"), func(line string) bool {
		return line == "" || line[0] == '#'
	})
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the differences are now:\n%s", strings.Join(got, "\n"))
	}
}

func TestTheJSONSchemaSuitePasses(t *testing.T) {
	type group struct {
		Description string
		Schema      json.RawMessage
		Tests       []struct {
			Description string
			Data        json.RawMessage
			Valid       bool
		}
	}
	count := 0
	for _, file := range sharedFiles(t, "json-schema-suite/*/*.json") {
		for _, g := range readJSON[[]group](t, file) {
			s, err := formats.Parse(schema.JSON, string(g.Schema), nil)
			if err != nil {
				t.Errorf("%s: %s: %v", file, g.Description, err)
				continue
			}
			for _, c := range g.Tests {
				if err := s.Validate(c.Data); (err == nil) != c.Valid {
					t.Errorf("%s: %s: %s: %v", file, g.Description, c.Description, err)
				}
				count++
			}
		}
	}
	if count != 904+1219 {
		t.Errorf("checked %d payloads", count)
	}
}

func compiled(t testing.TB, s schema.Schema) *library.Schema {
	t.Helper()
	c, err := s.(*avro.Schema).Compiled()
	if err != nil {
		t.Fatalf("%v in %s", err, s.Canonical())
	}
	return c
}

func TestAvrosSchemasKeepTheirParsingCanonicalForm(t *testing.T) {
	text := string(read(t, sharedFiles(t, "avro/schema-tests.txt")[0]))
	cases := regexp.MustCompile(`(?ms)^<<INPUT(.*?)\n(?:INPUT\n)?<<canonical ([^\n]*)`).FindAllStringSubmatch(text, -1)
	for _, c := range cases {
		if got := compiled(t, parse(t, schema.Avro, c[1])).Canonical(); string(got) != c[2] {
			t.Errorf("got %s, want %s", got, c[2])
		}
	}
	if len(cases) != 34 {
		t.Errorf("checked %d schemas", len(cases))
	}
	compiled(t, parse(t, schema.Avro, string(read(t, sharedFiles(t, "avro/interop.avsc")[0]))))
}

func TestAvrosRecordsAreReadAndWrittenByteForByte(t *testing.T) {
	s := parse(t, schema.Avro, string(read(t, sharedFiles(t, "avro/messageV1/test_schema.avsc")[0])))
	payload := read(t, sharedFiles(t, "avro/messageV1/test_message.bin")[0])[10:]
	if got, err := s.AppendJSON(nil, payload); string(got) != `{"id":42,"name":"Bill","tags":["dog_lover","cat_hater"]}` {
		t.Errorf("got %s, %v", got, err)
	}

	// A container file without compression has the schema in its header, and then the records one after another.
	file := read(t, sharedFiles(t, "avro/weather.avro")[0])
	_, rest, _ := bytes.Cut(file, []byte("avro.schema"))
	size, n := binary.Varint(rest)
	s = parse(t, schema.Avro, string(rest[n:][:size]))
	var records []byte
	for line := range bytes.Lines(read(t, sharedFiles(t, "avro/weather.json")[0])) {
		var err error
		if records, err = s.AppendPayload(records, line, ""); err != nil {
			t.Fatal(err)
		}
	}
	if len(records) == 0 || !bytes.HasSuffix(file[:len(file)-16], records) {
		t.Errorf("the file does not hold the records %x", records)
	}
}
