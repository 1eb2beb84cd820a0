package avro

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// printer writes a schema with its attributes in the order of Java's Avro library.
type printer struct {
	sorted       bool // sort properties and aliases
	standalone   bool // define imported types too
	omitDefaults map[*field]bool

	out     []byte
	defined map[string]bool
}

func (p *printer) print(root *node) string {
	p.defined = map[string]bool{}
	p.node(root, "")
	return string(p.out)
}

func (p *printer) raw(s string)    { p.out = append(p.out, s...) }
func (p *printer) string(s string) { p.out = jsontree.AppendString(p.out, s) }

// key begins a member that is not the first of its object.
func (p *printer) key(k string) {
	p.raw(",")
	p.string(k)
	p.raw(":")
}

func (p *printer) list(n int, item func(i int)) {
	p.raw("[")
	for i := range n {
		if i > 0 {
			p.raw(",")
		}
		item(i)
	}
	p.raw("]")
}

func (p *printer) node(n *node, enclosing string) {
	switch {
	case n.kind == kindUnion:
		p.list(len(n.branches), func(i int) { p.node(n.branches[i], enclosing) })
	case n.name != "" && (p.defined[n.name] || n.imported && !p.standalone):
		p.string(relativeName(n.name, enclosing))
	case n.name != "":
		p.definition(n, enclosing)
	case n.elem == nil && len(n.props) == 0:
		p.string(n.kind.String())
	default:
		p.raw(`{"type":`)
		p.string(n.kind.String())
		switch n.kind {
		case kindArray:
			p.key("items")
			p.node(n.elem, enclosing)
		case kindMap:
			p.key("values")
			p.node(n.elem, enclosing)
		}
		p.properties(n.props)
		p.raw("}")
	}
}

func (p *printer) definition(n *node, enclosing string) {
	p.defined[n.name] = true
	namespace, name := splitName(n.name)
	p.raw(`{"type":`)
	if n.isError {
		p.string("error")
	} else {
		p.string(n.kind.String())
	}
	p.key("name")
	p.string(name)
	if namespace != enclosing {
		p.key("namespace")
		p.string(namespace)
	}
	p.text("doc", n.doc)
	switch n.kind {
	case kindRecord:
		p.key("fields")
		p.list(len(n.fields), func(i int) { p.field(n.fields[i], namespace) })
	case kindEnum:
		p.key("symbols")
		p.list(len(n.symbols), func(i int) { p.string(n.symbols[i]) })
		p.text("default", n.def)
	case kindFixed:
		p.key("size")
		p.raw(strconv.Itoa(n.size))
	}
	p.properties(n.props)
	var aliases []string
	for _, a := range n.aliases {
		if a = Qualify(a, namespace); a == "" || a[0] == '.' || namespace != "" && !strings.Contains(a, ".") {
			aliases = append(aliases, "."+a)
		} else {
			aliases = append(aliases, relativeName(a, namespace))
		}
	}
	p.aliases(aliases)
	p.raw("}")
}

func (p *printer) field(f *field, namespace string) {
	p.raw(`{"name":`)
	p.string(f.name)
	p.key("type")
	p.node(f.typ, namespace)
	p.text("doc", f.doc)
	if f.def != nil && !p.omitDefaults[f] {
		p.key("default")
		p.value(f.def)
	}
	if cmp.Or(f.order, "ascending") != "ascending" {
		p.key("order")
		p.string(f.order)
	}
	p.aliases(f.aliases)
	p.properties(f.props)
	p.raw("}")
}

func (p *printer) text(key string, v *jsontree.Value) {
	if v.Is(jsontree.String) {
		p.key(key)
		p.string(v.Text)
	}
}

func (p *printer) aliases(aliases []string) {
	if len(aliases) == 0 {
		return
	}
	if p.sorted {
		aliases = slices.Compact(slices.Sorted(slices.Values(aliases)))
	}
	p.key("aliases")
	p.list(len(aliases), func(i int) { p.string(aliases[i]) })
}

func (p *printer) properties(props []jsontree.Value) {
	if p.sorted {
		props = (&jsontree.Value{Kind: jsontree.Object, Items: props}).Sorted().Items
	}
	for i := range props {
		p.key(props[i].Key)
		p.value(&props[i])
	}
}

func (p *printer) value(v *jsontree.Value) {
	c := withJavaNumbers(*v)
	if p.sorted {
		c = c.Sorted()
	}
	p.out = c.Append(p.out)
}

func relativeName(full, enclosing string) string {
	namespace, name := splitName(full)
	if _, ambiguous := primitive(name); namespace == enclosing && !ambiguous && name != "" {
		return name
	}
	return full
}

// withJavaNumbers returns a copy of v whose fractions are spelled as Java spells a double: 1.5, 1000.0, 1.0E10.
func withJavaNumbers(v jsontree.Value) jsontree.Value {
	v.Items = slices.Clone(v.Items)
	for i := range v.Items {
		v.Items[i] = withJavaNumbers(v.Items[i])
	}
	if v.Kind != jsontree.Number || !strings.ContainsAny(v.Text, ".eE") {
		return v
	}
	f, err := strconv.ParseFloat(v.Text, 64)
	if err != nil {
		return v
	}
	format := byte('E')
	if abs := math.Abs(f); abs == 0 || abs >= 1e-3 && abs < 1e7 {
		format = 'f'
	}
	mantissa, exponent, _ := strings.Cut(strconv.FormatFloat(f, format, -1, 64), "E")
	v.Text = mantissa
	if !strings.Contains(mantissa, ".") {
		v.Text += ".0"
	}
	if e, err := strconv.Atoi(exponent); err == nil {
		v.Text += "E" + strconv.Itoa(e)
	}
	return v
}
