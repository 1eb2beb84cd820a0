package client

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/jaas"
)

func writeFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// loadConfig returns the Config for the lines of a file. It fails the test if a secret is taken for a command.
func loadConfig(t *testing.T, environ []string, lines ...string) (*Config, error) {
	t.Helper()
	values, err := LoadProperties(writeFile(t, strings.Join(lines, "\n")), environ)
	if err != nil {
		return nil, err
	}
	return NewConfig(values, func(v string) (string, error) {
		if strings.HasPrefix(v, "cmd:") {
			t.Errorf("%q would run", v)
		}
		return v, nil
	})
}

// firstMessage returns what the client sends first when it logs in.
func firstMessage(t *testing.T, c *Config) string {
	t.Helper()
	m, err := c.sasl()
	if err != nil {
		t.Fatal(err)
	}
	_, message, err := m.Authenticate(t.Context(), "broker:9092")
	if err != nil {
		t.Fatal(err)
	}
	return string(message)
}

func TestLoginsInFilesMeanWhatTheyMeanToJava(t *testing.T) {
	module := jaas.Class("PLAIN") + " required "
	environ := []string{
		"PASSWORD=pears", "COMMAND=cmd:echo pears",
		"KAFKA_OPTS=-Djava.security.auth.login.config=" + writeFile(t, "KafkaClient { "+module+"username=anna password=figs; };"),
	}
	base := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
		"config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider"
	const key = "sasl.jaas.config="
	for line, want := range map[string]string{
		key + module + `username='anna' password='pears';`:                   "\x00anna\x00pears",
		key + module + `username="anna" /* password="old" */ password=pears`: "\x00anna\x00pears",
		key + module + `username="anna" password="${env:PASSWORD}";`:         "\x00anna\x00pears",
		key + module + `username="anna" password="cmd:echo pears";`:          "\x00anna\x00cmd:echo pears",
		"": "\x00anna\x00figs",
		key + jaas.Class("SCRAM-SHA-256") + " required username=id password=hmac tokenauth=true;\nsasl.mechanism=SCRAM-SHA-256": ",tokenauth=true",
	} {
		if c, err := loadConfig(t, environ, base, line); err != nil {
			t.Errorf("%s: %v", line, err)
		} else if got := firstMessage(t, c); !strings.HasSuffix(got, want) {
			t.Errorf("%s: the client sends %q, want %q", line, got, want)
		}
	}
	for name := range strings.FieldsSeq(secretProperties) {
		for _, value := range []string{"cmd:echo pears", `\ cmd:echo pears`, "${env:COMMAND}"} {
			if _, err := loadConfig(t, environ, base, name+"="+value); err == nil || !strings.Contains(err.Error(), "runs no commands") {
				t.Errorf("%s=%s: %v", name, value, err)
			}
		}
	}
}

func TestValuesThatJavaAcceptsMakeAClient(t *testing.T) {
	const maxInt, maxLong = "2147483647", "9223372036854775807"
	lines := []string{
		"max.in.flight.requests.per.connection=5", "max.in.flight.requests.per.connection=1\nenable.idempotence=false",
		"max.in.flight.requests.per.connection=100\nacks=1", "connections.max.idle.ms=-1", "acks=ALL", "group.instance.id=",
		"partitioner.class=", "partitioner.class=com.example.ByRegion", "partition.assignment.strategy=com.example.Assignor",
		"receive.message.max.bytes=1000", "session.timeout.ms=2000", "session.timeout.ms=" + maxInt,
		"sasl.oauthbearer.expected.audience=kafka", "config.providers=vault\nconfig.providers.vault.class=com.example.Vault",
	}
	for name := range strings.FieldsSeq("buffer.memory connections.max.idle.ms linger.ms metadata.max.age.ms socket.connection.setup.timeout.ms") {
		lines = append(lines, name+"=0", name+"=1", name+"="+maxLong)
	}
	for name := range strings.FieldsSeq(`delivery.timeout.ms fetch.max.bytes fetch.max.wait.ms fetch.min.bytes max.partition.fetch.bytes
		max.poll.interval.ms max.request.size request.timeout.ms retries transaction.timeout.ms`) {
		lines = append(lines, name+"=0", name+"=1", name+"="+maxInt)
	}
	for _, line := range lines {
		c, err := loadConfig(t, nil, line)
		if err == nil {
			err = kgo.ValidateOpts(append([]kgo.Opt{kgo.MetadataMinAge(50 * time.Millisecond)}, c.Options()...)...)
		}
		if err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestSecurityPropertiesWithoutEffectGetAWarning(t *testing.T) {
	for line, want := range map[string]string{
		"ssl.crl.location=/crl":                                                          "ssl.crl.location",
		"sasl.login.callback.handler.class=com.example.Handler":                          "sasl.login.callback.handler.class",
		"security.protocol=SSL\nssl.cipher.suites=TLS_NEW_CIPHER,TLS_AES_128_GCM_SHA256": "TLS_NEW_CIPHER",
		"ssl.truststore.location=/ca.pem":                                                "security.protocol is not set",
	} {
		if c, err := loadConfig(t, nil, line); err != nil || !strings.Contains(strings.Join(c.Warnings, "\n"), want) {
			t.Errorf("%s: no warning about %s; %v", line, want, err)
		}
	}
}

func TestTheClientReadsJavasStoresAndPEMOnContinuedLines(t *testing.T) {
	const dir = "../security/keystore/testdata/"
	encrypted, err := os.ReadFile(dir + "aes.pem")
	if err != nil {
		t.Fatal(err)
	}
	continued := strings.ReplaceAll(strings.TrimSpace(string(encrypted)), "\n", " \\\n")
	for _, lines := range [][]string{
		{"ssl.keystore.location=" + dir + "manual.jks", "ssl.keystore.password=secret", "ssl.truststore.location=" + dir + "trust.jks"},
		{"ssl.keystore.location=" + dir + "several.p12", "ssl.keystore.password=secret", "ssl.ca.location=" + dir + "ca.pem"},
		{"ssl.keystore.key=" + continued, "ssl.key.password=secret", "ssl.truststore.certificates=" + continued},
		{"ssl.key.pem=" + continued, "ssl.certificate.pem=" + continued, "ssl.key.password=secret", "ssl.ca.pem=" + continued},
	} {
		c, err := loadConfig(t, nil, append(lines, "security.protocol=SSL")...)
		if err != nil {
			t.Errorf("%.60s: %v", lines[0], err)
			continue
		}
		if conf, err := c.tls(); err != nil || conf.RootCAs == nil || conf.Certificates[0].Leaf.Subject.CommonName != "node" {
			t.Errorf("%.60s: the stores are not used; %v", lines[0], err)
		}
	}
}

func TestATokenIsReadAgainBeforeItExpires(t *testing.T) {
	now := time.Now()
	token := func(life time.Duration) string {
		return "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, now.Add(life).Unix())) + ".AA"
	}
	old, current := token(time.Hour), token(time.Hour)
	c, err := NewConfig(map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", keyToken: "file:token"},
		func(string) (string, error) { return current, nil })
	if err != nil {
		t.Fatal(err)
	}
	current = token(2 * time.Hour)
	for _, step := range []struct {
		after time.Duration
		want  string
	}{{time.Minute, old}, {50 * time.Minute, current}} {
		c.Now = func() time.Time { return now.Add(step.after) }
		if got, err := c.token(t.Context()); got != step.want {
			t.Errorf("after %s the token is %s, want %s; %v", step.after, got, step.want, err)
		}
	}
}

func TestTokensComeFromAProviderWithAPrivateAuthority(t *testing.T) {
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if id+secret != "apppears" && r.FormValue("assertion") != "signed" {
			http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
			return
		}
		fmt.Fprintf(w, `{"access_token":"for-%s"}`, r.FormValue("scope"))
	}))
	defer provider.Close()
	authority := writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw})))
	load := func(options string, lines ...string) *Config {
		module := fmt.Sprintf("%s required ssl.truststore.location=%q %s;", jaas.Class("OAUTHBEARER"), authority, options)
		c, err := loadConfig(t, nil, append(lines, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER",
			keyEndpoint+"="+provider.URL, properties.Format("sasl.jaas.config", module))...)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for want, c := range map[string]*Config{
		"Bearer for-a\x01pool=1": load("clientId=app clientSecret=pears scope=a extension_pool=1"),
		"Bearer for-b": load("", "sasl.oauthbearer.client.credentials.client.id=app", "sasl.oauthbearer.scope=b",
			"sasl.oauthbearer.client.credentials.client.secret=pears"),
		"Bearer for-c": load("scope=c", properties.Format("sasl.oauthbearer.assertion.file", writeFile(t, "signed\n"))),
	} {
		if got := firstMessage(t, c); !strings.Contains(got, want) {
			t.Errorf("the client sends %q, want %q", got, want)
		}
	}
	_, err := load("clientId=app clientSecret=plums").token(t.Context())
	if err == nil || !strings.Contains(err.Error(), "invalid_client") || strings.Contains(err.Error(), "plums") {
		t.Errorf("a wrong secret: %v", err)
	}
}

func TestALineThatLostItsBackslashIsNamedButNotShown(t *testing.T) {
	const login = "sasl.jaas.config=M required username='a' \\ \n password='secret';\n"
	for protocol, refused := range map[string]bool{"SASL_SSL": true, "PLAINTEXT": false} {
		values, err := LoadProperties(writeFile(t, login+"security.protocol="+protocol), nil)
		if (err != nil) != refused || values["password"] != "" || refused && !strings.Contains(err.Error(), ":2: this line seems to continue") {
			t.Errorf("%s: %v, %v", protocol, values, err)
		}
	}
}
