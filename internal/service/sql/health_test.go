package sql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/health"
)

// awaitHealth waits until the cluster's health, which is told no address, has a text.
func (c *cluster) awaitHealth(text string) {
	c.t.Helper()
	c.eventually("health says "+text, func() bool {
		report, _ := health.Check(c.t.Context(), c.cl, health.Options{})
		return strings.Contains(fmt.Sprint(report), text)
	})
}

func TestHealthFindsQueriesThatNoServerRuns(t *testing.T) {
	c := newCluster(t)
	c.cl.Now = func() time.Time { return time.Now().Add(time.Hour) } // the queries have had time to start
	s := c.start()
	s.run(`CREATE STREAM e (k STRING) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE STREAM a AS SELECT * FROM e;
		CREATE STREAM b AS SELECT * FROM e;
		CREATE STREAM c AS SELECT * FROM e;
		PAUSE CSAS_B_2;
		TERMINATE CSAS_C_3;`)
	c.awaitHealth("{services ok sql } {queries ok none of 2 has failed; paused: CSAS_B_2 }")

	s.stop()
	c.awaitHealth("{queries bad no SQL server runs query CSAS_A_1 ")
}
