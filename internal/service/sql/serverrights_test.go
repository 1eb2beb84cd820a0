package sql_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestAViewThatTheServerCouldNotRunIsRefused(t *testing.T) {
	c := newSecureCluster(t)
	for _, acl := range []*kadm.ACLBuilder{
		kadm.NewACLs().Topics("_klamm", "default_").Groups("_klamm-sql-").TransactionalIDs("_klamm-sql-").
			ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll),
		kadm.NewACLs().Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe, kadm.OpDescribeConfigs),
	} {
		if _, err := c.cl.Admin.CreateACLs(t.Context(), acl.Allow("User:bob")); err != nil {
			t.Fatal(err)
		}
	}

	c.client["sasl.username"] = "bob"
	c.client["sasl.password"] = "bob-secret"
	alice := c.start().as("alice")
	alice.run(createPay)

	const create = "CREATE MATERIALIZED VIEW total WITH (kafka_topic='alice.total') AS SELECT sum(amount) FROM pay"
	for _, missing := range []struct {
		operation   kadm.ACLOperation
		verb, topic string
	}{{kadm.OpWrite, "write", "alice.total"}, {kadm.OpRead, "read", "alice.pay"}, {kadm.OpRead, "read", "alice.total"}} {
		alice.want(alice.do("/ksql", script(create)), "403 ", "may not "+missing.verb+" topic "+missing.topic,
			"klamm acl grant bob --role sql")
		c.allow("bob", missing.topic, missing.operation)
	}

	alice.run(create)
	alice.want(alice.rows("TABLE total"), "[5]")
}
