package run

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/services"
)

func TestConnectorsReachNothingThatANodesConfigurationNames(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	const file = "a=${file:passwords:key}\nb=${dir:secrets:node}\n"
	err := errors.Join(os.WriteFile("server.properties", []byte(file), 0o600), os.WriteFile("passwords", nil, 0o600),
		os.WriteFile("more", nil, 0o600), os.Mkdir("secrets", 0o700))
	if err != nil {
		t.Fatal(err)
	}

	w, _ := spec.ParseWorker(map[string]string{"allowed.paths": "."}, "", nil)
	w.Reserve(configFiles("server.properties", []string{"KAFKA_C=${file:more:key}"}, nil)...)
	w.Reserve(userFiles(&app.App{Env: func(string) string { return dir }})...)
	paths, configs := nodeFiles(nodeconfig.Config{
		LogDirs:     []string{"logs1", "logs2"},
		MetadataDir: "metadata",
		Static: map[string]string{
			"listener.name.a.ssl.keystore.location":   "node.p12",
			"listener.name.a.gssapi.sasl.jaas.config": `Krb5LoginModule required keyTab="node.keytab";`,
		},
		Services: map[string]map[string]string{
			services.SQL:      {"ksql.streams.state.dir": "state"},
			services.Registry: {"ssl.keystore.location": "registry.p12"},
		},
	})
	w.Reserve(paths...)
	for _, config := range configs {
		w.ReserveFilesOf(config)
	}

	c := &spec.Connector{Worker: w}
	for path := range strings.FieldsSeq(`server.properties passwords more secrets/node logs1/a logs2/a metadata/a
		node.p12 node.keytab state/a registry.p12 klamm/config.yaml`) {
		if c.CheckPath(path) == nil {
			t.Errorf("%s is allowed", path)
		}
	}
	if err := errors.Join(c.CheckPath("lines.txt"), c.CheckPath("secrets/database")); err != nil {
		t.Error(err)
	}
}
