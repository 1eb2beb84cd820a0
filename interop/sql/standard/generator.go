package main

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
)

// All tables have these columns.
const columnDefinitions = "id int, i int, b bigint, n numeric(10, 2), d double precision, s text, f boolean, " +
	"day date, at timestamptz, a int[], j text, clock timestamp, u uuid, span interval"

// columns has the column of each kind, in the order of the table.
var columns = []struct{ kind, name string }{
	{"int", "i"}, {"bigint", "b"}, {"numeric", "n"}, {"double", "d"}, {"text", "s"}, {"bool", "f"},
	{"date", "day"}, {"instant", "at"}, {"array", "a"}, {"json", "j::jsonb"}, {"clock", "clock"}, {"uuid", "u"},
	{"interval", "span"},
}

var tables = []struct {
	name string
	rows int
}{{"many", 24}, {"few", 7}, {"nothing", 0}}

// kindGroups are the placeholders that choose among kinds. Equal values of a sortable kind look alike.
var kindGroups = map[string]string{
	"any":       "int | bigint | numeric | double | text | bool | date | instant | clock | interval | array | json",
	"sortable":  "int | bigint | text | date | clock",
	"groupable": "int | bigint | numeric | double | text | bool | date | instant | clock | uuid",
}

var placeholder = regexp.MustCompile(`\{[a-z]+\}`)

// generator makes data and queries.
type generator struct {
	*rand.Rand
	// aliases are the tables whose columns an expression can use.
	aliases []string
}

// query is a query with what its comparison has to know.
type query struct {
	sql     string
	ordered bool
	mayFail bool
}

func (g *generator) pick(list string) string {
	choices := choicesOf(list)
	return choices[g.IntN(len(choices))]
}

func (g *generator) insert(table string, id int) string {
	values := []string{fmt.Sprint(id)}
	for _, column := range columns {
		switch {
		case g.IntN(5) == 0:
			values = append(values, "NULL")
		case column.kind == "json":
			values = append(values, g.pick(literals["json"])+"::text")
		default:
			values = append(values, g.pick(literals[column.kind]))
		}
	}

	return fmt.Sprintf("INSERT INTO %s VALUES (%s)", table, strings.Join(values, ", "))
}

// fill replaces the placeholders of a form with expressions that nest up to a depth.
func (g *generator) fill(form string, depth int) string {
	return placeholder.ReplaceAllStringFunc(form, func(name string) string {
		return g.expr(strings.Trim(name, "{}"), depth)
	})
}

func (g *generator) expr(kind string, depth int) string {
	if group := kindGroups[kind]; group != "" {
		kind = g.pick(group)
	}

	switch {
	case kind == "id":
		return strings.Join(g.aliases, ".id, ") + ".id"
	case kind == "table":
		return g.pick("many | many | many | few | few | few | nothing")
	case forms[kind] == "":
		return g.pick(literals[kind])
	case depth == 0 || g.IntN(6) == 0 && kind != "bool":
		return g.leaf(kind)
	case g.IntN(8) == 0:
		return g.fill(strings.ReplaceAll(g.pick(commonForms), "{T}", "{"+kind+"}"), depth-1)
	}

	return g.fill(g.pick(forms[kind]), depth-1)
}

func (g *generator) leaf(kind string) string {
	if g.IntN(4) > 0 {
		for _, column := range columns {
			if column.kind == kind {
				return g.aliases[g.IntN(len(g.aliases))] + "." + column.name
			}
		}
	}

	return g.pick(literals[kind])
}

// over fills a form with the columns of some tables.
func (g *generator) over(aliases, form string) string {
	g.aliases = strings.Fields(aliases)
	return g.fill(form, g.IntN(3))
}

// several joins from one to three results of a function with commas.
func (g *generator) several(one func() string) string {
	items := make([]string, 1+g.IntN(3))
	for i := range items {
		items[i] = one()
	}

	return strings.Join(items, ", ")
}

// where returns a condition on the columns of some tables, or nothing.
func (g *generator) where(aliases string) string {
	if g.IntN(3) == 0 {
		return ""
	}

	return " WHERE " + g.over(aliases, "{bool}")
}

// from returns FROM and WHERE for one table.
func (g *generator) from(alias string) string {
	return " FROM " + g.expr("table", 0) + " " + alias + g.where(alias)
}

// key returns an expression for GROUP BY or ORDER BY. It uses a column, because a constant there is a position.
func (g *generator) key(alias, kind string) string {
	for {
		if e := g.over(alias, "{"+kind+"}"); strings.Contains(e, alias+".") {
			return e
		}
	}
}
