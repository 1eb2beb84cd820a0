package container

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/jaas"
)

// read returns the setup of a container below a new directory, for which ROOT stands in the variables.
func read(t *testing.T, files map[string]string, variables ...string) (*Setup, error) {
	t.Helper()
	o := Options{Root: t.TempDir()}
	defaults, err := os.ReadFile("../../../release/image/server.properties")
	if err != nil {
		t.Fatal(err)
	}

	for _, set := range []map[string]string{{"etc/kafka/docker/server.properties": string(defaults)}, files} {
		for name, content := range set {
			path := filepath.Join(o.Root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, v := range variables {
		o.Environ = append(o.Environ, strings.ReplaceAll(v, "=ROOT", "="+o.Root))
	}
	return Read(o)
}

func mustRead(t *testing.T, files map[string]string, variables ...string) (s *Setup, cfg nodeconfig.Config, root string) {
	t.Helper()
	s, err := read(t, files, variables...)
	if err != nil {
		t.Fatal(err)
	}
	return s, s.Config, s.root
}

// oneOfThree returns the variables of a node whose clients and brokers share the listener ALL.
func oneOfThree(protocol string, more ...string) []string {
	return append([]string{
		"KAFKA_NODE_ID=1", "KAFKA_PROCESS_ROLES=broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093,3@c:9093", "KAFKA_LISTENERS=ALL://:9092,CONTROLLER://:9093",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,ALL:" + protocol,
	}, more...)
}

func TestClientsCountAsNodesOnlyWithoutAnAuthorizer(t *testing.T) {
	for _, protocol := range []string{"PLAINTEXT", "SSL"} {
		_, cfg, _ := mustRead(t, nil, oneOfThree(protocol)...)
		if !cfg.TrustedNodes().Include("ALL", auth.Anonymous) || !strings.Contains(fmt.Sprint(cfg.Warnings), "pose as a node") {
			t.Errorf("%s: nodes are %v, with the warnings %q", protocol, cfg.TrustedNodes(), cfg.Warnings)
		}

		guarded := oneOfThree(protocol, "KAFKA_AUTHORIZER_CLASS_NAME="+acl.StandardAuthorizer, "KAFKA_SUPER_USERS=User:ANONYMOUS")
		if _, err := read(t, nil, guarded...); err == nil {
			t.Errorf("%s is accepted with an authorizer", protocol)
		}
	}
}

func TestBrokersLogInAlthoughControllersDoNot(t *testing.T) {
	_, cfg, _ := mustRead(t, map[string]string{"secret": "pears\n"}, oneOfThree("SASL_PLAINTEXT",
		"KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN", "KAFKA_INTER_BROKER_USER=node",
		"KAFKA_INTER_BROKER_PASSWORD_FILE=ROOT/secret", "KAFKA_CLIENT_USERS=anna", "KAFKA_CLIENT_PASSWORDS=plums")...)

	if cfg.Account.Password != "pears" || cfg.ControllerLink == nil || cfg.ControllerLink.SASL() {
		t.Errorf("brokers: %v, controllers: %v", cfg.Account, cfg.ControllerLink)
	}
	for name, want := range map[string]bool{"node": true, "anna": false} {
		if got := cfg.TrustedNodes().Include("ALL", auth.Principal{Type: "User", Name: name}); got != want {
			t.Errorf("%s is a node: %t", name, got)
		}
	}
}

func TestTheOnlyVoterAdvertisesItsListedAddress(t *testing.T) {
	_, cfg, _ := mustRead(t, nil, oneOfThree("PLAINTEXT", "KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093")...)
	if got := cfg.Advertised["CONTROLLER"]; got.Host != "a" || len(cfg.Warnings) > 0 {
		t.Errorf("it advertises %v, with the warnings %q", got, cfg.Warnings)
	}
}

func TestEachVariableWithoutEffectIsNamedOnce(t *testing.T) {
	for _, name := range []string{
		"KAFKA_JMX_PORT", "KAFKA_HEAP_OPTS", "KAFKA_CREATE_TOPICS", "KAFKA_CFG_SOMETHING", "CONFLUENT_METRICS_ENABLE",
		"KAFKA_NUM_PARTTION", "KAFKA_CONTROLLER_PASSWORD", "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_OPTS", "KAFKA_SSL_OTHER",
		"JAVA_TOOL_OPTIONS", "ADVERTISED_HOST", "ADVERTISED_PORT", "CREATE_TOPICS", "NODE_ID", "NODE_ROLE",
	} {
		_, cfg, _ := mustRead(t, nil, name+"=-Dx=hidden", "HOME=/", "KAFKA_NUM_PARTITIONS=2", "CLUSTER_ID=id")
		if w := cfg.Warnings; len(w) != 1 || !strings.Contains(w[0], name) || strings.Contains(w[0], "hidden") {
			t.Errorf("%s: %q", name, w)
		}
	}
}

func TestAPortThatDiffersFromBitnamisIsNamed(t *testing.T) {
	const remedy = "KAFKA_CFG_LISTENERS=PLAINTEXT://:9092"
	for variables, want := range map[string]bool{
		"KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://a:19092":           true,
		"KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://a:19092 " + remedy: false,
		"KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://a:9092":            false,
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:19092":               false,
	} {
		_, cfg, _ := mustRead(t, nil, strings.Fields("KAFKA_CFG_BROKER_ID=1 "+variables)...)
		if strings.Contains(fmt.Sprint(cfg.Warnings), remedy) != want {
			t.Errorf("%s: %q", variables, cfg.Warnings)
		}
	}
}

func TestRefusalsNameTheVariableToChange(t *testing.T) {
	for variables, want := range map[string]string{
		"KAFKA_SSL_KEYSTORE_FILENAME=missing":             "KAFKA_SSL_KEYSTORE_FILENAME",
		"KAFKA_SSL_KEY_CREDENTIALS=missing":               "KAFKA_SSL_KEY_CREDENTIALS",
		"KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=x": "KAFKA_CLIENT_PASSWORDS",
		"KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092":      "KAFKA_CLIENT_USERS",
		"KAFKA_CFG_LISTENERS=nonsense":                    "KAFKA_CFG_LISTENERS",
	} {
		if _, err := read(t, nil, strings.Fields(variables)...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", variables, err)
		}
	}
}

func TestBitnamisFileDoesNotHideEarlierData(t *testing.T) {
	files := map[string]string{"bitnami/kafka/config/server.properties": "log.dirs=other\n"}
	if _, cfg, _ := mustRead(t, files); !slices.Equal(cfg.LogDirs, []string{"other"}) {
		t.Errorf("log.dirs=%v", cfg.LogDirs)
	}

	files["var/lib/kafka/data/meta.properties"] = ""
	if _, err := read(t, files); !strings.Contains(fmt.Sprint(err), "set KAFKA_LOG_DIRS=") {
		t.Errorf("got %v", err)
	}
}

func TestTheImageTakesTheVariablesOfOtherImages(t *testing.T) {
	const volume = "ROOT/var/lib/kafka/data"
	for name, c := range map[string]struct {
		files     map[string]string
		variables []string
		want      map[string]string
	}{
		"nothing": {want: map[string]string{"node.id": "1", "log.dirs": volume}},
		"a published port": {
			variables: []string{"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092"},
			want:      map[string]string{"listeners": "PLAINTEXT://0.0.0.0:9092,CONTROLLER://localhost:9093"},
		},
		"a file with a directory": {
			files: map[string]string{"mnt/shared/config/server.properties": "\ufefflog.dirs = /own\nnode.id=3\n"},
			want:  map[string]string{"node.id": "3", "log.dirs": "/own"},
		},
		"data of an earlier start": {
			files:     map[string]string{"tmp/kafka-logs/meta.properties": ""},
			variables: []string{"KAFKA_NODE_ID=2"},
			want:      map[string]string{"log.dirs": "ROOT/tmp/kafka-logs"},
		},
		"apache/kafka with SSL": {
			files: map[string]string{"etc/kafka/secrets/node.jks": "", "etc/kafka/secrets/trust.jks": "",
				"etc/kafka/secrets/creds": "\ufeffa b\r\n"},
			variables: []string{
				"KAFKA_NODE_ID=1", "KAFKA_LISTENERS=SSL://:9093", "KAFKA_INTER_BROKER_LISTENER_NAME=SSL",
				"KAFKA_SSL_KEYSTORE_FILENAME=node.jks", "KAFKA_SSL_KEYSTORE_CREDENTIALS=creds", "KAFKA_SSL_KEY_CREDENTIALS=creds",
				"KAFKA_SSL_TRUSTSTORE_FILENAME=trust.jks", "KAFKA_SSL_TRUSTSTORE_CREDENTIALS=creds",
			},
			want: map[string]string{
				"ssl.keystore.location":   "ROOT/etc/kafka/secrets/node.jks",
				"ssl.truststore.location": "ROOT/etc/kafka/secrets/trust.jks",
				"ssl.keystore.password":   "a b", "ssl.key.password": "a b", "ssl.truststore.password": "a b", "log.dirs": volume,
			},
		},
		"cp-kafka": {
			variables: []string{
				"KAFKA_BROKER_ID=0", "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181",
				"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092",
				"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
			},
			want: map[string]string{"node.id": "0", "listeners": "PLAINTEXT://0.0.0.0:29092,PLAINTEXT_HOST://0.0.0.0:9092",
				"log.dirs": volume},
		},
		"Bitnami": {
			files: map[string]string{"proc/mounts": "/dev/sda /bitnami ext4 rw 0 0\n",
				"opt/bitnami/kafka/config/certs/kafka.keystore.jks": ""},
			variables: []string{
				"KAFKA_CFG_NODE_ID=0", "KAFKA_CFG_PROCESS_ROLES=controller,broker",
				"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9094",
				"KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER", "KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://:9092",
				"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL",
				"KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL",
				"KAFKA_CLIENT_USERS=anna,bob", `KAFKA_CLIENT_PASSWORDS=pears,p"l ums`, "KAFKA_CERTIFICATE_PASSWORD=secret",
			},
			want: map[string]string{
				"node.id": "0", "listeners": "SASL_SSL://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
				"log.dirs":              "ROOT/bitnami/kafka/data",
				"ssl.keystore.location": "ROOT/opt/bitnami/kafka/config/certs/kafka.keystore.jks",
				"ssl.keystore.password": "secret",
				"listener.name.sasl_ssl.plain.sasl.jaas.config": fmt.Sprintf(`%s required user_anna="pears" user_bob="p\"l ums";`,
					jaas.Class("PLAIN")),
			},
		},
	} {
		t.Run(strings.NewReplacer(" ", "-", "/", "-").Replace(name), func(t *testing.T) {
			_, cfg, root := mustRead(t, c.files, c.variables...)
			for key, want := range c.want {
				if got := filepath.ToSlash(strings.ReplaceAll(cfg.Static[key], root, "ROOT")); got != want {
					t.Errorf("%s=%s, want %s", key, got, want)
				}
			}
		})
	}
}
