package sql_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/security/team"
)

const declareSales = `CREATE STREAM sales (name STRING) WITH (kafka_topic='alice-sales', partitions=1, value_format='JSON');`

func TestAPersistentQueryStopsWhenItsAuthorLosesARight(t *testing.T) {
	c := newSecureCluster(t)
	c.allow("bob", "alice", kadm.OpRead)
	c.allow("bob", "alice", kadm.OpDescribe)
	s := c.start()
	bob := s.as("bob")
	s.as("alice").run(declareSales)
	bob.run(`CREATE STREAM copy WITH (kafka_topic='bob-copy') AS SELECT * FROM sales;
		INSERT INTO copy WITH (query_id='MORE') SELECT * FROM sales;`)

	c.revoke("bob", "alice", kadm.OpRead)
	c.eventually("the first query stops", bob.shows("DESCRIBE copy EXTENDED", "User:bob, who may not read topic alice-sales"))
	c.eventually("the second query stops", bob.shows("EXPLAIN MORE", "User:bob, who may not read topic alice-sales"))

	s.want(bob.do("/query", script("SELECT * FROM copy")), "400 ", "the rows are not current", "may not read topic alice-sales")
}

func TestAUserWhoMayWriteNothingChangesNothing(t *testing.T) {
	c := newSecureCluster(t)
	c.revoke("bob", "bob", kadm.OpAll)
	c.allow("bob", "alice", kadm.OpRead)
	s := c.start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run(declareSales + `CREATE TYPE address AS STRUCT<city STRING>; CREATE VIEW names AS SELECT name FROM sales;
		CREATE STREAM orphan (n INT) WITH (kafka_topic='alice-gone', partitions=1, value_format='JSON');`)
	if _, err := c.cl.Admin.DeleteTopic(t.Context(), "alice-gone"); err != nil {
		t.Fatal(err)
	}

	for _, statement := range []string{
		"CREATE STREAM mine (name STRING) WITH (kafka_topic='alice-sales', value_format='JSON')",
		"CREATE VIEW mine AS SELECT name FROM sales",
		"CREATE TYPE mine AS INT",
		"DROP TYPE address",
		"DROP VIEW names",
		"DROP STREAM orphan",
		"ALTER STREAM orphan ADD COLUMN m INT",
		"ALTER TABLE orphan RENAME TO mine",
		"TERMINATE ALL",
		"ALTER SYSTEM 'auto.offset.reset'='earliest'",
	} {
		s.want(bob.do("/ksql", script(statement)), "403 ")
	}

	c.allow("bob", "default_", kadm.OpDescribe)
	s.want(bob.do("/query", script("SELECT * FROM ksql_processing_log EMIT CHANGES")), "403 ")
	s.want(c.topics(), "!processing_log")
}

func TestATypeBelongsToItsCreator(t *testing.T) {
	s := newSecureCluster(t).start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run("CREATE TYPE address AS STRUCT<city STRING>;")

	s.want(bob.do("/ksql", script("DROP TYPE address")), "403 ", "ask its creator")
	alice.run("DROP TYPE address;")
	bob.run("CREATE TYPE address AS INT; DROP TYPE address;")
}

func TestNobodyTakesTheNameOfWhatTheyMayNotWrite(t *testing.T) {
	c := newSecureCluster(t)
	c.createTopics(1, "Ledger", "bob-data", "bobs")
	s := c.start()
	bob := s.as("bob")
	s.as("alice").run(declareSales)
	const declaration = " (n INT) WITH (kafka_topic='bob-data', value_format='JSON');"
	bob.run("CREATE STREAM bobs" + declaration)

	for _, statement := range []string{
		"CREATE STREAM ledger" + declaration,
		"CREATE STREAM `public.ledger`" + declaration,
		"CREATE STREAM `alice-sales`" + declaration,
		"CREATE STREAM `sales`" + declaration,
		"CREATE STREAM ledger WITH (kafka_topic='bob-copy') AS SELECT * FROM bobs",
		"CREATE VIEW ledger AS SELECT n FROM bobs",
		"ALTER TABLE bobs RENAME TO ledger",
	} {
		s.want(bob.do("/ksql", script(statement)), "403 ", "would take the place of")
	}

	c.makeTeam("bob", team.Limits{})
	c.eventually("a team gets a name of its own", bob.shows("CREATE STREAM ledger"+declaration, "bob::LEDGER"))
}
