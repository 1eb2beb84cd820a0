package convert_test

import (
	"fmt"
	"math/big"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func open(t testing.TB, class string, pairs ...string) convert.Converter {
	t.Helper()
	properties := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		properties[key] = value
	}
	c, err := convert.New(class, properties, false)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func mentions(t *testing.T, err error, words ...string) {
	t.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("got %v, want an error with %q", err, word)
		}
	}
}

func TestSimpleConvertersWriteKafkasBytes(t *testing.T) {
	for _, c := range []struct {
		class string
		value any
		bytes string
	}{
		{"String", "Zoë", "Zoë"}, {"String", "", ""}, {"ByteArray", []byte{0, 255}, "\x00\xff"}, {"Boolean", true, "\x01"},
		{"Short", int16(-2), "\xff\xfe"}, {"Integer", int32(258), "\x00\x00\x01\x02"}, {"Long", int64(1), "\x00\x00\x00\x00\x00\x00\x00\x01"},
		{"Float", float32(1), "\x3f\x80\x00\x00"}, {"org.apache.kafka.connect.converters.DoubleConverter", -2.0, "\xc0\x00\x00\x00\x00\x00\x00\x00"},
	} {
		converter := open(t, c.class)
		data, err := converter.Encode(t.Context(), "t", nil, c.value)
		if err != nil || data == nil || string(data) != c.bytes {
			t.Errorf("%s: got %x, %v", c.class, data, err)
		}
		if _, v, err := converter.Decode(t.Context(), "t", data); err != nil || fmt.Sprintf("%#v", v) != fmt.Sprintf("%#v", c.value) {
			t.Errorf("%s: got %#v, %v", c.class, v, err)
		}
		if data, _ := converter.Encode(t.Context(), "t", nil, nil); data != nil {
			t.Errorf("%s: null became %q", c.class, data)
		}
	}
	latin := open(t, "String", "converter.encoding=iso-8859-1")
	if _, v, _ := latin.Decode(t.Context(), "t", []byte("Zo\xeb")); v != "Zoë" {
		t.Errorf("got %q", v)
	}
	_, err := latin.Encode(t.Context(), "t", nil, "€")
	mentions(t, err, "converter.encoding=UTF-8")
	_, _, err = open(t, "Integer").Decode(t.Context(), "t", []byte("1"))
	mentions(t, err, "has 4 bytes")
	_, err = convert.New("com.example.Mine", nil, false)
	mentions(t, err, "com.example.Mine", "AvroConverter")
}

func TestJSONKeepsDigits(t *testing.T) {
	c := open(t, "Json", "schemas.enable=false", "decimal.format=NUMERIC")
	const text = `{"big":123456789012345678901234567890,"id":9007199254740993,"x":0.1}`
	_, v, _ := c.Decode(t.Context(), "t", []byte(text))
	if got, err := c.Encode(t.Context(), "t", nil, v); string(got) != text {
		t.Errorf("got %s, %v", got, err)
	}
	if got, err := c.Encode(t.Context(), "t", connect.DecimalSchema(2), connect.Decimal{Unscaled: big.NewInt(-50), Scale: 2}); string(got) != "-0.50" {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestBadJSONIsNamed(t *testing.T) {
	field := func(schema, payload string) string {
		return `{"schema":{"type":"struct","fields":[{"field":"f",` + schema + `}]},"payload":{"f":` + payload + `}}`
	}
	decimal := `"type":"bytes","name":"` + connect.DecimalName + `","parameters":{"scale":"%s"}`
	for input, want := range map[string]string{
		`{"id":1}`:                                     "schemas.enable=false",
		"\x00\x00\x00\x00\x07\x02":                     "AvroConverter",
		strings.Repeat("[", 100_000):                   "not JSON",
		field(`"type":"int8"`, "300"):                  "f: the number does not fit the type int8",
		field(`"type":"int8"`, `"1"`):                  "f: expected int8",
		field(`"type":"int8"`, `null`):                 "f: the value is null",
		field(`"type":"uuid"`, `1`):                    `f: the type "uuid" is unknown`,
		field(fmt.Sprintf(decimal, "1"), "0.25"):       "scale 1",
		field(fmt.Sprintf(decimal, "1"), "1e99999999"): "scale 1",
		field(fmt.Sprintf(decimal, "999999999"), "1"):  "parameter scale",
	} {
		_, _, err := open(t, "Json").Decode(t.Context(), "t", []byte(input))
		mentions(t, err, want)
	}
}

func TestASchemaInTheConfigurationReplacesTheEnvelope(t *testing.T) {
	c := open(t, "Json", `schema.content={"type":"struct","fields":[{"field":"a","type":"int8"},{"field":"b","type":"string","default":"x"}]}`)
	if _, v, err := c.Decode(t.Context(), "t", []byte(`{"other":0,"a":1}`)); values.String(v) != "Struct{a=1,b=x}" {
		t.Errorf("got %v, %v", v, err)
	}
}

func FuzzJSON(f *testing.F) {
	mutate.Add(f, 2000, []byte(everything))
	c := open(f, "Json")
	f.Fuzz(func(t *testing.T, data []byte) {
		s, v, err := c.Decode(t.Context(), "t", data)
		if err != nil {
			return
		}
		first, err := c.Encode(t.Context(), "t", s, v)
		if err != nil {
			t.Fatalf("%s was read, and cannot be written: %v", data, err)
		}
		s, v, _ = c.Decode(t.Context(), "t", first)
		if second, err := c.Encode(t.Context(), "t", s, v); string(first) != string(second) {
			t.Fatalf("%s became %s, %v", first, second, err)
		}
	})
}
