package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

func TestSecretsCanBeInOtherPlacesThanTheConfigurationFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "secrets.properties")
	if err := os.WriteFile(file, []byte("store=a\\\\b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	const classes = "org.apache.kafka.common.config.provider."
	read := func(lines ...string) (nodeconfig.Config, error) {
		return nodeconfig.Read(nodeconfig.Source{File: "f", Environment: []string{"SECRET=c=d"}, Data: []byte(strings.Join(append([]string{
			"node.id=1", "process.roles=broker,controller", "log.dirs=data", "listeners=PLAINTEXT://127.0.0.1:9092", "config.providers=file,dir,env",
			"config.providers.file.class=" + classes + "FileConfigProvider", "config.providers.dir.class=" + classes + "DirectoryConfigProvider", "config.providers.env.class=" + classes + "EnvVarConfigProvider",
		}, lines...), "\n"))})
	}
	cfg, err := read("ssl.keystore.password=${file:"+file+":store}", "ssl.truststore.password=x${env:SECRET}${other:y}", "ssl.key.password=${dir:"+dir+":secrets.properties}")
	if err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{"ssl.keystore.password": `a\b`, "ssl.truststore.password": "xc=d${other:y}", "ssl.key.password": "store=a\\\\b\n"} {
		if got := cfg.Static[key]; got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	if len(cfg.Warnings) > 0 || len(cfg.NoEffect) > 0 {
		t.Errorf("warnings %q, without effect %q", cfg.Warnings, cfg.NoEffect)
	}
	for line, want := range map[string]string{
		"ssl.keystore.password=${file:" + file + ":nope}":                                                     "has no key nope",
		"ssl.keystore.password=${file:" + file + "x:store}":                                                   "no such file",
		"ssl.keystore.password=${env:NOPE}":                                                                   "there is no such variable",
		"ssl.keystore.password=${dir:" + dir + ":../x}":                                                       "cannot have a directory",
		"config.providers.env.class=com.example.Vault":                                                        "loads no Java classes",
		"config.providers.file.param.allowed.paths=/etc\nssl.keystore.password=${file:" + file + ":store}":    "not in allowed.paths",
		"config.providers.file.param.allowed.paths=" + dir + "\nssl.keystore.password=${file:" + file + ":x}": "has no key x",
	} {
		if _, err := read(line); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}

// The metadata log has its entries in the clear, so no secret may get into it.
func TestSecretsCannotBeSetWhileTheBrokerRuns(t *testing.T) {
	keys, err := nodeconfig.Keys()
	if err != nil {
		t.Fatal(err)
	}
	for _, scope := range []config.Scope{config.Broker, config.Topic, config.Group, config.ClientMetrics} {
		for _, k := range keys.Keys(scope) {
			if k.Secret() && (scope != config.Broker || k.Update != config.ReadOnly) {
				t.Errorf("%s %s is a secret, and a client can write it into the metadata", scope, k.Name)
			}
		}
	}
}

func TestClientsWithoutALoginAreMentionedWhenThereAreACLs(t *testing.T) {
	for lines, want := range map[string]string{
		"listeners=PLAINTEXT://127.0.0.1:9092":                                                                               "",
		"listeners=PLAINTEXT://10.0.0.1:9092":                                                                                "ACLs treat all of them as User:ANONYMOUS",
		"listeners=PLAINTEXT://10.0.0.1:9092\nsuper.users=User:ANONYMOUS":                                                    "anyone who can connect may do anything",
		"listeners=SASL_SSL://10.0.0.1:9092\nsecurity.inter.broker.protocol=SASL_SSL\nsasl.enabled.mechanisms=SCRAM-SHA-512": "",
	} {
		cfg, err := nodeconfig.Read(nodeconfig.Source{File: "f", InsecureListen: true, Data: []byte("node.id=1\nprocess.roles=broker,controller\nlog.dirs=data\nauthorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n" + lines)})
		if text := strings.Join(cfg.Warnings, "\n"); err != nil || (text == "") != (want == "") || !strings.Contains(text, want) {
			t.Errorf("%s: %v, warnings %q, want %q", lines, err, text, want)
		}
	}
}
