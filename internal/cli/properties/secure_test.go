package properties

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/service/secrets"
)

// initSecurely runs klamm init --secure, and returns what it says.
func initSecurely(t *testing.T, dir string, args ...string) string {
	t.Helper()

	r := apptest.Run(t, commands, "", "", append([]string{"init", "--secure", "--dir", dir}, args...)...)
	if r.Exit != 0 {
		t.Fatal(r.Err)
	}
	return r.Err
}

func readNode(t *testing.T, dir string, id int) string {
	t.Helper()

	text, err := os.ReadFile(filepath.Join(dir, fmt.Sprint("node-", id), "server.properties"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestTheFilesOfInitPassTheCheckWithoutAWarning(t *testing.T) {
	dir := t.TempDir()
	initSecurely(t, dir, "--services", "all", "--tier", t.TempDir(), "--override", "num.partitions=6",
		"--host", "localhost:9092", "--host", "localhost:9093", "--host", "127.0.0.1:9094")

	for id := 1; id <= 3; id++ {
		if exit, out := runCheck(t, nil, file(t, readNode(t, dir, id))); exit != 0 || !strings.Contains(out, " 0 warnings") {
			t.Errorf("node %d: exit %d: %s", id, exit, out)
		}
	}
}

func TestMirrorsMayReadTheDirectoryThatInitNamesForThem(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "shop")
	initSecurely(t, dir, "--services", "mirror")

	_, rest, _ := strings.Cut(readNode(t, dir, 1), "klamm.mirror.allowed.paths=")
	allowed, _, _ := strings.Cut(rest, "\n")
	files := secrets.Files{Allowed: []string{allowed}}
	if err := files.CheckProvided(filepath.Join(allowed, "old.password"), nil); err != nil {
		t.Error(err)
	}
}

func TestNodesOfOneMachineShareNoPort(t *testing.T) {
	for _, first := range []int{1, 1024, 8080, 9092, 65530} {
		var nodes []place
		for i := range 5 {
			nodes = append(nodes, place{host: []string{"localhost", "127.0.0.1"}[i%2], port: first + i})
		}
		nodes = append(nodes, place{host: "far.example", port: 9092})
		newPlatform(nodes, nil)

		taken := map[int]bool{}
		for _, n := range nodes[:5] {
			for _, port := range n.ports {
				if taken[port] || port > 65535 || port < 1024 && port != n.port {
					t.Errorf("from port %d on, port %d is given twice or cannot be used", first, port)
				}
				taken[port] = true
			}
		}
		for usual, port := range nodes[5].ports {
			if port != usual {
				t.Errorf("a node on its own machine has port %d instead of %d", port, usual)
			}
		}
	}
}

func TestInitSaysHowARunningClusterGetsTheUserOfANewService(t *testing.T) {
	dir := t.TempDir()
	if said := initSecurely(t, dir, "--services", "registry"); strings.Contains(said, "acl grant") {
		t.Error(said)
	}

	said := initSecurely(t, dir, "--services", "registry,sql,console", "--host", "localhost", "--force")
	if strings.Count(said, "acl grant") != 1 || !strings.Contains(said, "klamm acl grant sql --role sql") {
		t.Error(said)
	}
	if node := readNode(t, dir, 1); !strings.Contains(node, "klamm.first.roles=developer=developer;registry=registry;sql=sql\n") {
		t.Error(node)
	}
}

func TestCheckFailsWhereTheStartWould(t *testing.T) {
	dir := t.TempDir()
	initSecurely(t, dir)
	base := readNode(t, dir, 1)
	const login = "klamm.services.sasl.mechanism=SCRAM-SHA-512 klamm.services.sasl.username=a klamm.services.sasl.password=b "

	for _, test := range []struct{ lines, want string }{
		{"klamm.services=scheduler", "the scheduler cannot start"},
		{
			"klamm.services=rest klamm.rest.listeners=https://localhost:8082 klamm.rest.ssl.keystore.location=gone.pem",
			"gone.pem",
		},
		{"klamm.services=console klamm.console.listeners=http://0.0.0.0:9092", "has the port of"},
		{"klamm.services=sql,rest klamm.rest.listeners=http://localhost:8088 " + login, "has the port of"},
		{"klamm.services=sql klamm.services.sasl.mechansim=PLAIN", "did you mean"},
		{"klamm.services=sql klamm.services.listeners=https://localhost:1", "share only"},
		{"ssl.keystore.location=gone.pem", "gone.pem"},
		{"listener.name.admin.ssl.keystore.location=gone.pem", "gone.pem"},
		{"confluent.schema.registry.url=ftp://registry.example", "schema registry is invalid"},
		{"log.dirs=" + filepath.Join(dir, "ca.key", "data"), "is a file or below one"},
		{"klamm.services=sql " + login + "klamm.sql.sasl.mechanism=PLAIN", "the listener has only"},
		{"klamm.first.roles=ann=boss", "is not a role"},
		{"klamm.first.roles=ann=consumer", "needs resources"},

		// One login and the node's certificate serve all.
		{
			"klamm.services=registry,connect,sql,scheduler,mirror,console,rest klamm.rest.listeners=https://localhost:8082 " + login,
			"",
		},
	} {
		lines, want := test.lines, test.want
		exit, out := runCheck(t, nil, file(t, append([]string{base}, strings.Fields(lines)...)...))
		if (exit == 0) != (want == "") || !strings.Contains(out, want) {
			t.Errorf("%s: exit %d: %s", lines, exit, out)
		}
	}

	alone := file(t, "bootstrap.servers=localhost:9092", "listeners=https://localhost:8082")
	if exit, out := runCheck(t, nil, "--service", "rest", alone); exit == 0 || !strings.Contains(out, "ssl.keystore.location") {
		t.Errorf("a service without its certificate: exit %d: %s", exit, out)
	}
}
