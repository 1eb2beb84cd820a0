package sql_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/sql/catalog"
)

func TestAServerWhoseCommandTopicIsUnsafeChangesNothingAndSaysSo(t *testing.T) {
	c := newCluster(t)
	s := c.start()
	s.run("CREATE TYPE first AS INT;")
	topic := catalog.Topic("default_")
	refused := func(reason string) {
		t.Helper()
		s.want(s.do("/ksql", script("CREATE TYPE second AS INT;")), "503 ", reason)
		s.want(s.do("/healthcheck", nil), "503")
	}

	expiring := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}
	if _, err := c.cl.Admin.AlterTopicConfigs(t.Context(), expiring, topic); err != nil {
		t.Fatal(err)
	}
	refused("set cleanup.policy=compact")

	if _, err := c.cl.Admin.DeleteTopic(t.Context(), topic); err != nil {
		t.Fatal(err)
	}
	refused("was deleted")

	compacted := map[string]*string{"cleanup.policy": new("compact")}
	if _, err := c.cl.Admin.CreateTopic(t.Context(), 1, 1, compacted, topic); err != nil {
		t.Fatal(err)
	}
	refused("was deleted and created again")
}
