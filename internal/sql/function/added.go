package function

import "github.com/klamm/klamm/internal/sql/types"

// Definition describes a variant of a function that With adds.
type Definition struct {
	// Name is in upper case.
	Name string
	// Signature is a text such as "oid BIGINT, pretty BOOLEAN? -> STRING".
	Signature string
	// Body returns little more than it takes, because only its arguments are charged.
	Body Body
	// IsTable makes it a table function, and TakesNull lets Body see NULL arguments.
	IsTable, TakesNull bool
	// Result replaces the result in Signature, unless it is nil.
	Result func(args []types.Type) types.Type
}

// With returns a library whose standard dialect has more functions. They are for pull queries, which are not stored.
func (l *Library) With(definitions []Definition) *Library {
	extended := *l
	extended.added = map[string]*Function{}

	for _, d := range definitions {
		f := extended.added[d.Name]
		if f == nil {
			f = &Function{Name: d.Name, Kind: KindScalar, Standard: true}
			extended.added[d.Name] = f
		}
		if d.IsTable {
			f.Kind = KindTable
		}

		v := variant(d.Signature, body(d.Body)).returning(d.Result)
		v.takesNull = d.TakesNull
		f.Variants = append(f.Variants, v)
	}

	return &extended
}
