package datagen

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/avro"

	avroschema "github.com/klamm/klamm/internal/data/schema/avro"
)

// avroType is a type of a schema that is known to be valid, and not to contain itself.
type avroType struct {
	kind     string // Avro's name of the type, or "union"
	name     string // of a record, an enum or a fixed type
	logical  string
	names    []string    // of a record's fields, or an enum's symbols
	children []*avroType // a record's fields, a union's branches, or the element of an array or a map
	size     int         // of a fixed type
	// precision and scale belong to a decimal.
	precision, scale int
	// properties are its arg.properties.
	properties properties
}

const annotationsKey = "arg.properties"

// annotation is one arg.properties of a schema.
type annotation struct {
	value  any
	field  string // the innermost one around it
	isUsed bool
}

// typeBuilder makes the types of one schema from the library's nodes.
type typeBuilder struct {
	named       map[string]*avroType
	annotations []annotation
}

// parseTypes returns the root of a schema, which it changes, and the fields with arg.properties that belong to no type.
// Java's generator ignores those too.
func parseTypes(tree any) (root *avroType, misplaced []string, err error) {
	b := typeBuilder{named: map[string]*avroType{}}
	b.extractAnnotations(tree, "")

	source, _ := json.Marshal(tree) // it was read from JSON
	parsed, err := avroschema.Parse(string(source), nil)
	if err != nil {
		return nil, nil, err
	}
	compiled, err := parsed.Compiled()
	if err != nil {
		return nil, nil, err
	}

	root, err = b.build(compiled.Root(), "")
	for _, a := range b.annotations {
		if !a.isUsed {
			misplaced = append(misplaced, a.field)
		}
	}
	return root, misplaced, err
}

// extractAnnotations replaces each arg.properties with its index, because the library would round the decimals in it to float64.
func (b *typeBuilder) extractAnnotations(tree any, field string) {
	switch tree := tree.(type) {
	case []any:
		for _, branch := range tree {
			b.extractAnnotations(branch, field)
		}
	case map[string]any:
		if value, isSet := tree[annotationsKey]; isSet {
			tree[annotationsKey] = len(b.annotations)
			b.annotations = append(b.annotations, annotation{value: value, field: field})
		}

		b.extractAnnotations([]any{tree["type"], tree["items"], tree["values"]}, field)
		for _, f := range properties(tree).list("fields") {
			object, _ := f.(map[string]any)
			b.extractAnnotations(object, properties(object).text("name"))
		}
	}
}

func (b *typeBuilder) build(n *avro.SchemaNode, namespace string) (*avroType, error) {
	t := &avroType{kind: n.Type, logical: n.LogicalType, names: n.Symbols, size: n.Size, precision: n.Precision, scale: n.Scale}
	children := n.Branches

	switch n.Type {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string", "union":
	case "array", "map":
		children = []avro.SchemaNode{*cmp.Or(n.Items, n.Values)}
	case "record", "error", "enum", "fixed":
		fullName := avroschema.Qualify(n.Name, cmp.Or(n.Namespace, namespace))
		dot := strings.LastIndexByte(fullName, '.')
		namespace, t.name = fullName[:max(dot, 0)], fullName[dot+1:]
		b.named[fullName] = t
	default:
		return cmp.Or(b.named[avroschema.Qualify(n.Type, namespace)], b.named[n.Type]), nil
	}

	if i, isSet := n.Props[annotationsKey].(int64); isSet {
		b.annotations[i].isUsed = true
		holder := properties{annotationsKey: b.annotations[i].value}
		if t.properties = holder.object(annotationsKey); t.properties == nil {
			return nil, fmt.Errorf("%s must be an object, and is %s", annotationsKey, holder.spell(annotationsKey))
		}
	}

	if n.Type == "error" {
		t.kind = "record"
	}
	for _, f := range n.Fields {
		child, err := b.build(&f.Type, namespace)
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", f.Name, err)
		}
		t.names = append(t.names, f.Name)
		t.children = append(t.children, child)
	}

	for i := range children {
		child, err := b.build(&children[i], namespace)
		if err != nil {
			return nil, err
		}
		t.children = append(t.children, child)
	}
	return t, nil
}

// describe names the type in an error about an option.
func (t *avroType) describe() string {
	if t.isDecimal() {
		return fmt.Sprintf("decimal, which takes a number of at most %d digits, with %d after the point", t.precision, t.scale)
	}
	return t.kind
}

// write adds a value that a schema spells in JSON to a datum, and reports whether it has this type.
func (t *avroType) write(d *datum, v any) bool {
	switch v := v.(type) {
	case nil:
		if t.kind == "null" {
			return true
		}
	case bool:
		if t.kind == "boolean" {
			d.boolean(v)
			return true
		}
	case json.Number:
		if t.writeNumber(d, v) {
			return true
		}
	case string:
		if t.writeText(d, v) {
			return true
		}
	case []any:
		if t.kind == "array" {
			return t.writeArray(d, v)
		}
	case map[string]any:
		if t.kind == "record" || t.kind == "map" {
			return t.writeObject(d, v)
		}
	}

	return t.kind == "union" && t.writeUnion(d, v)
}

func (t *avroType) writeNumber(d *datum, number json.Number) bool {
	if t.isDecimal() {
		return t.writeDecimal(d, number.String())
	}

	n, intErr := number.Int64()
	f, floatErr := number.Float64()
	switch {
	case intErr == nil && (t.kind == "long" || t.kind == "int" && n >= math.MinInt32 && n <= math.MaxInt32):
		d.long(n)
	case floatErr == nil && (t.kind == "float" || t.kind == "double"):
		d.float(t.kind, f)
	default:
		return false
	}
	return true
}

func (t *avroType) writeText(d *datum, text string) bool {
	// Avro would take the decimal "10.00" for five bytes, which nobody means. Only a text with a control character stands for bytes.
	if t.isDecimal() && !strings.ContainsFunc(text, unicode.IsControl) {
		return t.writeDecimal(d, text)
	}

	// Avro spells bytes as one character each.
	var raw []byte
	for _, r := range text {
		raw = append(raw, byte(r))
	}
	isRaw := !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxLatin1 })

	switch {
	case t.kind == "string":
		d.sized([]byte(text))
	case t.kind == "enum" && slices.Contains(t.names, text):
		d.long(int64(slices.Index(t.names, text)))
	case t.kind == "bytes" && isRaw:
		d.sized(raw)
	case t.kind == "fixed" && isRaw && len(raw) == t.size:
		d.raw(raw)
	default:
		return false
	}
	return true
}

func (t *avroType) writeArray(d *datum, items []any) (fits bool) {
	fits = true
	d.collection(len(items), func(i int) { fits = fits && t.children[0].write(d, items[i]) })
	return fits
}

func (t *avroType) writeObject(d *datum, members map[string]any) (fits bool) {
	fits = true
	if t.kind == "record" {
		for i, name := range t.names {
			fits = fits && t.children[i].write(d, members[name])
		}
		return fits
	}

	keys := slices.Sorted(maps.Keys(members))
	d.collection(len(keys), func(i int) {
		d.sized([]byte(keys[i]))
		fits = fits && t.children[0].write(d, members[keys[i]])
	})
	return fits
}

// writeUnion takes the first branch that fits. Avro's own JSON wraps the value in an object that names the branch.
func (t *avroType) writeUnion(d *datum, v any) bool {
	start := len(d.bytes)
	wrapper, _ := v.(map[string]any)
	for i, branch := range t.children {
		value := v
		if wrapped, ok := wrapper[cmp.Or(branch.name, branch.kind)]; ok && len(wrapper) == 1 {
			value = wrapped
		}

		if d.long(int64(i)); branch.write(d, value) {
			return true
		}
		d.bytes = d.bytes[:start]
	}
	return false
}
