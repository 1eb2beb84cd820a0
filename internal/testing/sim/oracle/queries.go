package oracle

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
)

// The SQL for the functions of the batch.
const (
	passesSQL  = "n = 0 OR total % 3 <> 0"
	sumsSQL    = "SUM(n) AS n, SUM(total) AS total"
	combineSQL = "IFNULL(l.n, CAST(0 AS BIGINT)) + IFNULL(r.n, CAST(0 AS BIGINT)) AS n, " +
		"IFNULL(l.total, CAST(0 AS BIGINT)) * 31 + IFNULL(r.total, CAST(0 AS BIGINT)) AS total"
	// referenceKeys is the argument of regroup for the column ref, which every input has.
	referenceKeys = keyCount + 3
)

func regroupSQL(n int64) string {
	return fmt.Sprintf("CASE WHEN n = 0 THEN k ELSE 'k' || CAST(total %% %d AS STRING) END", n)
}

// relation is a stream or a table in SQL with the columns k, n and total, next to what a batch computes for it.
type relation struct {
	name    string
	records []record
	// grace is how far its records may be behind the clock, in ms.
	grace int64
	// isDerived says that a query writes it, so it has no other columns.
	isDerived bool
}

// queryGenerator makes programs of persistent queries, each of which reads the one before.
type queryGenerator struct{ *generator }

// anyQueries makes a program from all kinds of queries.
func anyQueries(base *generator) {
	g := queryGenerator{base}
	if g.oneIn(3) {
		g.finish(g.tableQueries())
		return
	}

	r := g.source("STREAM", g.streamInput(events))
	switch g.IntN(6) {
	case 0:
		r = g.joinStreams(r)
	case 1:
		r = g.joinTable(r, g.anyTable())
	case 2, 3:
		r = g.copy(r)
	}

	switch {
	case len(g.inputs) > 1 && g.oneIn(2):
		g.finish(r)
	case g.oneIn(4):
		g.finish(g.aggregate(r, window{}))
	default:
		g.finish(g.aggregate(r, g.anyWindow()))
	}
}

// statelessQuery copies some events.
func statelessQuery(base *generator) {
	g := queryGenerator{base}
	g.finish(g.copy(g.source("STREAM", g.streamInput(events))))
}

// copyingQuery copies all events.
func copyingQuery(base *generator) {
	g := queryGenerator{base}
	r := g.source("STREAM", g.streamInput(events))
	g.finish(g.create("STREAM", g.step("copy"), r, "SELECT k, n, total, pad FROM "+r.name))
}

// tumblingQuery sums the events of each minute.
func tumblingQuery(base *generator) {
	g := queryGenerator{base}
	g.finish(g.aggregate(g.source("STREAM", g.streamInput(events)), window{size: 60_000, advance: 60_000}))
}

// tableJoinQuery joins events with a table.
func tableJoinQuery(base *generator) {
	g := queryGenerator{base}
	g.partitions = max(g.partitions, 2)
	g.finish(g.joinTable(g.source("STREAM", g.streamInput(events)), g.declaredTable))
}

// futureQuery takes its times from a column, in which one event is hours ahead of the brokers' clocks.
func futureQuery(base *generator) {
	g := queryGenerator{base}
	in := g.streamInput(events)
	in.phases[1][1].key = oddKey
	r := g.source("STREAM", in)

	g.declareColumnTime()
	g.finish(g.create("STREAM", g.step("copy(timestamp)"), r, "SELECT k, n, total, t FROM "+r.name))
}

// declareColumnTime makes the last source take its times from the column t.
func (g queryGenerator) declareColumnTime() {
	last := &g.statements[len(g.statements)-1]
	*last = strings.Replace(*last, "WITH (", "WITH (timestamp='t', ", 1)
}

// decimalQuery has a sum that outgrows the type of its column for one key.
func decimalQuery(base *generator) {
	const price, overflowing = 60, 3

	g := queryGenerator{base}
	in := g.streamInput(events)
	for i := range overflowing {
		in.phases[1][i].key = oddKey
		in.phases[1][i].Price = price
	}

	r := g.source("STREAM", in)
	r.records = summed(r.records)
	r.records[slices.IndexFunc(r.records, func(r record) bool { return r.key == oddKey })].Price = price * overflowing
	g.stateful = true

	query := fmt.Sprintf("SELECT k, %s, SUM(price) AS price FROM %s GROUP BY k", sumsSQL, r.name)
	g.finish(g.create("TABLE", g.step("sum(decimal)"), r, query))
}

// inferredQuery copies a topic without a declaration. After its start, one event has a fraction or a new member.
func inferredQuery(base *generator) {
	g := queryGenerator{base}
	in := g.streamInput(events)
	for _, phase := range in.phases {
		for i := range phase {
			phase[i].Price = 10
		}
	}

	odd := &in.phases[1][1]
	odd.key = oddKey
	if g.oneIn(2) {
		odd.Price = 10.5
	} else {
		odd.Pad = "new"
	}

	g.finish(g.create("STREAM", g.step("copy(inferred)"), relation{records: in.all()}, "SELECT * FROM "+events))
}

// replacedQuery aggregates a table, and has a replacement that changes its condition, or adds a column.
func replacedQuery(base *generator) {
	g := queryGenerator{base}
	source := g.source("TABLE", g.tableInput(orders))
	g.finish(g.regroupTable(source))

	original := strings.Replace(g.statements[len(g.statements)-1], "CREATE", "CREATE OR REPLACE", 1)
	if g.oneIn(3) {
		g.step("addColumn")
		g.replacement = strings.Replace(original, sumsSQL, sumsSQL+", SUM(n) + 1 AS more", 1)
		g.replaced = g.want
		return
	}

	g.step("changeCondition")
	g.replacement = strings.Replace(original, passesSQL, "total >= 0", 1)
	g.replaced = resultOf(summed(rekeyed(source.records, regroup(5))))
}

func (g queryGenerator) source(kind string, in *input) relation {
	g.step("%s(%d,disorder=%ds)", in.topic, len(in.phases[0]), g.disorder/1000)
	r := relation{name: in.topic + "_in", records: in.all(), grace: g.disorder}
	key := "KEY"
	if kind == "TABLE" {
		key = "PRIMARY KEY"
		r.records = latest(r.records)
	}

	g.statements = append(g.statements, fmt.Sprintf(
		"CREATE %s %s (k STRING %s, n BIGINT, total BIGINT, price DECIMAL(4, 2), pad STRING, ref STRING, t BIGINT) "+
			"WITH (kafka_topic='%s', value_format='JSON');", kind, r.name, key, in.topic))
	return r
}

// create adds a query, and returns r under its name.
func (g queryGenerator) create(kind, name string, r relation, query string) relation {
	g.statements = append(g.statements, fmt.Sprintf("CREATE %s %s WITH (kafka_topic='%[2]s') AS %s;", kind, name, query))
	g.isTable = kind == "TABLE" && !strings.Contains(query, "EMIT FINAL")
	r.name = name
	r.isDerived = true
	return r
}

// finish lets the last query write the output.
func (g queryGenerator) finish(r relation) {
	last := &g.statements[len(g.statements)-1]
	*last = strings.Replace(*last, "kafka_topic='"+r.name+"'", "kafka_topic='"+output+"'", 1)
	g.want = resultOf(r.records)
}

func (g queryGenerator) copy(r relation) relation {
	r.records = filtered(r.records, passes)
	if g.oneIn(2) {
		return g.create("STREAM", g.step("filter;"), r, fmt.Sprintf("SELECT k, n, total FROM %s WHERE %s", r.name, passesSQL))
	}

	r.records = rekeyed(r.records, regroup(5))
	return g.create("STREAM", g.step("partitionBy;"), r,
		fmt.Sprintf("SELECT %s AS k, n, total FROM %s WHERE %s PARTITION BY %[1]s", regroupSQL(5), r.name, passesSQL))
}

// joinColumn chooses the key of an input or its reference, and returns the records with that as their key.
func (g queryGenerator) joinColumn(r relation) (string, []record) {
	if r.isDerived || g.oneIn(2) && !g.crc32 {
		return "k", r.records
	}

	g.repartitioned = true
	return "ref", rekeyed(r.records, regroup(referenceKeys))
}

func (g queryGenerator) joinStreams(l relation) relation {
	const reach = 10_000

	r := g.source("STREAM", g.streamInput(others))
	kind := oneOf(g.dice, innerJoin, leftJoin)
	column, lefts := g.joinColumn(l)
	query := fmt.Sprintf("SELECT l.%s AS k, %s FROM %s l %s JOIN %s r "+
		"WITHIN %d MILLISECONDS GRACE PERIOD %d MILLISECONDS ON l.%[1]s = r.k",
		column, combineSQL, l.name, kind, r.name, reach, l.grace)
	g.stateful = true
	g.timed = true

	l.records = joined(lefts, r.records, kind, within(reach, reach))
	return g.create("STREAM", g.step("joinStreams(%s,%s);", kind, column), l, query)
}

// aggregate sums a stream by its key or by another. The zero window means none.
func (g queryGenerator) aggregate(r relation, w window) relation {
	key, step := "k", "groupBy(key)"
	if !g.oneIn(3) {
		key, step = regroupSQL(5), "groupBy(other)"
		r.records = rekeyed(r.records, regroup(5))
		g.repartitioned = true
	}
	g.stateful = true

	query := fmt.Sprintf("SELECT %s AS k, %s FROM %s", key, sumsSQL, r.name)
	if w.size == 0 {
		r.records = summed(r.records)
		return g.create("TABLE", g.step("%s;", step), r, query+" GROUP BY "+key)
	}

	query += fmt.Sprintf(" WINDOW %s GROUP BY %s", w.clause(r.grace), key)
	if w.final {
		query += " EMIT FINAL"
	}
	if w.final && g.oneIn(3) {
		query += " IDLE AFTER 5 SECONDS"
		step += " idle"
		g.idles = true
	}
	g.timed = true
	g.keyOf = w.parseKey
	r.records = w.sums(r.records)
	return g.create("TABLE", g.step("%s %s;", step, w), r, query)
}

func (g queryGenerator) tableQueries() relation {
	r := g.source("TABLE", g.tableInput(orders))
	if g.oneIn(3) {
		return g.regroupTable(r)
	}

	r = g.joinTables(r)
	if g.oneIn(2) {
		return g.regroupTable(r)
	}
	return r
}

func (g queryGenerator) joinTables(l relation) relation {
	r := g.source("TABLE", g.tableInput(users))
	kind := oneOf(g.dice, innerJoin, leftJoin)
	column, matches, step := "k", sameKey, "joinTables"
	if g.oneIn(2) {
		column = "ref"
		matches = refersTo(regroup(referenceKeys))
		step = "joinForeignKey"
	}
	g.stateful = true

	query := fmt.Sprintf("SELECT l.k AS k, %s FROM %s l %s JOIN %s r ON l.%s = r.k", combineSQL, l.name, kind, r.name, column)
	l.records = joined(l.records, r.records, kind, matches)
	return g.create("TABLE", g.step("%s(%s);", step, kind), l, query)
}

func (g queryGenerator) regroupTable(r relation) relation {
	g.stateful = true
	g.repartitioned = true
	query := fmt.Sprintf("SELECT %s AS k, %s FROM %s WHERE %s GROUP BY %[1]s", regroupSQL(5), sumsSQL, r.name, passesSQL)
	r.records = summed(rekeyed(filtered(r.records, passes), regroup(5)))
	return g.create("TABLE", g.step("regroupTable;"), r, query)
}

// clause returns what follows WINDOW.
func (w window) clause(grace int64) string {
	switch {
	case w.zone != nil:
		return w.zonedClause(grace)
	case w.isSession():
		return fmt.Sprintf("SESSION (%d MILLISECONDS, GRACE PERIOD %d MILLISECONDS)", w.size, grace)
	case w.size == w.advance:
		return fmt.Sprintf("TUMBLING (SIZE %d MILLISECONDS, GRACE PERIOD %d MILLISECONDS)", w.size, grace)
	}
	return fmt.Sprintf("HOPPING (SIZE %d MILLISECONDS, ADVANCE BY %d MILLISECONDS, GRACE PERIOD %d MILLISECONDS)",
		w.size, w.advance, grace)
}

// parseKey turns a key in Java's format for windows into what windowKey returns.
func (w window) parseKey(key []byte) string {
	const timeBytes = 8

	rest := len(key) - timeBytes
	start := int64(binary.BigEndian.Uint64(key[rest:]))
	if w.zone != nil {
		_, end := w.zonedBounds(start)
		return windowKey(string(key[:rest]), start, end)
	}
	if !w.isSession() {
		return windowKey(string(key[:rest]), start, start+w.size)
	}

	rest -= timeBytes
	return windowKey(string(key[:rest]), start, int64(binary.BigEndian.Uint64(key[rest:])))
}
