package avro

import "github.com/klamm/klamm/internal/data/schema"

// FieldKinds implements schema.Schema.
func (s *Schema) FieldKinds(string) map[string]schema.Kinds {
	kinds := map[string]schema.Kinds{}
	for _, f := range s.root.fields {
		kinds[f.name] = kindsOf(f.typ)
	}
	return kinds
}

func kindsOf(n *node) schema.Kinds {
	switch n.kind {
	case kindNull:
		return schema.Null
	case kindBoolean:
		return schema.Boolean
	case kindInt, kindLong, kindFloat, kindDouble:
		return numberKinds(n.logical)
	case kindString:
		return schema.String | schema.EmptyString
	case kindEnum:
		return schema.String
	case kindBytes, kindFixed:
		if n.logical.precision > 0 {
			return schema.Number
		}
		return schema.String | schema.EmptyString
	case kindUnion:
		var kinds schema.Kinds
		for _, branch := range n.branches {
			kinds |= kindsOf(branch)
		}
		return kinds
	}
	return schema.Structure
}

func numberKinds(l logical) schema.Kinds {
	switch {
	case l.name == "date": // as a number, 20260131 would count days
		return schema.String
	case l.layout != "":
		return schema.String | schema.Number
	}
	return schema.Number
}
