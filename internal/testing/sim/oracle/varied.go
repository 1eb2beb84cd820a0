package oracle

import (
	"fmt"
	"math/big"
	"strings"
)

// variedQueries returns the shapes of programs with Avro, push queries, time zones or outliers.
func variedQueries() []func(*generator) {
	return []func(*generator){
		inAvro(anyQueries), inAvro(anyQueries), inAvro(correctedQuery), inAvro(pushed(singleQuery)),
		pushed(singleQuery), pushed(singleQuery), pushed(zonedQuery), pushed(correctedQuery),
		pushed(singleJoinQuery), pushed(singleJoinQuery),
		zonedQuery, zonedQuery, correctedQuery,
	}
}

// singleQuery makes a program of one query, which reads only inputs.
func singleQuery(base *generator) {
	g := queryGenerator{base}
	switch g.IntN(8) {
	case 0:
		statelessQuery(base)
	case 1:
		topQuery(base)
	case 2:
		g.finish(g.regroupTable(g.source("TABLE", g.tableInput(orders))))
	case 3:
		g.finish(g.joinTables(g.source("TABLE", g.tableInput(orders))))
	case 4:
		g.finish(g.joinStreams(g.source("STREAM", g.streamInput(events))))
	default:
		g.finish(g.aggregate(g.source("STREAM", g.streamInput(events)), g.anyWindow()))
	}
}

// correctedQuery sums the doubles of a table. Some are so large that they swallow the others, until their rows change.
func correctedQuery(base *generator) {
	g := queryGenerator{base}
	g.stateful = true
	g.repartitioned = true
	g.hasDoubles = true

	in := g.tableInput(orders)
	for _, phase := range in.phases {
		for i, r := range phase {
			phase[i].Price = float64(r.Total) / 100
			if r.N > 0 && g.oneIn(6) {
				phase[i].Price = oneOf(g.dice, 4001234567890, 1.8e19, -1e300, 1e-300)
			}
		}
	}

	r := g.source("TABLE", in)
	rows := rekeyed(r.records, regroup(3))
	r.records = summed(rows)
	for i, group := range r.records {
		exact := new(big.Rat)
		for _, member := range filtered(rows, func(key string, _ row) bool { return key == group.key }) {
			exact.Add(exact, new(big.Rat).SetFloat64(member.Price))
		}
		r.records[i].Price, _ = exact.Float64()
	}

	declaration := &g.statements[len(g.statements)-1]
	*declaration = strings.Replace(*declaration, "DECIMAL(4, 2)", "DOUBLE", 1)

	query := fmt.Sprintf("SELECT %s AS k, %s, SUM(price) AS price FROM %s GROUP BY %[1]s", regroupSQL(3), sumsSQL, r.name)
	g.finish(g.create("TABLE", g.step("sum(outliers)"), r, query))
}
