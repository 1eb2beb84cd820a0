package oracle

import (
	"fmt"
	"strings"
)

// versionedTable adds a table. It returns its name, and its updates in the order that they have in its topic.
type versionedTable func() (name string, updates []record)

// asOfQueries joins events with a table as of their time, after and before other queries.
func asOfQueries(base *generator) {
	g := queryGenerator{base}
	r := g.source("STREAM", g.streamInput(events))
	switch g.IntN(4) {
	case 0:
		r = g.copy(r)
	case 1:
		r = g.joinStreams(r)
	}

	r = g.joinTable(r, g.anyTable())
	if g.oneIn(2) {
		r = g.aggregate(r, g.anyWindow())
	}
	g.finish(r)
}

// singleJoinQuery joins events with a table that no query writes.
func singleJoinQuery(base *generator) {
	g := queryGenerator{base}
	g.finish(g.joinTable(g.source("STREAM", g.streamInput(events)), g.declaredTable))
}

// joinTable joins each event with the row of its time.
func (g queryGenerator) joinTable(l relation, table versionedTable) relation {
	name, updates := table()
	kind := oneOf(g.dice, innerJoin, leftJoin)
	column, lefts := g.joinColumn(l)
	g.stateful = true
	g.timed = true

	grace := ""
	if g.oneIn(3) {
		g.step("grace")
		grace = fmt.Sprintf("GRACE PERIOD %d MILLISECONDS", Grace.Milliseconds())
	}

	query := fmt.Sprintf("SELECT l.%s AS k, %s FROM %s l %s JOIN %s r %s ON l.%[1]s = r.k",
		column, combineSQL, l.name, kind, name, grace)
	l.records = joinedAsOf(lefts, updates, kind)
	return g.create("STREAM", g.step("joinTable(%s,%s);", kind, column), l, query)
}

func (g queryGenerator) anyTable() versionedTable {
	return oneOf[versionedTable](g.dice, g.declaredTable, g.declaredTable, g.summedTable, g.rankedTable)
}

// declaredTable has updates and deletions in any order.
func (g queryGenerator) declaredTable() (string, []record) {
	in := g.versionsInput(users)
	in.crc32 = g.crc32
	g.disarrange(in)

	return g.source("TABLE", in).name, in.all()
}

// summedTable has the running sums of some events, by a new key.
func (g queryGenerator) summedTable() (string, []record) {
	r, key := g.regroupedEvents()
	query := fmt.Sprintf("SELECT %s AS k, %s FROM %s GROUP BY %[1]s", key, sumsSQL, r.name)
	return g.createVersioned("runningSums;", query), sumsSoFar(r.records)
}

// rankedTable has the best event so far of each new key.
func (g queryGenerator) rankedTable() (string, []record) {
	const scores = 50

	r, key := g.regroupedEvents()
	query := fmt.Sprintf("SELECT k, n, total FROM (SELECT %s AS k, n, total, ROW_NUMBER() OVER "+
		"(PARTITION BY %[1]s ORDER BY total %% %d DESC, total DESC) AS place FROM %s) WHERE place = 1", key, scores, r.name)

	var updates []record
	best := map[string]int64{}
	for _, event := range r.records { // their totals rise
		if score := event.Total % scores; score >= best[event.key] {
			best[event.key] = score
			updates = append(updates, event)
		}
	}
	return g.createVersioned("runningBest;", query), updates
}

// regroupedEvents adds a stream for a query to make a table of. Its records have their new keys, and key is the SQL for those.
func (g queryGenerator) regroupedEvents() (r relation, key string) {
	in := g.versionsInput(users)
	keyOf, lastKept := g.asEvents(in)
	g.repartitioned = true

	r = g.source("STREAM", in)
	r.records = rekeyed(r.records, keyOf)
	return r, fmt.Sprintf("CASE WHEN total <= %d THEN k ELSE 'k' || CAST(total %% %d AS STRING) END", lastKept, keyCount)
}

// createVersioned adds a query that keeps the versions of its table from the start, because its backlog precedes the join.
func (g queryGenerator) createVersioned(step, query string) (name string) {
	name = g.create("TABLE", g.step("%s", step), relation{}, query).name

	last := &g.statements[len(g.statements)-1]
	*last = strings.Replace(*last, "WITH (", fmt.Sprintf("WITH (partitions=%d, ", g.partitions), 1)
	*last = "SET 'klamm.keep.versions'='true'; " + *last
	return name
}
