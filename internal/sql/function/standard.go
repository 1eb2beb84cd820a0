package function

import (
	"maps"
	"slices"
	"strings"
)

// newStandardFunctions returns the functions of Postgres that ksqlDB lacks, or that mean something else in it.
func newStandardFunctions() map[string]*Function {
	functions := map[string]*Function{}
	for _, s := range []struct {
		category string
		kind     Kind
		define   func(section)
	}{
		{"Aggregates", KindAggregate, defineStandardSums},
		{"Aggregates", KindAggregate, defineStatistics},
		{"Aggregates", KindAggregate, defineStandardCollectors},
		{"Table functions", KindTable, defineStandardTableFunctions},
		{"Numbers", KindScalar, defineStandardNumbers},
		{"Text", KindScalar, defineStandardText},
		{"Text", KindScalar, defineQuoting},
		{"Regular expressions", KindScalar, defineStandardRegexps},
		{"Regular expressions", KindScalar, defineOccurrences},
		{"Bytes", KindScalar, defineStandardBytes},
		{"Collections", KindScalar, defineContainment},
		{"Collections", KindScalar, defineStandardArrays},
		{TimesCategory, KindScalar, defineStandardTimes},
		{TimesCategory, KindScalar, defineTemplates},
		{"JSON", KindScalar, defineStandardJSON},
		{"JSON", KindScalar, defineJSONTests},
		{"JSON", KindScalar, defineJSONEdits},
	} {
		s.define(section{functions: functions, category: s.category, kind: s.kind})
	}

	for _, f := range functions {
		f.Standard = true
	}
	return functions
}

// LookupStandard is Lookup for the standard dialect, which prefers Postgres's meaning of a name.
func (l *Library) LookupStandard(name string) *Function {
	if f := l.added[name]; f != nil {
		return f
	}
	if f := l.standard()[name]; f != nil {
		return f
	}

	return l.functions[name]
}

// StandardNames returns the sorted names of the functions that come from Postgres.
func (l *Library) StandardNames() []string { return slices.Sorted(maps.Keys(l.standard())) }

// addNames is add for a function with several names, which have spaces between them.
func (s section) addNames(names, doc string, c cost, variants ...*Variant) {
	first, others, _ := strings.Cut(names, " ")
	s.add(first, doc, variants...).cost = c

	for name := range strings.FieldsSeq(others) {
		s.alias(name, first)
	}
}

// tryOne is withOne for code that can fail.
func tryOne[A, R any](f func(A) (R, error)) binder {
	return body(func(args []any) (any, error) { return f(args[0].(A)) })
}

// tryTwo is withTwo for code that can fail.
func tryTwo[A, B, R any](f func(A, B) (R, error)) binder {
	return body(func(args []any) (any, error) { return f(args[0].(A), args[1].(B)) })
}

// clamped returns a position or a length in a range in which sums cannot overflow.
func clamped(n int64) int { return int(min(max(n, -1<<29), 1<<29)) }
