package sql_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/team"
)

const createPay = `CREATE STREAM pay (id STRING KEY, amount INT)
	WITH (kafka_topic='alice.pay', partitions=1, value_format='JSON'); INSERT INTO pay VALUES ('a', 5);`

func (c *cluster) revoke(user, prefix string, op kadm.ACLOperation) {
	c.t.Helper()

	acl := kadm.NewACLs().Allow("User:" + user).AllowHosts().Operations(op)
	acl.Topics(prefix).ResourcePatternType(kadm.ACLPatternPrefixed)
	if results, err := c.cl.Admin.DeleteACLs(c.t.Context(), acl); err != nil || len(results[0].Deleted) != 1 {
		c.t.Fatal(results, err)
	}
}

// shows returns a condition on the answer to a statement.
func (s server) shows(statement, part string) func() bool {
	return func() bool { return strings.Contains(s.do("/ksql", script(statement)), part) }
}

func TestPlainViewGivesNoRights(t *testing.T) {
	c := newSecureCluster(t)
	s := c.start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run(createPay + "CREATE VIEW inside AS SELECT amount AS secret FROM pay; CREATE VIEW outside AS TABLE inside")

	s.want(bob.do("/query", script("SELECT wrong FROM outside")), "403 ", "!secret", "!pay")
	for _, statement := range []string{"DESCRIBE outside", "EXPLAIN TABLE outside", "CREATE VIEW v AS TABLE outside"} {
		s.want(bob.do("/ksql", script(statement)), "403 ", "!secret", "!pay")
	}
	bob.run("SHOW VIEWS", "!SIDE")
	s.want(bob.do("/status", nil), "!SIDE")

	c.allow("bob", "alice", kadm.OpDescribe)
	bob.run("SHOW VIEWS", "OUTSIDE", "User:alice")
	s.want(bob.do("/query", script("TABLE outside")), "403 ")

	c.allow("bob", "alice", kadm.OpRead)
	s.want(bob.rows("TABLE outside"), "[5]")
	for _, statement := range []string{
		"DROP VIEW outside", "ALTER VIEW outside RENAME TO v", "CREATE OR REPLACE VIEW outside AS SELECT 1 AS secret",
		"ALTER TABLE pay RENAME TO v", "DROP STREAM pay CASCADE",
	} {
		s.want(bob.do("/ksql", script(statement)), "403 ")
	}

	// A reader's plain view does not keep the owner from dropping its input.
	bob.run("CREATE VIEW mine AS TABLE outside")
	alice.run("DROP VIEW inside CASCADE", "View MINE was dropped")
}

func TestMaterializedViewStopsWhileItsCreatorLacksARight(t *testing.T) {
	t.Parallel()

	for prefix, op := range map[string]kadm.ACLOperation{"alice.pay": kadm.OpRead, "alice.total": kadm.OpWrite} {
		t.Run(op.String(), func(t *testing.T) {
			c := newSecureCluster(t)
			s := c.start()
			alice, bob := s.as("alice"), s.as("bob")
			alice.run(createPay)

			const create = "CREATE MATERIALIZED VIEW total WITH (kafka_topic='alice.total') AS SELECT sum(amount) FROM pay"
			c.allow("bob", "alice.pay", kadm.OpRead)
			c.allow("bob", "alice.total", kadm.OpCreate)
			s.want(bob.do("/ksql", script(create)), "403 ")

			c.allow("bob", "alice.total", kadm.OpWrite)
			bob.run(create)
			s.want(alice.rows("TABLE total"), "[5]")

			c.revoke("bob", prefix, op)
			reason := "User:bob, who may not " + strings.ToLower(op.String()) + " topic " + prefix
			c.eventually("the view stops", alice.shows("DESCRIBE total", reason))
			alice.run("INSERT INTO pay VALUES ('b', 2)")
			s.want(alice.do("/query", script("TABLE total")), "the rows are not current", reason)
			s.want(alice.rows("SET 'klamm.fail.on.stale.rows'='false'; TABLE total"), "[5]")
			s.want(s.do("/healthcheck", nil), "200 ", `"materializedViews":{"isHealthy":false}`)

			c.allow("bob", prefix, op)
			c.eventually("the view continues", alice.shows("REFRESH MATERIALIZED VIEW total", "is up to date"))
			s.want(alice.rows("TABLE total"), "[7]")
		})
	}
}

func TestMaterializedViewCountsForItsTeam(t *testing.T) {
	c := newSecureCluster(t)
	change := teams.Change("alice", nil, &team.Limits{Partitions: 3})
	entries := []kadm.AlterClientQuotaEntry{{Entity: change.Entity, Ops: change.Ops}}
	results, err := c.cl.Admin.AlterClientQuotas(t.Context(), entries)
	if err != nil || results[0].Err != nil {
		t.Fatal(results, err)
	}

	alice := c.start().as("alice")
	alice.run(createPay + "CREATE MATERIALIZED VIEW total AS SELECT sum(amount) FROM pay")
	alice.want(alice.rows("TABLE total"), "[5]")
	alice.want(c.topics(), "alice.view-total-", "alice._klamm-sql-")
	alice.want(alice.do("/ksql", script("CREATE MATERIALIZED VIEW more AS TABLE pay")), team.KeyPartitions)

	alice.run("DROP MATERIALIZED VIEW total")
	c.eventually("its topics are gone", func() bool { return strings.Count(c.topics(), "alice.") == 1 })
}
