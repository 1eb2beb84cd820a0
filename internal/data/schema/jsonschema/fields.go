package jsonschema

import (
	"slices"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// FieldKinds implements schema.Schema. It lacks the properties whose subschemas name no type.
func (s *Schema) FieldKinds(string) map[string]schema.Kinds {
	kinds := map[string]schema.Kinds{}
	for _, object := range alternatives(s.root) {
		for name, property := range object.properties {
			for _, n := range alternatives(property) {
				kinds[name] |= ownKinds(n)
			}
		}
	}
	return kinds
}

// alternatives returns a schema, and those that it refers to or combines, once each.
func alternatives(root *node) []*node {
	found := []*node{root}
	seen := map[*node]bool{nil: true, root: true}
	for i := 0; i < len(found); i++ {
		n := found[i]
		for _, next := range slices.Concat([]*node{n.ref}, n.allOf, n.anyOf, n.oneOf) {
			if !seen[next] {
				seen[next] = true
				found = append(found, next)
			}
		}
	}
	return found
}

// ownKinds returns the kinds that the keywords type, format and enum allow.
func ownKinds(n *node) schema.Kinds {
	var kinds schema.Kinds
	if values := n.source.Get("enum"); values.Is(jsontree.Array) {
		for i := range values.Items {
			kinds |= kindsNamed(values.Items[i].Kind.String())
		}
		return kinds &^ schema.EmptyString
	}

	for _, name := range n.types {
		kinds |= kindsNamed(name)
	}

	// With a pattern, the schema has its own spelling of a time.
	if !kinds.Has(schema.String) || n.source.Get("pattern") != nil {
		return kinds
	}

	others := kinds &^ (schema.String | schema.EmptyString)
	switch n.source.Get("format").Str() {
	case "date":
		return others | schema.Date
	case "date-time":
		return others | schema.Timestamp
	}
	return kinds
}

func kindsNamed(typeName string) schema.Kinds {
	switch typeName {
	case "null":
		return schema.Null
	case "boolean":
		return schema.Boolean
	case "integer", "number":
		return schema.Number
	case "string":
		return schema.String | schema.EmptyString
	}
	return schema.Structure
}
