package nodeconfig

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/security/jaas"
)

// startImage runs the image's start script below a new root directory, with a klamm that only prints its environment, and returns the
// configuration that a node would read. ROOT in files and variables stands for that directory.
func startImage(t *testing.T, files map[string]string, variables ...string) (cfg Config, root string) {
	t.Helper()
	root = t.TempDir()
	all := map[string]string{
		"bin/klamm":                          "#!/bin/sh\n[ $1 = server ] && exec env -0\n",
		"opt/kafka/config/server.properties": "",
	}
	imagePaths := regexp.MustCompile(`([ =(])(/opt/|/etc/kafka|/mnt/|/var/lib/|/tmp/|/proc/|/bitnami/)`)
	for _, name := range []string{"run", "server.properties"} {
		data, err := os.ReadFile(filepath.Join("..", "..", "..", "release", "image", name))
		if err != nil {
			t.Fatal(err)
		}
		all["etc/kafka/docker/"+name] = imagePaths.ReplaceAllString(string(data), "${1}ROOT$2")
	}
	for _, set := range []map[string]string{all, files} {
		for name, content := range set {
			path := filepath.Join(root, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(strings.ReplaceAll(content, "ROOT", root)), 0o700); err != nil {
				t.Fatal(err)
			}
		}
	}
	script := exec.Command("sh", filepath.Join(root, "etc/kafka/docker/run"))
	script.Env = []string{"PATH=" + root + "/bin:" + os.Getenv("PATH"), "TMPDIR=" + root}
	for _, v := range variables {
		script.Env = append(script.Env, strings.ReplaceAll(v, "ROOT", root))
	}
	var stderr strings.Builder
	script.Stderr = &stderr
	environment, err := script.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, &stderr)
	}
	data, err := os.ReadFile(filepath.Join(root, "opt/kafka/config/server.properties"))
	if err == nil {
		cfg, err = Read(Source{File: "f", Data: data, Environment: strings.Split(string(environment), "\x00"), InsecureListen: true})
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg, root
}

func TestTheImageTakesTheVariablesOfOtherImages(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the start script runs on Linux")
	}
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
			files: map[string]string{"etc/kafka/secrets/node.jks": "", "etc/kafka/secrets/trust.jks": "", "etc/kafka/secrets/creds": "\ufeffa b\r\n"},
			variables: []string{
				"KAFKA_NODE_ID=1", "KAFKA_LISTENERS=SSL://:9093", "KAFKA_INTER_BROKER_LISTENER_NAME=SSL",
				"KAFKA_SSL_KEYSTORE_FILENAME=node.jks", "KAFKA_SSL_KEYSTORE_CREDENTIALS=creds", "KAFKA_SSL_KEY_CREDENTIALS=creds",
				"KAFKA_SSL_TRUSTSTORE_FILENAME=trust.jks", "KAFKA_SSL_TRUSTSTORE_CREDENTIALS=creds",
			},
			want: map[string]string{
				"ssl.keystore.location": "ROOT/etc/kafka/secrets/node.jks", "ssl.truststore.location": "ROOT/etc/kafka/secrets/trust.jks",
				"ssl.keystore.password": "a b", "ssl.key.password": "a b", "ssl.truststore.password": "a b", "log.dirs": volume,
			},
		},
		"cp-kafka": {
			variables: []string{
				"KAFKA_BROKER_ID=0", "KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181",
				"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092",
				"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
			},
			want: map[string]string{"node.id": "0", "listeners": "PLAINTEXT://0.0.0.0:29092,PLAINTEXT_HOST://0.0.0.0:9092", "log.dirs": volume},
		},
		"Bitnami": {
			files: map[string]string{"proc/mounts": "/dev/sda /bitnami ext4 rw 0 0\n", "opt/bitnami/kafka/config/certs/kafka.keystore.jks": ""},
			variables: []string{
				"KAFKA_CFG_NODE_ID=0", "KAFKA_CFG_PROCESS_ROLES=controller,broker", "KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9094",
				"KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER", "KAFKA_CFG_ADVERTISED_LISTENERS=SASL_SSL://:9092",
				"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME=SASL_SSL",
				"KAFKA_CLIENT_USERS=anna,bob", `KAFKA_CLIENT_PASSWORDS=pears,p"l ums`, "KAFKA_CERTIFICATE_PASSWORD=secret",
			},
			want: map[string]string{
				"node.id": "0", "listeners": "SASL_SSL://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094", "log.dirs": "ROOT/bitnami/kafka/data",
				"ssl.keystore.location": "ROOT/opt/bitnami/kafka/config/certs/kafka.keystore.jks", "ssl.keystore.password": "secret",
				"listener.name.sasl_ssl.plain.sasl.jaas.config": fmt.Sprintf(`%s required user_anna="pears" user_bob="p\"l ums";`, jaas.Class("PLAIN")),
			},
		},
	} {
		t.Run(strings.NewReplacer(" ", "-", "/", "-").Replace(name), func(t *testing.T) {
			cfg, root := startImage(t, c.files, c.variables...)
			for key, want := range c.want {
				if got := strings.ReplaceAll(cfg.Static[key], root, "ROOT"); got != want {
					t.Errorf("%s=%s, want %s", key, got, want)
				}
			}
		})
	}
}
