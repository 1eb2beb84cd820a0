package sql_test

import (
	"testing"

	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqltest"
)

func TestTheTopicOfAResultTakesTheRetentionOfItsSources(t *testing.T) {
	const sources = `
		CREATE STREAM plain (k INT KEY, a INT) WITH (KAFKA_TOPIC='plain', FORMAT='JSON', PARTITIONS=1);
		CREATE STREAM hour (k INT KEY, a INT) WITH (KAFKA_TOPIC='hour', FORMAT='JSON', PARTITIONS=1, RETENTION_MS=3600000);
		CREATE STREAM kept (k INT KEY, a INT) WITH (KAFKA_TOPIC='kept', FORMAT='JSON', PARTITIONS=1, RETENTION_MS=-1);
		CREATE TABLE t (k INT PRIMARY KEY, b INT) WITH (KAFKA_TOPIC='t', FORMAT='JSON', PARTITIONS=1);`
	const counts = "CREATE TABLE o AS SELECT k, COUNT(*) FROM "

	for query, want := range map[string]string{
		"CREATE STREAM o AS SELECT * FROM plain":                                  "",
		"CREATE STREAM o AS SELECT * FROM hour":                                   "3600000",
		"CREATE STREAM o AS SELECT * FROM kept":                                   "-1",
		"CREATE STREAM o WITH (RETENTION_MS=5) AS SELECT * FROM kept":             "5",
		"CREATE STREAM o AS SELECT * FROM hour UNION ALL SELECT * FROM kept":      "-1",
		"CREATE STREAM o AS SELECT kept.k, b FROM kept JOIN t ON kept.k = t.k":    "-1",
		counts + "kept GROUP BY k":                                                "",
		counts + "kept WINDOW TUMBLING (SIZE 2 DAYS) GROUP BY k":                  "-1",
		counts + "kept WINDOW TUMBLING (SIZE 1 DAY, RETENTION 2 DAYS) GROUP BY k": "172800000",
		counts + "hour WINDOW TUMBLING (SIZE 2 DAYS) GROUP BY k":                  "345600000",
		counts + "hour WINDOW TUMBLING (SIZE 2 HOURS) GROUP BY k":                 "",
	} {
		var cluster *sqltest.Cluster
		run(t, sources+query, exec.TopicLimits{}, func(c *sqltest.Cluster) { cluster = c })

		if got, _ := cluster.TopicConfig(t.Context(), "O", "retention.ms"); got != want {
			t.Errorf("%s has the retention %q instead of %q", query, got, want)
		}
	}
}
