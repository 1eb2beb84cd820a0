// Package jsonpath selects parts of Connect's values with JSONPath, in the dialect of Jayway's library for Java, which
// Confluent's transforms use. It predates RFC 9535, and differs from it: a filter on an object tests that object.
package jsonpath

import (
	"cmp"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// Path is a compiled path.
type Path struct {
	steps      []step
	indefinite bool // it may select several values
}

// step adds what it selects below v to a result.
type step func(e *evaluation, v any, result *Result)

// Result is what a path has selected.
type Result struct {
	Values []any
	// Missing is set if the outcome depends on a field that is missing or null.
	Missing bool
}

// Options say how fields are read.
type Options struct {
	// Defaults replaces nulls in structs. It may be nil.
	Defaults *connect.Defaults
	// Check may refuse a field that the path names. It may be nil.
	Check func(name string, value any) error
}

// evaluation is one call of Select.
type evaluation struct {
	Options
	root any
	err  error
}

// Select applies the path to a value.
func (p *Path) Select(root any, o Options) (Result, error) {
	e := &evaluation{Options: o, root: root}
	result := p.apply(e, root)
	return result, e.err
}

func (p *Path) apply(e *evaluation, start any) Result {
	result := Result{Values: []any{start}}
	for _, step := range p.steps {
		// One of many values may lack a field without making the outcome unknown.
		next := Result{}
		allMissing := len(result.Values) > 0
		for _, v := range result.Values {
			next.Missing = false
			step(e, v, &next)
			allMissing = allMissing && next.Missing
		}
		result = Result{Values: next.Values, Missing: result.Missing || allMissing}
	}
	return result
}

func selectField(name string) step {
	return func(e *evaluation, v any, result *Result) {
		value, found := values.Field(v, name, e.Defaults)
		if !found {
			result.Missing = true
			return
		}

		if e.Check != nil {
			e.err = cmp.Or(e.err, e.Check(name, value))
		}
		result.Values = append(result.Values, value)
	}
}

// selectRange selects elements, up to but not including end. Negative indexes count from the end.
func selectRange(start, end int) step {
	return func(_ *evaluation, v any, result *Result) {
		elements, isArray := v.([]any)
		place := func(i int) int {
			if i < 0 {
				i += len(elements)
			}
			return max(0, min(i, len(elements)))
		}

		result.Values = append(result.Values, elements[place(start):max(place(start), place(end))]...)
		result.Missing = !isArray
	}
}

func selectChildren(_ *evaluation, v any, result *Result) {
	all, ok := children(v)
	result.Values = append(result.Values, all...)
	result.Missing = !ok
}

// selectContainers selects the objects and arrays at any depth.
func selectContainers(e *evaluation, v any, result *Result) {
	all, ok := children(v)
	if ok {
		result.Values = append(result.Values, v)
	}
	for _, child := range all {
		selectContainers(e, child, result)
	}
}

func selectLength(_ *evaluation, v any, result *Result) {
	all, ok := children(v)
	if ok {
		result.Values = append(result.Values, int64(len(all)))
	}
	result.Missing = !ok
}

// selectMatches tests an object, or each element of an array.
func selectMatches(test condition) step {
	return func(e *evaluation, v any, result *Result) {
		candidates, isArray := v.([]any)
		if !isArray && !values.HasFields(v) {
			result.Missing = true
			return
		}
		if !isArray {
			candidates = []any{v}
		}

		result.Missing = len(candidates) > 0
		for _, candidate := range candidates {
			outcome := test(e, candidate)
			if outcome.holds {
				result.Values = append(result.Values, candidate)
			}
			result.Missing = result.Missing && outcome.missing
		}
	}
}

func children(v any) (all []any, ok bool) {
	switch v := v.(type) {
	case []any:
		return v, true
	case *connect.Struct:
		return v.Values, true
	case map[string]any, connect.Map:
		for _, entry := range values.Entries(v) {
			all = append(all, entry.Value)
		}
		return all, true
	}
	return nil, false
}
