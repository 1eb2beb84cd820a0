package nodeconfig

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/security/jaas"
)

// readLines reads a node with one listener of a protocol, and more lines.
func readLines(protocol string, environment []string, lines ...string) (Config, error) {
	base := []string{
		"node.id=1", "process.roles=broker,controller", "log.dirs=d",
		"listeners=" + protocol + "://127.0.0.1:9092", "security.inter.broker.protocol=" + protocol,
	}
	return Read(Source{File: "f", Environment: environment, Data: []byte(strings.Join(append(base, lines...), "\n"))})
}

func oauthLines(prefix string) []string {
	prefix += "sasl.oauthbearer."
	return []string{
		"sasl.enabled.mechanisms=OAUTHBEARER",
		prefix + "jwks.endpoint.url=file:///keys", prefix + "expected.issuer=idp", prefix + "expected.audience=kafka",
	}
}

func TestOAuthKeysOfTheMechanismWin(t *testing.T) {
	const own = "listener.name.sasl_plaintext.oauthbearer."
	for want, lines := range map[string][]string{
		"kafka": oauthLines(own),
		"operators": append(oauthLines(""), "listener.name.sasl_plaintext.sasl.oauthbearer.expected.audience=others",
			own+"sasl.oauthbearer.expected.audience=operators"),
	} {
		cfg, err := readLines(saslPlaintext, nil, lines...)
		if got := cfg.Logins[saslPlaintext].OAuth.Audiences; err != nil || !slices.Equal(got, []string{want}) || len(cfg.Warnings) > 0 {
			t.Errorf("the audiences are %q, want %s; %q, %v", got, want, cfg.Warnings, err)
		}
	}
}

func TestNoSecurityKeyIsIgnoredSilently(t *testing.T) {
	const own = "listener.name.sasl_ssl."
	const handler = own + "oauthbearer.sasl.server.callback.handler.class="
	module := jaas.Class("OAUTHBEARER") + " required"
	for line, want := range map[string]string{
		handler + "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler": "",
		handler + "com.example.Validator":                                                        "cannot load Java classes",
		"principal.builder.class=com.example.Builder":                                            "cannot load Java classes",
		"create.topic.policy.class.name=com.example.Policy":                                      "cannot load Java classes",
		"ssl.client.auth=required":                                                               "write " + own + "ssl.client.auth=required",
		own + "ssl.client.auth=required":                                                         "",
		own + "oauthbearer.ssl.client.auth=required":                                             "cannot be set for a single mechanism",
		"listener.name.SASL_SSL.ssl.client.auth=required":                                        "lower case",
		"listener.name.outer.ssl.client.auth=required":                                           "no listener OUTER",
		own + "super.users=User:a":                                                               "cannot be set for a single listener",
		own + "plain.connections.max.reauth.ms=1000":                                             "does not have the mechanism PLAIN",
		own + "gssapi.sasl.oauthbearer.expected.audience=a":                                      "belongs to another mechanism",
		own + "oauthbearer.sasl.oauthbearer.expected.audiencess=a":                               "unknown and ignored",
		"sasl.jaas.config=" + module + ";":                                                       "needs a listener and a mechanism",
		own + "sasl.jaas.config=" + module + ";":                                                 "needs a mechanism",
		own + "oauthbearer.sasl.jaas.config=" + module + ` unsecuredValidatorRequiredScope="a";`: "unsecuredValidatorRequiredScope",
		"ssl.cipher.suites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256,TLS_AES_128_GCM_SHA256":           "and is skipped",
		`ssl.principal.mapping.rules=RULE:^CN=(\w+).*$/$1/,DEFAULT`:                              `ssl.principal.mapping.rules loses the backslash in \w`,
		`ssl.keystore.password=a\b`:                                                              "",
	} {
		cfg, err := readLines(saslSecure, nil, append(oauthLines(""), line)...)
		if got := strings.Join(cfg.Warnings, "\n"); err != nil || !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: warnings %q, want %q; %v", line, got, want, err)
		}
	}
	for variable, want := range map[string]string{
		"KAFKA_LISTENER_NAME_SASL_SSL_PLAIN_SASL_JAAS_CONFIG=secret": "write __ for an underscore",
		"KAFKA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=required":      "write __ for an underscore",
		"KAFKA_SSL_CLIENT_AUTH=required":                             "no listener uses TLS",
	} {
		cfg, err := readLines(plaintext, []string{variable})
		if got := strings.Join(cfg.Warnings, "\n"); err != nil || !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: warnings %q, want %q; %v", variable, got, want, err)
		}
	}
}

func TestTheJAASFileInKafkaOptsCountsLessThanKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "jaas.conf")
	environment := []string{"KAFKA_OPTS=-Xmx1g -Djava.security.auth.login.config=" + path}
	const mechanisms = "sasl.enabled.mechanisms=PLAIN"
	key := "listener.name.sasl_plaintext.plain.sasl.jaas.config=" + jaas.Class("PLAIN") + ` required user_anna="key";`
	if _, err := readLines(saslPlaintext, environment, mechanisms); err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("a missing file that is needed: %v", err)
	}
	if cfg, err := readLines(saslPlaintext, environment, mechanisms, key); err != nil || len(cfg.Warnings) != 1 {
		t.Errorf("a missing file that is not needed: %q, %v", cfg.Warnings, err)
	}
	if err := os.WriteFile(path, []byte("KafkaServer { "+jaas.Class("PLAIN")+` required user_anna="file"; };`), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, line := range map[string]string{"file": "", "key": key} {
		cfg, err := readLines(saslPlaintext, environment, mechanisms, line)
		if got := cfg.Logins[saslPlaintext].Passwords["anna"]; got != want {
			t.Errorf("the password is %q, want %q; %v", got, want, err)
		}
	}
}

func TestVariablesCanDeclareProviders(t *testing.T) {
	cfg, err := readLines(plaintext, []string{
		"KAFKA_CONFIG_PROVIDERS=env", "KAFKA_CONFIG_PROVIDERS_ENV_CLASS=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
		"KAFKA_NUM_PARTITIONS=${env:N}", "N=7",
	})
	if err != nil || cfg.Static["num.partitions"] != "7" {
		t.Errorf("num.partitions=%s, %v", cfg.Static["num.partitions"], err)
	}
}

func TestABrokerNeedsTheProtocolOfItsControllers(t *testing.T) {
	const remedy = "write CONTROLLER:SSL on all nodes"
	for protocol, differs := range map[string]bool{plaintext: true, secure: false} {
		source := Source{File: "f", Data: []byte(strings.Join([]string{
			"node.id=1", "process.roles=broker", "log.dirs=d", "listeners=SSL://127.0.0.1:9092", "security.inter.broker.protocol=SSL",
			"controller.listener.names=CONTROLLER", "listener.security.protocol.map=SSL:SSL,CONTROLLER:" + protocol,
			"controller.quorum.voters=2@127.0.0.1:9093", "ssl.client.auth=required", "super.users=User:CN=node",
		}, "\n"))}
		cfg, err := Read(source)
		if err != nil || strings.Contains(strings.Join(cfg.Warnings, "\n"), remedy) != differs {
			t.Errorf("a start with controllers that use %s: %q, %v", protocol, cfg.Warnings, err)
		}
		source.Strict = true
		if _, err = Read(source); (err != nil) != differs || differs && !strings.Contains(err.Error(), remedy) {
			t.Errorf("a check with controllers that use %s: %v", protocol, err)
		}
	}
}

func TestALineThatLostItsBackslashIsNamedButNotShown(t *testing.T) {
	for _, protocol := range []string{plaintext, "INVALID"} {
		cfg, err := readLines(protocol, nil, "ssl.keystore.key=-----BEGIN PRIVATE KEY-----", "MIIsecret", "-----END PRIVATE KEY-----")
		said := strings.Join(cfg.Warnings, "\n")
		if err != nil {
			said = err.Error()
		}
		if strings.Contains(said, "secret") || strings.Count(said, "seems to continue ssl.keystore.key") != 1 {
			t.Errorf("%s: %s", protocol, said)
		}
	}
}
