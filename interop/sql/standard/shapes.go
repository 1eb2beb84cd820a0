package main

import (
	"fmt"
	"log"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqltest"
)

// shape is a kind of query. Its weight says how often it is chosen.
type shape struct {
	name   string
	weight int
	make   func(*generator) query
}

var allShapes = []shape{
	{"expressions", 6, (*generator).expressions},
	{"failures", 2, (*generator).failures},
	{"groups", 3, func(g *generator) query { return g.groups(aggregateForms + " | " + groupForms) }},
	{"ordered-aggregates", 1, func(g *generator) query { return g.groups(orderedForms) }},
	{"sorts", 1, (*generator).sorts},
	{"joins", 2, (*generator).joins},
	{"subqueries", 3, (*generator).subqueries},
	{"derived", 1, (*generator).derived},
	{"sets", 1, (*generator).sets},
	{"windows", 2, (*generator).windows},
	{"grouping-sets", 1, (*generator).groupingSets},
	{"nested", 3, (*generator).nested},
}

// nested combines all kinds of queries to several levels.
func (g *generator) nested() query {
	relations := []string{
		"(SELECT i % 4 AS a, id % 3 AS b, b % 3 AS c FROM few)",
		"(SELECT i % 3 AS a, NULLIF(id % 4, 2) AS b, b % 4 AS c FROM many WHERE id < 6)",
		"(SELECT id % 2 AS a, i % 3 AS b, b % 4 AS c FROM many WHERE id > 18)",
	}

	return query{sql: (&sqltest.NestedQueries{Rand: g.Rand, Relations: relations}).Next()}
}

// shapesNamed returns each shape as often as its weight says. Without names, it returns all.
func shapesNamed(names []string) (shapes []shape) {
	for _, s := range allShapes {
		if len(names) == 0 || slices.Contains(names, s.name) {
			shapes = append(shapes, slices.Repeat([]shape{s}, s.weight)...)
		}
	}

	if shapes == nil {
		log.Fatalf("no shape has one of the names %v", names)
	}
	return shapes
}

func (g *generator) query(shapes []shape) query { return shapes[g.IntN(len(shapes))].make(g) }

func (g *generator) expressions() query {
	g.aliases = []string{"t"}
	items := g.several(func() string { return g.fill("{any}", 1+g.IntN(3)) })

	return query{sql: "SELECT t.id, " + items + g.from("t")}
}

// failures reads one row, so that both servers meet the same error first.
func (g *generator) failures() query {
	sql := fmt.Sprintf("SELECT %s FROM many t WHERE id = %d", g.over("t", g.pick(outerForms)), g.IntN(tables[0].rows))
	return query{sql: sql, mayFail: true}
}

func (g *generator) groups(aggregates string) query {
	items := g.several(func() string { return g.over("t", g.pick(aggregates)) })
	if g.IntN(3) == 0 {
		return query{sql: "SELECT count(t.id) AS total, " + items + g.from("t")}
	}

	key := g.key("t", "groupable")
	by := strings.ReplaceAll(g.pick("1 | k | KEY"), "KEY", key)
	having := g.over("t", g.pick(" |  | HAVING count(*) > 1 | HAVING sum({int}) {compare} 3 | HAVING bool_or({bool})"))

	return query{sql: fmt.Sprintf("SELECT %s AS k, %s%s GROUP BY %s %s", key, items, g.from("t"), by, having)}
}

func (g *generator) sorts() query {
	key := g.key("t", "groupable")
	order := g.expr("order", 0)
	limit := g.pick(" | LIMIT 5 | LIMIT 3 OFFSET 2 | OFFSET 4 | FETCH FIRST 2 ROWS ONLY")

	sql := g.pick(`SELECT t.id, KEY AS "Key" FROM ORDER BY 2 DIRECTION, t.id
		| SELECT t.ID FROM ORDER BY KEY DIRECTION, id DESC
		| SELECT DISTINCT KEY AS Mixed FROM ORDER BY "mixed" DIRECTION
		| SELECT DISTINCT ON (KEY) t.id FROM ORDER BY KEY DIRECTION, t.id DESC`)
	sql = strings.NewReplacer("KEY", key, " FROM", g.from("t"), "DIRECTION", order).Replace(sql)

	return query{sql: sql + " " + limit, ordered: true}
}

// equality returns a condition that compares a column of one table with one of another.
func (g *generator) equality(left, right string) string {
	pair := strings.Fields(g.pick("i i | i b | s s | n i | day day | id i | n n | d i | at at"))
	return fmt.Sprintf("%s.%s = %s.%s", left, pair[0], right, pair[1])
}

func (g *generator) joins() query {
	from := g.over("t", "{table} t")
	aliases := "t"
	for _, alias := range []string{"u", "v"}[:1+g.IntN(2)] {
		before := g.pick(strings.ReplaceAll(aliases, " ", " | "))
		aliases += " " + alias

		table := g.pick("few | few | many | nothing") + " " + alias
		switch g.IntN(6) {
		case 0:
			from += " CROSS JOIN " + table
		case 1:
			from += " " + g.pick("JOIN | LEFT JOIN") + " " + table + " ON " + g.over(aliases, "{bool}")
		default:
			from += " " + g.expr("join", 0) + " " + table + " ON " + g.equality(before, alias)
			from += g.over(aliases, strings.Repeat(" AND {bool}", g.IntN(2)))
		}
	}

	return query{sql: "SELECT " + g.over(aliases, "{id}, {any}") + " FROM " + from + g.where(aliases)}
}

// inner returns the FROM and WHERE of a subquery, which may refer to the table t around it.
func (g *generator) inner() string {
	from := " FROM " + g.expr("table", 0) + " u"

	switch g.IntN(4) {
	case 0:
		return from + g.where("u")
	case 1:
		return from + g.where("t u")
	case 2:
		return from + " WHERE " + g.equality("u", "t") + " AND " + g.over("t u", "{bool}")
	}
	return from + " WHERE " + g.equality("u", "t")
}

func (g *generator) subqueries() query {
	kind := "{" + g.pick("int | text | numeric | date") + "}"
	outer, inner := g.over("t", kind), g.over("u", kind)

	var condition string
	switch g.IntN(6) {
	case 0:
		condition = g.expr("not", 0) + " EXISTS (SELECT 1" + g.inner() + ")"
	case 1, 2:
		condition = fmt.Sprintf("%s %s IN (SELECT %s%s)", outer, g.expr("not", 0), inner, g.inner())
	case 3:
		condition = fmt.Sprintf("%s %s %s (SELECT %s%s)",
			outer, g.expr("compare", 0), g.pick("ANY | ALL"), inner, g.inner())
	case 4:
		condition = fmt.Sprintf("%s %s (SELECT max(%s)%s)", outer, g.expr("compare", 0), inner, g.inner())
	default:
		value := g.pick("count(*)INNER | sum(u.i)INNER | avg(u.n)INNER | " +
			"count(u.s) + t.iINNER | u.sINNER ORDER BY u.id LIMIT 1")
		value = strings.Replace(value, "INNER", g.inner(), 1)
		return query{sql: "SELECT t.id, (SELECT " + value + ") AS x" + g.from("t")}
	}

	sql := g.pick("SELECT t.id FROM many t WHERE # | SELECT t.id, # AS x FROM many t | " +
		"SELECT t.id FROM many t WHERE t.f OR #")
	return query{sql: strings.Replace(sql, "#", condition, 1)}
}

func (g *generator) derived() query {
	inner := "SELECT * " + g.from("u") + " " + g.pick(" | ORDER BY id LIMIT 9")
	if g.IntN(4) == 0 {
		return query{sql: "SELECT t.id, x" + g.over("t", " FROM few t, unnest({array}) AS e(x)") + g.where("t")}
	}

	form := g.pick(`SELECT t.id, {any} FROM (#) t WHERE {bool} | WITH t AS (#) SELECT {any}, t.id FROM t
		| WITH w AS (#) SELECT t.id, v.id, {any} FROM w t {join} w v ON t.i = v.b
		| SELECT k, c FROM (SELECT {sortable} AS k, count(*) AS c FROM (#) t GROUP BY 1) x WHERE c > 1 OR k IS NULL
		| SELECT t.id, v.y FROM (#) t LEFT JOIN (VALUES (1, 'one'), (2, NULL), (NULL, 'none')) v(x, y) ON v.x = {int}`)
	before, after, _ := strings.Cut(form, "#")

	return query{sql: g.over("t", before) + inner + g.over("t", after)}
}

func (g *generator) sets() query {
	kinds := g.pick("{int} | {text}, {bool} | {date} | {numeric} | {bigint}, {text}")
	operand := func() string { return "SELECT " + g.over("t", kinds) + g.from("t") }

	sql := operand()
	for range 1 + g.IntN(2) {
		sql += " " + g.expr("setop", 0) + " " + operand()
	}
	return query{sql: sql}
}

func (g *generator) windows() query {
	window := func() string {
		partition := g.pick(" | PARTITION BY t.f | PARTITION BY t.s, t.i > 1")
		total := fmt.Sprintf("%s ORDER BY %s %s, t.id", partition, g.key("t", "sortable"), g.expr("order", 0))
		withPeers := partition + g.over("t", " ORDER BY t.i {order}")
		aggregate := g.over("t", g.pick(aggregateForms))

		switch g.IntN(6) {
		case 0:
			return g.pick("rank() | dense_rank() | percent_rank() | cume_dist()") + " OVER (" + withPeers + ")"
		case 1:
			call := g.pick("row_number() | ntile(3) | lag({any}) | lead({int}, 2, 0) | lag({text}, 0)")
			return g.over("t", call) + " OVER (" + total + ")"
		case 2:
			call := g.pick("first_value({any}) | last_value({any}) | nth_value({any}, 2)")
			return g.over("t", call) + " OVER (" + total + " " + g.expr("frame", 0) + ")"
		case 3:
			return aggregate + " OVER (" + withPeers + " " + g.expr("peerframe", 0) + ")"
		case 4:
			return aggregate + " OVER (" + partition + ")"
		}
		return aggregate + " OVER (" + total + " " + g.expr("frame", 0) + ")"
	}

	return query{sql: "SELECT t.id, " + g.several(window) + g.from("t")}
}

func (g *generator) groupingSets() query {
	keys := strings.Fields(g.pick("t.f t.i | t.s t.day | t.n t.f"))
	sets := g.pick("ROLLUP (A, B) | CUBE (A, B) | GROUPING SETS ((A), (B), ()) | A, ROLLUP (B) | " +
		"GROUPING SETS ((A, B), (A), (A))")
	sets = strings.NewReplacer("(A", "("+keys[0], "A,", keys[0]+",", "B)", keys[1]+")").Replace(sets)

	return query{sql: fmt.Sprintf("SELECT %s, %s, grouping(%[1]s, %[2]s), %s%s GROUP BY %s",
		keys[0], keys[1], g.over("t", g.pick(aggregateForms)), g.from("t"), sets)}
}
