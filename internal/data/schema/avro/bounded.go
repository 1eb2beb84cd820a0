package avro

import "github.com/klamm/klamm/internal/data/schema"

// maxExcess limits the excess of every type, and of every prefix of a record. All levels together then fit into BaseSteps.
const maxExcess = schema.BaseSteps / schema.MaxPayloadDepth

// Bounded reports whether every payload of the schema stays within the limits on depth and steps, so that a decoder without
// these limits may read it unchecked. It is false for recursive types, and for many values that take no bytes.
func (s *Schema) Bounded() bool {
	b := bounds{}
	return b.of(s.root, 0) != nil
}

// Equal reports whether two schemas and their imports differ at most in the order of properties and aliases.
func (s *Schema) Equal(other *Schema) bool {
	text := func(s *Schema) string { return (&printer{standalone: true, sorted: true}).print(s.root) }
	return text(s) == text(other)
}

// bound is the worst case for the values of a type.
type bound struct {
	excess int // the steps that a value takes, less StepsPerByte for each of its bytes
	depth  int
}

// bounds holds the result for each type. It is nil for a type that has no bound or is being visited.
type bounds map[*node]*bound

func (b bounds) of(n *node, level int) *bound {
	if known, ok := b[n]; ok || level > schema.MaxPayloadDepth {
		return known
	}
	b[n] = nil
	result := bound{excess: 1 - schema.StepsPerByte}
	var children []*node
	switch n.kind {
	case kindNull:
		result.excess = 1
	case kindFixed:
		result.excess = 1 - schema.StepsPerByte*min(int(n.size), 1)
	case kindRecord:
		result.excess = 1
		for _, f := range n.fields {
			children = append(children, f.typ)
		}
	case kindUnion:
		children = n.branches
	case kindArray, kindMap:
		children = []*node{n.elem}
	}
	for _, child := range children {
		c := b.of(child, level+1)
		if c == nil {
			return nil
		}
		result.depth = max(result.depth, c.depth+1)
		switch {
		case n.kind == kindRecord:
			result.excess = max(result.excess+c.excess, -maxExcess)
		case n.kind == kindUnion:
			result.excess = max(result.excess, c.excess+1-schema.StepsPerByte)
		case n.kind == kindArray && c.excess > 0, c.excess > schema.StepsPerByte: // the key of a map entry has a byte
			return nil
		}
		if result.excess > maxExcess || result.depth >= schema.MaxPayloadDepth {
			return nil
		}
	}
	b[n] = &result
	return &result
}
