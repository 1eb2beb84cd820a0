// Package function has SQL's built-in functions: their signatures, their descriptions and their code.
package function

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/sql/types"
)

// MaxResultBytes limits a text or a collection that a function builds from smaller arguments.
const MaxResultBytes = 16 << 20

var errTooLarge = fmt.Errorf("the result would have more than %d MiB", MaxResultBytes>>20)

// TimesCategory is the category of the functions for dates and times.
const TimesCategory = "Dates and times"

// Kind says how many rows a function reads and returns.
type Kind string

// The kinds of functions.
const (
	KindScalar    Kind = "SCALAR"    // one value for each row
	KindAggregate Kind = "AGGREGATE" // one value for each group
	KindTable     Kind = "TABLE"     // any number of values for each row, which its code returns as an array
)

// Function is a built-in function.
type Function struct {
	// Name is in upper case.
	Name string
	Kind Kind
	// Category is the heading under which the manual lists it.
	Category string
	// Doc describes it in a sentence or two.
	Doc string
	// Warning is for everybody who uses it, or empty.
	Warning  string
	Variants []*Variant
	// Standard says that it comes from Postgres. Plans of versions 1 and 2 do not call it.
	Standard bool

	cost cost
}

// Variant is one signature of a function.
type Variant struct {
	// Params are its parameters, and Returns is the type of its result, as the manual writes them.
	Params  []Param
	Returns string

	result    pattern
	resultOf  func(args []types.Type) types.Type // replaces result if it is set
	resultFor func(*Call) types.Type             // the same, for a type that depends on a literal
	takesNull bool                               // otherwise a NULL argument gives NULL
	bind      binder
	aggregate func(*Call) (*Aggregator, error)
}

// Param is a parameter of a variant.
type Param struct {
	// Name and Type are as the manual writes them.
	Name, Type string
	// Variadic takes any number of arguments, and Optional one or none. Constant demands a literal.
	Variadic, Optional, Constant bool

	pattern pattern
}

// Body computes a result. It does not keep or change args. One goroutine uses it. Its errors never show a value.
type Body func(args []any) (any, error)

// Lambda is a compiled lambda, as a function receives it. A lambda with fewer than three parameters ignores the extra arguments.
type Lambda func(a, b, c any) any

// binder returns the code of a variant for one call in a query.
type binder func(*Call) Body

// Library holds the functions. It is safe for concurrent use.
type Library struct {
	functions  map[string]*Function
	categories []string
	standard   func() map[string]*Function // built on first use
	added      map[string]*Function        // see With
}

// NewLibrary returns the built-in functions.
func NewLibrary() *Library {
	l := &Library{functions: map[string]*Function{}, standard: sync.OnceValue(newStandardFunctions)}
	for _, s := range []struct {
		category string
		kind     Kind
		define   func(section)
	}{
		{"Aggregates", KindAggregate, defineAggregates},
		{"Aggregates", KindAggregate, defineCollectors},
		{"Table functions", KindTable, defineTableFunctions},
		{"Numbers", KindScalar, defineNumbers},
		{"Text", KindScalar, defineText},
		{"Regular expressions", KindScalar, defineRegexps},
		{"Bytes", KindScalar, defineBytes},
		{"Collections", KindScalar, defineCollections},
		{"Lambdas", KindScalar, defineLambdas},
		{TimesCategory, KindScalar, defineTimes},
		{"JSON", KindScalar, defineJSON},
		{"URLs", KindScalar, defineURLs},
		{"NULL and keys", KindScalar, defineNulls},
	} {
		s.define(section{l.functions, s.category, s.kind})
		l.categories = slices.Compact(append(l.categories, s.category))
	}
	return l
}

// Lookup returns a function by its name in upper case, or nil. It prefers ksqlDB's meaning of the name.
func (l *Library) Lookup(name string) *Function {
	if f := l.functions[name]; f != nil {
		return f
	}

	return l.standard()[name]
}

// Names returns the sorted names of all functions.
func (l *Library) Names() []string {
	names := slices.AppendSeq(l.StandardNames(), maps.Keys(l.functions))
	slices.Sort(names)

	return slices.Compact(names)
}

// Categories returns the categories in the order of the manual.
func (l *Library) Categories() []string { return slices.Clone(l.categories) }

// Signature returns a variant as the manual writes it, such as "LEN(text STRING) → INTEGER".
func (f *Function) Signature(v *Variant) string {
	params := make([]string, len(v.Params))
	for i, p := range v.Params {
		params[i] = p.Name + " " + p.Type
		if p.Variadic {
			params[i] += "…"
		} else if p.Optional {
			params[i] = "[" + params[i] + "]"
		}
	}
	return fmt.Sprintf("%s(%s) → %s", f.Name, strings.Join(params, ", "), v.Returns)
}

// section adds the functions of one category.
type section struct {
	functions map[string]*Function
	category  string
	kind      Kind
}

func (s section) add(name, doc string, variants ...*Variant) *Function {
	f := &Function{Name: name, Kind: s.kind, Category: s.category, Doc: doc, Variants: variants}
	s.functions[name] = f
	return f
}

// alias adds another name for a function.
func (s section) alias(name, of string) {
	f := *s.functions[of]
	f.Name, f.Doc = name, "Another name for "+of+"."
	s.functions[name] = &f
}

// variant defines a variant. See parseSignature for its text.
func variant(signature string, bind binder) *Variant {
	v := parseSignature(signature)
	v.bind = bind
	return v
}

// withNulls lets the code of a variant see NULL arguments.
func (v *Variant) withNulls() *Variant {
	v.takesNull = true
	return v
}

// returning computes the type of the result from the types of the arguments.
func (v *Variant) returning(resultOf func(args []types.Type) types.Type) *Variant {
	v.resultOf = resultOf
	return v
}

// body returns a binder for code that needs neither types nor state.
func body(b Body) binder { return func(*Call) Body { return b } }

// withCall returns a binder for code that charges its call.
func withCall(f func(c *Call, args []any) (any, error)) binder {
	return func(c *Call) Body {
		return func(args []any) (any, error) { return f(c, args) }
	}
}

func withOne[A, R any](f func(A) R) binder {
	return body(func(args []any) (any, error) { return f(args[0].(A)), nil })
}

func withTwo[A, B, R any](f func(A, B) R) binder {
	return body(func(args []any) (any, error) { return f(args[0].(A), args[1].(B)), nil })
}

// optional returns an argument, or otherwise if the call does not have it or it is NULL.
func optional[T any](args []any, i int, otherwise T) T {
	if i < len(args) && args[i] != nil {
		return args[i].(T)
	}
	return otherwise
}
