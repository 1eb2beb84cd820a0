package sqltest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// NestedQueries writes random queries with joins, subqueries, set operations, groups and window functions inside each
// other. They are valid in both dialects and in Postgres. Each has the columns a, b and c, and its rows are certain apart
// from their order.
type NestedQueries struct {
	*rand.Rand
	// Relations are what FROM may read. Each has the integer columns a, b and c, ideally with few rows, few different
	// values and some NULLs.
	Relations []string

	aliases int
	// named has the queries of WITH that are in scope.
	named []string
	// budget is about how many more parts the current query may have.
	budget int
}

// Next returns another query.
func (g *NestedQueries) Next() string {
	g.aliases = 0
	g.budget = 2 + g.IntN(7)

	return g.query(nil)
}

func (g *NestedQueries) oneOf(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *NestedQueries) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *NestedQueries) newAlias() string {
	g.aliases++
	return fmt.Sprint("r", g.aliases)
}

// query returns a query that may use the columns of some outer aliases.
func (g *NestedQueries) query(outer []string) string {
	switch {
	case g.budget > 1 && g.oneIn(8):
		g.budget--
		name := g.newAlias()
		definition := g.query(outer)

		before := g.named
		g.named = append(slices.Clip(g.named), name)
		defer func() { g.named = before }()

		return fmt.Sprintf("WITH %s AS (%s) %s", name, definition, g.block(outer))
	case g.budget > 1 && g.oneIn(7):
		g.budget--
		operator := g.oneOf("UNION", "INTERSECT", "EXCEPT") + g.oneOf("", " ALL")
		return fmt.Sprintf("(%s) %s (%s)", g.query(outer), operator, g.query(outer))
	}

	return g.block(outer)
}

func (g *NestedQueries) block(outer []string) string {
	from, own := g.from(outer)
	from += g.where(own, outer)

	var items [3]string
	switch g.IntN(8) {
	case 0, 1:
		key, other := g.column(own), g.column(own)
		items = [3]string{key, g.aggregate(own), g.aggregate(own)}
		from += " GROUP BY " + g.oneOf(key, key+", "+other)
		if g.oneIn(2) {
			from += fmt.Sprintf(" HAVING %s %s %s", g.oneOf(items[:]...), g.comparison(), g.operand(nil, outer))
		}
	case 2:
		items = [3]string{g.aggregate(own), g.aggregate(own), g.aggregate(own)}
		if g.oneIn(2) {
			key, other := g.column(own), g.column(own)
			items[0], items[1] = key, g.oneOf(other, fmt.Sprintf("GROUPING(%s, %s)", key, other))
			from += " GROUP BY " + fmt.Sprintf(g.oneOf("ROLLUP (%s, %s)", "CUBE (%s, %s)", "GROUPING SETS (%s, %s, ())"),
				key, other)
		}
	case 3:
		items = [3]string{g.column(own), g.value(own, outer), g.window(own)}
	default:
		items = [3]string{g.column(own), g.value(own, outer), g.value(own, outer)}
	}

	list := fmt.Sprintf("%s AS a, %s AS b, %s AS c %s", items[0], items[1], items[2], from)
	order := fmt.Sprintf(" ORDER BY 1%s, 2%s, 3%s", g.direction(), g.direction(), g.direction())

	switch g.IntN(10) {
	case 0:
		return "SELECT DISTINCT " + list
	case 1:
		return "SELECT DISTINCT ON (1) " + list + order
	case 2, 3:
		return fmt.Sprintf("SELECT %s%s LIMIT %d OFFSET %d", list, order, g.IntN(4), g.IntN(2))
	}

	return "SELECT " + list
}

func (g *NestedQueries) direction() string {
	return g.oneOf("", " DESC") + g.oneOf("", "", " NULLS FIRST", " NULLS LAST")
}

// from returns a FROM clause and its aliases.
func (g *NestedQueries) from(outer []string) (text string, own []string) {
	text, alias := g.relation(outer)
	own = []string{alias}
	joined := own // what ON can see

	for g.budget > 0 && len(own) < 4 && g.oneIn(3) {
		kind := g.oneOf(",", " JOIN", " JOIN", " LEFT JOIN", " LEFT JOIN", " RIGHT JOIN", " FULL JOIN")

		var right string
		if kind != " RIGHT JOIN" && kind != " FULL JOIN" && len(joined) == len(own) && g.oneIn(4) {
			alias = g.newAlias()
			right = fmt.Sprintf("LATERAL (%s) %s", g.query(slices.Concat(outer, own)), alias)
		} else {
			right, alias = g.relation(outer)
		}

		text += kind + " " + right
		if kind == "," {
			joined = nil
		} else {
			text += " ON " + g.on(kind, joined, alias, outer)
		}

		own = append(slices.Clip(own), alias)
		joined = append(slices.Clip(joined), alias)
	}

	return "FROM " + text, own
}

func (g *NestedQueries) on(kind string, left []string, right string, outer []string) string {
	both := append(slices.Clip(left), right)
	equality := g.column(left) + " = " + g.column([]string{right})

	switch {
	case kind == " JOIN" && g.oneIn(3):
		return g.condition(both, outer)
	case g.oneIn(2):
		return equality
	case kind != " FULL JOIN" && g.oneIn(3): // Postgres needs an equality for that
		return g.test(both, outer)
	case g.oneIn(2):
		return equality + " AND " + g.test(both, outer)
	}

	// In an outer join, a subquery can only use one side.
	return equality + " AND " + g.condition([]string{g.oneOf(both...)}, nil)
}

func (g *NestedQueries) relation(outer []string) (text, alias string) {
	alias = g.newAlias()
	g.budget--

	switch {
	case len(g.named) > 0 && !g.oneIn(3):
		text = g.oneOf(g.named...)
	case g.budget > 0 && g.oneIn(3):
		text = "(" + g.query(outer) + ")"
	default:
		text = g.oneOf(g.Relations...)
	}

	return text + " " + alias, alias
}

func (g *NestedQueries) where(own, outer []string) string {
	var conditions []string
	if len(outer) > 0 && !g.oneIn(4) {
		conditions = append(conditions, g.column(own)+g.oneOf(" = ", " = ", " = ", " < ")+g.column(outer))
	}
	if len(own) > 1 && g.oneIn(2) {
		conditions = append(conditions, g.column(own)+" = "+g.column(own))
	}
	for g.oneIn(2) && len(conditions) < 3 {
		conditions = append(conditions, g.condition(own, outer))
	}

	if conditions == nil {
		return ""
	}
	return " WHERE " + strings.Join(conditions, " AND ")
}

func (g *NestedQueries) column(aliases []string) string {
	return g.oneOf(aliases...) + g.oneOf(".a", ".b", ".c")
}

func (g *NestedQueries) comparison() string { return g.oneOf("=", "=", "<>", "<", "<=", ">", ">=") }

// operand returns a value without a subquery.
func (g *NestedQueries) operand(own, outer []string) string {
	if len(outer) > 0 && g.oneIn(6) {
		own = outer
	}

	switch n := g.IntN(10); {
	case n < 2 || len(own) == 0:
		return fmt.Sprint(g.IntN(4))
	case n == 2:
		return fmt.Sprintf("(%s + %s)", g.column(own), g.column(own))
	case n == 3:
		return fmt.Sprintf("COALESCE(%s, %d)", g.column(own), g.IntN(4))
	}

	return g.column(own)
}

func (g *NestedQueries) value(own, outer []string) string {
	if g.budget <= 0 || !g.oneIn(3) {
		return g.operand(own, outer)
	}

	g.budget--
	if g.oneIn(3) {
		condition := g.condition(own, outer)
		return fmt.Sprintf("CASE WHEN %s THEN %s WHEN NOT (%[1]s) THEN 7 END", condition, g.value(own, outer))
	}

	outer = slices.Concat(outer, own)
	from, inner := g.from(outer)
	from += g.where(inner, outer)

	switch g.IntN(4) {
	case 0:
		return fmt.Sprintf("(SELECT %s %s ORDER BY 1%s LIMIT 1)", g.operand(inner, outer), from, g.direction())
	case 1:
		return fmt.Sprintf("(SELECT %s + %s %s HAVING COUNT(*) %s 1)",
			g.aggregate(inner), g.operand(nil, outer), from, g.comparison())
	}

	return fmt.Sprintf("(SELECT %s %s)", g.aggregate(inner), from)
}

// test returns a condition without a subquery.
func (g *NestedQueries) test(own, outer []string) string {
	left, right := g.column(own), g.operand(own, outer)

	switch g.IntN(12) {
	case 0:
		return left + g.oneOf(" IS NULL", " IS NOT NULL")
	case 1:
		return left + g.oneOf(" IS DISTINCT FROM ", " IS NOT DISTINCT FROM ") + right
	case 2:
		return fmt.Sprintf("%s%s IN (1, %s)", left, g.oneOf("", " NOT"), right)
	case 3:
		common := g.oneOf(g.column(own)+" = "+right, left+" > 0")
		return fmt.Sprintf("(%s AND %s OR %s AND %s)",
			common, g.test(own, outer), g.test(own, outer), g.oneOf(common, left+" = 1"))
	}

	return left + " " + g.comparison() + " " + right
}

func (g *NestedQueries) condition(own, outer []string) string {
	if g.budget <= 0 || g.oneIn(3) {
		return g.test(own, outer)
	}

	g.budget--
	both := slices.Concat(outer, own)
	columns := func(list string) string {
		return fmt.Sprintf("(SELECT %s FROM (%s) %s)", list, g.query(both), g.newAlias())
	}
	not := g.oneOf("", "NOT ")

	switch g.IntN(8) {
	case 0, 1:
		return not + "EXISTS (" + g.query(both) + ")"
	case 2:
		return g.operand(own, outer) + " " + not + "IN " + columns("b")
	case 3:
		return fmt.Sprintf("(%s, %s) %sIN %s", g.column(own), g.column(own), not, columns("a, c"))
	case 4:
		return g.column(own) + " " + g.comparison() + g.oneOf(" ANY ", " ALL ") + columns("a")
	case 5:
		return fmt.Sprintf("%s(%s OR %s)", not, g.condition(own, outer), g.condition(own, outer))
	}

	return g.column(own) + " " + g.comparison() + " " + g.value(own, outer)
}

// call returns a call of an aggregate function.
func (g *NestedQueries) call(own []string) string {
	call := g.oneOf("COUNT", "SUM", "MIN", "MAX") + "(" + g.column(own) + ")"
	if g.oneIn(4) {
		call = "COUNT(*)"
	}
	if g.oneIn(5) {
		call += " FILTER (WHERE " + g.test(own, nil) + ")"
	}

	return call
}

func (g *NestedQueries) aggregate(own []string) string {
	if g.oneIn(10) {
		return "COUNT(DISTINCT " + g.column(own) + ")"
	}

	return "CAST(" + g.call(own) + " AS BIGINT)"
}

// window returns a window function whose result does not depend on the order of peers.
func (g *NestedQueries) window(own []string) string {
	key := g.column(own)
	over := g.oneOf("", "PARTITION BY "+g.column(own)) + " ORDER BY " + key + g.direction()
	if g.oneIn(3) {
		return g.oneOf("RANK", "DENSE_RANK") + "() OVER (" + over + ")"
	}

	if !g.oneIn(3) {
		over += g.oneOf(" RANGE", " GROUPS") +
			" BETWEEN " + g.oneOf("UNBOUNDED PRECEDING", "2 PRECEDING", "CURRENT ROW") +
			" AND " + g.oneOf("CURRENT ROW", "1 FOLLOWING", "UNBOUNDED FOLLOWING") +
			g.oneOf("", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES")
	}

	return fmt.Sprintf("CAST(%s OVER (%s) AS BIGINT)", g.call(own), over)
}
