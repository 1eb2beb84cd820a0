package function

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// pattern describes the types that a parameter takes. Its name is a kind, ANY, or one of the variables T, U, K and V. The variables
// NUMBER and ORDERED take only numbers, and only types that have an order. DATETIME is a variable
// for timestamps that also takes dates. NUMERIC takes decimals and integers, and JSON also takes text and nested
// values. INSTANT is a DATETIME that has a time zone. A time keeps its precision, and STRING also takes a UUID.
type pattern struct {
	name   string
	parts  []pattern // of an array or a map; of a lambda, its parameters and then its result
	lambda bool
}

// parseSignature reads a text such as "array ARRAY<T>, f (T) => U, rest ANY..., n const INTEGER? -> ARRAY<U>".
func parseSignature(text string) *Variant {
	params, returns, _ := strings.Cut(text, "-> ")
	v := &Variant{Returns: returns, result: parsePattern(returns)}
	for _, text := range splitOutsideBrackets(params) {
		var p Param
		p.Name, p.Type, _ = strings.Cut(text, " ")
		p.Type, p.Constant = strings.CutPrefix(p.Type, "const ")
		p.Type, p.Variadic = strings.CutSuffix(p.Type, "...")
		p.Type, p.Optional = strings.CutSuffix(p.Type, "?")
		p.pattern = parsePattern(p.Type)
		v.Params = append(v.Params, p)
	}
	return v
}

func parsePattern(text string) (p pattern) {
	var parts string
	if p.lambda = text[0] == '('; p.lambda {
		parts = strings.Replace(text[1:], ") =>", ",", 1)
	} else {
		p.name, parts, _ = strings.Cut(strings.TrimSuffix(text, ">"), "<")
	}
	for _, part := range splitOutsideBrackets(parts) {
		p.parts = append(p.parts, parsePattern(part))
	}
	return p
}

func splitOutsideBrackets(text string) (parts []string) {
	depth, start := 0, 0
	for i, c := range text + "," {
		switch {
		case c == '<' || c == '(':
			depth++
		case c == '>' && text[i-1] != '=' || c == ')':
			depth--
		case c == ',' && depth == 0:
			if part := strings.TrimSpace(text[start:i]); part != "" {
				parts = append(parts, part)
			}
			start = i + 1
		}
	}
	return parts
}

func (p pattern) isVariable() bool {
	return len(p.name) == 1 || p.name == "NUMBER" || p.name == "ORDERED"
}

// bindings holds the types of a signature's variables.
type bindings map[string]types.Type

// match reports whether a type fits a pattern, and by how many steps it has to be widened. It widens the variables as needed.
func (b bindings) match(p pattern, t types.Type) (steps int, ok bool) {
	switch {
	case p.name == "ANY" || t.Kind == types.KindNull:
		return 0, t.Kind != types.KindUnit
	case p.name == "NUMBER" && !t.IsNumber(), p.name == "ORDERED" && t.IsNested():
		return 0, false
	case p.name == "NUMERIC":
		steps = t.Widening(types.KindDecimal)
		return steps, steps >= 0
	case p.name == "JSON" && t.Kind == types.KindString, p.name == "STRING" && t.Kind == types.KindUUID:
		return 1, true
	case p.name == "JSON" && t.IsNested():
		return 2, true
	case p.name == "DATETIME" || p.name == "INSTANT":
		return b.matchDateTime(t)
	case p.isVariable():
		if before, bound := b[p.name]; bound {
			if t, ok = types.Common(before, t); !ok {
				return 0, false
			}
		}
		b[p.name] = t
		return 0, t.Kind != types.KindUnit
	case string(t.Kind) != p.name:
		steps = t.Widening(types.Kind(p.name))
		return steps, steps > 0 && p.name != string(types.KindDecimal)
	case t.Kind == types.KindMap:
		if _, ok := b.match(p.parts[0], *t.Key); !ok {
			return 0, false
		}
		return b.match(p.parts[1], *t.Elem)
	case t.Kind == types.KindArray:
		return b.match(p.parts[0], *t.Elem)
	}
	return 0, true
}

// matchDateTime takes a date as an instant, unless another argument is a wall clock.
func (b bindings) matchDateTime(t types.Type) (steps int, ok bool) {
	if t.Kind == types.KindDate {
		return 1, true
	}

	if before, bound := b["DATETIME"]; !bound || before.Local {
		b["DATETIME"] = t
	}
	return 0, t.Kind == types.KindTimestamp
}

// instance returns the type that a pattern demands. given is the type of the argument, for patterns that leave a choice.
func (b bindings) instance(p pattern, given types.Type) types.Type {
	inner := func(t *types.Type) types.Type {
		if t == nil {
			return types.Of(types.KindNull)
		}
		return *t
	}
	switch kind := types.Kind(p.name); {
	case p.isVariable():
		if t, bound := b[p.name]; bound {
			return t
		}
		return types.Of(types.KindNull)
	case p.name == "DATETIME":
		return types.Type{Kind: types.KindTimestamp, Local: b[p.name].Local, Micro: given.Micro}
	case p.name == "INSTANT" || kind == types.KindTimestamp:
		return types.Type{Kind: types.KindTimestamp, Micro: given.Micro}
	case kind == types.KindTime:
		return types.Type{Kind: kind, Micro: given.Micro}
	case p.name == "NUMERIC" && given.Kind == types.KindNull:
		return types.Numeric()
	case p.name == "NUMERIC":
		return given.AsDecimal()
	case kind == types.KindJSON && given.Kind == types.KindString:
		return given
	case p.name == "ANY" || kind == types.KindDecimal || kind == types.KindStruct:
		return given
	case kind == types.KindArray:
		return types.ArrayOf(b.instance(p.parts[0], inner(given.Elem)))
	case kind == types.KindMap:
		return types.MapOf(b.instance(p.parts[0], inner(given.Key)), b.instance(p.parts[1], inner(given.Elem)))
	default:
		return types.Of(kind)
	}
}

// paramsFor returns the parameter for each of n arguments, or false if the variant does not take that many.
func (v *Variant) paramsFor(n int) ([]Param, bool) {
	if i := slices.IndexFunc(v.Params, func(p Param) bool { return p.Variadic }); i >= 0 {
		repeats := n - len(v.Params) + 1
		return slices.Concat(v.Params[:i], slices.Repeat(v.Params[i:i+1], max(repeats, 0)), v.Params[i+1:]), repeats >= 0
	}
	if n > len(v.Params) || n < len(v.Params) && !v.Params[n].Optional {
		return nil, false
	}
	return v.Params[:n], true
}
