package spec

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestConnectorsReachOnlyTheAllowedDirectories(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	w, err := ParseWorker(map[string]string{"allowed.paths": dir}, "", nil)
	if err != nil {
		t.Fatal(err)
	}
	paths := map[string]bool{
		dir + "/file": true, dir + "/new/file": true,
		dir + "-sibling/file": false, dir + "/../file": false, dir + "/.ssh/key": false, outside + "/file": false, "": false,
	}
	if os.Symlink(outside, filepath.Join(dir, "link")) == nil && os.Symlink(outside+"/missing", filepath.Join(dir, "dangling")) == nil {
		paths[dir+"/link/file"], paths[dir+"/dangling"] = false, false
	}
	for path, allowed := range paths {
		if err := (&Connector{Worker: w}).CheckPath(path); (err == nil) != allowed {
			t.Errorf("%q: %v", path, err)
		}
	}
}

func TestJavasWorkerFileIsRead(t *testing.T) {
	w, err := ParseWorker(map[string]string{
		"bootstrap.servers": "b:9092", "plugin.path": "/usr/share/java", "connect.protocol": "sessioned", "producer.linger.ms": "5",
		"offset.storage.topic": "offsets", "offset.storage.min.insync.replicas": "2", "offset.storage.replication.factor": "-1",
	}, "", nil)
	got := fmt.Sprint(w.Client, w.Warnings, w.Topic("offset"))
	const want = "map[bootstrap.servers:b:9092] [] {offsets 25 -1 map[min.insync.replicas:2]}"
	if got != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
	for key, value := range map[string]string{"producer.linger.ms": "soon", "key.converter": "Missing", "status.storage.partitions": "0"} {
		_, err := ParseWorker(map[string]string{key: value}, "klamm.connect.", nil)
		if !strings.HasPrefix(fmt.Sprint(err), "klamm.connect."+key) {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestTheWorkersLoginDoesNotGoToBrokersThatAConnectorNames(t *testing.T) {
	config, _ := connect.Definition{}.Parse(map[string]string{"producer.override.bootstrap.servers": "other:9092"})
	c := Connector{Config: config, Worker: &Worker{Client: map[string]string{"bootstrap.servers": "own:9092", "sasl.password": "p"}}}
	producer, admin := c.ClientProperties("producer"), c.ClientProperties("admin")
	if producer["sasl.password"] != "" || admin["sasl.password"] != "p" {
		t.Errorf("got %v and %v", producer, admin)
	}
}

func TestAConnectorThatChoosesItsLoginOrBrokersGetsNoCommandOfTheWorker(t *testing.T) {
	w := newWorker(t, "producer.security.protocol=SASL_PLAINTEXT", "producer.sasl.mechanism=AWS_MSK_IAM")
	for line, want := range map[string]bool{
		"linger.ms=5":                   false,
		"bootstrap.servers=127.0.0.1:1": true,
		`sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsProfileName="admin";`: true,
	} {
		config, _ := connect.Definition{}.Parse(keysOf([]string{"producer.override." + line}))
		if got, err := (&Connector{Config: config, Worker: w}).Client("producer", 0); err != nil || got.IsDelegated() != want {
			t.Errorf("%s: the login is not as expected (%v)", line, err)
		}
	}
}

func TestOverridesNeitherBorrowTheWorkersSecretsNorYieldToThem(t *testing.T) {
	w := newWorker(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.oauthbearer.client.secret=s",
		`sasl.jaas.config=PlainLoginModule required username="worker" password="p";`)

	for line, dropped := range map[string]string{
		"metadata.broker.list=127.0.0.1:1":                       "sasl.jaas.config",
		"sasl.oauthbearer.token.endpoint.url=http://127.0.0.1:1": "sasl.oauthbearer.client.secret",
		"sasl.username=me": "sasl.jaas.config",
	} {
		config, _ := connect.Definition{}.Parse(keysOf([]string{"admin.override." + line}))
		if got := (&Connector{Config: config, Worker: w}).ClientProperties("admin"); got[dropped] != "" {
			t.Errorf("%s: got %v", line, got)
		}
	}

	w.Secret = func(value string) (string, error) { return "", fmt.Errorf("resolved %s", value) }
	if _, err := w.Parse(sinkWith("admin.override.sasl.username=me", "admin.override.sasl.password=env:WORKERS")); err != nil {
		t.Error(err)
	}
}

func TestRedactHidesSecretsButNotReferences(t *testing.T) {
	for line, want := range map[string]string{
		"connection.password x":                           Hidden,
		"connection.pasword x":                            Hidden,
		"connection.passwrod x":                           Hidden,
		"connection.pwd x":                                Hidden,
		"connection.pass x":                               Hidden,
		"connection.password ${file:/etc/db:password}":    "${file:/etc/db:password}",
		"consumer.override.sasl.jaas.config x ${env:P};":  Hidden,
		"value.converter.basic.auth.user.info me:x":       Hidden,
		"connection.url jdbc:mysql://h/db?password=x&a=1": "jdbc:mysql://h/db?password=[hidden]&a=1",
		"connection.url postgres://me:x@y@h:5432/db":      "postgres://me:[hidden]@h:5432/db",
		"http.url https://h/?access_token=x&n=1&sig=y":    "https://h/?access_token=[hidden]&n=1&sig=[hidden]",
		"http.url https://h/?api-key=x&key=${key}":        "https://h/?api-key=[hidden]&key=${key}",
		"connection.url postgres://h:5432/db":             "postgres://h:5432/db",
		"key.converter StringConverter":                   "StringConverter",
	} {
		key, value, _ := strings.Cut(line, " ")
		if got := new(Worker).Redact(map[string]string{key: value})[key]; got != want {
			t.Errorf("%s: got %s", line, got)
		}
	}
}

func FuzzFile(f *testing.F) {
	mutate.Add(f, 200, []byte(`{"name": "a", "initial_state": "paused", "config": {"n": 1, "b": true, "x": null, "url": "a://b:c@d"}}`))
	mutate.Add(f, 100, []byte(`{"name": "a", "password": "p"}`))
	mutate.Add(f, 100, []byte("name=a\nurl=a?password=b\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := ParseFile("file", data)
		if err != nil {
			return
		}
		w, stored := new(Worker), c.Config.Set()
		sent := w.Redact(stored)
		if w.Mask(store.Connector{Config: stored}).Restore(sent, stored); !maps.Equal(sent, stored) {
			t.Errorf("%v came back as %v", stored, sent)
		}
	})
}

func TestJSONAfterOtherTextIsNotReadAsProperties(t *testing.T) {
	for _, before := range []string{"// a sink\n", "# a sink\n", "```json\n"} {
		_, err := ParseFile("sink.json", []byte(before+`{"name": "a", "connector.class": "Sink"}`))
		if !strings.HasPrefix(fmt.Sprint(err), "sink.json: line 2: ") {
			t.Errorf("%q: %v", before, err)
		}
	}
	if _, err := ParseFile("sink.properties", []byte("name=a\nschema=\\\n{\"type\": \"string\"}\n")); err != nil {
		t.Error(err)
	}
}

func TestAMissingSettingIsCalledMissing(t *testing.T) {
	w, _ := ParseWorker(nil, "", nil)
	if _, err := w.Parse(map[string]string{"name": "a"}); !strings.HasPrefix(fmt.Sprint(err), "connector.class: a value is required") {
		t.Errorf("got %v", err)
	}
	if err := (&Connector{Worker: w}).CheckPath("file"); !strings.Contains(fmt.Sprint(err), "klamm.connect.allowed.paths is not set") {
		t.Errorf("got %v", err)
	}
}

func TestASecretThatIsBrokenOverLinesIsRefusedWithoutBeingShown(t *testing.T) {
	for _, content := range []string{
		"ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----\n",
		"sasl.jaas.config=PlainLoginModule required\n  password=\"hunter2\";\n",
	} {
		_, err := ParseFile("file", []byte(content))
		if got := fmt.Sprint(err); !strings.HasPrefix(got, "file: line 2: ") || strings.Contains(got, "hunter2") {
			t.Errorf("%q: %v", content, err)
		}
	}
	if _, err := ParseFile("file", []byte("sasl.jaas.config=PlainLoginModule required;\nquery=SELECT 'a'\nname=b\n")); err != nil {
		t.Error(err)
	}
}

func TestAWorkersFileLeadsToTheSetWithItsConverter(t *testing.T) {
	_, err := ParseWorker(map[string]string{"value.converter": "io.debezium.converters.BinaryDataConverter"}, "", nil)
	if !strings.Contains(fmt.Sprint(err), "klamm connect plugins add mongodb") {
		t.Errorf("got %v", err)
	}
}
