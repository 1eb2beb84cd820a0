package formats_test

import (
	"bytes"
	"encoding/base64"
	"io/fs"
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
)

var orderFiles = map[schema.Type]string{schema.Avro: "order.avsc", schema.Protobuf: "order.proto", schema.JSON: "order.json"}

func order(t testing.TB, format schema.Type) schema.Schema {
	return parse(t, format, "\uFEFF"+string(read(t, "testdata/"+orderFiles[format])))
}

func TestSchemasPrintInTheRegistrysLayout(t *testing.T) {
	for format, name := range map[schema.Type]string{schema.Avro: "shop.Order", schema.Protobuf: "shop.Order", schema.JSON: "Order"} {
		s := order(t, format)
		got := s.Canonical() + "\n---\n" + s.Normalized() + "\n"
		if want := read(t, "testdata/"+orderFiles[format]+".printed"); got != string(want) {
			t.Errorf("%s is printed as\n%s", orderFiles[format], got)
		}
		if s.Name() != name || s.Type() != format {
			t.Errorf("got the %s schema %s", s.Type(), s.Name())
		}
	}
}

func TestAvroPrintsImportedTypesByNameAndCompilesWithThem(t *testing.T) {
	const id = `{"type":"fixed","name":"Id","namespace":"ids","size":1}`
	imports := []schema.Import{
		{Name: "a.A", Text: `{"type":"record","name":"a.A","fields":[{"name":"id","type":` + id + `}]}`},
		{Name: "b.B", Text: `{"type":"record","name":"b.B","fields":[{"name":"id","type":` + id + `}]}`},
	}
	s := parse(t, schema.Avro, `[ "a.A", "b.B" ]`, imports...)
	var got map[string]any
	if _, err := compiled(t, s).Decode([]byte{2, 7}, &got); err != nil || s.Canonical() != `["a.A","b.B"]` || len(got) != 1 {
		t.Errorf("%s decodes to %v, %v", s.Canonical(), got, err)
	}
	imports[1].Text = strings.Replace(imports[1].Text, `"size":1`, `"size":2`, 1)
	if _, err := formats.Parse(schema.Avro, `"a.A"`, imports); err == nil {
		t.Error("two different definitions of ids.Id were accepted")
	}
}

func TestAnInvalidAvroDefaultIsParsedButCanBeFound(t *testing.T) {
	text := expand(schema.Avro, `<{"name":"a","type":"string","default":null}>`)
	compiled(t, parse(t, schema.Avro, text))
	if err := formats.CheckDefaults(parse(t, schema.Avro, text)); err == nil || !strings.Contains(err.Error(), "R.a") {
		t.Errorf("got %v", err)
	}
	if err := formats.CheckDefaults(parse(t, schema.Avro, string(read(t, "testdata/order.avsc")))); err != nil {
		t.Error(err)
	}
}

func TestAProtobufDescriptorPrintsLikeItsSource(t *testing.T) {
	const editions = `edition = "2023"; option features.field_presence = IMPLICIT;
		message M { reserved old; M m = 1 [features.message_encoding = DELIMITED]; int32 n = 2 [features.field_presence = LEGACY_REQUIRED]; }`
	texts := []string{string(read(t, "testdata/order.proto")), string(read(t, "testdata/legacy.proto")), editions}
	err := fs.WalkDir(os.DirFS("../protobuf/builtin"), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			parse(t, schema.Protobuf, `import "`+path+`";`)
			texts = append(texts, string(read(t, "../protobuf/builtin/"+path)))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		s := parse(t, schema.Protobuf, text).(*protobuf.Schema)
		again := parse(t, schema.Protobuf, s.Serialized())
		spellsOutEntries := strings.Contains(again.Canonical(), "map_entry")
		if again.Normalized() != s.Normalized() || again.Canonical() != s.Canonical() && !spellsOutEntries {
			t.Errorf("the descriptor of\n%s\nis printed as\n%s", s.Canonical(), again.Canonical())
		}
	}
}

// Confluent's clients can register the well-known files too, and then reference them.
func TestDescriptorsThatProtocMadeSurviveBeingPrinted(t *testing.T) {
	count := 0
	for f := range protoregistry.GlobalFiles.RangeFiles {
		if !protobuf.IsBuiltIn(f.Path()) {
			continue
		}
		count++
		want := protodesc.ToFileDescriptorProto(f)
		b, _ := proto.Marshal(want)
		text := base64.StdEncoding.EncodeToString(b)
		got := protodesc.ToFileDescriptorProto(parse(t, schema.Protobuf, text).(*protobuf.Schema).Compiled())
		if got.Name = want.Name; !proto.Equal(got, want) {
			t.Errorf("%s changed:\n%v\n%v", f.Path(), got, want)
		}
		parse(t, schema.Protobuf, `import "`+f.Path()+`";`, schema.Import{Name: f.Path(), Text: text})
	}
	if count < 11 {
		t.Errorf("checked %d files", count)
	}
}

func TestMapEntriesCountInMessageIndexesOnlyIfTheTextDeclaresThem(t *testing.T) {
	source := parse(t, schema.Protobuf, expand(schema.Protobuf, `<message A {} map<string, A> tags = 1; message B {}>`))
	java := parse(t, schema.Protobuf, `syntax = "proto3"; message M { repeated .M.TagsEntry tags = 1; message A {}
		message TagsEntry { option map_entry = true; string key = 1; .M.A value = 2; } message B {} }`)
	python := parse(t, schema.Protobuf, source.(*protobuf.Schema).Serialized())
	if java.Canonical() != python.Canonical() || !strings.Contains(source.Canonical(), "map<") {
		t.Errorf("got\n%s\n%s\n%s", source.Canonical(), java.Canonical(), python.Canonical())
	}
	for _, s := range []schema.Schema{source, java, python} {
		if s.Normalized() != source.Normalized() || len(s.Changes(source, schema.Options{})) > 0 {
			t.Errorf("normalized as\n%s", s.Normalized())
		}
		for _, text := range []string{s.Canonical(), s.Normalized()} {
			stored := parse(t, schema.Protobuf, text).(*protobuf.Schema)
			want := []byte{4, 0, 4}
			if strings.Contains(text, "map<") {
				want = []byte{4, 0, 2}
			}
			if got, err := stored.AppendPayload(nil, []byte("{}"), "M.B"); !bytes.Equal(got, want) {
				t.Errorf("the indexes of B are %v, %v in\n%s", got, err, text)
			}
			// A writer that does not count the entry calls B number 1.
			for index, want := range []protoreflect.Name{"A", "B", "B"} {
				if m, _, err := stored.SplitIndexes([]byte{4, 0, byte(2 * index)}); err != nil || m.Name() != want {
					t.Errorf("the index %d selects %v, %v", index, m, err)
				}
			}
		}
	}
}

func TestAnAmbiguousMessageIndexIsReadAsJavaReadsIt(t *testing.T) {
	source := parse(t, schema.Protobuf, expand(schema.Protobuf, `<map<string, string> tags = 1; message A {} message B {}>`)).(*protobuf.Schema)
	descriptor := parse(t, schema.Protobuf, source.Serialized()).(*protobuf.Schema)
	for s, want := range map[*protobuf.Schema]protoreflect.Name{source: "B", descriptor: "A"} {
		if m, _, err := s.SplitIndexes([]byte{4, 0, 2}); err != nil || m.Name() != want {
			t.Errorf("the index 1 selects %v, %v in\n%s", m, err, s.Canonical())
		}
	}
}
