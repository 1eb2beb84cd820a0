package sql_test

import (
	"regexp"
	"testing"

	"github.com/klamm/klamm/streams"
)

func TestAQueryWhoseResultTopicIsDeletedFailsAndNamesIt(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	c.createTopics(3, "e", "u")
	s.run(sources + earliest + "CREATE TABLE counts WITH (kafka_topic='counts') AS SELECT k, COUNT(*) AS n FROM e GROUP BY k;")

	if _, err := c.cl.Admin.DeleteTopic(t.Context(), "counts"); err != nil {
		t.Fatal(err)
	}
	c.fill("e", streams.Murmur2, 1000)

	c.awaitStatus(s, `"state":"ERROR"`)
	c.awaitStatus(s, "klamm topic restore counts")
	c.eventually("the failed query shows its lag", func() bool {
		return regexp.MustCompile(`ERROR, .*, lag [1-9]`).MatchString(s.do("/ksql", script("SHOW QUERIES EXTENDED;")))
	})

	c.createTopics(3, "counts")
	c.awaitStatus(s, "topic counts is not compacted")
}
