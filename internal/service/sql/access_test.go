package sql_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/sql"
	"github.com/klamm/klamm/internal/service/sql/rest"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/serde/registrytest"
)

// newSecureCluster returns a cluster whose servers may do everything. alice and bob may use the topics that begin with their names.
func newSecureCluster(t *testing.T, overrides ...string) *cluster {
	t.Parallel()
	config := []string{"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "connection.failed.authentication.delay.ms=0",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:app;User:ANONYMOUS", noRebalanceDelay + "=0", compaction + "=false",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username="app" password="right" user_app="right" user_alice="alice-secret" user_bob="bob-secret";`}
	addr := apptest.Broker(t, append(config, overrides...)...)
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

func TestErrorsShowNothingOfASourceThatTheUserMayNotDescribe(t *testing.T) {
	s := newSecureCluster(t).start()
	alice, bob := s.as("alice"), s.as("bob")
	alice.run(`CREATE STREAM pay (salary INT, bank STRUCT<iban STRING>) ` +
		`WITH (kafka_topic='alice-pay', partitions=1, value_format='JSON');
		CREATE SOURCE TABLE staff (badge STRING PRIMARY KEY, salary INT) WITH (kafka_topic='alice-pay', value_format='JSON');`)
	bob.run("CREATE STREAM mine (id STRING) WITH (kafka_topic='bob-mine', partitions=1, value_format='JSON');")

	for _, statement := range []string{
		"INSERT INTO pay (salery) VALUES (1)", "INSERT INTO pay VALUES (1)", "INSERT INTO pay VALUES ('x', NULL)",
		"INSERT INTO pay (bank) VALUES (STRUCT(ibam := 'x'))", "INSERT INTO pay SELECT * FROM mine",
		"INSERT INTO staff VALUES ('x', 1)",
		"EXPLAIN INSERT INTO pay SELECT * FROM mine", "EXPLAIN SELECT salery, bank->ibam FROM pay",
		"ALTER STREAM pay ADD COLUMN salary INT",
		"ALTER TABLE pay ADD COLUMN n INT", "DROP STREAM staff", "CREATE OR REPLACE STREAM pay AS SELECT * FROM mine",
	} {
		s.want(bob.do("/ksql", script(statement)), "403 ", "you may not", "!SALARY", "!IBAN", "!BANK", "!BADGE")
	}
	s.want(bob.do("/inserts-stream", strings.NewReader("{\"target\": \"staff\"}\n{\"salery\": 2}")), "403 ")
}

func TestAUserDoesNotBorrowTheServersLoginAtTheRegistry(t *testing.T) {
	c := newSecureCluster(t)
	registry, err := registrytest.Start(t.Context(), registrytest.Options{Brokers: []string{apptest.Broker(t)}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(registry.Close)

	register := func(subject, field string) int {
		cl, _ := sr.NewClient(sr.URLs(registry.URL()))
		text := `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"int"}]}`
		id, err := cl.RegisterSchema(t.Context(), subject, sr.Schema{Schema: text}, -1, -1)
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	foreign, own := register("alice-pay-value", "SALARY"), register("bob-mine-value", "HOBBY")

	s := c.start("ksql.schema.registry.url="+registry.URL(), "ksql.schema.registry.basic.auth.user.info=app:right")
	bob := s.as("bob")
	const declare = "CREATE STREAM s%d WITH (kafka_topic='bob-mine', partitions=1, value_format='AVRO', " +
		"value_schema_id=%[1]d); DESCRIBE s%[1]d;"
	bob.run(fmt.Sprintf(declare, own), "HOBBY")

	for _, statement := range []string{
		fmt.Sprintf(declare, foreign), fmt.Sprint("ASSERT SCHEMA ID ", foreign), "ASSERT SCHEMA SUBJECT 'alice-pay-value'",
	} {
		s.want(bob.do("/ksql", script(statement)), "403 ", "you may not", "!SALARY")
	}

	// A record in the user's own topic can name any schema.
	c.produce("bob-mine", string([]byte{0, 0, 0, 0, byte(foreign), 2}))
	for _, query := range []string{"SELECT * FROM `bob-mine`", "PRINT 'bob-mine' FROM BEGINNING LIMIT 1"} {
		s.want(bob.do("/query", script(query)), "!SALARY")
	}
}

func TestARequestEndsWithItsLogin(t *testing.T) {
	s := newCluster(t).start()
	s.run("CREATE STREAM s (n INT) WITH (kafka_topic='s', partitions=1, value_format='JSON');")

	login, end := context.WithCancelCause(t.Context())
	defer end(nil)
	api := httptest.NewServer(rest.New(expiring{s.Service, login}, engine.DefaultServiceID, prometheus.NewRegistry()))
	defer api.Close()

	rows, writer := io.Pipe()
	defer writer.Close()
	var answers []io.ReadCloser
	for path, body := range map[string]io.Reader{
		"/query-stream":   script("SELECT * FROM s EMIT CHANGES;"),
		"/query":          script("PRINT s;"),
		"/inserts-stream": io.MultiReader(strings.NewReader("{\"target\": \"s\"}\n"), rows),
	} {
		resp, err := http.Post(api.URL+path, "application/json", body)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		answers = append(answers, resp.Body)
	}

	end(access.ErrLoginEnded)
	for _, answer := range answers {
		text, _ := io.ReadAll(answer)
		s.want(string(text), `"error_code":40100`, "log in again")
	}
}

// expiring is a server whose sessions end with login.
type expiring struct {
	*sql.Service
	login context.Context
}

func (e expiring) Open(r *http.Request) (*engine.Session, func(), error) {
	session, end, err := e.Service.Open(r)
	if err == nil {
		session.Login = e.login
	}

	return session, end, err
}
