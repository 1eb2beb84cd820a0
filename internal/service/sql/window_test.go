package sql_test

import "testing"

func TestAPersistentQueryHasTheDaysOfATimeZone(t *testing.T) {
	c := newCluster(t)
	s := c.start()

	// Berlin's clocks went back on 27 October 2024. Two rows are at 0:30 and 23:30 of that day, and the last is at 0:30 of the next.
	s.run(orders + earliest + `INSERT INTO orders (ROWTIME, id, amount)
			VALUES (1729981800000, 'a', 1), (1730068200000, 'a', 2), (1730071800000, 'a', 4);
		CREATE TABLE days AS SELECT id, SUM(amount) AS total FROM orders
			WINDOW TUMBLING (SIZE 1 DAY, TIME ZONE 'Europe/Berlin', RETENTION 10000 DAYS) GROUP BY id;
		CREATE TABLE declared (id STRING PRIMARY KEY, total INT)
			WITH (kafka_topic='DAYS', value_format='JSON', window_type='TUMBLING', window_size='1 DAY', window_time_zone='Europe/Berlin');`)

	for _, table := range []string{"days", "declared"} {
		c.awaitRows(s, "SELECT WINDOWSTART, (WINDOWEND - WINDOWSTART) / 3600000, total FROM "+table,
			"[1729980000000,25,3] [1730070000000,24,4]")
	}
}
