package avro

import (
	"time"

	"github.com/klamm/klamm/internal/data/schema"
)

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
	case kindEnum:
		return schema.String
	case kindString, kindBytes, kindFixed:
		if n.logical.precision > 0 {
			return schema.Number | schema.Decimal
		}
		if n.logical.name != "" {
			return schema.String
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
	unit := map[int64]schema.Kinds{1e3: schema.Millis, 1e6: schema.Micros, 1e9: schema.Nanos}[l.perSecond]

	switch l.layout {
	case "":
		return schema.Number
	case time.DateOnly: // as a number, 20260131 would count days
		return schema.Date
	case timeOfDay:
		return schema.TimeOfDay | unit
	case time.RFC3339Nano:
		return schema.Timestamp | unit
	}
	return schema.LocalTimestamp | unit
}
