package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klamm/klamm/internal/cli/apptest"
)

// auditTrail collects the changes in a server's log.
type auditTrail struct {
	mu      sync.Mutex // guards what follows
	entries []string
	log     strings.Builder
	fences  chan struct{}
}

func (a *auditTrail) add(line []byte) {
	var e struct{ Event, Principal, Remote, API, Resource, Name, Detail, Outcome string }
	if json.Unmarshal(line, &e) != nil || e.Event != "audit_change" || !strings.HasPrefix(e.Remote, "127.0.0.1:") {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	a.log.Write(line)
	switch {
	case e.Name == "user=fence":
		a.fences <- struct{}{}
	case e.Principal != "User:admin": // who is the services' user too
		a.entries = append(a.entries, fmt.Sprintf("%s %s %s:%s %s", e.Principal, e.Outcome, e.Resource, e.Name, e.Detail))
	}
}

// take returns the entries since the last call. It first waits for an entry of its own, which is behind them in the log.
func (a *auditTrail) take(s site) []string {
	s.must("admin kafka-configs --alter --user fence --add-config producer_byte_rate=1")
	<-a.fences

	a.mu.Lock()
	defer a.mu.Unlock()

	entries := a.entries
	a.entries = nil
	return entries
}

func TestTheAuditLogSaysWhoChangedWhatAndHowItEnded(t *testing.T) {
	t.Parallel()
	trail := &auditTrail{fences: make(chan struct{}, 16)}
	s := startSite(t, trail.add)
	s.must("admin acl grant ann all topic:* group:* txn:* cluster")

	schema := s.file("s.avsc", `"string"`)
	sink := s.file("sink.properties", "name=copy\nconnector.class=FileStreamSink\ntopics=orders\nfile="+
		strings.ReplaceAll(s.dir, `\`, "/")+"/precious")

	for _, c := range [][]string{
		{"ann topic create orders --dry-run"},
		{"ann topic create orders -r 3", "failed topic:orders create replicas=3"},
		{"pay topic create orders", "denied topic:orders create"},
		{"ann topic create orders -c retention.ms=60000", "done topic:orders create retention.ms=60000"},
		{"ann produce orders"},
		{"ann consume orders -g billing -o start -n 1"},
		{"ann cluster health"},
		{"ann group seek billing --to start --apply", "done group:billing set offsets of orders to 0:0"},
		{"ann group delete billing -y", "done group:billing delete"},
		{"ann topic empty orders -y", "done topic:orders delete records before 0:1"},
		{"ann topic create old", "done topic:old create"},
		{"ann topic delete old -y", "done topic:old delete"},
		{"ann topic restore old --as back", "done topic:back restore the deleted topic old"},
		{"ann topic delete back -y", "done topic:back delete"},
		{"ann topic purge back -y", "done topic:back delete for good"},
		{"ann acl grant bob read topic:ord*", "done acl:topic:ord* create: allow User:bob read topic:ord* from *"},
		{"ann acl revoke bob read topic:ord*", "done acl:topic:ord* delete: allow User:bob read topic:ord* from *"},
		{"ann schema create names-value " + schema, "done subject:names-value POST /subjects/names-value/versions"},
		{"ann schema create names-value " + schema},
		{"ann connect create " + sink, "done connector:copy POST /connectors with the keys connector.class, file"},
		{"ann connect pause copy", "done connector:copy PUT /connectors/copy/pause"},
		{"ann sql CREATE STREAM s (a INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON')", "done stream:S create"},
		{"ann sql DROP STREAM missing", "failed stream:MISSING drop"},
		{"ann sql SHOW STREAMS"},
	} {
		out, _ := s.run(c[0])
		user, _, _ := strings.Cut(c[0], " ")
		matches := func(got, want string) bool { return strings.HasPrefix(got, "User:"+user+" "+want) }
		if got := trail.take(s); !slices.EqualFunc(got, c[1:], matches) {
			t.Errorf("%s: got %q, want %q; it printed %s", c[0], got, c[1:], out)
		}
	}

	s.source = apptest.Broker(t)
	s.must("source topic create far", "ann mirror create m --topics far --set bootstrap.servers="+s.source, "ann mirror pause m")
	if got := trail.take(s); !slices.Contains(got, "User:ann submitted mirror:m store as paused") {
		t.Errorf("a mirror's entries are %q", got)
	}

	checkRegistryRoutes(t, s, trail)

	trail.mu.Lock()
	defer trail.mu.Unlock()
	if strings.Contains(trail.log.String(), "precious") {
		t.Error("the log has a record, or a value of a connector")
	}
}

// checkRegistryRoutes sends each route of the registry without a login.
func checkRegistryRoutes(t *testing.T, s site, trail *auditTrail) {
	source, err := os.ReadFile("../service/registry/routes.go")
	routes := regexp.MustCompile(`"(GET|POST|PUT|DELETE|PATCH) (/\S+)":`).FindAllStringSubmatch(string(source), -1)
	if len(routes) < 30 {
		t.Fatalf("found %d routes: %v", len(routes), err)
	}

	var want []string
	for _, route := range routes {
		method, path := route[1], regexp.MustCompile(`{.*?}`).ReplaceAllString(route[2], "1")
		r, _ := http.NewRequestWithContext(t.Context(), method, s.env["KLAMM_REGISTRY"]+path, nil)
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()

		if method != "GET" && method+path != "POST/subjects/1" && !strings.HasPrefix(path, "/compatibility") {
			want = append(want, method+" "+path)
		}
	}

	if got := trail.take(s); !slices.EqualFunc(got, want, strings.HasSuffix) {
		t.Errorf("got %q, want entries for %q", got, want)
	}
}

func TestTheListsOfServicesCauseNoDenials(t *testing.T) {
	t.Parallel()
	denied := make(chan string, 100)
	s := startSite(t, func(line []byte) {
		var e struct{ Event, Name string }
		if json.Unmarshal(line, &e) == nil && e.Event == "audit_refused" {
			denied <- e.Name
		}
	})

	s.must("admin topic create salaries", "admin schema create salaries-value "+s.file("s.avsc", `"string"`),
		"admin sql CREATE STREAM s (id int) WITH (kafka_topic='salaries', value_format='JSON')",
		"admin acl grant ann describe-configs topic:connect-configs")
	s.must("pay schema list", "pay sql SHOW STREAMS", "pay sql SHOW QUERIES", "ann connect list")

	// The console reads the root to learn which right it has to ask for.
	get := func(path string) {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, s.env["KLAMM_CONNECT"]+path, nil)
		r.SetBasicAuth("pay", "pw")
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()

		if response.StatusCode != http.StatusForbidden {
			t.Errorf("GET %s: %s", path, response.Status)
		}
	}
	get("/")

	// The log is in order, so a denial for the lists would come before those of these real attempts.
	s.run("pay topic describe forbidden")
	get("/connectors")
	for _, want := range []string{"forbidden", "connect-configs"} {
		if got := <-denied; got != want {
			t.Errorf("the next denial is for %s, want %s", got, want)
		}
	}
}
