package convert

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
)

// jsonSchemaFormat maps Connect's schemas to JSON Schemas and back.
type jsonSchemaFormat struct {
	json     jsonCodec
	validate bool // payloads are checked against the registered schema
}

func jsonSchemaPlugin() Plugin {
	newFormat := func(c settings) format {
		f := jsonSchemaFormat{json: newJSONCodec(c), validate: c.Bool("json.fail.invalid.schema")}
		f.json.EntryObjects = true

		// Two keys say the same. If they disagree, nulls stay.
		if c.IsSet(keyIgnoreDefault) && (c.Bool(keyIgnoreDefault) || !c.IsSet(keyReplaceNull)) {
			f.json.Defaults = nullableDefaults(c)
		}

		return f
	}
	return registryPlugin("io.confluent.connect.json.JsonSchemaConverter", schema.JSON, newFormat, append(jsonCodecKeys(),
		connect.Key{Name: "json.fail.invalid.schema", Type: connect.KeyBoolean, Default: "false",
			Doc: "Whether a record that does not satisfy its schema is a bad record."},
		ignoreDefaultKey(), unsupportedFlag("object.additional.properties", "true"), unsupportedFlag("generalized.sum.type.support", "false"),
	)...)
}

func (f jsonSchemaFormat) derive(s *connect.Schema) (string, error) {
	text, err := f.appendSchema(nil, s, "")
	return string(text), err
}

// appendSchema appends the JSON Schema for s. extra holds more members, each after a comma.
func (f jsonSchemaFormat) appendSchema(dst []byte, s *connect.Schema, extra string) (_ []byte, err error) {
	if s.Optional {
		required := *s
		required.Optional = false
		dst, err = f.appendSchema(append(dst, `{"oneOf":[{"type":"null"},`...), &required, "")
		return append(dst, "]"+extra+"}"...), err
	}
	if dst, err = f.appendType(append(dst, `{"type":`...), s); err != nil {
		return nil, err
	}
	dst = mapping.AppendMember(mapping.AppendMember(dst, "title", s.Name), "description", s.Doc)
	if s.Version != 0 {
		dst = fmt.Appendf(dst, `,"connect.version":%d`, s.Version)
	}
	dst = mapping.AppendParameters(dst, "connect.parameters", s.Parameters)
	if s.Default != nil {
		dst, err = f.json.forSchemas().Append(append(dst, `,"default":`...), s, s.Default)
	}
	return append(dst, extra+"}"...), err
}

func (f jsonSchemaFormat) appendType(dst []byte, s *connect.Schema) (_ []byte, err error) {
	name := "integer"
	switch s.Type {
	case connect.TypeBoolean, connect.TypeString:
		return jsontree.AppendString(dst, string(s.Type)), nil
	case connect.TypeArray:
		return f.appendSchema(append(dst, `"array","items":`...), s.Value, "")
	case connect.TypeStruct:
		dst = append(dst, `"object","properties":{`...)
		for i, field := range s.Fields {
			dst = append(jsontree.AppendString(values.AppendComma(dst, i), field.Name), ':')
			if dst, err = f.appendSchema(dst, field.Schema, fmt.Sprintf(`,"connect.index":%d`, i)); err != nil {
				return nil, values.InField(field.Name, err)
			}
		}
		return append(dst, '}'), nil
	case connect.TypeMap:
		if values.HasStringKeys(s) {
			return f.appendSchema(append(dst, `"object","connect.type":"map","additionalProperties":`...), s.Value, "")
		}
		entry := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "key", Schema: s.Key}, {Name: "value", Schema: s.Value}}}
		return f.appendSchema(append(dst, `"array","connect.type":"map","items":`...), entry, "")
	case connect.TypeFloat32, connect.TypeFloat64:
		name = "number"
	case connect.TypeBytes:
		if name = "string"; values.IsLogical(s) && f.json.NumericDecimals {
			name = "number"
		}
	}
	return mapping.AppendMember(jsontree.AppendString(dst, name), "connect.type", string(s.Type)), nil
}

// jsonSchemaCodec converts the payloads of one JSON Schema.
type jsonSchemaCodec struct {
	jsonSchemaFormat
	registered schema.Schema
	schema     *connect.Schema // nil if Connect has no equivalent
}

func (f jsonSchemaFormat) compile(s schema.Schema) (codec, error) {
	root, err := jsontree.ParseSchema(s.Canonical())
	if err != nil {
		return nil, err
	}
	m := &jsonSchemaMapper{json: f.json, root: root}
	return &jsonSchemaCodec{jsonSchemaFormat: f, registered: s, schema: m.schemaOf(root, 0)}, nil
}

// Append implements codec.
func (c *jsonSchemaCodec) Append(dst []byte, s *connect.Schema, v any) ([]byte, error) {
	out, err := c.json.Append(dst, s, v)
	if err == nil && c.validate {
		err = c.registered.Validate(out[len(dst):])
	}
	return out, err
}

// Read implements codec.
func (c *jsonSchemaCodec) Read(payload []byte) (*connect.Schema, any, error) {
	tree, err := jsontree.ParsePayload(payload)
	if err == nil && c.validate {
		err = c.registered.Validate(payload)
	}
	if err != nil {
		return nil, nil, err
	}
	v, err := c.json.read(c.schema, tree)
	return c.schema, v, err
}

// jsonSchemaMapper finds the Connect schema for a JSON Schema.
type jsonSchemaMapper struct {
	json  jsonCodec
	root  *jsontree.Value
	nodes int
}

// schemaOf returns nil for a schema that allows values of several types, contains itself or refers to another document. Its
// records are then read without a schema, which keeps all their data.
func (m *jsonSchemaMapper) schemaOf(node *jsontree.Value, depth int) *connect.Schema {
	if m.nodes++; m.nodes > mapping.MaxSchemaNodes || depth > schema.MaxSchemaDepth || !node.Is(jsontree.Object) || node.Get("allOf") != nil {
		return nil
	}
	if ref := node.Get("$ref"); ref != nil {
		return m.schemaOf(m.resolve(ref.Str()), depth+1)
	}
	var s *connect.Schema
	if choices := cmp.Or(node.Get("oneOf"), node.Get("anyOf")); choices != nil {
		only, optional := withoutNull(choices.Items, func(v *jsontree.Value) string { return v.Get("type").Str() })
		if s = m.schemaOf(only, depth+1); s != nil {
			s.Optional = s.Optional || optional
		}
	} else {
		s = m.typed(node, depth+1)
	}
	if def := node.Get("default"); s != nil && def != nil {
		s.Default, _ = m.json.forSchemas().read(s, def) // JSON Schema does not require a valid default
	}
	return s
}

// withoutNull returns the only choice that is not null, or nil if there are several, and whether null is among the choices.
func withoutNull(choices []jsontree.Value, typeOf func(*jsontree.Value) string) (only *jsontree.Value, optional bool) {
	others := slices.DeleteFunc(slices.Clone(choices), func(v jsontree.Value) bool { return typeOf(&v) == "null" })
	if len(others) != 1 {
		return nil, false
	}
	return &others[0], len(choices) > 1
}

func (m *jsonSchemaMapper) resolve(ref string) *jsontree.Value {
	pointer, local := strings.CutPrefix(ref, "#/")
	pointer, err := url.PathUnescape(pointer)
	if !local || err != nil {
		return nil
	}
	node := m.root
	for token := range strings.SplitSeq(pointer, "/") {
		node = node.Get(strings.NewReplacer("~1", "/", "~0", "~").Replace(token))
	}
	return node
}

func (m *jsonSchemaMapper) typed(node *jsontree.Value, depth int) *connect.Schema {
	version, _ := node.Get("connect.version").Int()
	s := &connect.Schema{
		Name: node.Get("title").Str(), Doc: node.Get("description").Str(), Version: int(version),
		Parameters: readParameters(node.Get("connect.parameters")),
	}
	t, hint := node.Get("type"), connect.Type(node.Get("connect.type").Str())
	if t.Is(jsontree.Array) {
		t, s.Optional = withoutNull(t.Items, (*jsontree.Value).Str)
	}
	// The first type is the default, and connect.type may choose another.
	choose := func(types ...connect.Type) *connect.Schema {
		s.Type = types[max(slices.Index(types, hint), 0)]
		return s
	}
	switch t.Str() {
	case "boolean":
		return choose(connect.TypeBoolean)
	case "string":
		return choose(connect.TypeString, connect.TypeBytes)
	case "integer":
		return choose(connect.TypeInt64, connect.TypeInt32, connect.TypeInt16, connect.TypeInt8)
	case "number":
		return choose(connect.TypeFloat64, connect.TypeFloat32, connect.TypeBytes)
	case "array":
		s.Value = m.schemaOf(node.Get("items"), depth)
		if choose(connect.TypeArray, connect.TypeMap); s.Value != nil && s.Type == connect.TypeMap {
			s.Key, s.Value = entryField(s.Value, "key"), entryField(s.Value, "value")
		}
	case "object":
		if properties := node.Get("properties"); properties != nil && len(properties.Items) > 0 {
			return m.withFields(choose(connect.TypeStruct), node, depth)
		}
		s.Type, s.Key, s.Value = connect.TypeMap, &connect.Schema{Type: connect.TypeString}, m.schemaOf(node.Get("additionalProperties"), depth)
	}
	if s.Value == nil || s.Type == connect.TypeMap && s.Key == nil {
		return nil
	}
	return s
}

func entryField(entry *connect.Schema, name string) *connect.Schema {
	if i := entry.FieldIndex(name); i >= 0 {
		return entry.Fields[i].Schema
	}
	return nil
}

// withFields adds an object's properties to s, ordered by connect.index and then by name. A property from another writer than
// Connect is optional unless the object requires it.
func (m *jsonSchemaMapper) withFields(s *connect.Schema, node *jsontree.Value, depth int) *connect.Schema {
	index := func(property jsontree.Value) int64 {
		if n, ok := property.Get("connect.index").Int(); ok {
			return n
		}
		return math.MaxInt64
	}
	required := map[string]bool{}
	for _, name := range cmp.Or(node.Get("required"), &jsontree.Value{}).Items {
		required[name.Str()] = true
	}
	for _, property := range slices.SortedStableFunc(slices.Values(node.Get("properties").Items), func(a, b jsontree.Value) int {
		return cmp.Or(cmp.Compare(index(a), index(b)), strings.Compare(a.Key, b.Key))
	}) {
		field := m.schemaOf(&property, depth)
		if field == nil {
			return nil
		}
		field.Optional = field.Optional || !required[property.Key] && property.Get("connect.index") == nil
		s.Fields = append(s.Fields, connect.Field{Name: property.Key, Schema: field})
	}
	return s
}
