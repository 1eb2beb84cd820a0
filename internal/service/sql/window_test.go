package sql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAPersistentQueryHasTheDaysOfATimeZone(t *testing.T) {
	c := newCluster(t)
	s := c.start()

	// Berlin's clocks went back on 27 October 2024. Two rows are at 0:30 and 23:30 of that day, and the last is at 0:30 of the
	// next.
	s.run(orders + earliest + `INSERT INTO orders (ROWTIME, id, amount)
			VALUES (1729981800000, 'a', 1), (1730068200000, 'a', 2), (1730071800000, 'a', 4);
		CREATE TABLE days AS SELECT id, SUM(amount) AS total FROM orders
			WINDOW TUMBLING (SIZE 1 DAY, TIME ZONE 'Europe/Berlin', RETENTION 10000 DAYS) GROUP BY id;
		CREATE TABLE declared (id STRING PRIMARY KEY, total INT)
			WITH (kafka_topic='DAYS', value_format='JSON', window_type='TUMBLING',
				window_size='1 DAY', window_time_zone='Europe/Berlin');`)

	for _, table := range []string{"days", "declared"} {
		c.awaitRows(s, "SELECT WINDOWSTART, (WINDOWEND - WINDOWSTART) / 3600000, total FROM "+table,
			"[1729980000000,25,3] [1730070000000,24,4]")
	}
}

const timedEvents = `CREATE STREAM e (k STRING KEY, t BIGINT)
	WITH (kafka_topic='e', value_format='JSON', partitions=1, timestamp='t');`

func TestLateRowsAreCountedAndReported(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	const query = "SELECT k, COUNT(*) AS n FROM e WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 1 MINUTE) GROUP BY k"
	s.run(timedEvents + "CREATE TABLE h AS " + query + ";")
	s.run("INSERT INTO e VALUES ('a', 1), ('fast', 1800000), ('a', 2), ('b', 3), ('c', 1800000);")

	const first = "topic e, partition 0, offset 2: a row is late: its time is 1970-01-01T00:00:00.002Z, and the " +
		"query's is 1970-01-01T00:30:00.000Z, since the record in topic e, partition 0, offset 1"
	c.awaitStatus(s, "late rows 2")
	for _, statement := range []string{"SHOW QUERIES EXTENDED;", "EXPLAIN CTAS_H_1;", "DESCRIBE h EXTENDED;"} {
		s.run(statement, "RUNNING", "late rows 2", first)
	}

	s.run("SHOW QUERIES;", "the query CTAS_H_1 has warnings", `"lateRows":2`)

	c.eventually("the processing log exists", func() bool { return strings.Contains(c.topics(), "default_ksql_processing_log") })
	s.want(s.do("/query", script("PRINT default_ksql_processing_log FROM BEGINNING LIMIT 1;")),
		"a row is late", `"offset":2`, "CTAS_H_1")
	s.want(s.do("/query", script(earliest+query+" EMIT CHANGES LIMIT 3;")), "dropped 2 late rows; the first: "+first)
}

func TestARowFromTheFutureNeitherStopsAQueryNorMakesOthersLate(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	now := time.Now()
	s.run(timedEvents + fmt.Sprintf(`CREATE STREAM c AS SELECT * FROM e;
		CREATE TABLE h AS SELECT UCASE(k), COUNT(*) AS n FROM e WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY UCASE(k);
		INSERT INTO e VALUES ('a', %d), ('ahead', %d), ('b', %[1]d);`, now.UnixMilli(), now.AddDate(1, 0, 0).UnixMilli()))

	c.awaitRows(s, "SELECT k FROM c", `["a"] ["ahead"] ["b"]`)
	c.awaitRows(s, "SELECT SUM(n) FROM h", "[3]")
	s.run("EXPLAIN CSAS_C_1;", "RUNNING", "message.timestamp.after.max.ms")
}

func TestWindowsWaitForTheQueryThatWritesTheirInput(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "e")

	// Each partition is in order, and far from the others.
	const rows = 300
	var records []*kgo.Record
	for i := range rows {
		records = append(records, &kgo.Record{
			Topic: "e", Partition: int32(i * 3 / rows), Timestamp: time.UnixMilli(int64(i) * 60_000),
			Value: []byte(`{"g": "x", "v": 1}`),
		})
	}
	c.write(records[rows/3:]...)

	// The first query is paused with a backlog in the earliest partition, when the second one reads what it has written.
	s.run(earliest + `CREATE STREAM e (g STRING, v INT) WITH (kafka_topic='e', value_format='JSON');
		CREATE STREAM keyed AS SELECT g, v FROM e PARTITION BY g;`)
	c.awaitRows(s, "SELECT COUNT(*) FROM keyed", fmt.Sprintf("[%d]", 2*rows/3))
	s.run("PAUSE ALL;")
	s.stop()
	c.write(records[:rows/3]...)

	s = c.start()
	s.run(earliest + `CREATE TABLE h AS SELECT g, COUNT(*) AS n FROM keyed
		WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS) GROUP BY g;`)
	c.awaitRows(s, "SELECT SUM(n) FROM h", fmt.Sprintf("[%d]", 2*rows/3))
	s.run("RESUME ALL;")
	c.awaitRows(s, "SELECT SUM(n) FROM h", fmt.Sprintf("[%d]", rows))
}

func TestRowsWithoutAGroupAreCounted(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run(earliest + `CREATE STREAM visits (id STRING KEY, page STRING) WITH (kafka_topic='visits', value_format='JSON', partitions=1);
		CREATE TABLE latest (id STRING PRIMARY KEY, page STRING) WITH (kafka_topic='visits', value_format='JSON');
		INSERT INTO visits VALUES ('a', NULL), ('a', 'home'), ('b', NULL), ('c', 'home');
		CREATE TABLE of_stream AS SELECT page, COUNT(*) AS n FROM visits GROUP BY page;
		CREATE TABLE of_table AS SELECT page, COUNT(*) AS n FROM latest GROUP BY page;`)

	for _, table := range []string{"of_stream", "of_table"} {
		c.awaitRows(s, "SELECT page, n FROM "+table, `["home",2]`)
		s.run("DESCRIBE "+table+" EXTENDED;", "dropped rows 2", "offset 0: a row is in no group")
	}
}
