package spec

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/klamm/klamm/connect"
)

// touch creates files and their directories.
func touch(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("key=value\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// link creates a symbolic link. It skips the test if the platform cannot create one.
func link(t *testing.T, target, name string) {
	t.Helper()
	checkLinked(t, os.Symlink(target, name))
}

// checkLinked skips the test if err shows that links are unavailable on this platform, and fails it on any other error.
func checkLinked(t *testing.T, err error) {
	t.Helper()

	// Windows returns ERROR_PRIVILEGE_NOT_HELD to a user who may not create symbolic links.
	const privilegeNotHeld = syscall.Errno(1314)
	lacksPrivilege := runtime.GOOS == "windows" && errors.Is(err, privilegeNotHeld)
	if lacksPrivilege || errors.Is(err, errors.ErrUnsupported) {
		t.Skipf("links are unavailable: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// newWorker returns a worker that has the connector Sink. lines are its keys.
func newWorker(t *testing.T, lines ...string) *Worker {
	t.Helper()
	w, err := ParseWorker(keysOf(lines), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	w.Connectors = []connect.Connector{sink{}}
	return w
}

func keysOf(lines []string) map[string]string {
	keys := map[string]string{}
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		keys[key] = value
	}
	return keys
}

// sinkWith returns the configuration of a Sink that also has the keys in lines.
func sinkWith(lines ...string) map[string]string {
	return keysOf(append([]string{"name=s", "connector.class=Sink", "topics=in"}, lines...))
}

func TestPrivateFilesAreOutOfReachInAnAllowedDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	touch(t, "lines.txt", "data/log", "other/meta.properties", "secure/ca.key", "secure/node.password", "secure/clients/password",
		"local/cluster.json", "local/node-1.properties", "worker.p12", "worker.keytab", "client.pem",
		"offsets", "mount/..2026/secret")
	link(t, "data", "link")
	link(t, "..2026/secret", "mount/secret")
	link(t, "../mount", "data/moved")
	link(t, "data/missing", "dangling")
	checkLinked(t, os.Link("worker.p12", "hard"))

	w := newWorker(t, "allowed.paths=.", "listeners.https.ssl.keystore.location=worker.p12",
		"offset.storage.file.filename=offsets",
		`producer.sasl.jaas.config=Krb5LoginModule required keyTab="worker.keytab";`)
	w.Reserve("data", "state", "")
	w.Client = map[string]string{"ssl.key.location": "client.pem"}
	c := &Connector{Worker: w}

	for path := range strings.FieldsSeq(`data data/log data/new ./data//log link/log link/new data/moved/secret dangling state/new
		other/topic-0/log secure/clients/password local/node-1.properties worker.p12 hard worker.keytab client.pem offsets`) {
		if err := c.CheckPath(path); err == nil {
			t.Errorf("%s is allowed", path)
		}
	}
	for path := range strings.FieldsSeq("lines.txt new/file data2/log state2 mount/secret") {
		if err := c.CheckPath(path); err != nil {
			t.Error(err)
		}
	}
}

func TestTheWorkersTrustStoreServesOnlyAsATrustStore(t *testing.T) {
	t.Chdir(t.TempDir())
	touch(t, "secure/ca.pem", "secure/password")
	w := newWorker(t, "allowed.paths=.", "ssl.ca.location=secure/ca.pem")
	w.Reserve("secure")
	c := &Connector{Worker: w}

	if err := c.CheckTrustStore("secure/ca.pem"); err != nil {
		t.Error(err)
	}
	if c.CheckPath("secure/ca.pem") == nil || c.CheckTrustStore("secure/password") == nil {
		t.Error("a private file is allowed")
	}
}

func TestTheOperatorsOwnConnectorMayUseAnyFileExceptANodesData(t *testing.T) {
	t.Chdir(t.TempDir())
	touch(t, "data/meta.properties", "key.pem")
	c := &Connector{Worker: newWorker(t, "ssl.key.location=key.pem"), trusted: true}

	if err := c.CheckPath("key.pem"); err != nil {
		t.Error(err)
	}
	if c.CheckPath("data/topic-0/log") == nil {
		t.Error("the data is allowed")
	}
}

func TestEveryPathInTheWorkersKeysForAConnectorIsChecked(t *testing.T) {
	top := filepath.ToSlash(t.TempDir())
	touch(t, top+"/outside/file", top+"/allowed/data/file", top+"/allowed/certs/readme")
	link(t, top+"/outside/file", top+"/allowed/link")
	link(t, top+"/outside/file", top+"/allowed/certs/ca.pem")
	w := newWorker(t, "allowed.paths="+top+"/allowed", "config.providers=file,dir,listed",
		"config.providers.file.class=FileConfigProvider", "config.providers.dir.class=DirectoryConfigProvider",
		"config.providers.listed.class=DirectoryConfigProvider", "config.providers.listed.param.allowed.paths="+top+"/allowed")
	w.Reserve(top + "/allowed/data")

	lines := []string{
		"value.converter.schema.registry.ssl.truststore.location=PATH",
		"value.converter.schema.registry.ssl.keystore.location=PATH",
		"value.converter.avro.schema.registry.ssl.keystore.location=PATH",
		"value.converter.ssl.truststore.location=PATH",
		"key.converter.ssl.keystore.location=PATH",
		"password=${file:PATH:key}",
		"password=${dir:DIR:NAME}",
		"password=${listed:DIR:NAME}",
		"transforms.a.static.value=${file:PATH:key}",
	}
	for _, kind := range clientKinds {
		for _, property := range []string{
			"ssl.truststore.location=PATH", "ssl.keystore.location=PATH", "ssl.ca.location=PATH", "ssl.key.location=PATH",
			"ssl.certificate.location=PATH", "ssl.ca.location=" + top + "/allowed/certs",
			"sasl.kerberos.keytab=FILE:PATH", "sasl.oauthbearer.assertion.file=PATH", "sasl.password=file:PATH",
			"sasl.oauthbearer.token.endpoint.url=file:PATH", "sasl.oauthbearer.token.endpoint.url=file://localhostPATH",
			"sasl.oauthbearer.token.endpoint.url=file:" + top + "/allowed/%2e%2e/outside/file",
			"sasl.oauthbearer.token.endpoint.url=file:" + top + "/allowed/%64ata/file",
			`sasl.jaas.config=Krb5LoginModule required keyTab="PATH"`,
			`sasl.jaas.config=Krb5LoginModule required ticketCache="FILE:PATH";`,
			`sasl.jaas.config=OAuthBearerLoginModule required ssl.keystore.location="PATH";`,
		} {
			lines = append(lines, kind+".override."+property)
		}
	}

	for _, line := range lines {
		for _, path := range []string{top + "/outside/file", top + "/allowed/data/file", top + "/allowed/link"} {
			line := strings.NewReplacer("PATH", path, "DIR", filepath.Dir(path), "NAME", filepath.Base(path)).Replace(line)
			_, err := w.Parse(sinkWith(line,
				"key.converter=Avro", "key.converter.schema.registry.url=https://127.0.0.1",
				"value.converter=Avro", "value.converter.schema.registry.url=https://127.0.0.1"))

			got := fmt.Sprint(err)
			if !strings.Contains(got, "may not use") && !strings.Contains(got, "allowed.paths") &&
				!strings.Contains(got, "contains ..") {
				t.Errorf("%s: got %s", line, got)
			}
		}
	}
}

func TestAProviderReadsItsOwnAllowedPathsOrElseTheWorkers(t *testing.T) {
	t.Chdir(t.TempDir())
	touch(t, "files/db", "secrets/.env")
	w := newWorker(t, "allowed.paths=files", "config.providers=file,listed", "config.providers.file.class=FileConfigProvider",
		"config.providers.listed.class=FileConfigProvider", "config.providers.listed.param.allowed.paths=secrets")

	for _, line := range []string{"password=${file:files/db:key}", "password=${listed:secrets/.env:key}"} {
		if _, err := w.Parse(sinkWith(line)); err != nil {
			t.Error(err)
		}
	}
}
