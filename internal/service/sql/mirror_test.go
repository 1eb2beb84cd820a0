package sql_test

import (
	"fmt"
	"regexp"
	"slices"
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

func TestAQueryThatAFailoverHasLeftAheadFailsUntilItIsForced(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run("CREATE STREAM words (word STRING) WITH (KAFKA_TOPIC='words', PARTITIONS=1, VALUE_FORMAT='JSON');")
	s.run("CREATE TABLE counts WITH (KAFKA_TOPIC='counts') AS SELECT word, count(*) AS n FROM words GROUP BY word;")

	awaitCount := func(n int) {
		c.eventually(fmt.Sprint("the count is ", n), func() bool {
			return s.rows("SELECT n FROM counts;") == fmt.Sprintf("[%d]", n)
		})
	}
	c.produce("words", `{"word":"a"}`)
	awaitCount(1)
	s.stop()

	groups, err := c.cl.Admin.ListGroups(t.Context())
	c.check(nil, err)
	group := groups.Groups()[0]
	copied, err := c.cl.Admin.FetchOffsets(t.Context(), group)
	c.check(nil, err)

	s = c.start()
	c.produce("words", `{"word":"a"}`)
	awaitCount(2)
	s.stop()

	c.check(nil, c.cl.Admin.CommitAllOffsets(t.Context(), group, copied.Offsets()))
	written := slices.DeleteFunc(strings.Fields(c.topics()), func(topic string) bool {
		return topic != "counts" && !strings.HasPrefix(topic, group)
	})
	testclient.MakeOffsetsForeign(t, c.cl.Admin, group, written...)

	s = c.start()
	var remedy string
	c.eventually("the query names its remedy", func() bool {
		remedy = regexp.MustCompile(`RESUME \w+ FORCE`).FindString(s.do("/ksql", script("SHOW QUERIES EXTENDED;")))
		return remedy != ""
	})

	s.run(remedy+";", "may count some records twice")
	c.eventually("the query continues with a warning", func() bool {
		return strings.Contains(s.do("/ksql", script("SHOW QUERIES EXTENDED;")), "from after the task's last commit")
	})
}
