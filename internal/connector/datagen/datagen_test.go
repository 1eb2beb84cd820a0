package datagen

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/connect/connecttest"
)

const decimalType = `"bytes","logicalType":"decimal","precision":4,"scale":2`

func schemaOf(avroType string) string {
	return `{"type":"record","name":"r","fields":[{"name":"f","type":` + avroType + `}]}`
}

func typeWith(kind, properties string) string {
	return fmt.Sprintf(`{"type":%s,"arg.properties":{%s}}`, kind, properties)
}

func config(lines ...string) map[string]string {
	return connecttest.Config(append([]string{"kafka.topic=t", "max.interval=0", "random.seed=1"}, lines...)...)
}

// firstBatch returns the records of one Poll.
func firstBatch(t *testing.T, env connect.SourceEnv) ([]connect.Record, error) {
	task, err := Source{}.OpenSource(t.Context(), env)
	if err != nil {
		return nil, err
	}
	return task.Poll(t.Context())
}

// valuesOf returns the JSON of some records' values.
func valuesOf(t *testing.T, count int, lines ...string) (texts []string) {
	t.Helper()
	records, err := firstBatch(t, connecttest.SourceEnv(t, Source{}, config(append(lines, fmt.Sprint("iterations=", count))...)))
	if err != nil || len(records) != count {
		t.Fatalf("%v: got %d records (%v)", lines, len(records), err)
	}

	for _, r := range records {
		text, err := connectjson.Encoder{NumericDecimals: true}.Append(nil, r.ValueSchema, r.Value)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, strings.TrimSuffix(strings.TrimPrefix(string(text), `{"f":`), "}"))
	}
	return texts
}

func TestAnnotationsNarrowTheValuesDown(t *testing.T) {
	for _, c := range []struct {
		avroType, pattern string
		distinct          int // at least
	}{
		{typeWith(`"int"`, `"range":{"min":-1,"max":2}`), `-1|0|1`, 3},
		{typeWith(`"long"`, `"options":[9007199254740993]`), `9007199254740993`, 1},
		{typeWith(`"double"`, `"range":{"min":2,"max":3}`), `2\.\d+`, 200},
		{typeWith(`"boolean"`, `"odds":1`), `true`, 1},
		{typeWith(`"string"`, `"regex":"U_[1-3]{1,2}(x|yz)?","prefix":"<","suffix":"!"`), `"<U_[1-3]{1,2}(x|yz)?!"`, 30},
		{typeWith(`"string"`, `"regex":"[^a-z]+","length":{"min":3,"max":5}`), `"(\\.|[ -~]){3,4}"`, 190},
		{typeWith(`"string"`, `"length":2`), `"\w\w"`, 150},
		{`{"type":"string","logicalType":"uuid"}`, `"` + uuidPattern + `"`, 200},
		{`{"type":"long","logicalType":"timestamp-millis"}`, `1[5-8]\d{11}`, 200},
		{typeWith(`"bytes","logicalType":"decimal","precision":4,"scale":2`, `"range":{"min":-1,"max":0}`), `-(1\.00|0\.\d\d)`, 70},
		{`{"type":"fixed","name":"d","size":1,"logicalType":"decimal","precision":2}`, `\d\d?`, 70},
		{typeWith(decimalType, `"options":["10.00",10.5,-3,"1e1","\u0001\u00ff"]`), `10\.00|10\.50|-3\.00|5\.11`, 4},
		{typeWith(`"fixed","name":"d","size":2,"logicalType":"decimal","precision":4`, `"options":["12",-1]`), `12|-1`, 2},
		{typeWith(`"bytes","logicalType":"decimal","precision":20,"scale":2`, `"options":[123456789012345678.91]`), `123456789012345678\.91`, 1},
		{
			`{"type":"record","name":"a.b","fields":[{"name":"x","type":` + typeWith(`"enum","name":"e","symbols":["A","B"]`, `"options":["B"]`) +
				`},{"name":"y","type":"e"},{"name":"z","type":"a.e"}]}`,
			`\{"x":"B","y":"B","z":"B"\}`, 1,
		},
		{`{"type":"enum","name":"e","symbols":["A","B"]}`, `"A"|"B"`, 2},
		{`["null",` + typeWith(`"int"`, `"options":[7]`) + `]`, `null|7`, 2},
		{typeWith(`"array","items":"boolean"`, `"length":{"min":0,"max":2}`), `\[(true|false)?\]`, 3},
		{typeWith(`"map","values":"null"`, `"length":9,"keys":{"options":["k"]}`), `\{"k":null\}`, 1},
		{
			typeWith(`"record","name":"p","fields":[{"name":"n","type":["null","int"]}]`, `"options":[{"n":1},{"n":{"int":2}},{}]`),
			`\{"n":(1|2|null)\}`, 3,
		},
	} {
		got := valuesOf(t, 200, "schema.string="+schemaOf(c.avroType))
		for _, text := range got {
			if !regexp.MustCompile(`^(` + c.pattern + `)$`).MatchString(text) {
				t.Fatalf("%s gives %s", c.avroType, text)
			}
		}

		if slices.Sort(got); len(slices.Compact(got)) < c.distinct {
			t.Errorf("%s gives too few values", c.avroType)
		}
	}
}

func TestAnIterationCountsAndStartsOver(t *testing.T) {
	for avroType, want := range map[string]string{
		typeWith(`"int"`, `"iteration":{"start":1,"restart":4}`):             "1 2 3 1 2",
		typeWith(`"int"`, `"iteration":{"start":1,"restart":4,"initial":3}`): "3 1 2 3 1",
		typeWith(`"long"`, `"iteration":{"start":2,"restart":-1}`):           "2 1 0 2 1",
		typeWith(`"int"`, `"iteration":{"start":2147483645}`):                "2147483645 2147483646 2147483645 2147483646 2147483645",
		typeWith(`"double"`, `"iteration":{"start":0.1,"step":0.1}`):         "0.1 0.2 0.3 0.4 0.5",
		typeWith(`"string"`, `"iteration":{"start":9},"prefix":"n"`):         `"n9" "n10" "n11" "n12" "n13"`,
		typeWith(`"boolean"`, `"iteration":{"start":false}`):                 "false true false true false",
	} {
		if got := strings.Join(valuesOf(t, 5, "schema.string="+schemaOf(avroType)), " "); got != want {
			t.Errorf("%s gives %s, want %s", avroType, got, want)
		}
	}
}

func TestEachQuickstartHasAKeyAndRepeatsItsSeed(t *testing.T) {
	for name := range quickstarts() {
		line := "quickstart=" + strings.ToUpper(name)
		records, err := firstBatch(t, connecttest.SourceEnv(t, Source{}, config(line, "iterations=1")))
		if err != nil || records[0].Key == nil {
			t.Fatalf("%s: got %v (%v)", name, records, err)
		}

		first := valuesOf(t, 20, line)
		if !slices.Equal(first, valuesOf(t, 20, line)) || slices.Equal(first, valuesOf(t, 20, line, "random.seed=2")) {
			t.Errorf("%s does not go by its seed", name)
		}
	}
}

func TestNoCrashRepeatsOrSkipsAnIteration(t *testing.T) {
	connecttest.Source{
		Connector: Source{},
		Setup:     func(testing.TB) map[string]string { return config("quickstart=orders", "iterations=1002") },
		Records:   1002,
		ID:        func(r connect.Record) string { return fmt.Sprint(r.Key) },
	}.Crash(t)
}

func TestRecordsComeAtHalfTheLongestInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		task, err := Source{}.OpenSource(t.Context(), connecttest.SourceEnv(t, Source{}, config("quickstart=users", "max.interval=10")))
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		count := 0
		for err == nil {
			var records []connect.Record
			records, err = task.Poll(ctx)
			count += len(records)
			time.Sleep(50 * time.Millisecond) // a commit
		}

		if count < 1700 || count > 2300 {
			t.Errorf("got %d records in 10 s", count)
		}
	})
}

func TestFilesAreReadAsPeopleSaveThem(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.ToSlash(path)
	}

	options := write("options.json", "\xff\xfe\"\x00\xeb\x00\"\x00")
	schema := write("schema.avsc", "\uFEFF"+schemaOf(typeWith(`"string"`, `"options":{"file":"`+options+`","encoding":"json"}`))+"\r\n}")
	if got := valuesOf(t, 1, "schema.filename="+schema); got[0] != `"ë"` {
		t.Errorf("got %s", got)
	}

	env := connecttest.SourceEnv(t, Source{}, config("schema.filename="+schema))
	env.CheckPath = func(path string) error {
		if path == options {
			return os.ErrPermission
		}
		return nil
	}
	if _, err := firstBatch(t, env); err == nil || !strings.Contains(err.Error(), "field f: options: permission denied") {
		t.Errorf("got %v", err)
	}
}

func TestTheNamesOfConfluentsFilesStandForQuickstartsUnlessTheyExist(t *testing.T) {
	t.Chdir(t.TempDir())
	for file, name := range map[string]string{
		"users_schema.avro": "users", "purchase.avro": "purchases", "campaign_finance.avro": "campaign_finance",
	} {
		if got := valuesOf(t, 3, "schema.filename="+file); !slices.Equal(got, valuesOf(t, 3, "quickstart="+name)) {
			t.Errorf("%s gives %v", file, got)
		}
	}

	if err := os.WriteFile("users_schema.avro", []byte(schemaOf(`"null"`)), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := valuesOf(t, 1, "schema.filename=users_schema.avro"); got[0] != "null" {
		t.Errorf("the file gives %v", got)
	}
}

func TestAnnotationsOfAFieldAreIgnoredWithAWarning(t *testing.T) {
	schema := schemaOf(`"long","arg.properties":{"options":[7]}`)
	env := connecttest.SourceEnv(t, Source{}, config("iterations=1", "schema.string="+schema))
	var warning string
	env.ShowWarning = func(text string) { warning = text }

	records, err := firstBatch(t, env)
	if err != nil {
		t.Fatal(err)
	}
	if v := records[0].Value.(*connect.Struct).Values[0]; v == int64(7) || !strings.HasSuffix(warning, "(fields=f)") {
		t.Errorf("got %v, and the warning %q", v, warning)
	}
}

func TestMistakesAreRefusedByName(t *testing.T) {
	inField := func(kind, properties string) string { return "schema.string=" + schemaOf(typeWith(kind, properties)) }
	for line, want := range map[string]string{
		"":                                 "quickstart: set exactly one",
		"quickstart=nothing":               "name its file in schema.filename",
		"schema.string={\"type\" 1}":       "the schema is not JSON: line 1",
		`schema.string="int"`:              `schema.string: the schema must have the type "record"`,
		"schema.string={":                  "schema.string: the schema is not JSON",
		"schema.string=" + schemaOf(`"r"`): "contains itself",

		inField(`"int"`, `"rnage":{}`):                                 `field f: the type int does not take "rnage"`,
		inField(`"int"`, `"range":{"min":2,"max":2}`):                  "field f: range: min must be below max",
		inField(`"int"`, `"options":[1,"two"]`):                        "field f: option 2 does not fit the type int",
		inField(`"int"`, `"iteration":{"start":1,"step":0}`):           "step must lead",
		inField(`"int"`, `"range":{"min":null}`):                       "field f: range: min must be an integer, and is null",
		inField(`"int"`, `"range":[1,2]`):                              "field f: range must be an object, and is [1,2]",
		inField(decimalType, `"options":[1.005]`):                      "option 1 does not fit the type decimal",
		inField(`"bytes","logicalType":"decimal","precision":"4"`, ""): "precision, scale or size: expected a whole number",
		inField(decimalType, `"options":[100]`):                        "at most 4 digits, with 2 after the point",
		inField(decimalType, `"options":["$5"]`):                       "option 1 does not fit the type decimal",
		inField(`"string"`, `"regex":"("`):                             "field f: regex: ",
	} {
		if _, err := (Source{}).Definition().Parse(config(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func FuzzNoSchemaPanicsOrRunsAway(f *testing.F) {
	f.Add(quickstarts()["pizza_orders"].schema)
	f.Add(schemaOf(typeWith(`"string"`, `"regex":"a{2}","length":5`)))
	f.Add(schemaOf(typeWith(`"array","items":`+typeWith(`"bytes"`, `"length":9000000`), `"length":9000000`)))
	f.Fuzz(func(t *testing.T, schema string) {
		template, err := compileTemplate(schema, func(string) ([]byte, error) { return nil, errNoFiles })
		if err != nil {
			return
		}

		d := newDatum(0)
		d.begin(1, 0, 0)
		if _, err := template.generate(d); err == nil && len(d.bytes) > maxDatumBytes+1<<20 {
			t.Errorf("a record has %d bytes", len(d.bytes))
		}
	})
}
