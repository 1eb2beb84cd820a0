package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// pair is the same SQL for Klamm and for DuckDB. The two differ only where docs/reference/sql-reference.md lists a difference.
type pair struct{ klamm, duckdb string }

func same(format string, args ...any) pair {
	text := fmt.Sprintf(format, args...)
	return pair{text, text}
}

// fill puts the parts into two patterns. An empty pattern for DuckDB means Klamm's.
func fill(klamm, duckdb string, parts ...pair) pair {
	if duckdb == "" {
		duckdb = klamm
	}
	var ours, theirs []any
	for _, p := range parts {
		ours, theirs = append(ours, p.klamm), append(theirs, p.duckdb)
	}
	return pair{fmt.Sprintf(klamm, ours...), fmt.Sprintf(duckdb, theirs...)}
}

func list(parts []pair) pair {
	return fill(strings.Repeat(", %s", len(parts))[2:], "", parts...)
}

// kind is the type of an expression. Every source has a column with each name.
type kind string

const (
	integer kind = "i"
	double  kind = "d"
	decimal kind = "m"
	text    kind = "s"
	boolean kind = "f"
)

type generator struct {
	*rand.Rand
	aliases []string
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) kind() kind { return pick(g, integer, integer, double, decimal, text, boolean) }

// literal keeps numbers small, and doubles exact, so that no result depends on overflow or on the order of a sum.
func (g *generator) literal(k kind) pair {
	switch k {
	case integer:
		return same("CAST(%d AS BIGINT)", g.IntN(13)-4)
	case double:
		return same("CAST(%.2fE0 AS DOUBLE)", float64(g.IntN(81)-30)/4)
	case decimal:
		return same("CAST(%.2f AS DECIMAL(6, 2))", float64(g.IntN(2001)-700)/100)
	case text:
		return same("'%s'", pick(g, "", "a", "ab", "Ab", "b a", "abc", "é", "it''s", "a%", "zebra"))
	}
	return same("%v", g.IntN(2) == 0)
}

func (g *generator) column(k kind) pair {
	column := same("%s.%s", pick(g, g.aliases...), k)
	if k == decimal { // an undeclared topic reads it as DOUBLE
		return fill("CAST(%s AS DECIMAL(6, 2))", "%s", column)
	}
	return column
}

func (g *generator) expr(k kind, depth int) pair {
	if depth == 0 {
		return pick(g, g.column, g.column, g.column, g.literal)(k)
	}
	sub := func(k kind) pair { return g.expr(k, g.IntN(depth)) }
	switch g.IntN(12) {
	case 0:
		return fill("CASE WHEN %s THEN %s ELSE %s END", "", sub(boolean), sub(k), sub(k))
	case 1:
		return fill("CASE %s WHEN %s THEN %s END", "", sub(integer), sub(integer), sub(k))
	case 2:
		return fill(pick(g, "COALESCE", "IFNULL", "NULLIF")+"(%s, %s)", "", sub(k), sub(k))
	}
	switch k {
	case integer:
		return pick(g, func() pair { return fill("(%s "+pick(g, "+", "-", "*")+" %s)", "", sub(integer), sub(integer)) },
			func() pair { return fill("(%s / %s)", "(%s // NULLIF(%s, 0))", sub(integer), sub(integer)) },
			func() pair { return fill("(%s %% %s)", "(%s %% NULLIF(%s, 0))", sub(integer), sub(integer)) },
			func() pair { return fill(pick(g, "GREATEST", "LEAST")+"(%s, %s)", "", sub(integer), sub(integer)) },
			func() pair { return fill(pick(g, "ABS", "SIGN", "-")+"(%s)", "", sub(integer)) },
			func() pair { return fill("LEN(%s)", "", sub(text)) },
			func() pair {
				return fill("CAST(%s AS BIGINT)", "CAST(TRUNC(%s) AS BIGINT)", sub(pick(g, double, decimal)))
			},
			func() pair { return fill("ROUND(%s)", "CAST(FLOOR(%s + 0.5) AS BIGINT)", sub(double)) })()
	case double:
		return pick(g, func() pair {
			return fill("(%s "+pick(g, "+", "-", "*")+" %s)", "", sub(double), sub(pick(g, double, integer)))
		},
			func() pair { return fill("(%s / 4)", "", sub(double)) },
			func() pair { return fill(pick(g, "ABS", "CEIL", "FLOOR")+"(%s)", "", sub(double)) },
			func() pair { return fill("CAST(%s AS DOUBLE)", "", sub(integer)) })()
	case decimal:
		return pick(g, func() pair { return fill("(%s "+pick(g, "+", "-")+" %s)", "", sub(decimal), sub(decimal)) },
			func() pair {
				return fill("CAST(%s * %s AS DECIMAL(12, 2))", "", g.expr(decimal, 0), g.expr(decimal, 0))
			},
			func() pair { return fill("ABS(%s)", "", sub(decimal)) })()
	case text:
		return pick(g, func() pair { return fill("(%s || %s)", "CONCAT(%s, %s)", sub(text), sub(text)) },
			func() pair { return fill(pick(g, "UCASE", "LCASE", "TRIM")+"(%s)", "", sub(text)) },
			func() pair {
				return fill("SUBSTRING(%s, %s, %s)", "", sub(text), same("%d", 1+g.IntN(3)), same("%d", g.IntN(4)))
			},
			func() pair { return fill("REPLACE(%s, 'a', %s)", "", sub(text), sub(text)) },
			func() pair { return fill("LPAD(%s, 4, 'xy')", "", sub(text)) },
			func() pair { return fill("CAST(%s AS VARCHAR)", "", sub(pick(g, integer, boolean))) })()
	}
	return g.condition(sub)
}

func (g *generator) condition(sub func(kind) pair) pair {
	k, not := pick(g, integer, integer, double, decimal, text), pick(g, "", "", "NOT ")
	// A comparison with NULL is false.
	compare := func(pattern string, parts ...pair) pair {
		return fill("("+not+"("+pattern+"))", "("+not+"COALESCE("+pattern+", FALSE))", parts...)
	}
	return pick(g, func() pair { return compare("%s "+pick(g, "=", "<>", "<", "<=", ">", ">=")+" %s", sub(k), sub(k)) },
		func() pair { return compare("%s < %s", sub(integer), sub(pick(g, double, decimal))) },
		func() pair { return compare("%s BETWEEN %s AND %s", sub(k), sub(k), sub(k)) },
		func() pair { return compare("%s IN (%s, %s, %s)", sub(k), sub(k), g.literal(k), g.literal(k)) },
		func() pair {
			return compare("%s LIKE %s", sub(text), same("'%s'", pick(g, "a%", "%b%", "_", "%a", "_b%", "%")))
		},
		func() pair { return fill("(%s IS "+not+"NULL)", "", sub(k)) },
		func() pair { return fill("(%s IS "+not+"DISTINCT FROM %s)", "", sub(k), sub(k)) },
		func() pair { return fill("("+not+"%s "+pick(g, "AND", "OR")+" %s)", "", sub(boolean), sub(boolean)) })()
}

// aggregate returns a call. Where standard SQL has NULL for no values, a sum, a mean and a deviation are 0.
func (g *generator) aggregate() pair {
	number, value := g.expr(pick(g, integer, double), 1), g.expr(pick(g, integer, double, decimal, text), 1)
	return pick(g, same("COUNT(*)"), fill("COUNT(%s)", "", value), fill("COUNT(DISTINCT %s)", "", value),
		fill("COUNT_DISTINCT(%s)", "COUNT(DISTINCT %s)", value), fill("MIN(%s)", "", value), fill("MAX(%s)", "", value),
		fill("SUM(%s)", "COALESCE(SUM(%s), 0)", number), fill("SUM(DISTINCT %s)", "COALESCE(SUM(DISTINCT %s), 0)", number),
		fill("SUM(CAST(%s AS DECIMAL(14, 2)))", "COALESCE(SUM(%s), 0)", g.expr(decimal, 1)), fill("AVG(%s)", "COALESCE(AVG(%s), 0)", number),
		fill("STDDEV_SAMPLE(%s)", "COALESCE(STDDEV_SAMP(%s), 0)", number), fill("STDDEV_SAMP(%s)", "COALESCE(VAR_SAMP(%s), 0)", number))
}

func (g *generator) from() pair {
	source := func() string { return pick(g, "events", "latest", "plain") }
	g.aliases = []string{"t0"}
	from := same("%s t0", source())
	for n := 1; n < 3 && g.IntN(3) == 0; n++ {
		k, alias := pick(g, integer, integer, text, double), fmt.Sprint("t", n)
		on := fill("%s = %s", "", g.column(k), same("%s.%s", alias, k))
		if g.aliases = append(g.aliases, alias); g.IntN(3) == 0 {
			on = fill("%s AND %s", "", on, g.expr(boolean, 1))
		}
		from = fill("%s %s ON %s", "", from, same("%s JOIN %s %s", pick(g, "INNER", "LEFT", "RIGHT", "FULL"), source(), alias), on)
	}
	return from
}

// query returns a query, and whether the order of its rows is defined.
func (g *generator) query() (q pair, ordered bool) {
	from := g.from()
	var where, rest pair
	if g.IntN(3) > 0 {
		where = fill(" WHERE %s", "", g.expr(boolean, 1+g.IntN(3)))
	}
	var items []pair
	sortable, distinct := 1+g.IntN(3), ""
	for range sortable {
		items = append(items, g.expr(g.kind(), g.IntN(4)))
	}
	switch g.IntN(5) {
	case 0:
		distinct = "DISTINCT "
	case 1:
		items, sortable = nil, 0
		fallthrough
	case 2:
		if g.IntN(4) == 0 && len(g.aliases) == 1 && !strings.HasPrefix(from.klamm, "latest") && sortable > 0 {
			from.klamm += " WINDOW TUMBLING (SIZE 10 SECONDS)"
			items, rest = append(items, pair{"WINDOWSTART", "t0.ROWTIME // 10000 * 10000"}), pair{"", fmt.Sprint(", ", sortable+1)}
		}
		if sortable > 0 {
			rest = fill(" GROUP BY %s%s", "", same("%s", "1, 2, 3"[:3*sortable-2]), rest)
		}
		sortable = len(items)
		if items = append(items, g.aggregate(), g.aggregate()); g.IntN(3) == 0 {
			rest = fill("%s HAVING COUNT(*) > %s", "", rest, same("%d", g.IntN(3)))
		}
	}
	if ordered = sortable > 0 && g.IntN(2) == 0; ordered {
		var order []pair
		for _, i := range g.Perm(sortable) {
			order = append(order, same("%d%s%s", i+1, pick(g, "", " DESC"), pick(g, "", " NULLS FIRST", " NULLS LAST")))
		}
		rest = fill("%s ORDER BY %s%s", "", rest, list(order), same("%s", pick(g, "", " LIMIT 5", " LIMIT 3 OFFSET 2")))
	}
	for i := range items {
		items[i] = fill("%s AS c%s", "", items[i], same("%d", i))
	}
	return fill("SELECT "+distinct+"%s FROM %s%s%s", "", list(items), from, where, rest), ordered
}

// setup returns the statements that fill the sources: a stream in JSON, a table whose keys repeat, and a topic without a declaration.
func (g *generator) setup() (statements []pair) {
	const columns = "i BIGINT, d DOUBLE, m DECIMAL(6, 2), s VARCHAR, f BOOLEAN"
	create := func(klamm, name, key string) {
		statements = append(statements, pair{fmt.Sprintf(klamm, columns), fmt.Sprintf("CREATE TABLE %s (ROWTIME BIGINT, k BIGINT%s, %s)", name, key, columns)})
	}
	create("CREATE STREAM events (k BIGINT KEY, %s) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=3, RETENTION_MS=-1)", "events", "")
	create("CREATE TABLE latest (k BIGINT PRIMARY KEY, %s) WITH (KAFKA_TOPIC='l', VALUE_FORMAT='PROTOBUF_NOSR', PARTITIONS=2, "+
		"VALUE_PROTOBUF_NULLABLE_REPRESENTATION='OPTIONAL')", "latest", " PRIMARY KEY")
	create("CREATE STREAM writer (k BIGINT, %s) WITH (KAFKA_TOPIC='plain', VALUE_FORMAT='JSON', PARTITIONS=2, RETENTION_MS=-1)", "plain", "")
	for n := range 120 {
		values := []pair{same("%d", 1_700_000_000_000+g.Int64N(60_000)), same("%d", g.IntN(25))}
		for _, k := range []kind{integer, double, decimal, text, boolean} {
			v := g.literal(k)
			values = append(values, pick(g, v, v, v, v, same("NULL")))
		}
		statements = append(statements, fill("INSERT INTO %s (ROWTIME, k, i, d, m, s, f) VALUES (%s)", "INSERT%s VALUES (%s)",
			[]pair{{"events", " INTO events"}, {"latest", " OR REPLACE INTO latest"}, {"writer", " INTO plain"}}[n%3], list(values)))
	}
	return statements
}
