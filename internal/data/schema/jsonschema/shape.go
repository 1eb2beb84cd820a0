package jsonschema

import (
	"slices"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// shape is a schema as Confluent's rules see it: it has one kind, and a schema whose keywords are of several kinds is an
// allOf of one shape for each.
type shape struct {
	kind  string // the name of a type or of a combining keyword, or one of the constants below
	node  *node
	part  bool     // it covers only some keywords of node, and so has no title, description or default
	parts []*shape // of allOf, anyOf and oneOf
}

const (
	kindAny   = "any value"
	kindNever = "no value"
)

func (s *shape) combined() bool { return s.parts != nil }

func (s *shape) numeric() bool { return s.kind == "integer" || s.kind == "number" }

func (s *shape) annotation(keyword string) *jsontree.Value {
	if s.part {
		return nil
	}
	return s.node.source.Get(keyword)
}

// shapes holds the shape of each node that a comparison has met.
type shapes map[*node]*shape

// of returns the shape of a node, or nil for nil. Parse has refused references that would make it recurse forever.
func (known shapes) of(n *node) *shape {
	if n != nil && known[n] == nil {
		known[n] = known.build(n)
	}
	return known[n]
}

func (known shapes) build(n *node) *shape {
	switch {
	case n.never:
		return &shape{kind: kindNever, node: n}
	case n.meta != 0:
		return &shape{kind: "a schema", node: n}
	case n.onlyRef():
		return known.of(n.ref)
	}
	parts := known.parts(n)
	switch {
	case len(parts) == 0:
		return &shape{kind: kindAny, node: n}
	case len(parts) > 1:
		return &shape{kind: "allOf", node: n, parts: parts}
	case parts[0].node == n:
		parts[0].part = false
	}
	return parts[0]
}

func (known shapes) parts(n *node) []*shape {
	var parts []*shape
	add := func(present bool, kind string, branches ...*node) {
		if present {
			s := &shape{kind: kind, node: n, part: true}
			for _, b := range branches {
				s.parts = append(s.parts, known.of(b))
			}
			parts = append(parts, s)
		}
	}
	for _, t := range n.types {
		add(true, t)
	}
	if len(parts) > 1 {
		parts = []*shape{{kind: "anyOf", node: n, part: true, parts: parts}}
	}
	for _, kind := range [...]jsontree.Kind{jsontree.Object, jsontree.Array, jsontree.Number, jsontree.String} {
		declared := slices.Contains(n.types, kind.String()) || kind == jsontree.Number && slices.Contains(n.types, "integer")
		add(!declared && implies(n, kind), kind.String())
	}
	add(n.enum != nil, "enum")
	add(n.equal != nil, "const")
	add(n.allOf != nil, "allOf", n.allOf...)
	add(n.anyOf != nil, "anyOf", n.anyOf...)
	add(n.oneOf != nil, "oneOf", n.oneOf...)
	add(n.not != nil, "not")
	add(n.condition != nil || n.then != nil || n.fallback != nil, "if")
	add(n.dynamicAnchor != nil, "$dynamicRef")
	if n.dynamicRef != nil && n.dynamicAnchor == nil {
		parts = append(parts, known.of(n.dynamicRef))
	}
	if n.ref != nil {
		parts = append(parts, known.of(n.ref))
	}
	return parts
}

// implies reports whether a node has a keyword that applies only to values of the kind.
func implies(n *node, kind jsontree.Kind) bool {
	if slices.ContainsFunc(n.bounds, func(b bound) bool { return b.kind == kind }) {
		return true
	}
	switch kind {
	case jsontree.Number:
		return n.multipleOf != nil
	case jsontree.String:
		return n.pattern != nil || n.source.Get("format") != nil && n.types == nil
	case jsontree.Array:
		return n.prefixItems != nil || n.items != nil || n.contains != nil || n.unevaluatedItems != nil ||
			n.source.Get("uniqueItems") != nil || n.source.Get("additionalItems") != nil
	}
	// Confluent's registry reads newer drafts with another library, which drops an empty "properties".
	return len(n.properties) > 0 || n.properties != nil && n.resource.draft <= draft7 ||
		n.patternProperties != nil || n.additionalProperties != nil || n.unevaluatedProperties != nil ||
		n.propertyNames != nil || n.required != nil || n.dependencies != nil
}
