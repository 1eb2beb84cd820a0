package formats_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/avro"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

const avroMoney = `{"type":"bytes","logicalType":"decimal","precision":38,"scale":2}`

// avroField returns the schema of a record whose only field is v.
func avroField(t *testing.T, fieldType string) *avro.Schema {
	s, err := avro.Parse(`{"type":"record","name":"R","fields":[{"name":"v","type":`+fieldType+`}]}`, nil)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func withV(value any) []byte {
	object, _ := json.Marshal(map[string]any{"v": value})
	return object
}

func TestTextIsNeverTheBytesOfADecimal(t *testing.T) {
	s := avroField(t, `["null",`+avroMoney+`]`)
	for _, text := range []string{
		"n/a", "N/A", "#N/A", "n.a.", "NA", "null", "None", "NaN", "tbd", "", "-", "?", "unknown", "not set", "ungültig",
		"(5.00)", "$12.50", "£5", "12,50", "1,234.50", "1\u00a0234", "12.50 EUR", "USD12", "5%", "+5", "1e3",
		" 12.50", "12.50\n", "5-", "1/2", "1.5k", "10k", "#DIV/0!", "2026-01-31", "-Inf", "0x10",
		"N/A ", "n/a\t", " n/a", "1.5\r", "BOI=", "B1vNHg==",
	} {
		_, err := s.AppendPayload(nil, withV(text), "")
		wantError(t, text, err, "field v: write a decimal as a number")

		_, err = s.AppendPayload(nil, withV(map[string]string{"bytes": text}), "")
		wantError(t, text, err, "field v: write a decimal as a number")
	}
}

func TestAvrosOwnEncodingOfDecimalsIsRead(t *testing.T) {
	const seed, samples = 1, 2000
	random := rand.New(rand.NewPCG(seed, 0))
	s := avroField(t, avroMoney)

	for size := 1; size <= 8; size++ {
		refused := 0
		for range samples {
			raw := schema.TwosComplement(big.NewInt(int64(random.Uint64())>>(64-8*size)), 0)
			var text []rune
			for _, b := range raw {
				text = append(text, rune(b))
			}

			payload, err := s.AppendStandardPayload(nil, withV(string(text)))
			if err != nil {
				refused++
			} else if !bytes.Equal(payload[1:], raw) {
				t.Fatalf("seed %d: %x became %x", seed, raw, payload)
			}
		}

		if refused > 0 {
			t.Errorf("seed %d: %d of %d numbers of %d bytes are taken for text", seed, refused, samples, size)
		}
	}
}

func TestThePrecisionDecidesWhatAStandardDecimalIs(t *testing.T) {
	const price = `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`

	for _, c := range []struct{ fieldType, value, want string }{
		{price, `"$7"`, `{"v":92.71}`},
		{price, `"12"`, `{"v":125.94}`},
		{price, `"12.50"`, "write a decimal as a number"},
		{price, `"9.99"`, "write a decimal as a number"},
		{price, `"1.5"`, `{"v":32230.93}`},
		{price, `""`, "write a decimal as a number"},
		{`{"type":"fixed","name":"F","size":2,"logicalType":"decimal","precision":4}`, `"$7"`, `{"v":9271}`},
		{`["null",` + price + `]`, `"$7"`, `{"v":92.71}`},
		{`[` + price + `,"string"]`, `{"bytes":"$7"}`, `{"v":92.71}`},
		{`[` + price + `,"string"]`, `"n/a"`, `{"v":"n/a"}`},
	} {
		s := avroField(t, c.fieldType)
		payload, err := s.AppendStandardPayload(nil, []byte(`{"v":`+c.value+`}`))
		stored, _ := s.AppendJSON(nil, payload)
		if got := fmt.Sprint(string(stored), err); !strings.Contains(got, c.want) {
			t.Errorf("%s as %s: got %s, want %s", c.value, c.fieldType, got, c.want)
		}
	}
}

// outcome returns the JSON of what is stored for a value, or the error.
func outcome(s schema.Schema, value string) string {
	payload, err := s.AppendPayload(nil, []byte(value), "")
	if err != nil {
		return err.Error()
	}

	stored, _ := s.AppendJSON(nil, payload)
	return string(stored)
}

func TestAvrosLogicalTypesReadTextOrRefuseIt(t *testing.T) {
	logical := func(base, name string) string { return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, base, name) }
	fixed := func(size int, name string) string {
		return fmt.Sprintf(`{"type":"fixed","name":"F","size":%d,"logicalType":%q,"precision":6}`, size, name)
	}
	date := logical("int", "date")

	for _, c := range []struct{ fieldType, value, want string }{
		{avroMoney, `"\u0004â"`, `{"v":12.50}`},
		{avroMoney, `"x"`, "field v: write a decimal"},
		{`["null",` + avroMoney + `]`, `{"bytes":"x"}`, `{"v":1.20}`},
		{`[` + avroMoney + `,"string"]`, `"n/a"`, `{"v":"n/a"}`},
		{fixed(3, "decimal"), `"n/a"`, "field v: write a decimal"},
		{fixed(16, "uuid"), `"0123456789abcdef"`, "field v: expected a UUID"},
		{fixed(12, "duration"), `"P1Y2M3DT4H5M"`, "field v: this duration"},
		{logical("bytes", "big-decimal"), `"12.50"`, "field v: this big-decimal"},
		{logical("string", "uuid"), `"n/a"`, "field v: expected a UUID"},
		{date, `"31.01.2026"`, `{"v":"2026-01-31"}`},
		{date, `"01/02/2026"`, "can be read both ways"},
		{date, `20260131`, "field v: the number 20260131 would count days"},
		{`[` + date + `,"string"]`, `"31.01.2026"`, `{"v":"31.01.2026"}`},
		{logical("int", "time-millis"), `"3:04 pm"`, `{"v":"15:04:00"}`},
		{logical("long", "timestamp-millis"), `"2026-01-31 15:04 +0100"`, `{"v":"2026-01-31T14:04:00Z"}`},
		{logical("long", "timestamp-millis"), `"2026-01-31 15:04"`, "field v: expected a timestamp-millis"},
		{logical("long", "local-timestamp-nanos"), `"31.01.2026 15:04"`, `{"v":"2026-01-31T15:04:00"}`},
	} {
		if got := outcome(avroField(t, c.fieldType), `{"v":`+c.value+`}`); !strings.Contains(got, c.want) {
			t.Errorf("%s as %s: got %s, want %s", c.value, c.fieldType, got, c.want)
		}
	}
}

func TestProtobufReadsAStringAsAWholeOrRefusesIt(t *testing.T) {
	s, err := formats.Parse(schema.Protobuf, `syntax = "proto3";
		import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
		message M {
			int64 n = 1; repeated double list = 2; map<string, M> map = 3; google.protobuf.FloatValue wrapped = 4;
			google.protobuf.Any any = 5; bytes raw = 6; google.protobuf.Timestamp at = 7;
		}`, nil)
	if err != nil {
		t.Fatal(err)
	}

	for value, want := range map[string]string{
		`{"n":"1e3","list":["NaN","-1.5"]}`: `"n":"1000","list":["NaN",-1.5]`,
		`{"raw":"_w","at":null}`:            `"raw":"/w=="`,
		`{"n":"1,234"}`:                     "field n: expected a number",
		`{"list":[1,"12,50"]}`:              "field list[1]: expected a number",
		`{"map":{"k":{"n":"1 234"}}}`:       "field map.k.n: expected a number",
		`{"wrapped":"5%"}`:                  "field wrapped: expected a number",
		`{"any":{"@type":"x/M","n":"1/2"}}`: "field any.n: expected a number",
		`{"raw":"n/a"}`:                     "field raw: expected bytes in base64",
		`{"at":"n/a"}`:                      `field at: "n/a" is not a valid google.protobuf.Timestamp`,
	} {
		if got := outcome(s, value); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
}
