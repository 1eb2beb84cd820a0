package registry_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestTheClustersLoginsAndACLsApplyToSubjects(t *testing.T) {
	broker := apptest.Broker(t,
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "connection.failed.authentication.delay.ms=0",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required `+
			`username="admin" password="admin-pw" user_admin="admin-pw" user_writer="writer-pw" user_reader="reader-pw" `+
			`user_operator="operator-pw";`,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin")
	acls := testclient.Connect(t, broker, kgo.SASL(plain.Auth{User: "admin", Pass: "admin-pw"}.AsMechanism())).Admin
	for user, operation := range map[string]kadm.ACLOperation{"writer": kadm.OpWrite, "reader": kadm.OpRead} {
		grant := kadm.NewACLs().Allow("User:" + user).Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation)
		if _, err := acls.CreateACLs(t.Context(), grant); err != nil {
			t.Fatal(err)
		}
	}
	grant := kadm.NewACLs().Allow("User:operator").Topics("_schemas", "orders").ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := acls.CreateACLs(t.Context(), grant.Operations(kadm.OpAlterConfigs)); err != nil {
		t.Fatal(err)
	}
	nobody := startWith(t, map[string]string{
		"bootstrap.servers": broker, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
		"sasl.username": "admin", "sasl.password": "admin-pw",
	}, nil)
	as := func(user, password string) instance { return instance{t, nobody.registry, user, password} }
	admin, writer, reader := as("admin", "admin-pw"), as("writer", "writer-pw"), as("reader", "reader-pw")

	for _, line := range []string{"GET /subjects", "GET /schemas/ids/1", "GET /metrics", "GET /nothing", registration("a", "A")} {
		nobody.want(line, "401")
		as("admin", "wrong").want(line, "401")
	}
	if got := nobody.do("GET /subjects", "Authorization", "Bearer abc"); !strings.HasPrefix(got, "401") {
		t.Errorf("a token for a cluster without OAuth: %s", got)
	}
	nobody.want("GET /readyz", "200")

	admin.want(registration("salaries-value", "Salary"), "200", `"id":1`)
	writer.want(registration("orders-value", "Order"), "200", `"id":2`)
	writer.want(registration("salaries-value", "Salary"), "403", "40301", "klamm acl grant writer write topic:salaries")
	writer.want(registration(":.test:orders-value", "Order"), "403", "topic:.test.orders")
	reader.want(registration("orders-key", "Key"), "403")

	reader.want("GET /subjects", `200 ["orders-value"]`)
	reader.want("GET /schemas/ids/2", "200", "Order")
	reader.want("GET /config", "200")
	for _, line := range []string{
		"GET /schemas/ids/1", "GET /schemas/ids/1/schema", "GET /subjects/salaries-value/versions/1", "GET /config/salaries-value",
		"GET /subjects/missing/versions", "GET /metrics", "DELETE /subjects/orders-value", "DELETE /subjects/orders-value/versions/1",
		`PUT /config/orders-value {"compatibility": "NONE"}`, `PUT /config {"compatibility": "NONE"}`, `PUT /mode {"mode": "READONLY"}`,
		`POST /compatibility/subjects/salaries-value/versions {"schema": "\"int\""}`,
		`POST /subjects/orders-key/versions {"schema": "\"int\"", "id": 7}`,
		`POST /subjects/orders-key/versions {"schema": "\"Salary\"", "references": [{"name": "Salary", "subject": "salaries-value", "version": 1}]}`,
	} {
		writer.want(line, "403", "40301")
	}
	for _, path := range []string{
		"ids/contentIds/1", "ids/contentIds/1/references", "ids/globalIds/1", "ids/globalIds/1/references",
		"groups/default/artifacts/salaries-value/versions/1", "groups/default/artifacts/salaries-value/versions/1/references",
	} {
		nobody.want("GET /apis/registry/v2/"+path, "401")
		reader.want("GET /apis/registry/v2/"+path, "403")
		admin.want("GET /apis/registry/v2/"+path, "200")
	}
	reader.want("GET /apis/registry/v2/search/artifacts", `"count":1`, "orders-value")
	if got := reader.do("GET /schemas") + reader.do("GET /schemas/ids/1/subjects"); strings.Contains(got, "alar") {
		t.Errorf("a list shows another user's subject: %s", got)
	}
	admin.want(`PUT /config/orders-key {"alias": "salaries-value"}`, "200")
	reader.want("GET /subjects/orders-key/versions/1", "403")
	admin.want("GET /metrics", "200", "klamm_registry_schemas 2")

	// The right that the refusals name is enough, although it does not imply describe.
	for _, line := range []string{
		"GET /metrics", `PUT /config {"compatibility": "FULL"}`, `PUT /mode/orders-value {"mode": "READONLY"}`,
	} {
		as("operator", "operator-pw").want(line, "200")
	}
	as("operator", "operator-pw").want(`PUT /config/salaries-value {"compatibility": "NONE"}`, "403")
}

func TestARegistryWithoutLoginsStaysOnThisMachine(t *testing.T) {
	plaintext := map[string]string{"bootstrap.servers": "127.0.0.1:1"}
	for key, value := range map[string]string{
		"listeners":             "http://0.0.0.0:0",
		"authentication.method": "BASIC",
		"login.client.id":       "a login listener without SASL",
	} {
		_, err := newRegistry(testEnv(plaintext), map[string]string{key: value})
		if err == nil || !strings.Contains(err.Error(), "SASL") {
			t.Errorf("%s=%s: %v", key, value, err)
		}
	}
}
