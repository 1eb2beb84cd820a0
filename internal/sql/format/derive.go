package format

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/types"
)

// The name of ksqlDB's Avro records, and the parameter in which Connect's schemas keep the precision of a decimal.
const (
	defaultAvroName    = "io.confluent.ksql.avro_schemas.KsqlDataSourceSchema"
	precisionParameter = "connect.decimal.precision"
)

// derive returns the schema that ksqlDB would register for the columns, with the units of a subject unless that is nil.
func (o Options) derive(units *SubjectUnits) (t schema.Type, text string, err error) {
	if o.Format.IsProtobuf() {
		return schema.Protobuf, o.ProtoFile(), nil
	}

	t, s := o.rowSchema()
	if units != nil {
		s = units.schema
	}

	s.Optional = false
	text, err = convert.Derive(t, s)
	return t, text, err
}

// rowSchema returns the columns' own schema in Avro or JSON Schema.
func (o Options) rowSchema() (schema.Type, *connect.Schema) {
	if o.Format == Avro {
		return schema.Avro, connectSchema(o.rowType(), cmp.Or(o.FullName, defaultAvroName))
	}
	return schema.JSON, connectSchema(o.rowType(), "")
}

// connectSchema returns an optional schema. Structs are named after their paths from name, unless that is empty.
func connectSchema(t types.Type, name string) (s *connect.Schema) {
	inner := func(part string) string {
		if name == "" {
			return ""
		}
		return name + "_" + part
	}
	if s := extendedSchema(t, name); s != nil {
		return s
	}

	switch t.Kind {
	case types.KindDecimal:
		s = connect.DecimalSchema(t.Scale)
		s.Parameters[precisionParameter] = strconv.Itoa(t.Precision)
	case types.KindDate:
		s = connect.DateSchema()
	case types.KindTime:
		s = connect.TimeSchema()
	case types.KindTimestamp:
		s = connect.TimestampSchema()
	case types.KindArray:
		s = &connect.Schema{Type: connect.TypeArray, Value: connectSchema(*t.Elem, name)}
	case types.KindMap:
		// In Avro, an optional key makes the map an array of entries.
		key := &connect.Schema{Type: connect.TypeString, Optional: name != ""}
		s = &connect.Schema{Type: connect.TypeMap, Key: key, Value: connectSchema(*t.Elem, inner("MapValue"))}
	case types.KindStruct:
		s = &connect.Schema{Type: connect.TypeStruct, Name: name}
		for _, f := range t.Fields {
			s.Fields = append(s.Fields, connect.Field{Name: f.Name, Schema: connectSchema(f.Type, inner(f.Name))})
		}
	default:
		s = &connect.Schema{Type: map[types.Kind]connect.Type{
			types.KindBoolean: connect.TypeBoolean, types.KindInt: connect.TypeInt32, types.KindBigInt: connect.TypeInt64,
			types.KindDouble: connect.TypeFloat64, types.KindString: connect.TypeString, types.KindBytes: connect.TypeBytes,
		}[t.Kind]}
	}
	s.Optional = true
	return s
}

// isText reports whether Avro and Protobuf hold a type as a string.
func isText(t *types.Type) bool {
	return t.IsText() || t.IsUnconstrained() || t.Kind == types.KindInterval || t.Kind == types.KindJSON
}

// extendedSchema is connectSchema for the types that ksqlDB lacks. It returns nil for others.
func extendedSchema(t types.Type, name string) *connect.Schema {
	logical := "timestamp-micros"
	switch isAvro := name != ""; {
	case !isAvro && (t.Micro || t.IsUnconstrained()):
		return &connect.Schema{Type: connect.TypeFloat64, Optional: true}
	case isText(&t):
		return &connect.Schema{Type: connect.TypeString, Optional: true}
	case !t.Micro:
		return nil
	case t.Kind == types.KindTime:
		logical = "time-micros"
	case t.Local:
		logical = "local-timestamp-micros"
	}

	parameters := map[string]string{convert.LogicalTypeParameter: logical}
	return &connect.Schema{Type: connect.TypeInt64, Optional: true, Parameters: parameters}
}

// protoWriter writes ksqlDB's messages. Connect's differ: they keep NULL by default, and their maps cannot hold collections.
type protoWriter struct {
	nulls    string
	imports  map[string]bool
	messages int
}

// ProtoFile returns the .proto file that a Protobuf format derives from the columns.
func (o Options) ProtoFile() string {
	w := protoWriter{nulls: o.Nulls, imports: map[string]bool{}}
	text, name := "syntax = \"proto3\";\n", o.FullName
	if dot := strings.LastIndexByte(name, '.'); dot >= 0 {
		text, name = text+"package "+name[:dot]+";\n", name[dot+1:]
	}
	if name == "" {
		name = w.nextName()
	}
	message := w.message(name, o.Columns, "")
	if len(w.imports) > 0 {
		text += "\n"
	}
	for _, path := range slices.Sorted(maps.Keys(w.imports)) {
		text += fmt.Sprintf("import %q;\n", path)
	}
	return text + "\n" + message
}

func (w *protoWriter) nextName() string {
	w.messages++
	return fmt.Sprint("ConnectDefault", w.messages)
}

func (w *protoWriter) message(name string, fields []types.Field, indent string) string {
	var body, nested strings.Builder
	for i, f := range fields {
		label, t, name, options := "", f.Type, "", ""
		if t.Kind == types.KindArray {
			label, t = "repeated ", *t.Elem
		}
		if isText(&t) {
			t = types.Of(types.KindString)
		}
		switch t.Kind {
		case types.KindMap:
			label, name = "repeated ", w.nextName()+"Entry"
			nested.WriteString(w.message(name, []types.Field{{Name: "key", Type: *t.Key}, {Name: "value", Type: *t.Elem}}, indent+"  "))
		case types.KindStruct:
			name = w.nextName()
			nested.WriteString(w.message(name, t.Fields, indent+"  "))
		case types.KindDecimal:
			name, w.imports["confluent/type/decimal.proto"], w.imports["confluent/meta.proto"] = "confluent.type.Decimal", true, true
			options = fmt.Sprintf(` [(confluent.field_meta) = {params: [{key: "precision", value: "%d"}, {key: "scale", value: "%d"}]}]`,
				t.Precision, t.Scale)
		default:
			if name = w.scalar(t.Kind); label == "" && w.nulls == NullsAsOptional && !t.IsTemporal() {
				label = "optional "
			}
		}
		fmt.Fprintf(&body, "%s  %s%s %s = %d%s;\n", indent, label, name, f.Name, i+1, options)
	}
	if nested.Len() > 0 {
		body.WriteString("\n" + nested.String())
	}
	return indent + "message " + name + " {\n" + body.String() + indent + "}\n"
}

func (w *protoWriter) scalar(kind types.Kind) string {
	name := map[types.Kind]string{
		types.KindBoolean: "Bool", types.KindInt: "Int32", types.KindBigInt: "Int64", types.KindDouble: "Double", types.KindString: "String",
		types.KindBytes: "Bytes", types.KindDate: "google.type.Date", types.KindTime: "google.type.TimeOfDay",
		types.KindTimestamp: "google.protobuf.Timestamp",
	}[kind]
	switch {
	case strings.Contains(name, "."):
		w.imports[strings.ToLower(strings.ReplaceAll(name, ".", "/"))+".proto"] = true
		return name
	case w.nulls == NullsAsWrapper:
		w.imports["google/protobuf/wrappers.proto"] = true
		return "google.protobuf." + name + "Value"
	}
	return strings.ToLower(name)
}
