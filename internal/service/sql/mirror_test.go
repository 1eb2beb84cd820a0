package sql_test

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestAQueryWaitsWhileTheCommandTopicOrItsResultIsAMirror(t *testing.T) {
	for _, topic := range []string{catalog.Topic("default_"), "copies"} {
		t.Run(topic, func(t *testing.T) {
			c := newCluster(t)
			s := c.start()
			s.run("CREATE STREAM words (word STRING) WITH (KAFKA_TOPIC='words', PARTITIONS=1, VALUE_FORMAT='JSON');")
			s.run("CREATE STREAM copies WITH (KAFKA_TOPIC='copies') AS SELECT * FROM words;")
			s.stop()

			c.produce("words", `{"word":"hello"}`)
			testclient.MakeMirror(t, c.cl.Admin, topic)
			s = c.start()
			c.eventually("the query waits", func() bool {
				return strings.Contains(s.do("/ksql", script("SHOW QUERIES;")), topic+" is a read-only copy")
			})
			s.run("SHOW QUERIES;", "PAUSED")
			s.want(s.do("/healthcheck", nil), "200")

			groups, err := c.cl.Admin.ListGroups(t.Context(), "Stable", "Assigning", "Reconciling", "NotReady")
			if err != nil || len(groups) > 0 {
				t.Errorf("the groups with members are %v, %v", groups, err)
			}

			if topic != "copies" {
				const create = "CREATE STREAM more (n INT) WITH (KAFKA_TOPIC='more', PARTITIONS=1, VALUE_FORMAT='JSON');"
				s.want(s.do("/ksql", script(create)), "400 ", "klamm mirror promote old")
				if strings.Contains(c.topics(), "more") {
					t.Error("the refused statement has created its topic")
				}
			}

			testclient.Promote(t, c.cl.Admin, topic)
			s.want(s.changes("SELECT * FROM copies", 1), "hello")
		})
	}
}
