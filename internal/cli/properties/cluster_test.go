package properties

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/scram"
)

// lines returns the lines of a text.
func lines(text string) []string { return strings.Split(strings.TrimSuffix(text, "\n"), "\n") }

// converted runs klamm config migrate, and checks that a node could start with the new file.
func converted(t *testing.T, old string, args ...string) (text, report string) {
	t.Helper()
	r := apptest.Run(t, commands, "", "", append([]string{"config", "migrate", file(t, old)}, args...)...)
	if r.Exit != 0 {
		t.Fatalf("%+v", r)
	}
	if _, err := nodeconfig.Read(nodeconfig.Source{File: "new", Data: []byte(r.Out), Environment: []string{"KEYSTORE=hush"}, InsecureListen: true}); err != nil {
		t.Errorf("a node refuses it: %v\n%s", err, r.Out)
	}
	return r.Out, r.Err
}

// TestABrokerWithZooKeeperBecomesANodeOfACluster converts the file of a production broker, whose logins are in a JAAS file.
func TestABrokerWithZooKeeperBecomesANodeOfACluster(t *testing.T) {
	const old = `broker.id=1
zookeeper.connect=zk1:2181,zk2:2181,zk3:2181/kafka
listeners=INTERNAL://:9091,CLIENT://:9092
advertised.listeners=INTERNAL://kafka1:9091,CLIENT://kafka1:9092
listener.security.protocol.map=INTERNAL:SASL_SSL,CLIENT:SASL_SSL
inter.broker.listener.name=INTERNAL
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
authorizer.class.name=kafka.security.authorizer.AclAuthorizer
super.users=User:broker
default.replication.factor=3
log.dirs=/d
`
	jaas := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(jaas, []byte(`// of the brokers
KafkaServer {
  org.apache.kafka.common.security.plain.PlainLoginModule required
  username="broker" password="a;{}//b"
  user_broker="a;{}//b" /* others
  */ user_alice="c";
  org.apache.kafka.common.security.scram.ScramLoginModule required;
};
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="zk" password="x"; };
`), 0o600); err != nil {
		t.Fatal(err)
	}
	text, report := converted(t, old, "--controllers", "kafka1:9093,kafka2:9093,kafka3:9093", "--jaas", jaas)
	for _, want := range []string{
		"node.id=1", "process.roles=broker,controller", "controller.quorum.bootstrap.servers=kafka1:9093,kafka2:9093,kafka3:9093", "controller.listener.names=CONTROLLER",
		"listeners=INTERNAL://0.0.0.0:9091,CLIENT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093", "listener.security.protocol.map=INTERNAL:SASL_SSL,CLIENT:SASL_SSL,CONTROLLER:SASL_SSL",
		"default.replication.factor=3", "authorizer.class.name=" + acl.StandardAuthorizer, "sasl.mechanism.controller.protocol=PLAIN",
		`listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="a;{}//b" user_broker="a;{}//b" user_alice="c";`,
		"listener.name.client.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	} {
		if !slices.Contains(lines(text), want) {
			t.Errorf("lacks %q:\n%s", want, text)
		}
	}
	if strings.Contains(report, "a;{}//b") {
		t.Errorf("the report has a password:\n%s", report)
	}
	if text, _ = converted(t, old, "--controllers", "c1:9093,c2:9093,c3:9093", "--jaas", jaas); !slices.Contains(lines(text), "process.roles=broker") || strings.Contains(text, "CONTROLLER://") {
		t.Errorf("a node that is not among the controllers became one:\n%s", text)
	}
}

// TestNodesGetAListenerOfTheirOwn converts the most common file of a cluster, in which clients and brokers share a listener without TLS.
func TestNodesGetAListenerOfTheirOwn(t *testing.T) {
	text, report := converted(t, `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://kafka1:9092
controller.listener.names=CONTROLLER
security.inter.broker.protocol=PLAINTEXT
log.dirs=/d
`)
	for _, want := range []string{
		"listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093,REPLICATION://0.0.0.0:9094", "advertised.listeners=PLAINTEXT://kafka1:9092,REPLICATION://kafka1:9094",
		"inter.broker.listener.name=REPLICATION", "#security.inter.broker.protocol=PLAINTEXT",
	} {
		if !slices.Contains(lines(text), want) {
			t.Errorf("lacks %q:\n%s", want, text)
		}
	}
	if !strings.Contains(report, "0.0.0.0 instead of no host") || !strings.Contains(report, "let only nodes reach it") {
		t.Errorf("does not say why:\n%s", report)
	}
	// Kafka's sample file is for one machine.
	sample := "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\nadvertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\ncontroller.listener.names=CONTROLLER\nlog.dirs=/d\n"
	if text, _ = converted(t, sample); !slices.Contains(lines(text), "listeners=PLAINTEXT://:9092,CONTROLLER://:9093") {
		t.Errorf("a file for one machine was opened to others:\n%s", text)
	}
}

// TestNoMigrationTurnsOffACLs converts files whose authorizer is a Java class, or whose secrets come from elsewhere.
func TestNoMigrationTurnsOffACLs(t *testing.T) {
	text, report := converted(t, `node.id=1
process.roles=broker,controller
authorizer.class.name=io.confluent.kafka.security.authorizer.ConfluentServerAuthorizer
confluent.balancer.enable=true
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
ssl.keystore.password=${env:KEYSTORE}
log.dirs=/d
`)
	if !slices.Contains(lines(text), "authorizer.class.name="+acl.StandardAuthorizer) || !slices.Contains(lines(text), "ssl.keystore.password=${env:KEYSTORE}") || !strings.Contains(report, "what io.confluent") {
		t.Errorf("%s\n%s", text, report)
	}
}

// TestUsersKeepTheirPasswords reads users from the metadata log of a node and from the output of Kafka's tool.
func TestUsersKeepTheirPasswords(t *testing.T) {
	salt := []byte("0123456789abcdef")
	salted, err := scram.SHA512.Salted("secret", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	alice := "alice=" + scram.SHA512.Text(scram.SHA512.Credential(salted, salt, 4096))
	dir := t.TempDir()
	t.Run("broker", func(t *testing.T) { apptest.Broker(t, "log.dirs="+dir, "klamm.first.users="+alice) }) // it stops at the end
	check := func(path string) {
		t.Helper()
		r := apptest.Run(t, commands, "", "", "config", "users", path)
		if r.Exit != 0 || r.Out != "klamm.first.users="+alice+"\n" || !strings.Contains(r.Err, "1 user;") {
			t.Errorf("%+v, want %s", r, alice)
		}
	}
	check(dir)
	check(filepath.Join(dir, "__cluster_metadata-0"))
	_, credential, _ := strings.Cut(alice, "=")
	f := strings.FieldsFunc(credential, func(r rune) bool { return r == '$' || r == ':' })
	check(file(t, "Configs for user-principal 'alice' are SCRAM-SHA-512=salt="+f[2]+",stored_key="+f[3]+",server_key="+f[4]+",iterations="+f[1], "Configs for user-principal 'bob' are producer_byte_rate=1"))
	if r := apptest.Run(t, commands, "", "", "config", "users", t.TempDir()); r.Exit == 0 || !strings.Contains(r.Err, "__cluster_metadata-0") {
		t.Errorf("%+v", r)
	}
}
