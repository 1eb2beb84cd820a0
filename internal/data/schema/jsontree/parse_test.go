package jsontree_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func checkAgainstStandardLibrary(t *testing.T, text string) {
	t.Helper()
	tree, err := jsontree.ParseSchema(text)
	if errors.Is(err, schema.ErrTooLarge) {
		return
	}
	data := []byte(strings.TrimPrefix(text, jsontree.ByteOrderMark))
	if valid := json.Valid(data) && utf8.Valid(data); valid != (err == nil) {
		t.Fatalf("%q: the error is %v, and encoding/json finds it valid: %t", text, err, valid)
	}
	decode := func(data []byte) (v any) {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		_ = d.Decode(&v)
		return v
	}
	if err == nil && !reflect.DeepEqual(decode(tree.Append(nil)), decode(data)) {
		t.Fatalf("%q became %s", text, tree)
	}
}

func TestEveryByteAtEveryPlaceIsReadAsByEncodingJSON(t *testing.T) {
	for _, text := range []string{`"0123456789abcdé0123"`, `{"a":[-1.5e+3,0],"\u00e9\n":{}}`, ` [true,null] `} {
		for i := range len(text) {
			checkAgainstStandardLibrary(t, text[:i])
			checkAgainstStandardLibrary(t, text[:i]+text[i+1:])
			for c := range 256 {
				checkAgainstStandardLibrary(t, text[:i]+string([]byte{byte(c)})+text[i+1:])
			}
		}
	}
}

func FuzzParseAgreesWithEncodingJSON(f *testing.F) {
	mutate.Add(f, 500, `{"id": 12, "tags": ["a\"b", "a longer text with \ud83d\ude00 and é"], "x": [-0.5E-7, false, null, {}, []]}`)
	f.Fuzz(checkAgainstStandardLibrary)
}

func TestAPlainStringIsReadAsTheParserReadsIt(t *testing.T) {
	for _, text := range []string{`""`, `"`, `"a"`, `"Zoë"`, `"a\n"`, `"a" `, `"a"b"`, "\"\xff\"", "\"\t\"",
		`"more than sixteen bytes of text"`} {
		got, err := jsontree.ReadPayload([]byte(text))
		want, wantErr := jsontree.ReadPayload([]byte(" " + text)) // which only the parser reads
		if got.Kind != want.Kind || got.Text != want.Text || (err == nil) != (wantErr == nil) {
			t.Errorf("%q gives %+v and %v, want %+v and %v", text, got, err, want, wantErr)
		}
	}
}
