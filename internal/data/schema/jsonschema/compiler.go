package jsonschema

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// maxURL limits an $id, because every $id and $ref below it repeats it.
const maxURL = 2000

// compiler checks the keywords of schemas and builds their nodes. References are resolved afterwards, by link.
type compiler struct {
	nodes     map[*jsontree.Value]*node
	resources map[string]*resource                           // by URL, and imports also by name
	members   map[*jsontree.Value]map[string]*jsontree.Value // of the objects that JSON pointers pass through
	top       *jsontree.Value                                // the document that is being compiled
	topHash   [sha256.Size]byte                              // of its text
	patterns  patterns
	annotates bool
}

func newCompiler() *compiler {
	return &compiler{
		nodes:     map[*jsontree.Value]*node{},
		resources: map[string]*resource{},
		members:   map[*jsontree.Value]map[string]*jsontree.Value{},
	}
}

func newResource(u *url.URL, d draft) *resource {
	return &resource{url: u, draft: d, anchors: map[string]*node{}, dynamicAnchors: map[string]*node{}}
}

// defaultBase is the URL of a schema that has no $id.
func defaultBase() *url.URL { return &url.URL{Scheme: "schema", Host: "registry", Path: "/"} }

func (c *compiler) document(name, text string) (*node, error) {
	v, err := jsontree.ParseSchema(text)
	if err != nil {
		return nil, err
	}
	u, _, err := resolveURL(defaultBase(), name)
	if err != nil {
		u = defaultBase() // the name is no URL, and can only be matched as it is
	}
	c.top = v
	c.topHash = sha256.Sum256([]byte(text))
	r := newResource(u, draft7)
	r.document = c.topHash
	if d := draftOf(v.Get("$schema").Str()); d != 0 {
		r.draft = d
	}
	if r.root, err = c.compile(v, r); err != nil {
		return nil, err
	}
	c.resources[u.String()], c.resources[name] = r.root.resource, r.root.resource
	return r.root, nil
}

// resolution returns a hash of the document that each known URL and name stands for.
func (c *compiler) resolution() [sha256.Size]byte {
	documents := make(map[string][sha256.Size]byte, len(c.resources))
	for name, r := range c.resources {
		documents[name] = r.document
	}

	return walk.HashNames(documents)
}

// draftOf returns the draft of a metaschema's URL, or 0.
func draftOf(address string) draft {
	_, rest, _ := strings.Cut(strings.TrimSuffix(address, "#"), "://")
	switch rest {
	case "json-schema.org/draft-04/schema":
		return draft4
	case "json-schema.org/draft-06/schema":
		return draft6
	case "json-schema.org/draft-07/schema":
		return draft7
	case "json-schema.org/draft/2019-09/schema":
		return draft2019
	case "json-schema.org/draft/2020-12/schema":
		return draft2020
	}
	return 0
}

// resolveURL resolves a reference against a base, and splits off its fragment.
func resolveURL(base *url.URL, reference string) (u *url.URL, fragment string, err error) {
	address, fragment, _ := strings.Cut(reference, "#")
	if unescaped, err := url.PathUnescape(fragment); err == nil {
		fragment = unescaped
	}
	if address == "" {
		return base, fragment, nil
	}
	if u, err = base.Parse(address); err != nil {
		return nil, fragment, fmt.Errorf("%q is not a valid URI", walk.Clip(reference))
	}
	if len(u.String()) > maxURL {
		return nil, fragment, fmt.Errorf("%w: a URI has more than %d bytes", schema.ErrTooLarge, maxURL)
	}
	return u, fragment, nil
}

// keywordError is a fault at a place in a schema.
type keywordError struct {
	steps []string // innermost first
	err   error
}

func (e *keywordError) Error() string {
	steps := slices.Clone(e.steps)
	slices.Reverse(steps)
	return "#/" + walk.Clip(strings.Join(steps, "/")) + ": " + e.err.Error()
}

func (e *keywordError) Unwrap() error { return e.err }

func under(step string, err error) error {
	e, ok := err.(*keywordError)
	if !ok {
		e = &keywordError{err: err}
	}
	e.steps = append(e.steps, step)
	return e
}

func expected(what string, v *jsontree.Value) error {
	return fmt.Errorf("expected %s, found %s", what, v.Describe())
}

func (c *compiler) compile(v *jsontree.Value, r *resource) (*node, error) {
	if n := c.nodes[v]; n != nil {
		return n, nil
	}
	if v.Kind != jsontree.Object && v.Kind != jsontree.Bool {
		return nil, expected("a schema, which is an object or a boolean", v)
	}
	n := &node{source: v, resource: r, never: v.Text == "false", refText: v.Get("$ref").Str()}
	c.nodes[v] = n
	if err := c.identify(n); err != nil {
		return nil, err
	}
	for i := range v.Items {
		if err := c.keyword(n, &v.Items[i]); err != nil {
			return nil, under(v.Items[i].Key, err)
		}
	}
	return n, nil
}

// identify registers the node under its $id.
func (c *compiler) identify(n *node) error {
	keyword := "$id"
	if n.resource.draft == draft4 {
		keyword = "id"
	}
	id := n.source.Get(keyword)
	// Old drafts ignore an $id next to $ref, but references to a document rely on the one at its top.
	if id == nil || n.onlyRef() && n.source != c.top {
		return nil
	}
	if id.Kind != jsontree.String {
		return under(keyword, expected("a string", id))
	}
	u, fragment, err := resolveURL(n.resource.url, id.Text)
	if errors.Is(err, schema.ErrTooLarge) {
		return under(keyword, err)
	}
	// Confluent's registry accepts an $id that is no URI.
	if err == nil && u != n.resource.url {
		n.resource = newResource(u, n.resource.draft)
		n.resource.document = c.topHash
		if d := draftOf(n.source.Get("$schema").Str()); d != 0 {
			n.resource.draft = d
		}
		n.resource.root = n
		c.resources[u.String()] = n.resource
	}
	if fragment != "" {
		n.resource.anchors[fragment] = n
	}
	return nil
}

// introduced returns the first draft that has a keyword. Earlier drafts ignore it.
func introduced(keyword string) draft {
	switch keyword {
	case "const", "contains", "propertyNames":
		return draft6
	case "if", "then", "else":
		return draft7
	case "$anchor", "$recursiveAnchor", "$recursiveRef", "dependentRequired", "dependentSchemas",
		"maxContains", "minContains", "unevaluatedItems", "unevaluatedProperties":
		return draft2019
	case "$dynamicAnchor", "$dynamicRef", "prefixItems":
		return draft2020
	}
	return draft4
}

func (c *compiler) keyword(n *node, v *jsontree.Value) (err error) {
	if introduced(v.Key) > n.resource.draft {
		return nil
	}
	switch v.Key {
	case "$schema", "title", "description", "format", "$ref", "$anchor", "$dynamicAnchor", "$dynamicRef", "$recursiveRef", "pattern":
		err = c.stringKeyword(n, v)
	case "$recursiveAnchor":
		if v.Text == "true" {
			n.resource.dynamicAnchors[""] = n
		}
	case "definitions", "$defs":
		applied := n.children
		err = c.eachMember(n, v, func(string, *node) error { return nil })
		n.children = applied
	case "type":
		n.types, err = parseTypes(v)
	case "enum":
		if v.Kind != jsontree.Array {
			return expected("an array", v)
		}
		n.enum = make(map[string]bool, len(v.Items))
		for i := range v.Items {
			n.enum[key(&v.Items[i])] = true
		}
	case "const":
		n.equal = map[string]bool{key(v): true}
	case "multipleOf":
		if n.multipleOf = v; v.Kind != jsontree.Number || v.Decimal().Sign() <= 0 {
			return errors.New("expected a number greater than 0")
		}
	case "uniqueItems":
		if n.uniqueItems = v.Text == "true"; v.Kind != jsontree.Bool {
			return expected("a boolean", v)
		}
	case "required":
		n.required, err = parseNames(v)
	default:
		err = c.applicator(n, v)
	}
	return err
}

func (c *compiler) stringKeyword(n *node, v *jsontree.Value) (err error) {
	if v.Kind != jsontree.String {
		return expected("a string", v)
	}
	switch v.Key {
	case "$anchor":
		n.resource.anchors[v.Text] = n
	case "$dynamicAnchor":
		n.resource.anchors[v.Text], n.resource.dynamicAnchors[v.Text] = n, n
	case "$dynamicRef", "$recursiveRef":
		n.dynamicText = v.Text
	case "pattern":
		n.pattern, err = c.patterns.compile(v.Text)
	}
	return err
}

// applicator compiles a keyword that holds subschemas.
func (c *compiler) applicator(n *node, v *jsontree.Value) (err error) {
	switch v.Key {
	case "allOf":
		n.allOf, err = c.branches(n, v)
	case "anyOf":
		n.anyOf, err = c.branches(n, v)
	case "oneOf":
		n.oneOf, err = c.branches(n, v)
	case "not":
		n.not, err = c.child(n, v)
	case "if":
		n.condition, err = c.child(n, v)
	case "then":
		n.then, err = c.child(n, v)
	case "else":
		n.fallback, err = c.child(n, v)
	case "prefixItems":
		n.prefixItems, err = c.list(n, v)
	case "items":
		if v.Kind == jsontree.Array && n.resource.draft < draft2020 {
			n.prefixItems, err = c.list(n, v)
		} else {
			n.items, err = c.child(n, v)
		}
	case "additionalItems":
		var rest *node
		if rest, err = c.child(n, v); n.source.Get("items").Is(jsontree.Array) {
			n.items = rest
		}
	case "contains":
		n.contains, err = c.child(n, v)
	case "unevaluatedItems":
		n.unevaluatedItems, err = c.child(n, v)
		c.annotates = true
	case "unevaluatedProperties":
		n.unevaluatedProperties, err = c.child(n, v)
		c.annotates = true
	case "additionalProperties":
		n.additionalProperties, err = c.child(n, v)
	case "propertyNames":
		n.propertyNames, err = c.child(n, v)
	case "properties":
		n.properties = make(map[string]*node, len(v.Items))
		err = c.eachMember(n, v, func(name string, child *node) error {
			n.properties[name] = child
			return nil
		})
	case "patternProperties":
		err = c.eachMember(n, v, func(text string, child *node) error {
			p, err := c.patterns.compile(text)
			n.patternProperties = append(n.patternProperties, patternProperty{p, child})
			return err
		})
	case "dependencies", "dependentRequired", "dependentSchemas":
		err = c.dependencies(n, v)
	default:
		err = parseBound(n, v)
	}
	return err
}

func (c *compiler) child(n *node, v *jsontree.Value) (*node, error) {
	child, err := c.compile(v, n.resource)
	n.children = append(n.children, child)
	return child, err
}

func (c *compiler) list(n *node, v *jsontree.Value) ([]*node, error) {
	if v.Kind != jsontree.Array {
		return nil, expected("an array of schemas", v)
	}
	nodes := make([]*node, len(v.Items))
	for i := range v.Items {
		var err error
		if nodes[i], err = c.child(n, &v.Items[i]); err != nil {
			return nil, under(strconv.Itoa(i), err)
		}
	}
	return nodes, nil
}

func (c *compiler) branches(n *node, v *jsontree.Value) ([]*node, error) {
	if v.Kind == jsontree.Array && len(v.Items) == 0 {
		return nil, errors.New("expected at least one schema")
	}
	return c.list(n, v)
}

func (c *compiler) eachMember(n *node, v *jsontree.Value, add func(string, *node) error) error {
	if v.Kind != jsontree.Object {
		return expected("an object", v)
	}
	for i := range v.Items {
		child, err := c.child(n, &v.Items[i])
		if err == nil {
			err = add(v.Items[i].Key, child)
		}
		if err != nil {
			return under(v.Items[i].Key, err)
		}
	}
	return nil
}

func (c *compiler) dependencies(n *node, v *jsontree.Value) (err error) {
	if v.Kind != jsontree.Object {
		return expected("an object", v)
	}
	if n.dependencies == nil {
		n.dependencies = []dependency{} // even an empty keyword gives the schema the shape of an object
	}
	for i := range v.Items {
		m := &v.Items[i]
		d := dependency{property: m.Key}
		if v.Key == "dependentRequired" || v.Key == "dependencies" && m.Kind == jsontree.Array {
			d.required, err = parseNames(m)
		} else {
			d.schema, err = c.child(n, m)
		}
		if err != nil {
			return under(m.Key, err)
		}
		n.dependencies = append(n.dependencies, d)
	}
	return nil
}

func parseNames(v *jsontree.Value) ([]string, error) {
	if v.Kind != jsontree.Array {
		return nil, expected("an array of names", v)
	}
	names := make([]string, len(v.Items))
	for i := range v.Items {
		if names[i] = v.Items[i].Text; v.Items[i].Kind != jsontree.String {
			return nil, under(strconv.Itoa(i), expected("a name", &v.Items[i]))
		}
	}
	return names, nil
}

func parseTypes(v *jsontree.Value) (names []string, err error) {
	if v.Kind == jsontree.String {
		names = []string{v.Text}
	} else if names, err = parseNames(v); err != nil || len(names) == 0 {
		return nil, errors.New("expected the name of a type, or an array of names")
	}
	known := []string{"null", "boolean", "integer", "number", "string", "array", "object"}
	var types []string
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown type %q; use one of %s", walk.Clip(name), strings.Join(known, ", "))
		}
		if !slices.Contains(types, name) {
			types = append(types, name)
		}
	}
	return types, nil
}

// parseBound adds the bound that v sets. It ignores other keywords.
func parseBound(n *node, v *jsontree.Value) error {
	i := slices.IndexFunc(limits[:], func(l limit) bool { return l.keyword == v.Key })
	if i < 0 {
		return nil
	}
	// In draft 4, exclusiveMaximum is a flag that modifies maximum, which is two places before it in the table.
	if limits[i].exclusive && v.Kind == jsontree.Bool && n.resource.draft == draft4 {
		flag := v.Text
		if v = n.source.Get(limits[i-2].keyword); flag == "false" || v == nil {
			return nil
		}
	}
	if v.Kind != jsontree.Number {
		return expected("a number", v)
	}
	b := bound{&limits[i], v.Text, v.Decimal()}
	if b.kind != jsontree.Number && (b.value.Negative || b.value.Exp < 0) {
		return errors.New("expected a whole number that is not negative")
	}
	n.bounds = append(n.bounds, b)
	return nil
}
