// Package avrovalue maps Connect's schemas and values to Avro and back, as Confluent's AvroConverter does. It needs no registry.
package avrovalue

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
)

// Names and parameters that Confluent's converter uses in Avro schemas.
const (
	avroNamespace    = "io.confluent.connect.avro"
	avroDefaultName  = avroNamespace + ".ConnectDefault"
	avroEntryName    = avroNamespace + ".MapEntry"
	avroUnionName    = avroNamespace + ".Union"
	defaultPrecision = "64"
)

// Format maps Connect's schemas to Avro's and back.
type Format struct {
	// Metadata gives Avro schemas the attributes connect.name and so on.
	Metadata bool
	// Defaults replaces null by the default of its field. It may be nil.
	Defaults *connect.Defaults
	// ScrubNames replaces the characters that Avro does not allow in names. Otherwise they are an error.
	ScrubNames bool
	// Annotate keeps what Connect's schemas cannot express in the parameters LogicalTypeParameter and AliasesParameter.
	Annotate bool
}

// The parameters of Format.Annotate.
const (
	// LogicalTypeParameter is Avro's logical type, such as timestamp-micros.
	LogicalTypeParameter = "klamm.avro.logical.type"
	// AliasesParameter has the other names of a field, with commas between them.
	AliasesParameter = "klamm.avro.aliases"
)

func (f Format) scrubber() mapping.Scrubber { return mapping.Scrubber(f.ScrubNames) }

// Derive returns the text of the Avro schema for a Connect schema.
func (f Format) Derive(s *connect.Schema) (string, error) {
	p := avroPrinter{Format: f, defined: map[string]bool{}, unnamed: map[*connect.Schema]string{}}
	err := p.optional(s)
	return string(p.out), err
}

// avroPrinter writes the Avro schema for a Connect schema.
type avroPrinter struct {
	Format
	out     []byte
	defined map[string]bool
	unnamed map[*connect.Schema]string // the names given to structs that have none
}

func (p *avroPrinter) text(s string) { p.out = append(p.out, s...) }

// optional writes a type, in a union with null if it is optional. The first branch of a union is the type of its default.
func (p *avroPrinter) optional(s *connect.Schema) error {
	if s.Name == avroUnionName && s.Type == connect.TypeStruct && s.Default == nil {
		return p.union(s)
	}
	before, after := "", ""
	switch {
	case s.Optional && s.Default == nil:
		before, after = `["null",`, "]"
	case s.Optional:
		before, after = "[", `,"null"]`
	}
	p.text(before)
	defer p.text(after)
	return p.required(s)
}

// union writes the union that a struct with one field for each branch came from.
func (p *avroPrinter) union(s *connect.Schema) error {
	p.text("[")
	if s.Optional {
		p.text(`"null",`)
	}
	for i, f := range s.Fields {
		p.out = values.AppendComma(p.out, i)
		if err := p.required(f.Schema); err != nil {
			return err
		}
	}
	p.text("]")
	return nil
}

func (p *avroPrinter) required(s *connect.Schema) (err error) {
	start := len(p.out)
	switch {
	case s.Type == connect.TypeStruct:
		return p.record(s)
	case s.Type == connect.TypeArray:
		p.text(`{"type":"array","items":`)
		err = p.optional(s.Value)
	case s.Type == connect.TypeMap && values.HasStringKeys(s):
		p.text(`{"type":"map","values":`)
		err = p.optional(s.Value)
	case s.Type == connect.TypeMap:
		p.text(`{"type":"array","items":`)
		err = p.entry(s)
	default:
		p.text(`{"type":"` + avroPrimitive(s.Type) + `"`)
	}
	if err != nil {
		return err
	}
	plain := len(p.out)
	if err := p.attributes(s); err != nil {
		return err
	}
	if len(p.out) == plain && avroPrimitive(s.Type) != "" {
		p.out = jsontree.AppendString(p.out[:start], avroPrimitive(s.Type))
		return nil
	}
	p.text("}")
	return nil
}

func avroPrimitive(t connect.Type) string {
	switch t {
	case connect.TypeInt8, connect.TypeInt16, connect.TypeInt32:
		return "int"
	case connect.TypeInt64:
		return "long"
	case connect.TypeArray, connect.TypeMap, connect.TypeStruct:
		return ""
	}
	return mapping.EnvelopeTypeName(t)
}

// attributes writes the members that follow the type, in the order of Confluent's converter.
func (p *avroPrinter) attributes(s *connect.Schema) error {
	logical := s.Parameters[LogicalTypeParameter]
	parameters := maps.Clone(s.Parameters)
	delete(parameters, LogicalTypeParameter)

	if values.IsLogical(s) {
		logical = map[string]string{
			connect.DecimalName: "decimal", connect.DateName: "date", connect.TimeName: "time-millis", connect.TimestampName: "timestamp-millis",
		}[s.Name]
	}
	if logical == "decimal" {
		scale, err := values.Scale(s)
		if err != nil {
			return err
		}
		p.out = fmt.Appendf(p.out, `,"scale":%d,"precision":%s`, scale, cmp.Or(s.Parameters[mapping.PrecisionKey], defaultPrecision))
	}
	if p.Metadata {
		p.out = mapping.AppendMember(p.out, "connect.doc", s.Doc)
		if s.Version != 0 {
			p.out = fmt.Appendf(p.out, `,"connect.version":%d`, s.Version)
		}
		p.out = mapping.AppendParameters(p.out, "connect.parameters", parameters)
		if err := p.defaultMember("connect.default", s); err != nil {
			return err
		}
		p.out = mapping.AppendMember(p.out, "connect.name", s.Name)
		if s.Type == connect.TypeInt8 || s.Type == connect.TypeInt16 {
			p.out = mapping.AppendMember(p.out, "connect.type", string(s.Type))
		}
	}
	p.out = mapping.AppendMember(p.out, "logicalType", logical)
	return nil
}

// defaultMember writes a schema's default, if it has one. Avro writes bytes as one character each.
func (p *avroPrinter) defaultMember(key string, s *connect.Schema) error {
	if s.Default == nil {
		return nil
	}
	p.text(`,"` + key + `":`)
	v, err := values.Physical(s, s.Default)
	if data, ok := v.([]byte); ok {
		text, _ := mapping.DecodeLatin1(data)
		p.out = jsontree.AppendString(p.out, text.(string))
	} else if err == nil {
		p.out, err = connectjson.Encoder{UseDefaults: true, EntryObjects: true}.Append(p.out, s, s.Default)
	}
	if err != nil {
		return fmt.Errorf("its default: %w", err)
	}
	return nil
}

func (p *avroPrinter) record(s *connect.Schema) error {
	name := p.scrubber().FullName(s.Name)
	if name == "" {
		if name = p.unnamed[s]; name == "" {
			name = p.unusedName(avroDefaultName)
			p.unnamed[s] = name
		}
	}
	if p.defined[name] {
		p.out = jsontree.AppendString(p.out, name)
		return nil
	}
	if err := p.fields(name, s.Fields); err != nil {
		return err
	}
	defer p.text("}")
	return p.attributes(s)
}

// entry writes the record for an entry of a map whose keys are not strings.
func (p *avroPrinter) entry(s *connect.Schema) error {
	name := p.unusedName(avroEntryName)
	if err := p.fields(name, []connect.Field{{Name: "key", Schema: s.Key}, {Name: "value", Schema: s.Value}}); err != nil {
		return err
	}
	if name != avroEntryName {
		p.text(`,"connect.internal.type":"MapEntry"`)
	}
	p.text("}")
	return nil
}

func (p *avroPrinter) unusedName(base string) string {
	name := base
	for n := 2; p.defined[name]; n++ {
		name = fmt.Sprint(base, n)
	}
	return name
}

// fields writes a record up to the end of its fields.
func (p *avroPrinter) fields(name string, fields []connect.Field) error {
	p.defined[name] = true
	dot := strings.LastIndexByte(name, '.')
	if err := p.scrubber().Check(name[dot+1:]); err != nil {
		return err
	}
	p.text(`{"type":"record"`)
	p.out = mapping.AppendMember(p.out, "name", name[dot+1:])
	p.out = jsontree.AppendString(append(p.out, `,"namespace":`...), name[:max(dot, 0)])
	p.text(`,"fields":[`)
	for i, f := range fields {
		if err := p.scrubber().Check(f.Name); err != nil {
			return err
		}
		p.out = jsontree.AppendString(append(values.AppendComma(p.out, i), `{"name":`...), p.scrubber().Name(f.Name))
		p.text(`,"type":`)
		if err := cmp.Or(p.optional(f.Schema), p.defaultMember("default", f.Schema)); err != nil {
			return values.InField(f.Name, err)
		}
		if f.Schema.Optional && f.Schema.Default == nil {
			p.text(`,"default":null`)
		}
		p.text("}")
	}
	p.text("]")
	return nil
}
