package sql_test

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/function"
)

// The recorded results depend on everything in this file. To change it, delete testdata/function-results.txt and record that
// again, in a commit that changes no function.

// samplesPerSignature is how many combinations of arguments a signature gets at most.
const samplesPerSignature = 24

var (
	sampleIntegers = []string{"2", "0", "1", "-3", "12", "2147483647"}
	sampleBigInts  = []string{"2::bigint", "1::bigint", "0::bigint", "-7::bigint", "1711846800123", "9223372036854775807"}
	sampleDoubles  = []string{"0.5::float8", "-2.5::float8", "0::float8", "3.14159::float8", "1e300::float8", "'NaN'::float8"}
	sampleDecimals = []string{"2.5", "-1.255", "0.00", "1234567.891"}
	sampleTexts    = []string{"'a,b,,a'::text", "'a'::text", "''::text", "' Straße 12 '::text", "','::text", "'42'::text"}
	sampleInstants = []string{
		"timestamptz '2024-03-31 01:30:00.123456Z'", "timestamptz '2023-10-29 00:59:59Z'", "timestamp '1969-12-31 23:59:59.5'",
	}
	sampleJSON = []string{`'{"a":[1,"b",null],"b":{"a":1.50}}'`, `'[1,"a",[2]]'`, `'"a"'`, `'null'`}
)

// sampleValues has the arguments for each type of parameter. The first ones are the most ordinary.
var sampleValues = map[string][]string{
	"BOOLEAN":   {"true", "false"},
	"INTEGER":   sampleIntegers,
	"BIGINT":    sampleBigInts,
	"DOUBLE":    sampleDoubles,
	"DECIMAL":   sampleDecimals,
	"NUMERIC":   slices.Concat(sampleDecimals, sampleIntegers),
	"NUMBER":    slices.Concat(sampleIntegers, sampleBigInts, sampleDoubles, sampleDecimals),
	"STRING":    sampleTexts,
	"BYTES":     {`'\x61ff00'::bytea`, `'a'::bytea`, `''::bytea`},
	"DATE":      {"date '2024-02-29'", "date '1969-12-31'"},
	"TIME":      {"time '13:14:15.5'", "time '00:00:00'"},
	"TIMESTAMP": sampleInstants,
	"DATETIME":  slices.Concat(sampleInstants, []string{"date '2024-02-29'"}),
	"INSTANT":   sampleInstants,
	"INTERVAL":  {"interval '90 minutes'", "interval '1 month 2 days'", "interval '-1 day'", "interval '0'"},
	"JSON":      withSuffix(sampleJSON, "::jsonb"),
	"UNIT":      {"DAYS", "SECONDS"},
	"ANY":       {"'a'::text", "2", "2.50", "0.5::float8", "true", "ARRAY[1,NULL]", sampleInstants[0]},
	"ORDERED":   sampleIntegers,
	"T":         sampleIntegers,
	"U":         sampleIntegers,

	"ARRAY":         {"ARRAY[2,1,NULL,2]", "ARRAY[12]", "ARRAY[1,2,3]"},
	"ARRAY<STRING>": {"ARRAY['a']", "ARRAY['b','a']", "ARRAY['a','1',NULL]"},
	"MAP":           {"MAP('a' := 1, 'b' := 2)", "MAP('a' := 3)"},

	"(T) => U":          {"x => x + 1"},
	"(T) => BOOLEAN":    {"x => x > 1"},
	"(K, V) => BOOLEAN": {"(k, v) => v > 1"},
	"(K, V) => T":       {"(k, v) => upper(k)"},
	"(K, V) => U":       {"(k, v) => v + 1"},
	"(U, T) => U":       {"(s, x) => s + x"},
	"(U, K, V) => U":    {"(s, k, v) => s + v"},
}

// sampleTextsByName has the arguments for parameters that take only certain texts.
var sampleTextsByName = map[string][]string{
	"pattern":   {"'a'", "'(a|b),'", "'yyyy-MM-dd HH:mm:ss'", "'yyyy-MM-dd'", "'HH:mm'", "'%a_'", "'['"},
	"flags":     {"'g'", "'i'", "''"},
	"template":  {"'YYYY-MM-DD HH24:MI:SS'", "'Dy Mon IW TZ'", "'9G999D99'", "'%s and %L'"},
	"field":     {"'day'", "'epoch'", "'week'", "'hour'", "'month'", "'dow'"},
	"unit":      {"'day'", "'week'", "'KM'", "'miles'"},
	"url":       {"'https://u@example.com:8080/a%20b?x=1&y#f'", "'a b'"},
	"zone":      {"'America/New_York'", "'UTC'", "'+05:30'"},
	"encoding":  {"'hex'", "'base64'", "'utf8'", "'escape'"},
	"json":      withSuffix(sampleJSON, "::text"),
	"path":      {"'$.a[1]'", "'$.b'", "'a'"},
	"order":     {"'BIG_ENDIAN'", "'LITTLE_ENDIAN'"},
	"direction": {"'ASC'", "'DESC'"},
}

// sampleSpellings are texts that casts and parsers accept.
var sampleSpellings = withSuffix([]string{
	"'2024-03-31 02:30:00'", "'2024-02-29'", "'13:14'", "'-1.5e2'", "'t'", "'1 day 02:00'", "'{1,2}'",
	"'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'",
}, "::text")

func withSuffix(texts []string, suffix string) (out []string) {
	for _, text := range texts {
		out = append(out, text+suffix)
	}

	return out
}

// functionSamples returns queries by the signature that they try.
func functionSamples(l *function.Library) map[string][]string {
	samples := map[string][]string{}
	for _, name := range l.Names() {
		f := l.LookupStandard(name) // views are in the standard dialect
		for _, v := range f.Variants {
			samples[f.Signature(v)] = callSamples(f, v)
		}
	}

	addOperatorSamples(samples)
	addWindowSamples(samples)
	return samples
}

func callSamples(f *function.Function, v *function.Variant) (queries []string) {
	random := rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(f.Signature(v)))), 0))

	for n := range samplesPerSignature {
		var args, values []string
		for _, p := range v.Params {
			if p.Optional && n%3 == 0 && f.Name != "UNIX_TIMESTAMP" && f.Name != "UNIX_DATE" { // those would read the clock
				break
			}

			choices := choicesFor(f, p)
			value := choices[random.IntN(len(choices))]
			if n < 2 {
				value = choices[0]
			} else if len(v.Params) == 1 {
				value = choices[n%len(choices)]
			}

			if p.Constant || p.Type == "UNIT" || strings.Contains(p.Type, "=>") {
				args = append(args, value)
				continue
			}

			// A column keeps the checker from computing the call.
			if n == samplesPerSignature-1 && values == nil {
				value = "CASE WHEN false THEN " + value + " END"
			}
			values = append(values, value)
			args = append(args, fmt.Sprint("column", len(values)))
		}

		call := f.Name + "(" + strings.Join(args, ", ") + ")"
		if f.Name == "EXTRACT" {
			call = "EXTRACT(" + oneOf(random, sampleTextsByName["field"]...) + " FROM column2)"
		}
		queries = append(queries, sampleQuery(f.Kind, call, values, v.Params))
	}

	return slices.Compact(queries)
}

func choicesFor(f *function.Function, p function.Param) []string {
	generic, _, _ := strings.Cut(p.Type, "<")

	switch {
	case p.Type == "STRING" && sampleTextsByName[p.Name] != nil:
		return sampleTextsByName[p.Name]
	case p.Type == "STRING" && f.Category == function.TimesCategory:
		return sampleSpellings[:3]
	case p.Constant && p.Type == "STRING":
		return []string{"','", "'a'"}
	case p.Name == "fraction":
		return []string{"0.5", "0.9"}
	case f.Kind == function.KindTable && (p.Type == "INTEGER" || p.Type == "BIGINT"), p.Name == "length", p.Name == "n":
		return sampleValues[p.Type][:4] // the others would give huge results
	case sampleValues[p.Type] != nil:
		return sampleValues[p.Type]
	}

	return sampleValues[generic]
}

// sampleQuery returns a query whose columns have some values. An aggregate gets more rows with other first values.
func sampleQuery(kind function.Kind, expression string, values []string, params []function.Param) string {
	if values == nil {
		values = []string{"1"}
	}

	rows := "(" + strings.Join(values, ", ") + ")"
	if kind == function.KindAggregate && params != nil {
		others := sampleValues[params[0].Type]
		i := slices.Index(others, values[0])
		for _, first := range slices.Concat(values[:1], others[max(i-1, 0):max(i, 0)]) {
			rows += ", (" + strings.Join(append([]string{first}, values[1:]...), ", ") + ")"
		}
	}

	return "SELECT " + expression + " FROM (VALUES " + rows + ") x"
}

func addOperatorSamples(samples map[string][]string) {
	add := func(signature, expression string, values ...string) {
		samples[signature] = append(samples[signature], sampleQuery(function.KindScalar, expression, values, nil))
	}

	kinds := []string{"BOOLEAN", "INTEGER", "BIGINT", "DOUBLE", "DECIMAL", "STRING", "BYTES", "DATE", "TIME", "TIMESTAMP",
		"INTERVAL", "JSON", "ARRAY"}
	targets := []string{"boolean", "int", "bigint", "float8", "numeric(6, 2)", "numeric", "text", "bytea", "date", "time",
		"timestamp", "timestamptz", "timestamptz(3)", "interval", "jsonb", "uuid", "int[]"}
	for _, kind := range kinds {
		values := sampleValues[kind]
		if kind == "STRING" {
			values = slices.Concat(values, sampleSpellings)
		}

		for _, value := range values {
			for _, target := range targets {
				add("CAST of "+kind, "column1::"+target, value)
			}
			for _, expression := range []string{"-column1", "NOT column1", "column1 IS NULL", "column1[2]"} {
				add("unary operators of "+kind, expression, value)
			}
		}
	}

	pairs := [][2]string{{"INTEGER", "DECIMAL"}, {"BIGINT", "DOUBLE"}, {"TIMESTAMP", "INTERVAL"}, {"DATE", "INTERVAL"},
		{"DATE", "INTEGER"}, {"TIME", "INTERVAL"}, {"INTERVAL", "DOUBLE"}, {"JSON", "STRING"}, {"DATE", "TIMESTAMP"}}
	for _, kind := range kinds {
		pairs = append(pairs, [2]string{kind, kind})
	}

	operators := []string{"+", "-", "*", "/", "%", "=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM", "AND", "OR", "LIKE",
		"||", "->", "->>", "BETWEEN column2 AND"}
	for _, pair := range pairs {
		left, right := sampleValues[pair[0]], sampleValues[pair[1]]
		for _, operator := range operators {
			for i, value := range left {
				add("operators of "+pair[0]+" and "+pair[1], "column1 "+operator+" column2", value, right[2*i%len(right)])
			}
		}
	}
}

func addWindowSamples(samples map[string][]string) {
	for _, call := range []string{"row_number()", "rank()", "dense_rank()", "percent_rank()", "cume_dist()", "ntile(3)",
		"lag(b)", "lead(b, 2, -1)", "first_value(b)", "last_value(b)", "nth_value(b, 2)"} {
		for _, frame := range []string{"", "ROWS 1 PRECEDING", "GROUPS 1 PRECEDING", "RANGE 2 PRECEDING EXCLUDE TIES"} {
			query := "SELECT " + call + " OVER (ORDER BY a " + frame + ") " +
				"FROM (VALUES (1, 5), (2, NULL), (2, 7), (5, 8), (NULL, 9)) x (a, b)"
			samples[call+" OVER"] = append(samples[call+" OVER"], query)
		}
	}
}
