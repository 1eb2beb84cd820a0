package mirror

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// readIn reads a source in a new working directory with some files, which it also returns.
func readIn(t *testing.T, s source, files map[string]string) (values map[string]string, dir string, err error) {
	t.Helper()
	dir = t.TempDir()
	t.Chdir(dir)
	for name, content := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	a := &app.App{Err: t.Output(), Env: func(name string) string { return map[string]string{"XDG_CONFIG_HOME": dir}[name] }}
	values, err = s.read(a, &cobra.Command{})
	return values, dir, err
}

func TestAProfilesSecretsBecomeReferencesAndItsPathsAbsolute(t *testing.T) {
	const profiles = `version: 1
profiles:
  kafka:
    brokers: [a:1, b:2]
    registry: https://registry
    properties:
      sasl.password: file:password
      ssl.key.password: env:KEY
      basic.auth.user.info: me:env:REGISTRY
      ssl.ca.location: ca.pem
      ssl.key.location: elsewhere.pem
`
	files := map[string]string{"klamm/config.yaml": profiles, "password": "swordfish", "ca.pem": ""}
	got, dir, err := readIn(t, source{profile: "kafka", topics: []string{"a{1,2}", "b"}}, files)

	want := map[string]string{
		"bootstrap.servers":    "a:1,b:2",
		"schema.registry.url":  "https://registry",
		"sasl.password":        "${dir:" + dir + ":password}",
		"ssl.key.password":     "${env:KEY}",
		"basic.auth.user.info": "me:${env:REGISTRY}",
		"ssl.ca.location":      filepath.Join(dir, "ca.pem"),
		"ssl.key.location":     "elsewhere.pem",
		"topics.include":       "a{1,2},b",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestTheRemedyForAPasswordInAJavaClientsFileWorks(t *testing.T) {
	files := map[string]string{"client.properties": "\ufeffbootstrap.servers = a:1\r\n" +
		"config.providers=env\r\n" +
		"key.deserializer=org.apache.kafka.common.serialization.StringDeserializer\r\n" +
		"security.protocol=SASL_PLAINTEXT\r\n" +
		"sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\r\n" +
		"  username=\"me\" password=\"swordfish\";\r\n"}

	_, dir, err := readIn(t, source{file: "client.properties"}, files)
	if err == nil {
		t.Fatal("the password was accepted")
	}
	set := "sasl.jaas.config=${file:" + filepath.Join(dir, "client.properties") + ":sasl.jaas.config}"
	if f := failure.From(err); !strings.Contains(f.Try, "--set '"+set+"'") || strings.Contains(f.Error()+f.Try, "swordfish") {
		t.Errorf("got %+v", *f)
	}

	values, _, err := readIn(t, source{file: "client.properties", set: []string{set}}, files)
	if err == nil {
		_, err = mirrors.Parse("old", values)
	}
	if err != nil || values["sasl.jaas.config"] != strings.TrimPrefix(set, "sasl.jaas.config=") {
		t.Errorf("got %v, %v", values, err)
	}
}

func TestACommandIsNoSecretOfAMirror(t *testing.T) {
	_, _, err := readIn(t, source{set: []string{"sasl.password=cmd:pass show kafka"}}, nil)
	if err == nil || !strings.Contains(failure.From(err).Try, "${file:PATH:sasl.password}") {
		t.Errorf("got %v", err)
	}
}

func TestPathsInLoginsAndReferencesBecomeAbsolute(t *testing.T) {
	const module = "com.sun.security.auth.module.Krb5LoginModule required principal=\"me\" keyTab="
	set := []string{"sasl.jaas.config=" + module + `"me.keytab";`, "ssl.truststore.password=${file:secrets:store}"}
	got, dir, err := readIn(t, source{set: set}, map[string]string{"me.keytab": "", "secrets": ""})

	want := map[string]string{
		"sasl.jaas.config":        module + `"` + filepath.Join(dir, "me.keytab") + `";`,
		"ssl.truststore.password": "${file:" + filepath.Join(dir, "secrets") + ":store}",
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}
