package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/testing/race"
)

// confidential is part of every record and password that the observer must not see.
const confidential = "CONFIDENTIAL"

// observed is a secure node with all services, as klamm init writes it, and with something of every kind.
type observed struct {
	t    *testing.T
	dir  string
	addr string

	mu      sync.Mutex
	urls    map[string]string // by service
	changes []string          // the audit entries about what the observer has changed
}

func TestAnObserverDiagnosesEverythingReadsNoRecordAndChangesNothing(t *testing.T) {
	if race.Enabled {
		t.Skip("a process for each command, which the race detector slows tenfold; each noun's own tests run in this one")
	}
	t.Parallel()

	o := startObserved(t)
	o.script("setup.sh", "shop")
	before := o.script("state.sh", "shop")

	shell(t, o.dir, o.addr, `sed -e 's/username: developer/username: olga/' -e 's|shop/developer/password|observer.txt|' `+
		`.config/klamm/config.yaml > profiles && mv profiles .config/klamm/config.yaml`)
	o.checkHidden("the commands", o.script("diagnose.sh", "shop-developer"))

	o.tryRequests()
	o.tryRoutes()
	o.tryTools()

	if after := o.script("state.sh", "shop"); after != before {
		t.Errorf("the cluster was\n%s\nand is\n%s", before, after)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.changes) > 0 {
		t.Errorf("the audit log has changes by the observer:\n%s", strings.Join(o.changes, "\n"))
	}
}

func startObserved(t *testing.T) *observed {
	o := &observed{t: t, dir: t.TempDir(), urls: map[string]string{}}
	ports := freePorts(t, 4)
	o.addr = "127.0.0.1:" + ports[0]

	// The ports that init would choose may be another test's.
	overrides := []string{
		"admin.listener=", "klamm.sql.klamm.postgres.listener=", "klamm.sql.ksql.advertised.listener=",
		"klamm.console.listeners=https://127.0.0.1:0", "klamm.rest.listeners=https://127.0.0.1:0",
		"klamm.connect.allowed.paths=" + filepath.Join(o.dir, "files"),
		"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1", "klamm.client.metrics=always",
	}
	var profile []string
	for i, name := range []string{services.Registry, services.Connect, services.SQL} {
		url := "https://127.0.0.1:" + ports[i+1]
		overrides = append(overrides, "klamm."+name+".listeners="+url)
		profile = append(profile, "-e 's|^    "+name+": .*|    "+name+": "+url+"|'")
	}

	shell(t, o.dir, o.addr, "mkdir files; klamm init --secure --dir shop --services all --tier store --host "+o.addr+
		" --override "+strings.Join(overrides, " --override ")+
		"; sed "+strings.Join(profile, " ")+" .config/klamm/config.yaml > profiles; mv profiles .config/klamm/config.yaml")

	env := func(name string) string { return map[string]string{"HOME": o.dir}[name] }
	config := filepath.Join(o.dir, "shop", "node-1", "server.properties")
	runUntilCleanup(t, env, []string{"klamm", "server", "--config", config}, o.readLog)
	return o
}

func (o *observed) readLog(line []byte) {
	var entry map[string]any
	if json.Unmarshal(line, &entry) != nil {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	if entry["event"] == "ready" {
		for _, name := range services.Names() {
			o.urls[name], _ = entry[name].(string)
		}
	}

	// A console's session and a consumer of the REST proxy are no part of the cluster, and one node has no moves to cancel.
	api, _ := entry["api"].(string)
	isPartOfAPI := func(s string) bool { return strings.Contains(api, s) }
	changesNothing := slices.ContainsFunc([]string{"/login", "/logout", "/consumers/", "/moves/cancel"}, isPartOfAPI)

	isDone := entry["event"] == "audit_change" && entry["outcome"] == string(audit.Done)
	if isDone && entry["principal"] == "User:olga" && !changesNothing {
		o.changes = append(o.changes, string(line))
	}
}

// script runs a file of testdata/observer with a profile, and returns what it prints on standard output.
func (o *observed) script(name, profile string) string {
	o.t.Helper()

	text, err := os.ReadFile(filepath.Join("testdata", "observer", name))
	if err != nil {
		o.t.Fatal(err)
	}
	return shell(o.t, o.dir, o.addr, "export KLAMM_PROFILE="+profile+"; set -x\n"+string(text))
}

func (o *observed) checkHidden(what, answer string) {
	o.t.Helper()

	// Some routes give records in base64.
	for _, secret := range []string{confidential, "Q09ORklERU5USUFM", "eyJub3RlIjoi"} {
		if strings.Contains(answer, secret) {
			o.t.Errorf("%s shows the observer a secret: %s", what, answer)
		}
	}
}
