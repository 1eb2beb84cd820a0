package table

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/foundation/text"
)

// read returns a table's values and notes, one in each line.
func read(content string, o ReadOptions) (values, notes string, err error) {
	o.Note = func(format string, args ...any) { notes += fmt.Sprintf(format+"\n", args...) }
	if content, err = text.DecodeCSV([]byte(content)); err != nil {
		return "", "", err
	}

	records, err := Read(content, o)
	if err != nil {
		return "", notes, err
	}
	for r := range records {
		values += string(r.Value) + "\n"
	}
	return values, notes, nil
}

func TestSavedFilesGiveTheCleanResult(t *testing.T) {
	const clean = "id,name,zip,price,paid\n1,\"Lee, Ann\",01067,1234.50,true\n2,\"Bob\nRay\",10115,3,\n"
	const want = `{"id":1,"name":"Lee, Ann","zip":"01067","price":1234.50,"paid":true}
{"id":2,"name":"Bob\nRay","zip":"10115","price":3,"paid":null}
`
	for name, c := range map[string]struct{ content, note string }{
		"clean":   {clean, ""},
		"windows": {"\ufeff" + strings.NewReplacer("Bob\n", "Bob\n", "\n", "\r\n").Replace(clean), ""},
		"tabs":    {"id\tname\tzip\tprice\tpaid\n1\tLee, Ann\t01067\t1234.50\tTRUE\n2\t\"Bob\nRay\"\t10115\t3\t", ""},
		"german": {"id;name;zip;price;paid\n1;Lee, Ann;01067;1.234,50;true\n2;\"Bob\nRay\";10115;3;\n",
			"1.234,50 in line 2 is 1234.50"},
		"thousands":  {strings.Replace(clean, "1234.50", `"1,234.50"`, 1), "1,234.50 in line 2 is 1234.50"},
		"title":      {"Orders,,,,\nExported,2026-01-31\n\n" + clean, "the header is in line 4"},
		"empty rows": {"\n,,,,\n" + strings.Replace(clean, "true\n", "true\n\n,,,,\n", 1) + ",,,,\n", ""},
		"joined":     {strings.Replace(clean, "true\n", "true\nid,name,zip,price,paid\n", 1), "repeat the header are skipped: 1"},
		"margin":     {",id,name,zip,price,paid\n,1,\"Lee, Ann\",01067,1234.50,true\n,2,\"Bob\nRay\",10115,3,\n", ""},
	} {
		got, notes, err := read(c.content, ReadOptions{})
		if got != want || err != nil || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s: got %s with the notes %q and the error %v", name, got, notes, err)
		}
	}
}

func TestColumnsGetOneType(t *testing.T) {
	for _, c := range []struct {
		content    string
		o          ReadOptions
		want, note string
	}{
		{"a,b\n+49,12E34\n", ReadOptions{}, `{"a":"+49","b":"12E34"}`, ""},
		{"a,b\n92233720368547758070,1.5e-3\n", ReadOptions{}, `{"a":"92233720368547758070","b":1.5e-3}`, ""},
		{"a,b\n1.234,192.168.100.200\n", ReadOptions{}, `{"a":1.234,"b":"192.168.100.200"}`, ""},
		{"a;b\n1.234;0,5\n", ReadOptions{}, `{"a":1234,"b":0.5}`, "1.234 in line 2 is 1234"},
		{"a;b\n1.234;x\n", ReadOptions{Decimal: Point}, `{"a":1.234,"b":"x"}`, ""},
		{"a;b\n1.234;7\n", ReadOptions{Text: []string{"a", "b"}}, `{"a":"1.234","b":"7"}`, ""},
		{"a\n1\nN/A\n", ReadOptions{}, `{"a":"1"}` + "\n" + `{"a":"N/A"}`, `"N/A" in line 3 is not a number`},
		{"a\n01/02/2026\n", ReadOptions{}, `{"a":"01/02/2026"}`, "the day or with the month"},
		{"a\n'=1+1\n", ReadOptions{}, `{"a":"=1+1"}`, "loses the apostrophes"},
		{",a\n0,x\n", ReadOptions{}, `{"column1":0,"a":"x"}`, "is called column1"},
		{"1,x\n", ReadOptions{Columns: []string{"a", "b"}}, `{"a":1,"b":"x"}`, ""},
		{"a,b\n1,x\n", ReadOptions{Columns: []string{"c", "d"}, HeaderLine: 1}, `{"c":1,"d":"x"}`, ""},
		{"land,2026\nx,1\n", ReadOptions{HeaderLine: 1}, `{"land":"x","2026":1}`, ""},
		{"a,b\nx\ny\n", ReadOptions{}, `{"a":"x","b":null}` + "\n" + `{"a":"y","b":null}`, "line 3 has only 1 of 2"},
		{"a,b\r\n\" x\r\ny\rz\n\",\"\"\"\r\r\n\"\r\n", ReadOptions{}, `{"a":" x\r\ny\rz\n","b":"\"\r\r\n"}`, ""},
		{"a,b\n", ReadOptions{}, "", ""},
		{"", ReadOptions{Key: "a"}, "", ""},
	} {
		got, notes, err := read(c.content, c.o)
		if strings.TrimSpace(got) != c.want || err != nil || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%q: got %s with the notes %q and the error %v", c.content, got, notes, err)
		}
	}
}

func TestWhatIsAmbiguousIsNamed(t *testing.T) {
	for _, c := range []struct {
		content string
		o       ReadOptions
		want    string
	}{
		{"a;b\nx;1.234\n", ReadOptions{}, "line 2: 1.234 in column b can be 1.234 or 1234; use --decimal"},
		{"a,b\nx,\"1,234\"\n", ReadOptions{}, "line 2: 1,234 in column b can be 1234 or 1.234"},
		{"1,Ann\n2,Bob\n", ReadOptions{}, `line 1: "1" does not look like the name of a column`},
		{"a,b\nx,Lee, Ann\ny,Ray, Bob\n", ReadOptions{}, "the header can be line 1, with 2 cells, or line 2, with 3"},
		{"a,b\nx,y\nx,y\nx,Lee, Ann\n", ReadOptions{}, "line 4: the row has 3 cells, and the header 2"},
		{"name\nLee, Ann\nBob\n", ReadOptions{}, "line 2: the row has 2 cells, and the header 1"},
		{"a,a\n1,2\n", ReadOptions{}, `two columns have the name "a"`},
		{"a,b\n1,\"x\n", ReadOptions{}, "line 2: "},
		{"a,b\n1,2\n", ReadOptions{Key: "c"}, "--key-column c: the table has no such column, only a, b"},
		{"a,b\n1,\n", ReadOptions{Key: "b"}, "line 2: the key in column b is empty"},
		{"a,b\n\n1,2\n", ReadOptions{HeaderLine: 2}, "no row starts in that line"},
	} {
		if got, _, err := read(c.content, c.o); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %s and the error %v, want %s", c.content, got, err, c.want)
		}
	}
}

func TestASchemaDecidesTheTypes(t *testing.T) {
	const content = "zip;price;paid;tags;note\n10115;2,5;TRUE;\"[\"\"a\"\"]\";\n"
	for format, c := range map[schema.Type]struct{ text, want string }{
		schema.Avro: {
			`{"type":"record","name":"O","fields":[{"name":"zip","type":"string"},{"name":"price","type":["null","double"]},
			{"name":"paid","type":"boolean"},{"name":"tags","type":{"type":"array","items":"string"}},
			{"name":"note","type":"int","default":7}]}`,
			`{"zip":"10115","price":2.5,"paid":true,"tags":["a"],"note":7}`,
		},
		schema.Protobuf: {
			`syntax = "proto3"; import "google/protobuf/wrappers.proto";
			message O { string zip = 1; double price = 2; google.protobuf.BoolValue paid = 3; repeated string tags = 4; string note = 5; }`,
			`{"zip":"10115","price":2.5,"paid":true,"tags":["a"],"note":""}`,
		},
		schema.JSON: {
			`{"$ref":"#/definitions/o","definitions":{"o":{"properties":{"zip":{"enum":["10115"]},"paid":{"type":"boolean"},
			"price":{"oneOf":[{"type":"null"},{"type":"number"}]},"tags":{"type":"array"},"note":{"type":"string"}}}}}`,
			`{"zip":"10115","price":2.5,"paid":true,"tags":["a"],"note":""}`,
		},
	} {
		s, err := formats.Parse(format, c.text, nil)
		if err != nil {
			t.Fatal(err)
		}
		value, _, err := read(content, ReadOptions{Fields: s.FieldKinds("")})
		if err != nil {
			t.Fatal(err)
		}

		payload, err := s.AppendPayload(nil, []byte(value), "")
		if got, _ := s.AppendJSON(nil, payload); err != nil || string(got) != c.want {
			t.Errorf("%s: %s became %s, %v", format, value, got, err)
		}
	}
}

// write returns the CSV of records with these values.
func write(columns []string, values ...string) (string, error) {
	w, err := NewWriter(columns)
	var out []byte
	for i := 0; i < len(values) && err == nil; i++ {
		out, err = w.Append(out, &kgo.Record{Key: []byte("@k"), Offset: int64(i), Value: []byte(values[i])})
	}
	return string(out), err
}

func TestWriter(t *testing.T) {
	for _, c := range []struct {
		columns, values []string
		want, failure   string
	}{
		{nil, []string{`{"b":"=A1","=a":-1}`, `{"=a":{"x": [1]}}`}, "b,'=a\n'=A1,-1\n,\"{\"\"x\"\":[1]}\"\n", ""},
		{nil, []string{"plain", `{"a":1}`}, "value\nplain\n\"{\"\"a\"\":1}\"\n", ""},
		{nil, []string{`{"%k":1}`}, "%k\n1\n", ""},
		{[]string{"%o", "%k", "a"}, []string{`{"a":1,"b":2}`}, "offset,key,a\n0,'@k,1\n", ""},
		{nil, []string{`{"a":1}`, `{"a":2,"b":3}`}, "a\n1\n", "name all columns with --columns a,b"},
		{nil, []string{`{"a":1}`, "plain"}, "a\n1\n", "not a JSON object"},
		{nil, []string{"\x00\x00\x00\x00\x01a"}, "", "use --decode"},
		{[]string{"%x"}, nil, "", `"%x" is not a column`},
	} {
		got, err := write(c.columns, c.values...)
		if got != c.want || (err == nil) != (c.failure == "") || err != nil && !strings.Contains(err.Error(), c.failure) {
			t.Errorf("%q: got %q and the error %v", c.values, got, err)
		}
	}
}

func TestWrittenTablesReadBack(t *testing.T) {
	pieces := []string{"x", ",", ";", "\t", "|", `"`, "\n", "\r", "\r\n", " ", "=", "'", "-", "ü", "0"}
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		var values []string
		for range 1 + random.IntN(5) {
			var name string
			for range random.IntN(5) {
				name += pieces[random.IntN(len(pieces))]
			}
			value, _ := json.Marshal(map[string]any{"n": random.NormFloat64(), "name": name + "y", "ok": random.IntN(2) == 0})
			values = append(values, string(value))
		}

		content, err := write(nil, values...)
		if err != nil {
			t.Fatal(err)
		}
		lines, _, err := read(content, ReadOptions{})
		if err != nil {
			t.Fatalf("seed %d: %v in %q", seed, err, content)
		}

		var got, want any
		_ = json.Unmarshal([]byte("["+strings.ReplaceAll(strings.TrimSpace(lines), "\n", ",")+"]"), &got)
		_ = json.Unmarshal([]byte("["+strings.Join(values, ",")+"]"), &want)
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: %q became %s", seed, values, lines)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add("Title\n\na;b\n1.234,5;\"x\ny\"\n")
	f.Add("sep=,\n,a\n-1e+5,'=x\n")
	f.Fuzz(func(t *testing.T, content string) {
		values, _, _ := read(content, ReadOptions{})
		for value := range strings.Lines(values) {
			if !json.Valid([]byte(value)) {
				t.Fatalf("%q is not JSON", value)
			}
		}
	})
}
