package main

// The columns keep their case, so that the results have the same bytes on all sides.
const columns = `ID BIGINT, "Person" BIGINT, "Price" BIGINT, "Kind" BIGINT, "Text" STRING`

const (
	bids     = `CREATE STREAM bids (k BIGINT KEY, ` + columns + `) WITH (KAFKA_TOPIC = '${first}');`
	auctions = `CREATE STREAM auctions (k BIGINT KEY, ` + columns + `) WITH (KAFKA_TOPIC = '${first}');`

	toEvents  = `WITH (KAFKA_TOPIC = '${results}')`
	toNumbers = `WITH (KAFKA_TOPIC = '${results}', WRAP_SINGLE_VALUE = false)`

	sellers = `CREATE STREAM results ` + toEvents + ` AS
		SELECT p.k, a.ID AS ID, p.ID AS "Person", a."Price" AS "Price", p."Kind" AS "Kind", p."Text" AS "Text"
		FROM auctions a JOIN persons p `

	// highest follows a query of WITH that has a number n for each auction and window w.
	highest = ` SELECT w, n FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY w ORDER BY n DESC) AS place FROM auctions)
		WHERE place = 1;`

	byPrice = `SELECT "Price" % 1000 AS price, COUNT(*), SUM("Person") FROM bids GROUP BY "Price" % 1000;`
)

// scripts has the queries of nexmark.Topology, and the aggregates whose memory is measured.
var scripts = map[string]string{
	"q1": bids + `CREATE STREAM results ` + toEvents + ` AS
		SELECT k, ID, "Person", "Price" * 908 / 1000 AS "Price", "Kind", "Text" FROM bids;`,
	"q2": bids + `CREATE STREAM results ` + toNumbers + ` AS SELECT k, "Price" FROM bids WHERE ID % 123 = 0;`,
	"q3": auctions + `CREATE TABLE persons (k BIGINT PRIMARY KEY, ` + columns + `) WITH (KAFKA_TOPIC = '${last}');` +
		sellers + `ON a."Person" = p.k WHERE a."Kind" = 0 AND p."Kind" < 3;`,
	"q5": bids + `CREATE TABLE results ` + toNumbers + ` AS WITH auctions AS (
		SELECT WINDOWSTART AS w, COUNT(*) AS n FROM bids WINDOW HOPPING (SIZE 10 SECONDS, ADVANCE BY 2 SECONDS)
		GROUP BY k EMIT FINAL)` + highest,
	"q7": bids + `CREATE TABLE results ` + toNumbers + ` AS WITH auctions AS (
		SELECT WINDOWSTART AS w, MAX("Price") AS n FROM bids WINDOW TUMBLING (SIZE 10 SECONDS)
		GROUP BY k EMIT FINAL)` + highest,
	"q8": auctions + `CREATE STREAM persons (k BIGINT KEY, ` + columns + `) WITH (KAFKA_TOPIC = '${last}');` +
		sellers + `WITHIN 10 SECONDS GRACE PERIOD 1 HOUR ON a."Person" = p.k;`,
	"q11": bids + `CREATE TABLE results ` + toNumbers + ` AS
		SELECT "Person", COUNT(*) FROM bids WINDOW SESSION (10 SECONDS, GRACE PERIOD 1 HOUR) GROUP BY "Person";`,
	"persistent": bids + `CREATE TABLE results ` + toEvents + ` AS ` + byPrice,
	"pull":       bids + byPrice,
}
