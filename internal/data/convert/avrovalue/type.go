package avrovalue

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/avro"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema"
	avroschema "github.com/klamm/klamm/internal/data/schema/avro"
	"github.com/klamm/klamm/internal/data/values"
)

// avroType is a type of a registered Avro schema, with the Connect schema of its values.
type avroType struct {
	kind     string // Avro's name of the type, or "union"
	name     string // the full name of a record, an enum or a fixed type
	schema   *connect.Schema
	nodes    int         // how many types it expands to
	children []*avroType // the fields of a record, the branches of a union, or the element of an array or map
	names    []string    // of the fields, or the symbols of an enum
	size     int
	isEntry  bool // a record for an entry of a map
	isSum    bool // a union whose values are structs with a field for each branch

	sources mapping.Cache[*connect.Schema, []int] // of a record's fields
}

// avroCompiler builds the types of one schema.
type avroCompiler struct {
	named    map[string]*avroType // nil while a type is being built
	annotate bool
}

// Compile prepares an Avro schema for use.
func (f Format) Compile(s schema.Schema) (*Codec, error) {
	compiled, err := s.(*avroschema.Schema).Compiled()
	if err != nil {
		return nil, err
	}
	node := compiled.Root()
	root, err := avroCompiler{named: map[string]*avroType{}, annotate: f.Annotate}.build(node, "")
	return &Codec{Format: f, registered: s, root: root}, err
}

func (c avroCompiler) build(n *avro.SchemaNode, namespace string) (t *avroType, err error) {
	t = &avroType{kind: n.Type, schema: &connect.Schema{}, nodes: 1, names: n.Symbols, size: n.Size}
	switch n.Type {
	case "record", "error", "enum", "fixed":
		t.name = avroschema.Qualify(n.Name, cmp.Or(n.Namespace, namespace))
		c.named[t.name] = nil
		defer func(t *avroType) { c.named[t.name] = t }(t)
	}
	switch n.Type {
	case "null":
		t.schema.Type, t.schema.Optional = connect.TypeString, true
	case "boolean", "string", "bytes":
		t.schema.Type = connect.Type(n.Type)
	case "enum":
		t.schema.Type = connect.TypeString
	case "fixed":
		t.schema.Type = connect.TypeBytes
	case "int", "long", "float", "double":
		t.schema.Type = map[string]connect.Type{
			"int": connect.TypeInt32, "long": connect.TypeInt64, "float": connect.TypeFloat32, "double": connect.TypeFloat64,
		}[n.Type]
	case "record", "error":
		err = c.record(t, n)
	case "array", "map":
		err = c.collection(t, cmp.Or(n.Items, n.Values), namespace)
	case "union":
		return t, c.union(t, n, namespace)
	default:
		return c.lookup(n.Type, namespace)
	}
	t.describe(n)
	if c.annotate && !values.IsLogical(t.schema) {
		setParameter(t.schema, LogicalTypeParameter, n.LogicalType)
	}
	return t, err
}

// setParameter does nothing for an empty value. It copies the parameters, because fields share them with their types.
func setParameter(s *connect.Schema, name, value string) {
	if value == "" {
		return
	}

	parameters := map[string]string{name: value}
	maps.Copy(parameters, s.Parameters)
	s.Parameters = parameters
}

func (c avroCompiler) lookup(name, namespace string) (*avroType, error) {
	if t := cmp.Or(c.named[avroschema.Qualify(name, namespace)], c.named[name]); t != nil {
		return t, nil
	}
	return nil, fmt.Errorf("the type %s contains itself, which Connect's schemas cannot express; copy the bytes with ByteArrayConverter", name)
}

// add builds a child of t.
func (c avroCompiler) add(t *avroType, n *avro.SchemaNode, namespace string) (*avroType, error) {
	child, err := c.build(n, namespace)
	if err != nil {
		return nil, err
	}
	t.children = append(t.children, child)
	if t.nodes += child.nodes; t.nodes > mapping.MaxSchemaNodes {
		return nil, mapping.ErrSchemaTooLarge
	}
	return child, nil
}

func (c avroCompiler) record(t *avroType, n *avro.SchemaNode) error {
	t.kind, t.schema.Type, t.schema.Doc, t.sources = "record", connect.TypeStruct, n.Doc, mapping.Cache[*connect.Schema, []int]{}
	for _, f := range n.Fields {
		child, err := c.add(t, &f.Type, t.name[:max(strings.LastIndexByte(t.name, '.'), 0)])
		if err != nil {
			return values.InField(f.Name, err)
		}
		s := *child.schema
		s.Default = child.defaultOf(f)
		if c.annotate {
			setParameter(&s, AliasesParameter, strings.Join(f.Aliases, ","))
		}
		t.names = append(t.names, f.Name)
		t.schema.Fields = append(t.schema.Fields, connect.Field{Name: f.Name, Schema: &s})
	}
	marked := t.name == avroEntryName || n.Props["connect.internal.type"] == "MapEntry"
	t.isEntry = marked && slices.Equal(t.names, []string{"key", "value"})
	return nil
}

// defaultOf returns the default of a field of this type, or nil. The library knows how Avro spells defaults, so it encodes it.
func (t *avroType) defaultOf(f avro.SchemaField) any {
	if f.Default == nil {
		return nil
	}
	s, err := f.Type.Schema(avro.WithLaxNames(nil))
	if err != nil {
		return nil
	}
	payload, err := s.Encode(f.Default)
	if err != nil {
		return nil
	}
	v, _ := (&avroReader{in: payload}).read(t)
	return v
}

func (c avroCompiler) collection(t *avroType, n *avro.SchemaNode, namespace string) error {
	element, err := c.add(t, n, namespace)
	switch {
	case err != nil:
		return err
	case t.kind == "map":
		t.schema.Type, t.schema.Key, t.schema.Value = connect.TypeMap, &connect.Schema{Type: connect.TypeString}, element.schema
	case element.isEntry:
		t.schema.Type, t.schema.Key, t.schema.Value = connect.TypeMap, element.schema.Fields[0].Schema, element.schema.Fields[1].Schema
	default:
		t.schema.Type, t.schema.Value = connect.TypeArray, element.schema
	}
	return nil
}

// union maps a union with null to an optional schema. Several other branches become a struct with one field for each.
func (c avroCompiler) union(t *avroType, n *avro.SchemaNode, namespace string) error {
	var fields []connect.Field
	var only connect.Schema
	for i := range n.Branches {
		branch, err := c.add(t, &n.Branches[i], namespace)
		if err != nil {
			return err
		}
		if branch.kind == "null" {
			t.schema.Optional = true
			continue
		}
		only = *branch.schema
		field := only
		field.Optional = true
		name := cmp.Or(branch.name[strings.LastIndexByte(branch.name, '.')+1:], branch.kind)
		if slices.ContainsFunc(fields, func(f connect.Field) bool { return f.Name == name }) {
			name = branch.name
		}
		fields = append(fields, connect.Field{Name: name, Schema: &field})
	}
	switch only.Optional = t.schema.Optional; len(fields) {
	case 0:
		return errors.New("a union has no branch except null")
	case 1:
		*t.schema = only
	default:
		t.isSum, t.schema.Type, t.schema.Name, t.schema.Fields = true, connect.TypeStruct, avroUnionName, fields
	}
	return nil
}

// describe sets the name, the version and the parameters of the schema from Avro's logical type and Confluent's attributes.
func (t *avroType) describe(n *avro.SchemaNode) {
	s := t.schema
	text := func(key string) string { value, _ := n.Props[key].(string); return value }
	if narrow := connect.Type(text("connect.type")); t.kind == "int" && (narrow == connect.TypeInt8 || narrow == connect.TypeInt16) {
		s.Type = narrow
	}
	if !strings.HasPrefix(t.name, avroDefaultName) {
		s.Name = t.name
	}
	s.Name, s.Doc = cmp.Or(text("connect.name"), s.Name), cmp.Or(text("connect.doc"), s.Doc)
	s.Version, _ = strconv.Atoi(fmt.Sprint(n.Props["connect.version"]))
	parameters := map[string]string{}
	stored, _ := n.Props["connect.parameters"].(map[string]any)
	for key, value := range stored {
		parameters[key] = fmt.Sprint(value)
	}
	switch n.LogicalType + " " + string(s.Type) {
	case "decimal bytes":
		s.Name, s.Version, parameters["scale"] = connect.DecimalName, 1, strconv.Itoa(n.Scale)
		if precision := strconv.Itoa(n.Precision); precision != defaultPrecision {
			parameters[mapping.PrecisionKey] = precision
		}
	case "date int32":
		s.Name, s.Version = connect.DateName, 1
	case "time-millis int32":
		s.Name, s.Version = connect.TimeName, 1
	case "timestamp-millis int64":
		s.Name, s.Version = connect.TimestampName, 1
	}
	if len(parameters) > 0 {
		s.Parameters = parameters
	}
}
