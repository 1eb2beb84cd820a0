package schema

// Kinds is a set of kinds of JSON values.
type Kinds uint8

// The kinds.
const (
	Null Kinds = 1 << iota
	Boolean
	Number
	String
	// EmptyString is for types in which "" is a value, unlike in an enum or a date.
	EmptyString
	// Structure is an object or an array.
	Structure
)

// Has reports whether the set has a kind.
func (k Kinds) Has(kind Kinds) bool { return k&kind != 0 }
