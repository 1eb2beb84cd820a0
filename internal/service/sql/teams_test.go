package sql_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/testing/issuer"
)

const createCounts = `CREATE TABLE counts WITH (kafka_topic='alice.counts') AS
	SELECT amount, count(*) AS n FROM pay GROUP BY amount;`

func (c *cluster) makeTeam(name string, limits team.Limits) {
	c.t.Helper()
	if err := quotas.Apply(c.t.Context(), c.cl, teams.Change(name, nil, &limits)); err != nil {
		c.t.Fatal(err)
	}
}

func TestATeamsQueryHasItsPrefixAndItsRights(t *testing.T) {
	c := newSecureCluster(t)
	c.makeTeam("alice", team.Limits{Retention: 86_400_000, Compaction: true})
	c.allow("bob", "alice", kadm.OpDescribe)
	s := c.start()
	alice := s.as("alice")

	alice.run(createPay + createCounts + "INSERT INTO pay VALUES ('b', 7);")
	s.want(alice.changes("SELECT n FROM counts WHERE amount = 7", 1), "[1]")
	s.want(" "+c.topics(), " alice._klamm-sql-default_query_CTAS", "! _klamm-sql-default_query_")

	c.revoke("alice", "alice", kadm.OpAll)
	c.eventually("the query stops", s.as("bob").shows("SHOW QUERIES EXTENDED", "User:alice, who may not"))
}

func TestATeamsQueryRunsOnAServerWithoutRightsForTeams(t *testing.T) {
	c := newSecureCluster(t)
	c.makeTeam("alice", team.Limits{})
	grant := func(acl *kadm.ACLBuilder) {
		if _, err := c.cl.Admin.CreateACLs(t.Context(), acl.Allow("User:bob")); err != nil {
			t.Fatal(err)
		}
	}

	const own = "_klamm-sql-"
	grant(kadm.NewACLs().Topics(own, "default_", "alice.pay", "alice.counts").Groups(own).TransactionalIDs(own).
		ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll))
	c.client["sasl.username"] = "bob"
	c.client["sasl.password"] = "bob-secret"
	alice := c.start().as("alice")

	alice.run(createPay)
	alice.want(alice.do("/ksql", script(createCounts)), "!200 ", "the server cannot read the ACLs")

	grant(kadm.NewACLs().Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe))
	alice.run(createCounts+"INSERT INTO pay VALUES ('b', 7);", "lacks the rights on the groups")
	alice.want(alice.changes("SELECT n FROM counts WHERE amount = 7", 1), "[1]")
}

func TestAQueryWhoseStateDoesNotFitNamesTheLimit(t *testing.T) {
	c := newSecureCluster(t)
	c.makeTeam("alice", team.Limits{Partitions: 2})
	alice := c.start().as("alice")

	alice.run(createPay + createCounts)
	c.eventually("the query names the limit", alice.shows("SHOW QUERIES EXTENDED", team.KeyPartitions))
}

func TestTwoTeamsUseTheSameNames(t *testing.T) {
	c := newSecureCluster(t)
	s := c.start()

	names := []string{"alice", "bob"}
	for i, name := range names {
		c.makeTeam(name, team.Limits{})
		s.as(name).run(fmt.Sprintf(`
			CREATE STREAM orders (n INT) WITH (kafka_topic='%[1]s.orders', partitions=1, value_format='JSON');
			CREATE STREAM copied WITH (kafka_topic='%[1]s.copied') AS SELECT orders.n FROM orders;
			INSERT INTO orders VALUES (%d);
			CREATE VIEW plain AS SELECT orders.n FROM orders;
			CREATE MATERIALIZED VIEW summed AS SELECT sum(n) FROM plain;
			ALTER MATERIALIZED VIEW summed RENAME TO total;`, name, i))
	}

	for i, name := range names {
		member, own := s.as(name), fmt.Sprintf("[%d]", i)
		for _, query := range []string{"SELECT orders.n FROM orders", "TABLE plain", "TABLE total"} {
			s.want(member.rows(query), own)
		}
		s.want(member.changes("SELECT n FROM copied", 1), own)
		member.run("DESCRIBE orders", name+".orders")
	}

	s.want(s.as("bob").do("/ksql", script("CREATE VIEW `alice::PLAIN` AS SELECT 9")), "belong to teams")
	s.as("bob").run("DROP MATERIALIZED VIEW total; DROP VIEW plain")
	s.want(s.as("alice").rows("TABLE plain"), "[0]")
}

func TestAMembersQueryRunsWithTheRightsOfItsGroups(t *testing.T) {
	tokens := issuer.New(t)
	c := newSecureCluster(t, append(tokens.Config(), "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER")...)
	setGroups := func(name string, old, next []string) {
		if err := teams.SetGroups(t.Context(), c.cl, name, old, next); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"ads", "alice"} {
		c.makeTeam(name, team.Limits{})
		setGroups(name, nil, []string{"dev"})
	}

	s := c.start()
	ann := s
	ann.token = tokens.Token("ann", "dev")
	ann.run(createPay + createCounts + `INSERT INTO pay VALUES ('b', 7);
		CREATE MATERIALIZED VIEW total WITH (kafka_topic='alice.total') AS SELECT sum(amount) FROM pay;`)
	s.want(ann.changes("SELECT n FROM counts WHERE amount = 7", 1), "[1]")
	s.want(ann.rows("TABLE total"), "[12]")
	s.want(" "+c.topics(), " alice._klamm-sql-default_query_CTAS", "! ads.")

	setGroups("alice", []string{"dev"}, nil)
	c.eventually("the query stops", s.as("alice").shows("SHOW QUERIES EXTENDED", "User:ann, who may not"))
}
