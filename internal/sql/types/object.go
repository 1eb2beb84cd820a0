package types

// Object is a kind of thing in Postgres's catalog. Each has a type, such as regclass, whose values are their numbers.
type Object uint8

// The kinds of objects.
const (
	NoObject Object = iota
	ClassObject
	TypeObject
	NamespaceObject
	RoleObject
)

// String returns the name of its type in upper case.
func (o Object) String() string {
	return [...]string{"OID", "REGCLASS", "REGTYPE", "REGNAMESPACE", "REGROLE"}[o]
}

// Type returns the type whose values identify such objects.
func (o Object) Type() Type { return Type{Kind: KindBigInt, Object: o, IsOID: true} }

// Identifies returns the kind of object that the values of a type identify, or the elements if it is an array.
func (t Type) Identifies() Object {
	if t.Kind == KindArray {
		return t.Elem.Object
	}

	return t.Object
}
