package avro

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// maxName limits a full name. Every type in a namespace repeats it, so a long one would multiply the size of a schema.
const maxName = 1000

// parser builds the nodes of a schema and its imports. It accepts what Java's Avro library accepts.
type parser struct {
	names    map[string]*node
	named    []*node
	document int
}

func (p *parser) parseDocument(text string) (*node, error) {
	v, err := jsontree.ParseSchema(text)
	if err != nil {
		return nil, err
	}
	p.document++
	return p.parse(v, "")
}

func (p *parser) parse(v *jsontree.Value, namespace string) (*node, error) {
	switch v.Kind {
	case jsontree.String:
		return p.lookup(v.Text, namespace)
	case jsontree.Array:
		return p.parseUnion(v, namespace)
	case jsontree.Object:
		return p.parseObject(v, namespace)
	}
	return nil, fmt.Errorf("a type is a name, an object or an array, not %s", v.Describe())
}

func primitive(name string) (kind, bool) {
	i := slices.Index(kindNames[:kindRecord], name)
	return kind(i), i >= 0
}

func (p *parser) lookup(name, namespace string) (*node, error) {
	if k, ok := primitive(name); ok {
		return &node{kind: k}, nil
	}
	if n := cmp.Or(p.names[Qualify(name, namespace)], p.names[name]); n != nil {
		return n, nil
	}
	return nil, fmt.Errorf("unknown type %q; define it before its first use, or add a reference to its schema", walk.Clip(name))
}

func (p *parser) parseUnion(v *jsontree.Value, namespace string) (*node, error) {
	n := &node{kind: kindUnion, index: map[string]int{}}
	for i := range v.Items {
		b, err := p.parse(&v.Items[i], namespace)
		if err != nil {
			return nil, err
		}
		if b.kind == kindUnion {
			return nil, errors.New("a union cannot contain a union; merge the two")
		}
		if _, ok := n.index[b.tag()]; ok {
			return nil, fmt.Errorf("a union contains %s twice; remove one", b)
		}
		n.index[b.tag()] = i
		n.branches = append(n.branches, b)
	}
	return n, nil
}

func (p *parser) parseObject(v *jsontree.Value, namespace string) (*node, error) {
	if !v.Get("type").Is(jsontree.String) {
		return nil, errors.New(`an object that describes a type needs "type" with a name, such as "record" or "string"`)
	}
	n := &node{props: properties(v, "type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size")}
	var err error
	switch name := v.Get("type").Text; name {
	case "record", "error":
		n.kind, n.isError = kindRecord, name == "error"
		err = p.parseNamed(n, v, namespace, p.parseFields)
	case "enum":
		n.kind = kindEnum
		err = p.parseNamed(n, v, namespace, parseSymbols)
	case "fixed":
		n.kind = kindFixed
		err = p.parseNamed(n, v, namespace, parseSize)
	case "array":
		n.kind = kindArray
		n.elem, err = p.parseMember(v, "items", namespace)
	case "map":
		n.kind = kindMap
		n.elem, err = p.parseMember(v, "values", namespace)
	default:
		var ok bool
		if n.kind, ok = primitive(name); !ok {
			return p.lookup(name, namespace)
		}
	}
	n.logical = parseLogical(n, v)
	return n, err
}

func (p *parser) parseMember(v *jsontree.Value, key, namespace string) (*node, error) {
	member := v.Get(key)
	if member == nil {
		return nil, fmt.Errorf("%q is missing", key)
	}
	return p.parse(member, namespace)
}

func (p *parser) parseNamed(n *node, v *jsontree.Value, namespace string, parseBody func(*node, *jsontree.Value) error) error {
	if own := v.Get("namespace"); own.Is(jsontree.String) {
		namespace = own.Text
	}
	n.name = Qualify(v.Get("name").Str(), namespace)
	_, short := splitName(n.name)
	if err := checkName(short); err != nil {
		return fmt.Errorf("%s: %w", n.kind, err)
	}
	if len(n.name) > maxName {
		return fmt.Errorf("%w: the name %s has more than %d bytes", schema.ErrTooLarge, n, maxName)
	}
	if _, ok := primitive(n.name); ok || strings.HasPrefix(n.name, ".") {
		return fmt.Errorf("a %s cannot be named %q; choose another name", n.kind, n)
	}
	var err error
	if n.aliases, err = parseAliases(v); err != nil {
		return err
	}
	n.doc, n.document = v.Get("doc"), p.document
	earlier := p.names[n.name]
	if earlier != nil && earlier.document == p.document {
		return fmt.Errorf("the type %s is defined twice; refer to it by name the second time", n)
	}
	p.names[n.name] = n
	p.named = append(p.named, n)
	if err := parseBody(n, v); err != nil {
		return err
	}
	// Generated schemas embed the types that they share, so two imports may well define the same one.
	if earlier != nil && !sameDefinition(earlier, n) {
		return fmt.Errorf("a referenced schema defines the type %s differently; use one definition", n)
	}
	return nil
}

func (p *parser) parseFields(n *node, v *jsontree.Value) error {
	list := v.Get("fields")
	if !list.Is(jsontree.Array) {
		return fmt.Errorf(`the record %s needs an array "fields"`, n)
	}
	namespace, _ := splitName(n.name)
	n.index = make(map[string]int, len(list.Items))
	for i := range list.Items {
		name := list.Items[i].Get("name").Str()
		if err := n.addName(name); err != nil {
			return fmt.Errorf("field %d of %s: %w", i+1, n, err)
		}
		f, err := p.parseField(&list.Items[i], namespace)
		if err != nil {
			return walk.InField(name, err)
		}
		f.name = name
		n.fields = append(n.fields, f)
	}
	return nil
}

func (p *parser) parseField(v *jsontree.Value, namespace string) (*field, error) {
	f := &field{
		doc:   v.Get("doc"),
		def:   v.Get("default"),
		order: strings.ToLower(v.Get("order").Str()),
		props: properties(v, "name", "type", "doc", "default", "order", "aliases"),
	}
	if v.Get("order") != nil && !slices.Contains([]string{"ascending", "descending", "ignore"}, f.order) {
		return nil, errors.New(`"order" must be ascending, descending or ignore`)
	}
	var err error
	if f.aliases, err = parseAliases(v); err != nil {
		return nil, err
	}
	f.typ, err = p.parseMember(v, "type", namespace)
	return f, err
}

func parseSymbols(n *node, v *jsontree.Value) error {
	list := v.Get("symbols")
	if !list.Is(jsontree.Array) {
		return fmt.Errorf(`the enum %s needs an array "symbols"`, n)
	}
	n.index = make(map[string]int, len(list.Items))
	for i := range list.Items {
		if err := n.addName(list.Items[i].Str()); err != nil {
			return fmt.Errorf("symbol %d of %s: %w", i+1, n, err)
		}
		n.symbols = append(n.symbols, list.Items[i].Text)
	}
	n.props = slices.DeleteFunc(n.props, func(p jsontree.Value) bool { return p.Key == "default" })
	if def := v.Get("default"); def.Is(jsontree.String) {
		if _, ok := n.index[def.Text]; !ok {
			return fmt.Errorf("the default %q of the enum %s is not one of its symbols", walk.Clip(def.Text), n)
		}
		n.def = def
	}
	return nil
}

func parseSize(n *node, v *jsontree.Value) error {
	size, ok := v.Get("size").Int()
	if !ok || size < 0 || size > math.MaxInt32 {
		return fmt.Errorf(`the fixed type %s needs a "size" from 0 to %d`, n, math.MaxInt32)
	}
	n.size = int(size)
	return nil
}

func parseAliases(v *jsontree.Value) ([]string, error) {
	list := v.Get("aliases")
	if list == nil {
		return nil, nil
	}
	if list.Kind != jsontree.Array || slices.ContainsFunc(list.Items, func(a jsontree.Value) bool { return a.Str() == "" }) {
		return nil, errors.New(`"aliases" must be an array of names`)
	}
	var aliases []string
	for _, a := range list.Items {
		aliases = append(aliases, a.Text)
	}
	return aliases, nil
}

// addName adds the name of the next field or symbol to the index.
func (n *node) addName(name string) error {
	if _, ok := n.index[name]; ok {
		return fmt.Errorf("the name %q is used twice", walk.Clip(name))
	}
	n.index[name] = len(n.index)
	return checkName(name)
}

func checkName(name string) error {
	if name == "" {
		return errors.New("the name is missing")
	}
	for i, r := range name {
		if r != '_' && !unicode.IsLetter(r) && (i == 0 || !unicode.IsDigit(r)) {
			return fmt.Errorf("invalid name %q; use letters, digits and underscores, and do not begin with a digit", walk.Clip(name))
		}
	}
	return nil
}

func properties(v *jsontree.Value, reserved ...string) []jsontree.Value {
	var props []jsontree.Value
	for _, m := range v.Items {
		if !slices.Contains(reserved, m.Key) {
			props = append(props, m)
		}
	}
	return props
}

// sameDefinition reports whether two definitions of a name have the same binary encoding.
func sameDefinition(a, b *node) bool {
	sameField := func(f, g *field) bool { return f.name == g.name && sameType(f.typ, g.typ) }
	return a.kind == b.kind && a.size == b.size && slices.Equal(a.symbols, b.symbols) && slices.EqualFunc(a.fields, b.fields,
		sameField)
}

func sameType(a, b *node) bool {
	return a.kind == b.kind && a.name == b.name &&
		(a.elem == nil || sameType(a.elem, b.elem)) && slices.EqualFunc(a.branches, b.branches, sameType)
}
