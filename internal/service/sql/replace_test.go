package sql_test

import "testing"

func TestAReplacedConditionStillDeletesTheRowsThatItLetPass(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	const (
		filtered = "TABLE filtered AS SELECT id, v FROM a WHERE v > "
		sums     = "TABLE sums AS SELECT id, SUM(v) AS v FROM events GROUP BY id"
	)
	s.run(`CREATE TABLE a (id INT PRIMARY KEY, v INT) WITH (kafka_topic='a', value_format='JSON', partitions=1);
		CREATE STREAM events (id INT KEY, v INT) WITH (kafka_topic='a', value_format='JSON');
		CREATE ` + filtered + "0; CREATE " + sums + "; INSERT INTO a VALUES (1, 5), (2, 6);")
	c.eventually("both queries have their rows", func() bool {
		return s.rows("SELECT * FROM filtered") == "[1,5] [2,6]" && s.rows("SELECT * FROM sums") == "[1,5] [2,6]"
	})

	s.run("CREATE OR REPLACE "+filtered+"10; CREATE OR REPLACE "+sums+" HAVING SUM(v) > 10;",
		"the table keeps results of the old query")
	s.stop()

	s = c.start()
	s.run("INSERT INTO a VALUES (1, 1), (3, 20);")
	for _, table := range []string{"filtered", "sums"} {
		c.eventually("the last row has arrived", func() bool { return s.rows("SELECT v FROM "+table+" WHERE id = 3") == "[20]" })
		if got := s.rows("SELECT * FROM " + table); got != "[2,6] [3,20]" {
			t.Errorf("%s has %s", table, got)
		}
	}
}
