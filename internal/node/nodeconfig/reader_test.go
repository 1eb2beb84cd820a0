package nodeconfig

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cluster/bootstrap"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzRead(f *testing.F) {
	mutate.Add(f, 50, []byte("node.id=1\nlisteners=A://:1,\\\n SSL://:2\n#c\nlistener.name.ssl.plain.ssl.client.auth=required"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if cfg, err := Read(Source{File: "f", Data: data}); err == nil && len(cfg.LogDirs) == 0 {
			t.Fatal("a valid configuration has no log directory")
		}
	})
}

func read(t *testing.T, text string, overrides ...string) (Config, error) {
	t.Helper()
	return Read(Source{File: "server.properties", Data: []byte(text), Overrides: overrides})
}

func TestKafkasSampleFileIsAccepted(t *testing.T) {
	data, err := os.ReadFile("testdata/kafka-server.properties")
	if err != nil {
		t.Fatal(err)
	}
	more, err := os.ReadFile("testdata/interop.properties")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := Read(Source{File: "server.properties", Data: append(data, more...)})
	if err != nil {
		t.Fatal(err)
	}
	want := []Listener{{"PLAINTEXT", "PLAINTEXT", []string{"127.0.0.1", "::1"}, 9092, false}, {"CONTROLLER", "PLAINTEXT", []string{"127.0.0.1", "::1"}, 9093, true}}
	if !reflect.DeepEqual(cfg.Listeners, want) {
		t.Errorf("listeners %+v", cfg.Listeners)
	}
	if cfg.NodeID != 1 || cfg.InterBroker != "PLAINTEXT" || !slices.Equal(cfg.LogDirs, []string{"data"}) || cfg.MetadataDir != "data" || cfg.AdminListener != DefaultAdminListener {
		t.Errorf("config %+v", cfg)
	}
	if cfg.Advertised["PLAINTEXT"] != (Endpoint{"localhost", 9092}) {
		t.Errorf("advertised %v", cfg.Advertised)
	}
	if len(cfg.Warnings) != 3 || !strings.Contains(cfg.Warnings[0], "num.partitions is also set in line") || !strings.Contains(cfg.Warnings[1], "PLAINTEXT, CONTROLLER") || !strings.Contains(cfg.Warnings[2], "allow.everyone.if.no.acl.found") {
		t.Errorf("warnings %q", cfg.Warnings)
	}
	for _, k := range []string{"num.network.threads", "num.io.threads", "num.recovery.threads.per.data.dir"} {
		if !slices.Contains(cfg.NoEffect, k) {
			t.Errorf("%s is not told to have no effect: %v", k, cfg.NoEffect)
		}
	}
	if cfg.Static["num.partitions"] != "4" || cfg.Static["broker.id"] != "1" {
		t.Errorf("static %v", cfg.Static)
	}
}

// kafkaFile reads one of the sample files in Apache Kafka's config directory, without its comments.
func kafkaFile(t *testing.T, lines ...string) Config {
	t.Helper()
	cfg, err := read(t, strings.Join(append(lines, "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL"), "\n"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestKafkasSampleFilesForSeparateRoles(t *testing.T) {
	controller := kafkaFile(t, "process.roles=controller", "node.id=1", "controller.quorum.bootstrap.servers=localhost:9093", "listeners=CONTROLLER://:9093",
		"advertised.listeners=CONTROLLER://localhost:9093", "controller.listener.names=CONTROLLER", "log.dirs=/tmp/kraft-controller-logs")
	if controller.Broker || !controller.Controller || controller.InterBroker != "PLAINTEXT" || len(controller.Voters) != 0 {
		t.Errorf("controller.properties: %+v", controller)
	}
	broker := kafkaFile(t, "process.roles=broker", "node.id=2", "controller.quorum.bootstrap.servers=localhost:9093", "listeners=PLAINTEXT://localhost:9092",
		"inter.broker.listener.name=PLAINTEXT", "advertised.listeners=PLAINTEXT://localhost:9092", "controller.listener.names=CONTROLLER", "log.dirs=/tmp/kraft-broker-logs")
	if !broker.Broker || broker.Controller || broker.InterBroker != "PLAINTEXT" || !slices.Equal(broker.Voters, []bootstrap.Address{{ID: -1, Host: "localhost", Port: 9093}}) {
		t.Errorf("broker.properties: %+v", broker)
	}
}

func TestVotersAreThoseThatTheFileNames(t *testing.T) {
	base := "node.id=1\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\n"
	for _, c := range []struct {
		text string
		want []bootstrap.Address
	}{
		{"", nil},
		{"controller.quorum.voters=1@host1:9093", nil},
		{"controller.quorum.bootstrap.servers=localhost:9093", nil},
		{"controller.quorum.bootstrap.servers=localhost:19093", []bootstrap.Address{{ID: -1, Host: "localhost", Port: 19093}}},
		{"controller.quorum.bootstrap.servers=host1:9093", []bootstrap.Address{{ID: -1, Host: "host1", Port: 9093}}},
		{"controller.quorum.voters=2@host2:9093", []bootstrap.Address{{ID: 2, Host: "host2", Port: 9093}}},
		{"controller.quorum.voters=1@host1:9093,2@[::2]:9093\ncontroller.quorum.bootstrap.servers=host3:9093",
			[]bootstrap.Address{{ID: 1, Host: "host1", Port: 9093}, {ID: 2, Host: "::2", Port: 9093}}},
	} {
		cfg, err := read(t, base+c.text)
		if err != nil || !slices.Equal(cfg.Voters, c.want) {
			t.Errorf("%s: %v, %v; want %v", c.text, cfg.Voters, err, c.want)
		}
	}
}

// inCluster is the beginning of the file of a node that has company.
const inCluster = "node.id=1\ncontroller.quorum.bootstrap.servers=a:9093,b:9093\n"

func TestReadRefusesWithLineAndRemedy(t *testing.T) {
	const sasl = "node.id=1\nlisteners=EXTERNAL://:9093\nlistener.security.protocol.map=EXTERNAL:SASL_PLAINTEXT\nsecurity.inter.broker.protocol=SASL_PLAINTEXT\n"
	for _, c := range []struct {
		what, text string
		overrides  []string
		want       []string
	}{
		{"no id", "num.partitions=1", nil, []string{"node.id is missing", "node.id=1"}},
		{"a slip", "node.id=1\nlog.retention.hour=-1", nil, []string{"server.properties:2: log.retention.hour", "log.retention.hours?"}},
		{"a listener's slip", "node.id=1\nlistener.name.a.ssl.client.aut=required", nil, []string{"listener.name.a.ssl.client.auth?"}},
		{"a topic's key", "node.id=1\nretention.ms=-1", nil, []string{"a topic's key", "log.retention.ms"}},
		{"bad number", "node.id=1\nnum.io.threads=many", nil, []string{"server.properties:2: num.io.threads=many", "must be a whole number"}},
		{"bad override", "node.id=1", []string{"num.io.threads=0"}, []string{"--override num.io.threads=0", "at least 1"}},
		{"override without =", "node.id=1", []string{"x"}, []string{"--override x", "key=value"}},
		{"two ids", "node.id=1\nbroker.id=2", nil, []string{"server.properties:2: broker.id=2", "remove broker.id"}},
		{"negative id", "broker.id=-1", nil, []string{"broker.id", "0 or greater"}},
		{"broker alone", "node.id=1\nprocess.roles=broker", nil, []string{"server.properties:2: process.roles=broker", "controller.quorum.bootstrap.servers=HOST:9093"}},
		{"role of another kind", "node.id=1\nprocess.roles=broker,controller,poet", nil, []string{"process.roles=broker,controller,poet"}},
		{"a voter twice", "node.id=1\ncontroller.quorum.voters=1@a:9093,1@b:9093", nil, []string{"server.properties:2:", "node 1 is listed twice"}},
		{"an address twice", "node.id=1\ncontroller.quorum.bootstrap.servers=a:9093,a:9093", nil, []string{"a:9093 is listed twice"}},
		{"a bootstrap server without a port", "node.id=1\ncontroller.quorum.bootstrap.servers=a", nil, []string{"host:port"}},
		{"a bootstrap server nowhere", "node.id=1\ncontroller.quorum.bootstrap.servers=0.0.0.0:9093", nil, []string{"cannot connect to 0.0.0.0"}},
		{"a broker that votes", "node.id=1\nprocess.roles=broker\ncontroller.quorum.voters=1@a:9093,2@b:9093", nil, []string{"node 1 is listed, but"}},
		{"voters of another form", "node.id=1\ncontroller.quorum.voters=a:9093", nil, []string{"id@host:port"}},
		{"TLS", "node.id=1\nlisteners=SSL://:9093", nil, []string{"write security.inter.broker.protocol=SSL"}},
		{"TLS beyond loopback", "node.id=1\nlisteners=SSL://0.0.0.0:9093\nsecurity.inter.broker.protocol=SSL", nil, []string{"without authentication", "ssl.client.auth=required"}},
		{"nodes without certificates", inCluster + "listeners=SSL://:9092\nsecurity.inter.broker.protocol=SSL", nil, []string{"listener.name.ssl.ssl.client.auth=required"}},
		{"no node is known", inCluster + "listeners=SSL://:9092\nsecurity.inter.broker.protocol=SSL\nssl.client.auth=required", nil, []string{"super.users=", "User:CN=node1"}},
		{"not a principal", "node.id=1\nsuper.users=admin", nil, []string{"User:NAME"}},
		{"half of the nodes' listeners with TLS", inCluster + "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL\nssl.client.auth=required\nsuper.users=User:a", nil, []string{"the same protocol"}},
		{"Kerberos", sasl, nil, []string{"listener.name.LISTENER.gssapi.sasl.jaas.config names no principal and keytab", "Krb5LoginModule required useKeyTab=true", "or write sasl.enabled.mechanisms=SCRAM-SHA-512"}},
		{"another mechanism", sasl + "sasl.enabled.mechanisms=NTLM", nil, []string{"listener EXTERNAL: sasl.enabled.mechanisms=NTLM: Klamm does not support this mechanism"}},
		{"PLAIN without users", sasl + "sasl.enabled.mechanisms=PLAIN", nil, []string{"listener.name.LISTENER.plain.sasl.jaas.config names no user"}},
		{"a login module of one's own", sasl + "sasl.enabled.mechanisms=PLAIN\nlistener.name.external.plain.sasl.jaas.config=a.B required user_secret=secret;", nil, []string{"a.B is a Java class"}},
		{"nodes without a password", inCluster + sasl[10:] + "sasl.enabled.mechanisms=SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", nil, []string{"scram-sha-256.sasl.jaas.config has no username"}},
		{"a node that is not listed", inCluster + sasl[10:] + "sasl.enabled.mechanisms=SCRAM-SHA-256\nsasl.mechanism.inter.broker.protocol=SCRAM-SHA-256\n" +
			"listener.name.external.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=node password=secret;", nil, []string{"add User:node on all nodes"}},
		{"passwords in the clear", "node.id=1\nlisteners=SASL_PLAINTEXT://0.0.0.0:9093", nil, []string{"without encryption", "--insecure-listen"}},
		{"unmapped name", "node.id=1\nlisteners=EXTERNAL://:9093", nil, []string{"EXTERNAL:PLAINTEXT", "listener.security.protocol.map"}},
		{"beyond loopback", "node.id=1\nlisteners=PLAINTEXT://0.0.0.0:9092", nil, []string{"server.properties:2:", "without authentication", "ssl.client.auth=required", "--insecure-listen", "PLAINTEXT://127.0.0.1:9092"}},
		{"a host name", "node.id=1\nlisteners=PLAINTEXT://broker1:9092", nil, []string{"--insecure-listen"}},
		{"no port", "node.id=1\nlisteners=PLAINTEXT://localhost", nil, []string{"has no port"}},
		{"port too large", "node.id=1\nlisteners=PLAINTEXT://localhost:99999", nil, []string{"0 to 65535"}},
		{"no name", "node.id=1\nlisteners=localhost:9092", nil, []string{"NAME://host:port"}},
		{"name twice", "node.id=1\nlisteners=PLAINTEXT://:1,PLAINTEXT://:2", nil, []string{"two listeners are called PLAINTEXT"}},
		{"port twice", "node.id=1\nlisteners=PLAINTEXT://:9092,A://127.0.0.1:9092\nlistener.security.protocol.map=PLAINTEXT:PLAINTEXT,A:PLAINTEXT", nil, []string{"same address"}},
		{"no controller listener", "node.id=1\ncontroller.listener.names=CONTROLLER", nil, []string{"CONTROLLER is not in listeners"}},
		{"controllers only", "node.id=1\nlisteners=CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER", nil, []string{"need a listener with the protocol PLAINTEXT"}},
		{"advertised nowhere", "node.id=1\nadvertised.listeners=PLAINTEXT://0.0.0.0:9092", nil, []string{"clients cannot connect to 0.0.0.0"}},
		{"advertised unknown", "node.id=1\nadvertised.listeners=OUTSIDE://a:9092", nil, []string{"OUTSIDE is not in listeners"}},
		{"inter broker unknown", "node.id=1\ninter.broker.listener.name=INSIDE", nil, []string{"INSIDE is not a listener"}},
		{"inter broker twice", "node.id=1\ninter.broker.listener.name=PLAINTEXT\nsecurity.inter.broker.protocol=PLAINTEXT", nil, []string{"remove one of the two"}},
		{"bad map", "node.id=1\nlistener.security.protocol.map=A", nil, []string{"NAME:PROTOCOL"}},
		{"out of the limits", "node.id=1\ngroup.share.record.lock.duration.ms=1000", nil, []string{"server.properties:2: group.share.record.lock.duration.ms=1000: must be at least 15000", "or lower group.share.min.record.lock.duration.ms"}},
		{"a limit below the default", "node.id=1\ngroup.streams.max.session.timeout.ms=45000\ngroup.consumer.max.assignment.interval.ms=500", nil, []string{"group.consumer.assignment.interval.ms (default)=1000: must be at most 500"}},
		{"a session shorter than the heartbeats", "node.id=1\ngroup.consumer.min.session.timeout.ms=1\ngroup.consumer.session.timeout.ms=5000", nil, []string{"must be more than group.consumer.heartbeat.interval.ms"}},
		{"authorizer", "node.id=1\nauthorizer.class.name=com.example.Authorizer", nil, []string{"server.properties:2:", "only Kafka's own authorizer is supported", "write authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"}},
		{"nodes without permissions", "node.id=1\nauthorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nlisteners=PLAINTEXT://localhost:9092\ncontroller.quorum.bootstrap.servers=a:9092,b:9092", nil, []string{"super.users", "User:ANONYMOUS, who may not replicate"}},
		{"directory twice", "node.id=1\nlog.dirs=/a,/a/", nil, []string{"/a is listed twice"}},
		{"no directory", "node.id=1\nlog.dirs=\nlog.dir=", nil, []string{"log.dirs=/var/lib/klamm"}},
		{"everything at once", "node.id=x\nlog.dirs=/a,/a\nnum.io.threads=0", nil, []string{":1: node.id=x", ":2: log.dirs", ":3: num.io.threads"}},
		{"a secret is not told", "node.id=1\nlistener.security.protocol.map=A:B", nil, []string{"no security protocol"}},
	} {
		_, err := read(t, c.text, c.overrides...)
		if err == nil {
			t.Errorf("%s: accepted", c.what)
			continue
		}
		for _, w := range c.want {
			if !strings.Contains(err.Error(), w) {
				t.Errorf("%s: %v\nlacks %q", c.what, err, w)
			}
		}
	}
}

func TestReadWarns(t *testing.T) {
	for _, c := range []struct{ what, text, want string }{
		{"misspelt", "node.id=1\nnum.parttion=3", "server.properties:2: num.parttion is unknown and ignored; did you mean num.partitions?"},
		{"nothing near", "node.id=1\nmy.own.thing.of.no.use=3", "my.own.thing.of.no.use is unknown"},
		{"a topic's", "node.id=1\nzookeeper.connect=a:2181", "ZooKeeper"},
		{"roles unset", "node.id=1", "broker and controller"},
	} {
		cfg, err := read(t, c.text)
		if err != nil || !strings.Contains(strings.Join(cfg.Warnings, "\n"), c.want) {
			t.Errorf("%s: %q, %v; want %s", c.what, cfg.Warnings, err, c.want)
		}
	}
}

func TestReadTakesAliasesOverridesAndSeveralListeners(t *testing.T) {
	cfg, err := Read(Source{File: "f", InsecureListen: true, Overrides: []string{"num.partitions=7", "admin.listener="}, Data: []byte(`
broker.id=4
log.dir=/one
log.dirs=/two, /three
metadata.log.dir=/meta
process.roles=controller,broker
listeners=IN://[::1]:9092,OUT://0.0.0.0:9094,CONTROLLER://localhost:9093
controller.listener.names=controller
listener.security.protocol.map=IN:PLAINTEXT,OUT:PLAINTEXT,CONTROLLER:PLAINTEXT
inter.broker.listener.name=IN
advertised.listeners=OUT://broker.example:19094
num.partitions=3
num.partitions=4
controller.quorum.voters=4@localhost:9093
listener.name.in.max.connections=7
`)})
	if err != nil {
		t.Fatal(err)
	}
	if cfg.NodeID != 4 || cfg.InterBroker != "IN" || !slices.Equal(cfg.LogDirs, []string{"/two", "/three"}) || cfg.MetadataDir != "/meta" || cfg.AdminListener != "" {
		t.Errorf("%+v", cfg)
	}
	want := []Listener{{"IN", "PLAINTEXT", []string{"::1"}, 9092, false}, {"OUT", "PLAINTEXT", []string{"0.0.0.0"}, 9094, false}, {"CONTROLLER", "PLAINTEXT", []string{"127.0.0.1", "::1"}, 9093, true}}
	if !reflect.DeepEqual(cfg.Listeners, want) {
		t.Errorf("listeners %+v", cfg.Listeners)
	}
	if len(cfg.Advertised) != 1 || cfg.Advertised["OUT"] != (Endpoint{"broker.example", 19094}) {
		t.Errorf("advertised %v", cfg.Advertised)
	}
	if cfg.Static["num.partitions"] != "7" || cfg.Static["node.id"] != "4" {
		t.Errorf("static %v", cfg.Static)
	}
	if !slices.Contains(cfg.NoEffect, "listener.name.in.max.connections") {
		t.Errorf("no effect %v", cfg.NoEffect)
	}
}

// Beyond loopback, whoever uses a listener for nodes counts as a node. So clients must not use it.
func TestClientsAndNodesShareListenersOnlyOnLoopback(t *testing.T) {
	for listeners, want := range map[string][]string{
		"PLAINTEXT://127.0.0.1:9092":                                                       {"PLAINTEXT"},
		"PLAINTEXT://10.0.0.1:9092":                                                        nil,
		"PLAINTEXT://10.0.0.1:9092,CONTROLLER://10.0.0.1:9093":                             nil,
		"PLAINTEXT://10.0.0.1:9092,CONTROLLER://10.0.0.1:9093,REPLICATION://10.0.0.1:9094": {"CONTROLLER", "REPLICATION"},
	} {
		text := inCluster + "listeners=" + listeners
		if strings.Contains(listeners, "CONTROLLER") {
			text += "\ncontroller.listener.names=CONTROLLER"
		}
		if strings.Contains(listeners, "REPLICATION") {
			text += "\ninter.broker.listener.name=REPLICATION"
		}
		cfg, err := Read(Source{File: "f", InsecureListen: true, Data: []byte(text)})
		if want == nil {
			if err == nil || !strings.Contains(err.Error(), "add a listener for nodes, such as REPLICATION://10.0.0.1:9094") {
				t.Errorf("%s: %v", listeners, err)
			}
			continue
		}
		if got := cfg.TrustedNodes().Listeners; err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: whoever uses %v is a node, want %v; %v", listeners, got, want, err)
		}
	}
}

func TestDevIsForThisMachineAlone(t *testing.T) {
	cfg, err := Dev("./klamm-data", "localhost:9092", nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(cfg.Listeners) != 1 || cfg.Listeners[0].Port != 9092 || !slices.Equal(cfg.Listeners[0].Hosts, []string{"127.0.0.1", "::1"}) || !cfg.AdminOptional || len(cfg.Advertised) != 0 || len(cfg.Warnings) != 0 {
		t.Errorf("%+v", cfg)
	}
	if cfg, err = Dev("d", "[::1]:0", nil); err != nil || !slices.Equal(cfg.Listeners[0].Hosts, []string{"::1"}) {
		t.Errorf("%+v %v", cfg.Listeners, err)
	}
	for _, listen := range []string{"0.0.0.0:9092", "9092", "example.org:9092", "localhost:http"} {
		if _, err := Dev("d", listen, nil); err == nil || !strings.Contains(err.Error(), "--listen "+listen) {
			t.Errorf("%s: %v", listen, err)
		}
	}
}

func TestDevStartsGroupsAtOnce(t *testing.T) {
	cfg, err := Dev("d", "localhost:9092", nil)
	for _, key := range []string{"group.initial.rebalance.delay.ms", "group.streams.initial.rebalance.delay.ms"} {
		if err != nil || cfg.Static[key] != "0" {
			t.Errorf("%s is %q: %v", key, cfg.Static[key], err)
		}
	}
}

func TestAKeyThatIsSetTwiceIsWarnedOf(t *testing.T) {
	cfg, err := Read(Source{File: "f", Data: []byte("process.roles=broker,controller\nnode.id=1\nlog.dirs=/d\nlisteners=PLAINTEXT://localhost:9092\nnum.partitions=1\nnum.partitions=2\nnode.id=1\n")})
	if err != nil || cfg.Static["num.partitions"] != "2" || !slices.Equal(cfg.Warnings, []string{"f:6: num.partitions is also set in line 5; the last value wins"}) {
		t.Errorf("%v %q", err, cfg.Warnings)
	}
}

func TestKeysOfOlderReleasesAndOfPluginsAreNoSlips(t *testing.T) {
	for key := range strings.FieldsSeq(`port host.name advertised.port advertised.host.name log.message.format.version
		inter.broker.protocol.version log.message.timestamp.difference.max.ms offsets.commit.required.acks
		control.plane.listener.name controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms
		delegation.token.master.key broker.id.generation.enable reserved.broker.max.id auto.include.jmx.reporter
		leader.imbalance.per.broker.percentage log.message.downconversion.enable password.encoder.secret
		quota.producer.default quota.consumer.default confluent.support.metrics.enable cruise.control.metrics.topic
		strimzi.authorization.client.id opa.authorizer.url`) {
		text := "node.id=1\nlog.dirs=/d\n" + key + "=1"
		if _, err := Read(Source{File: "f", Data: []byte(text)}); err != nil && strings.Contains(err.Error(), "did you mean") {
			t.Errorf("%s: %v", key, err)
		}
	}
}
