package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// devWithServices is klamm dev with known addresses.
type devWithServices struct {
	t            *testing.T
	broker, node string
	urls         map[string]string
	env          map[string]string
}

func startDevWithServices(t *testing.T) *devWithServices {
	ports := freePorts(t, len(services.Names())+1)
	d := &devWithServices{t: t, node: "127.0.0.1:" + ports[0], urls: map[string]string{}, env: map[string]string{"HOME": t.TempDir()}}
	args := []string{"--ephemeral", "--override", "admin.listener=" + d.node, "--override", "klamm.sql.klamm.postgres.listener="}
	for i, kind := range services.All() {
		d.urls[kind.Name] = "http://127.0.0.1:" + ports[i+1]
		args = append(args, "--override", kind.Prefix()+"listeners="+d.urls[kind.Name])
	}
	d.broker = runDev(t, func(string) string { return "" }, args...)
	return d
}

// run returns the exit code of a command, and its output on both streams.
func (d *devWithServices) run(line string) (int, string) {
	var out strings.Builder
	a := app.New(strings.NewReader(""), &out, &out)
	a.Env = func(name string) string { return d.env[name] }
	return Run(d.t.Context(), a, strings.Fields("klamm "+line+" --timeout 2m -b "+d.broker)), out.String()
}

func (d *devWithServices) mustRun(line string) string {
	d.t.Helper()
	exit, out := d.run(line)
	if exit != app.ExitOK {
		d.t.Fatalf("%s: exit code %d: %s", line, exit, out)
	}
	return out
}

// awaitPage waits until a page has a status and a text.
func (d *devWithServices) awaitPage(url string, status int, text string) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	for {
		response, err := http.Get(url)
		if err != nil {
			d.t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err == nil && response.StatusCode == status && strings.Contains(string(body), text) {
			return
		}
		if !client.Sleep(ctx, 50*time.Millisecond) {
			d.t.Fatalf("%s: %d %.500s, want %d with %q", url, response.StatusCode, body, status, text)
		}
	}
}

func TestHealthCreatesNothingForUnusedServices(t *testing.T) {
	t.Parallel()
	d := startDevWithServices(t)
	for name, url := range d.urls {
		d.awaitPage(url+"/healthz", 200, "ok")
		d.awaitPage(url+"/metrics", 200, `klamm_service_healthy{service="`+name+`"} 1`)
	}

	if out := d.mustRun("cluster health"); !strings.Contains(out, strings.Join(services.Names(), ", ")) || !strings.Contains(out, "none of 0") {
		t.Error(out)
	}
}

func TestAnUnsafeStateTopicFailsHealthButNotTheBrokersReadiness(t *testing.T) {
	t.Parallel()
	d := startDevWithServices(t)
	schema := filepath.Join(t.TempDir(), "name.avsc")
	if err := os.WriteFile(schema, []byte(`"string"`), 0o600); err != nil {
		t.Fatal(err)
	}
	d.mustRun("schema create names-value " + schema + " --registry " + d.urls[services.Registry])
	d.mustRun("topic alter _schemas --set cleanup.policy=delete -y")

	const reason = "a topic with its state is lost or unsafe: "
	d.awaitPage(d.urls[services.Registry]+"/healthz", 503, reason)
	d.awaitPage("http://"+d.node+"/readyz", 200, "ok\nservice registry is unhealthy: "+reason)
	d.awaitPage(d.urls[services.Console]+"/api/v1/health", 200, "registry on node 1: "+reason)
	if exit, out := d.run("cluster health"); exit != app.ExitUnhealthy || !strings.Contains(out, "registry on node 1: "+reason) {
		t.Errorf("exit code %d: %s", exit, out)
	}
	if out := d.mustRun("cluster health --wait"); !strings.Contains(out, "note: a service cannot do its work") {
		t.Error(out)
	}

	d.mustRun("topic alter _schemas --set cleanup.policy=compact -y")
	d.awaitPage(d.urls[services.Registry]+"/healthz", 200, "ok")
}

func TestHealthKnowsTheQueriesOfAServerBesideABroker(t *testing.T) {
	t.Parallel()
	d := startDevWithServices(t)
	script := filepath.Join(t.TempDir(), "q.sql")
	statements := `SET 'ksql.fail.on.deserialization.error'='false';
		CREATE STREAM e (k STRING) WITH (KAFKA_TOPIC='e', VALUE_FORMAT='JSON', PARTITIONS=1);
		CREATE STREAM a AS SELECT * FROM e;`
	if err := os.WriteFile(script, []byte(statements), 0o600); err != nil {
		t.Fatal(err)
	}
	d.mustRun("sql -f " + script + " --server " + d.urls[services.SQL])
	d.mustRun("produce e --file " + script) // no line of it is JSON
	d.awaitPage("http://"+d.node+"/metrics", 200, "klamm_sql_skipped_records_total 3")

	// The count comes with the server's next report.
	testcluster.Until(t, "health has the skipped records", func(context.Context) bool {
		return strings.Contains(d.mustRun("cluster health"), "has skipped 3 unreadable records")
	})
}

func TestHealthAsksTheServicesThatTheUserNames(t *testing.T) {
	t.Parallel()
	d := startDevWithServices(t)
	for status, want := range map[int]string{503: ": it has stopped 6", 404: ": it does not report its health 0"} {
		worker := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "it has stopped", status) }))
		d.env["KLAMM_CONNECT"] = worker.URL
		exit, out := d.run("cluster health -o json")
		worker.Close()

		_, detail, _ := strings.Cut(out, "connect at "+worker.URL)
		detail, _, _ = strings.Cut(detail, `"`)
		if got := fmt.Sprint(detail, " ", exit); got != want {
			t.Errorf("got %q, want %q: %s", got, want, out)
		}
	}
}
