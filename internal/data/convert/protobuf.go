package convert

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/values"
)

// The messages that stand for logical types.
const (
	protoDecimal   = "confluent.type.Decimal"
	protoDate      = "google.type.Date"
	protoTime      = "google.type.TimeOfDay"
	protoTimestamp = "google.protobuf.Timestamp"
)

// protobufFormat maps Connect's schemas to Protobuf's and back.
type protobufFormat struct {
	scrub    mapping.Scrubber
	defaults *connect.Defaults
	// exact is set by KeepExact.
	exact bool
}

func protobufPlugin() Plugin {
	newFormat := func(c settings) format {
		return protobufFormat{scrub: mapping.Scrubber(c.Bool("scrub.invalid.names")), defaults: nullableDefaults(c)}
	}
	return registryPlugin("io.confluent.connect.protobuf.ProtobufConverter", schema.Protobuf, newFormat,
		connect.Key{Name: "optional.for.nullables", Type: connect.KeyBoolean, Default: "true",
			Doc: "Has no effect: an optional field always gets the keyword optional, so that null does not become zero."},
		ignoreDefaultKey(), scrubKey(), unsupportedFlag("wrapper.for.nullables", "false"), unsupportedFlag("int.for.enums", "false"),
		unsupportedFlag("flatten.unions", "false"), unsupportedFlag("generalized.sum.type.support", "false"),
	)
}

func (f protobufFormat) derive(s *connect.Schema) (string, error) {
	if s.Type != connect.TypeStruct {
		return "", fmt.Errorf("the value's type is %s, and Protobuf needs a struct; wrap it with the transform HoistField", s.Type)
	}
	p := protoPrinter{protobufFormat: f, imports: map[string]bool{}}
	name := f.scrub.FullName(s.Name)
	dot := strings.LastIndexByte(name, '.')
	message, err := p.message(p.nameOf(s), s.Fields)
	text := "syntax = \"proto3\";\n"
	if dot > 0 {
		text += "package " + name[:dot] + ";\n"
	}
	for _, path := range slices.Sorted(maps.Keys(p.imports)) {
		text += fmt.Sprintf("import %q;\n", path)
	}
	return text + message, err
}

// protoPrinter writes the .proto file for a Connect schema. Each struct becomes a message inside the one that uses it.
type protoPrinter struct {
	protobufFormat
	imports map[string]bool
	unnamed int
}

// protoScope holds the messages inside one message.
type protoScope struct {
	names map[string]string // by the text of their fields
	used  map[string]bool   // the names of fields and messages
	text  string
}

func (p *protoPrinter) nameOf(s *connect.Schema) string {
	if s.Name == "" {
		p.unnamed++
		return fmt.Sprint("ConnectDefault", p.unnamed)
	}
	return p.scrub.Name(s.Name[strings.LastIndexByte(s.Name, '.')+1:])
}

func (p *protoPrinter) message(name string, fields []connect.Field) (string, error) {
	body, err := p.body(fields)
	return "message " + name + " {\n" + body + "}\n", errors.Join(err, p.scrub.Check(name))
}

func (p *protoPrinter) body(fields []connect.Field) (string, error) {
	scope := &protoScope{names: map[string]string{}, used: map[string]bool{}}
	for _, f := range fields {
		scope.used[p.scrub.Name(f.Name)] = true
	}
	var body strings.Builder
	for i, f := range fields {
		if err := p.scrub.Check(f.Name); err != nil {
			return "", err
		}
		label, element := "", f.Schema
		if f.Schema.Type == connect.TypeArray {
			label, element = "repeated ", f.Schema.Value
		} else if f.Schema.Optional && f.Schema.Type != connect.TypeMap && f.Schema.Type != connect.TypeStruct && !values.IsLogical(f.Schema) {
			label = "optional "
		}
		t, err := p.fieldType(scope, element, label == "")
		if err != nil {
			return "", values.InField(f.Name, err)
		}
		fmt.Fprintf(&body, "%s%s %s = %d%s;\n", label, t, p.scrub.Name(f.Name), i+1, p.options(element))
	}
	return body.String() + scope.text, nil
}

func (p *protoPrinter) fieldType(scope *protoScope, s *connect.Schema, mayBeMap bool) (string, error) {
	if values.IsLogical(s) {
		t := map[string][2]string{
			connect.DecimalName: {protoDecimal, "confluent/type/decimal.proto"}, connect.DateName: {protoDate, "google/type/date.proto"},
			connect.TimeName: {protoTime, "google/type/timeofday.proto"}, connect.TimestampName: {protoTimestamp, "google/protobuf/timestamp.proto"},
		}[s.Name]
		p.imports[t[1]] = true
		return "." + t[0], nil
	}
	switch s.Type {
	case connect.TypeInt8, connect.TypeInt16:
		return "int32", nil
	case connect.TypeBoolean:
		return "bool", nil
	case connect.TypeStruct:
		return p.nested(scope, s)
	case connect.TypeArray, connect.TypeMap:
		if s.Type == connect.TypeArray || !mayBeMap {
			return "", errors.New("arrays and maps cannot contain each other directly in Protobuf; use Avro or JSON Schema")
		}
		key, keyErr := p.fieldType(scope, s.Key, false)
		value, valueErr := p.fieldType(scope, s.Value, false)
		return "map<" + key + ", " + value + ">", errors.Join(keyErr, valueErr)
	}
	return mapping.EnvelopeTypeName(s.Type), nil
}

// nested returns the name of the message for a struct. Structs with the same name and fields share one message.
func (p *protoPrinter) nested(scope *protoScope, s *connect.Schema) (string, error) {
	name := p.nameOf(s)
	body, err := p.body(s.Fields)
	key := name + " " + body
	if scope.names[key] == "" {
		for scope.used[name] {
			name += "_"
		}
		scope.names[key], scope.used[name] = name, true
		scope.text += "message " + name + " {\n" + body + "}\n"
	}
	return scope.names[key], errors.Join(err, p.scrub.Check(name))
}

// options returns the options that keep what a field's type does not say.
func (p *protoPrinter) options(s *connect.Schema) string {
	var key, value string
	switch {
	case s.Type == connect.TypeInt8 || s.Type == connect.TypeInt16:
		key, value = "connect.type", string(s.Type)
	case s.Name == connect.DecimalName && values.IsLogical(s):
		key, value = "scale", s.Parameters["scale"]
	default:
		return ""
	}
	p.imports["confluent/meta.proto"] = true
	return fmt.Sprintf(" [(confluent.field_meta) = {params: [{key: %q, value: %q}]}]", key, value)
}
