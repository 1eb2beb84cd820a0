package oracle

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// rankSQL orders rows as highest does.
const rankSQL = "ORDER BY n DESC, total DESC"

// nestedQueries returns the shapes of programs that are one statement with inner queries.
func nestedQueries() []func(*generator) {
	return []func(*generator){
		unionQuery, distinctQuery, topQuery, topOfWindowQuery, topOfGroupsQuery, topOfRoutedGroupsQuery,
	}
}

// highest returns the first records of each key.
func highest(records []record, count int) (kept []record) {
	records = slices.Clone(records)
	slices.SortFunc(records, func(a, b record) int { return cmp.Or(cmp.Compare(b.N, a.N), cmp.Compare(b.Total, a.Total)) })

	seen := map[string]int{}
	for _, r := range records {
		if seen[r.key]++; seen[r.key] <= count {
			kept = append(kept, r)
		}
	}
	return kept
}

// rankingGenerator starts a program that has state behind a repartition topic.
func rankingGenerator(base *generator) (queryGenerator, relation) {
	g := queryGenerator{base}
	g.stateful = true
	g.repartitioned = true

	return g, g.source("STREAM", g.streamInput(events))
}

// finishWithJSONKeys is finish for a table whose keys are not text.
func (g queryGenerator) finishWithJSONKeys(step string, r relation, query string) {
	g.finish(g.create("TABLE", g.step("%s", step), r, query))

	last := &g.statements[len(g.statements)-1]
	*last = strings.Replace(*last, "WITH (", "WITH (key_format='JSON', ", 1)
}

// unionQuery merges two streams, and perhaps sums them.
func unionQuery(base *generator) {
	g := queryGenerator{base}
	l, r := g.source("STREAM", g.streamInput(events)), g.source("STREAM", g.streamInput(others))

	query := fmt.Sprintf("SELECT k, n, total FROM %s WHERE %s UNION ALL SELECT k, n, total FROM %s", l.name, passesSQL, r.name)
	l.records = append(filtered(l.records, passes), r.records...)
	if g.oneIn(2) {
		g.finish(g.create("STREAM", g.step("union;"), l, query))
		return
	}

	g.stateful = true
	g.repartitioned = true
	l.records = summed(l.records)
	g.finish(g.create("TABLE", g.step("unionAndSum;"), l, fmt.Sprintf("SELECT k, %s FROM (%s) GROUP BY k", sumsSQL, query)))
}

// distinctQuery numbers the first three events of each new key. Which they are depends on the order between partitions.
func distinctQuery(base *generator) {
	const count = 3

	g, r := rankingGenerator(base)
	query := fmt.Sprintf("SELECT k, CAST(1 AS BIGINT) AS n, place AS total FROM (SELECT %s AS k, "+
		"ROW_NUMBER() OVER (PARTITION BY %[1]s) AS place FROM %s WHERE n > 0) WHERE place <= %d", regroupSQL(41), r.name, count)

	places := map[string]int64{}
	r.records = highest(rekeyed(filtered(r.records, func(_ string, r row) bool { return r.N > 0 }), regroup(41)), count)
	for i, kept := range r.records {
		places[kept.key]++
		r.records[i].row = row{N: 1, Total: places[kept.key]}
	}

	g.finish(g.create("STREAM", g.step("distinct;"), r, query))
}

// topQuery keeps the highest event of each new key, or sums its highest three.
func topQuery(base *generator) {
	g, r := rankingGenerator(base)
	ranked := fmt.Sprintf("(SELECT %s AS k, n, total, ROW_NUMBER() OVER (PARTITION BY %[1]s %s) AS place FROM %s)",
		regroupSQL(5), rankSQL, r.name)
	r.records = rekeyed(r.records, regroup(5))

	if g.oneIn(2) {
		r.records = highest(r.records, 1)
		g.finish(g.create("TABLE", g.step("top;"), r, "SELECT k, n, total FROM "+ranked+" WHERE place = 1"))
		return
	}

	r.records = summed(highest(r.records, 3))
	g.finish(g.create("TABLE", g.step("topAndSum;"), r, "SELECT k, "+sumsSQL+" FROM "+ranked+" WHERE place <= 3 GROUP BY k"))
}

// topOfWindowQuery gives the highest event of each new key and window, once the window has closed.
func topOfWindowQuery(base *generator) {
	g, r := rankingGenerator(base)
	g.timed = true
	w := window{size: 60_000, advance: 60_000}

	query := fmt.Sprintf("SELECT k AS `K`, s AS `S`, n, total FROM (SELECT %s AS k, WINDOWSTART AS s, n, total, "+
		"ROW_NUMBER() OVER (PARTITION BY %[1]s, WINDOWSTART %s) AS place FROM %s WINDOW %s) WHERE place = 1 EMIT FINAL",
		regroupSQL(5), rankSQL, r.name, w.clause(r.grace))

	r.records = rekeyed(r.records, regroup(5))
	for i, event := range r.records {
		r.records[i].key = fmt.Sprintf(`{"K":%q,"S":%d}`, event.key, event.time/w.size*w.size)
	}
	r.records = highest(r.records, 1)

	g.finishWithJSONKeys("topOfWindow;", r, query)
}

// topOfGroupsQuery gives the highest sum among the keys of each hopping window, once the window has closed.
func topOfGroupsQuery(base *generator) {
	g, r := rankingGenerator(base)
	g.timed = true
	w := window{size: 60_000, advance: 20_000}

	query := fmt.Sprintf("WITH sums AS (SELECT WINDOWSTART AS s, %s FROM %s WINDOW %s GROUP BY k EMIT FINAL) "+
		"SELECT s, n, total FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY s %s) AS place FROM sums) WHERE place = 1",
		sumsSQL, r.name, w.clause(r.grace), rankSQL)

	startOf := func(key string, _ row) string { return key[strings.Index(key, "@")+1 : strings.Index(key, "/")] }
	r.records = highest(rekeyed(w.sums(r.records), startOf), 1)

	g.finishWithJSONKeys("topOfGroups;", r, query)
}

// topOfRoutedGroupsQuery is topOfGroupsQuery with several rankings in each window, which different tasks compute.
func topOfRoutedGroupsQuery(base *generator) {
	g, r := rankingGenerator(base)
	g.timed = true
	w := window{size: 60_000, advance: 20_000}

	query := fmt.Sprintf("WITH sums AS (SELECT %s AS r, WINDOWSTART AS s, %s FROM %s WINDOW %s GROUP BY k, %[1]s "+
		"EMIT FINAL) SELECT r AS `R`, s AS `S`, n, total FROM (SELECT *, "+
		"ROW_NUMBER() OVER (PARTITION BY r, s %[5]s) AS place FROM sums) WHERE place = 1",
		regroupSQL(5), sumsSQL, r.name, w.clause(r.grace), rankSQL)

	withBothKeys := func(key string, value row) string { return regroup(5)(key, value) + " " + key }
	partitionOf := func(key string, _ row) string {
		route, rest, _ := strings.Cut(key, " ")
		return fmt.Sprintf(`{"R":%q,"S":%s}`, route, rest[strings.Index(rest, "@")+1:strings.Index(rest, "/")])
	}
	r.records = highest(rekeyed(w.sums(rekeyed(r.records, withBothKeys)), partitionOf), 1)

	g.finishWithJSONKeys("topOfRoutedGroups;", r, query)
}
