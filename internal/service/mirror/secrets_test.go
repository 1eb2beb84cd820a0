package mirror

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func secretsOf(t *testing.T, lines ...string) *Secrets {
	t.Helper()
	values := map[string]string{}
	for _, line := range lines {
		key, value, _ := strings.Cut(strings.TrimPrefix(line, "klamm.mirror."), "=")
		values[key] = value
	}

	o, err := ParseOptions(values, "klamm.mirror.", []string{"SOURCE_PASSWORD=swordfish", "OTHER=x"})
	if err != nil {
		t.Fatal(err)
	}
	return o.Secrets
}

func secretFile(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "source")
	if err := os.WriteFile(path, []byte("password=swordfish"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTheRemedyForAnUndeclaredProviderDeclaresIt(t *testing.T) {
	file := secretFile(t)
	references := []string{"${file:" + file + ":password}", "${env:SOURCE_PASSWORD}", "${dir:" + filepath.Dir(file) + ":source}"}
	for _, reference := range references {
		values := map[string]string{"sasl.password": reference}
		_, _, err := secretsOf(t).Resolve(values)
		if err == nil {
			t.Fatalf("%s was accepted", reference)
		}

		_, lines, _ := strings.Cut(err.Error(), "restart it: ")
		resolved, scrub, err := secretsOf(t, strings.Split(lines, "  ")...).Resolve(values)
		if err != nil || !strings.HasSuffix(resolved["sasl.password"], "swordfish") {
			t.Fatalf("with %s, %s gives %v, %v", lines, reference, resolved, err)
		}
		if got := scrub("bad login " + resolved["sasl.password"]); got != "bad login [hidden]" {
			t.Errorf("the message is %s", got)
		}
	}
}

func TestAMirrorUsesOnlyAllowedFiles(t *testing.T) {
	file, outside, reserved := secretFile(t), secretFile(t), secretFile(t)
	s := secretsOf(t, "config.providers=file", "config.providers.file.class=FileConfigProvider",
		"allowed.paths="+filepath.Dir(file)+","+filepath.Dir(reserved), "ssl.keystore.location="+reserved)

	for path, want := range map[string]string{file: "", outside: "klamm.mirror.allowed.paths", reserved: "a file of its own"} {
		for key, value := range map[string]string{"sasl.password": "${file:" + path + ":password}", "ssl.key.location": path} {
			_, _, err := s.Resolve(map[string]string{key: value})
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s=%s: got %v, want %q", key, value, err, want)
			}
		}
	}
}

func TestNilSecretsPassPlainProperties(t *testing.T) {
	resolved, _, err := (*Secrets)(nil).Resolve(map[string]string{"bootstrap.servers": "a:1"})
	if err != nil || resolved["bootstrap.servers"] != "a:1" {
		t.Errorf("got %v, %v", resolved, err)
	}
}
