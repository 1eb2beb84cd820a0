package nodeconfig

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/jaas"
)

func TestAKeyThatWouldLeaveTheNodeOpenIsRefused(t *testing.T) {
	module := jaas.Class("PLAIN") + ` required user_anna="secret";`

	for _, line := range []string{
		"authorizer.class=" + acl.StandardAuthorizer,
		"authorizer=" + acl.StandardAuthorizer,
		"authoriser.class.name=" + acl.StandardAuthorizer,
		"kafka.authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
		"listener.name.plaintext.authorizer.class.name=" + acl.StandardAuthorizer,
		"sasl.enabled.mechanisms=SCRAM-SHA-512",
		"sasl.jaas.config=" + module,
		"listener.name.plaintext.plain.sasl.jaas.config=" + module,
		"listener.name.sasl_ssl.plain.sasl.jaas.config=" + module,
	} {
		key, value, _ := strings.Cut(line, "=")
		if _, err := readLines(plaintext, nil, line); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", line, err)
		}

		variable := VariableOfKey(key)
		_, err := readLines(plaintext, []string{variable + "=" + value})
		if err == nil || !strings.Contains(err.Error(), variable) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", variable, err)
		}
	}
}

func TestKeysThatLeaveNothingOpenAreAccepted(t *testing.T) {
	for _, lines := range [][]string{
		{"sasl.enabled.mechanisms=GSSAPI"}, // Kafka's default
		{"authorizer.class.name="},
		{"authorizer.class.name=" + acl.StandardAuthorizer, "confluent.authorizer.class=" + acl.StandardAuthorizer},
	} {
		if _, err := readLines(plaintext, nil, lines...); err != nil {
			t.Errorf("%s: %v", lines, err)
		}
	}

	cfg, err := Read(Source{File: "f", KafkaTrust: true, Overrides: []string{
		"node.id=1", "log.dirs=data", "listeners=PLAINTEXT://127.0.0.1:9092", "sasl.enabled.mechanisms=PLAIN",
	}})
	if err != nil || !strings.Contains(strings.Join(cfg.Warnings, "\n"), "no listener uses SASL") {
		t.Errorf("in the image: warnings %q; %v", cfg.Warnings, err)
	}
}
