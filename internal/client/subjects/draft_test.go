package subjects

import (
	"testing"

	"github.com/klamm/klamm/internal/data/schema"
)

func TestInferType(t *testing.T) {
	for source, want := range map[string]schema.Type{
		`"string"`:                             schema.Avro,
		` ["null", "long"]`:                    schema.Avro,
		`{"type": "record"}`:                   schema.Avro,
		`{"type": "array", "items": "long"}`:   schema.Avro,
		`{"type": "object"}`:                   schema.JSON,
		`{"$schema": "x", "type": "string"}`:   schema.JSON,
		"// a comment\nsyntax = \"proto3\";\n": schema.Protobuf,
		`{"type": "string"}`:                   "",
		`{"type": `:                            "",
	} {
		if got, err := InferType("standard input", source); got != want || (err != nil) != (want == "") {
			t.Errorf("%s is %q, %v; want %q", source, got, err, want)
		}
	}
}

func TestSubjectsCanHaveColons(t *testing.T) {
	for in, want := range map[string]Reference{
		"a": {Subject: "a", Version: Latest}, "a:2": {Subject: "a", Version: 2}, "a:1:latest": {Subject: "a:1", Version: Latest},
		":.test:a": {Subject: ":.test:a", Version: Latest}, ":.test:a:3": {Subject: ":.test:a", Version: 3},
	} {
		if subject, version := SplitVersion(in); subject != want.Subject || version != want.Version {
			t.Errorf("%s is %s, version %d", in, subject, version)
		}
	}
}

func TestConfluentsMessagesAreReadable(t *testing.T) {
	for in, want := range map[string]string{
		`{errorType:'TYPE_MISMATCH', description:'The type (path '/a') differs', additionalInfo:'x'}`: "The type (path '/a') differs (TYPE_MISMATCH)",
		`{errorType:"MESSAGE_REMOVED", description:"A message is gone"}`:                              "A message is gone (MESSAGE_REMOVED)",
		`{oldSchemaVersion: 2}`: "compared with version 2",
		`{oldSchema: '"int"'}`:  "",
		"A sentence.":           "A sentence.",
	} {
		if got := readableProblem(in); got != want {
			t.Errorf("%s became %q", in, got)
		}
	}
}
