package sql_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// newSecureCluster returns a cluster whose servers may do everything. alice and bob may use the topics that begin with their names.
func newSecureCluster(t *testing.T) *cluster {
	t.Parallel()
	addr := apptest.Broker(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "connection.failed.authentication.delay.ms=0",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:app;User:ANONYMOUS", noRebalanceDelay+"=0",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username="app" password="right" user_app="right" user_alice="alice-secret" user_bob="bob-secret";`)
	c := &cluster{t: t, cl: testclient.Connect(t, addr, kgo.SASL(plain.Auth{User: "app", Pass: "right"}.AsMechanism()))}
	c.client = map[string]string{
		"bootstrap.servers": addr, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "app", "sasl.password": "right",
	}
	c.allow("alice", "alice", kadm.OpAll)
	c.allow("bob", "bob", kadm.OpAll)
	return c
}

func (c *cluster) allow(user, prefix string, op kadm.ACLOperation) {
	c.t.Helper()
	acl := kadm.NewACLs().Allow("User:" + user).Topics(prefix).ResourcePatternType(kadm.ACLPatternPrefixed).Operations(op)
	if results, err := c.cl.Admin.CreateACLs(c.t.Context(), acl); err != nil || results[0].Err != nil {
		c.t.Fatal(results, err)
	}
}

func TestUsersHaveOnlyTheirOwnRights(t *testing.T) {
	c := newSecureCluster(t)
	c.allow("bob", "alice-public", kadm.OpRead)
	s := c.start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run(`CREATE STREAM pay (id STRING KEY, amount INT) WITH (kafka_topic='alice-pay', partitions=1, value_format='JSON');
		CREATE TABLE totals WITH (kafka_topic='alice-totals') AS SELECT id, SUM(amount) AS total FROM pay GROUP BY id;
		CREATE STREAM shared (n INT) WITH (kafka_topic='alice-public', partitions=1, value_format='JSON');
		INSERT INTO pay VALUES ('a', 5); INSERT INTO shared VALUES (1);`)
	bob.run("CREATE STREAM mine (id STRING KEY, amount INT) WITH (kafka_topic='bob-mine', partitions=1, value_format='JSON');")
	s.want(alice.changes("SELECT total FROM totals", 1), "[5]")
	s.want(bob.rows("SELECT n FROM shared"), "[1]")

	for _, query := range []string{
		"SELECT * FROM totals", "SELECT * FROM totals WHERE id = 'a'", "SELECT * FROM pay EMIT CHANGES", "SELECT * FROM `alice-pay`",
		"SELECT * FROM mine JOIN totals ON mine.id = totals.id", "PRINT 'alice-pay'", "SELECT * FROM `_klamm-sql-default_commands`",
	} {
		s.want(bob.do("/query", script(query)), "403 ", "you may not")
	}
	for _, statement := range []string{
		"CREATE STREAM copy WITH (kafka_topic='bob-copy') AS SELECT * FROM pay",
		"CREATE STREAM copy WITH (kafka_topic='bob-copy') AS SELECT mine.id, total FROM mine JOIN totals ON mine.id = totals.id",
		"CREATE STREAM copy WITH (kafka_topic='alice-public') AS SELECT * FROM mine",
		"CREATE STREAM copy WITH (kafka_topic='alice-new') AS SELECT * FROM mine",
		"CREATE STREAM alias (amount INT) WITH (kafka_topic='alice-pay', value_format='JSON')",
		"INSERT INTO mine SELECT * FROM pay", "INSERT INTO pay SELECT * FROM mine", "INSERT INTO shared VALUES (2)",
		"DROP STREAM shared", "ALTER STREAM shared ADD COLUMN m INT", "TERMINATE CTAS_TOTALS_1", "DESCRIBE totals", "EXPLAIN SELECT * FROM pay",
		"ASSERT TOPIC `alice-pay`", "ALTER SYSTEM 'auto.offset.reset'='earliest'",
	} {
		s.want(bob.do("/ksql", script(statement)), "403 ", "you may not")
	}
	s.want(bob.do("/inserts-stream", strings.NewReader("{\"target\": \"shared\"}\n{\"n\": 2}")), "403 ")
	s.want(bob.do("/ksql", script("EXPLAIN CTAS_TOTALS_1")), "there is no persistent query")
	bob.run("TERMINATE ALL; SHOW STREAMS EXTENDED; SHOW TABLES; SHOW QUERIES; SHOW ALL TOPICS;", "SHARED", "MINE", "!TOTALS", "!pay", "!_klamm")
	s.want(bob.do("/status", nil), "MINE", "!TOTALS")
	alice.run("SHOW QUERIES;", "CTAS_TOTALS_1")

	s.want(s.do("/ksql", script("SHOW STREAMS")), "401 ")
	s.want(s.do("/healthcheck", nil), "200 ")
	if _, _, err := s.Login(t.Context(), "bob", "alice-secret"); !errors.Is(err, access.ErrRejected) {
		t.Errorf("a wrong password: got %v", err)
	}
	session, end, err := s.Login(t.Context(), "bob", "bob-secret")
	if err != nil {
		t.Fatal(err)
	}
	defer end()
	if topics, err := session.Cluster.Topics(t.Context()); strings.Join(topics, " ") != "alice-public bob-mine" {
		t.Errorf("bob sees %v, %v", topics, err)
	}
}
