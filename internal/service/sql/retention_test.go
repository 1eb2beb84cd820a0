package sql_test

import (
	"fmt"
	"testing"
)

func TestAResultWarnsOfARetentionBelowTheBrokersDefault(t *testing.T) {
	alice := newSecureCluster(t, "log.retention.hours=2").start().as("alice")
	for hours := 1; hours <= 2; hours++ {
		alice.run(fmt.Sprintf("CREATE STREAM s%[1]d (n INT) WITH (kafka_topic='alice-%[1]d', partitions=1, format='JSON', "+
			"retention_ms=%[2]d);", hours, hours*3_600_000))
	}

	const silent = "!inherits"
	alice.run("CREATE STREAM a WITH (kafka_topic='alice-a') AS SELECT * FROM s1;",
		"inherits retention.ms=3600000", "RETENTION_MS=7200000")
	alice.run("CREATE STREAM again WITH (kafka_topic='alice-a') AS SELECT * FROM s1;", silent)
	alice.run("CREATE STREAM b WITH (kafka_topic='alice-b', retention_ms=3600000) AS SELECT * FROM s1;", silent)
	alice.run("CREATE STREAM c WITH (kafka_topic='alice-c') AS SELECT * FROM s2;", silent)
}
