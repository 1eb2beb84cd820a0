package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
)

func TestApplyWarnsOfANewConnectorWhoseTaskFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startDeclaredCluster(t, "klamm.connect.allowed.paths="+dir, "klamm.connect.value.converter=StringConverter")
	c.run("topic create lines empty mixed")
	c.expect(app.ExitOK, "1\n2\nno JSON\n", "produce mixed")
	c.expect(app.ExitOK, "no JSON\n", "produce lines")
	c.setSecret("broken/file", dir+"/s3cret/out")

	file := strings.ReplaceAll(`version: 1
connectors:
  broken:
    config: {connector.class: FileStreamSink, topics: lines, file: "${secrets:broken:file}"}
  failing:
    config: {connector.class: FileStreamSink, topics: lines, file: DIR/a, value.converter: JsonConverter}
  idle:
    config: {connector.class: FileStreamSink, topics: empty, file: DIR/d}
  late:
    config: {connector.class: FileStreamSink, topics: mixed, file: DIR/e, value.converter: JsonConverter,
      value.converter.schemas.enable: "false"}
  paused:
    state: paused
    config: {connector.class: FileStreamSink, topics: lines, file: DIR/b, value.converter: JsonConverter}
  working:
    config: {connector.class: FileStreamSink, topics: lines, file: DIR/c}
`, "DIR", dir)

	var out, messages strings.Builder
	a := app.New(strings.NewReader(file), &out, &messages)
	a.Env = c.env
	exit := Run(t.Context(), a, append([]string{"klamm", "apply", "-f", "-", "--secrets", c.secrets}, c.flags...))

	got := messages.String()
	if exit != app.ExitOK || strings.Count(got, " was created, but ") != 3 || strings.Contains(got, "s3cret") ||
		!strings.Contains(got, "warning: connector broken was created, but its task 0 has failed: ") ||
		!strings.Contains(got, "warning: connector late was created, but its task 0 has failed: the record at") ||
		!strings.Contains(got, "warning: connector failing was created, but its task 0 has failed: the record at") {
		t.Errorf("exit code %d:\n%s", exit, got)
	}
}

func TestApplySaysThatASourceWithoutRecordsMayStillFail(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startDeclaredCluster(t, "klamm.connect.allowed.paths="+dir, "klamm.connect.value.converter=StringConverter")
	for name, lines := range map[string]string{"busy": "a\n", "quiet": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	c.apply(app.ExitOK, strings.ReplaceAll(`connectors:
  busy:
    config: {connector.class: FileStreamSource, topic: lines, file: DIR/busy}
  quiet:
    config: {connector.class: FileStreamSource, topic: lines, file: DIR/quiet}
`, "DIR", dir), "", "made 2 changes\nnote: connector quiet was created, but it has not been seen to copy a record.*\n$")
}

func TestTheTopicOfReportsCanBeDeclaredAndIsNeitherExportedPrunedNorCopied(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.apply(0, "topics: {_klamm_reports: {partitions: 1}, orders: {partitions: 1}}", "")

	if exported := c.run("cluster export", "orders"); strings.Contains(exported, "_klamm_reports") {
		t.Errorf("it is exported:\n%s", exported)
	}
	c.expect(app.ExitOK, "version: 1\ntopics: {}", "apply -f - --prune --prefix _k -y", "nothing to change")

	to := apptest.Broker(t)
	if plan := c.run("cluster copy --dry-run --to-brokers "+to, "orders"); strings.Contains(plan, "_klamm_reports") {
		t.Errorf("it is copied:\n%s", plan)
	}
}

func TestApplyNamesTheSetThatAConnectorNeeds(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t, "klamm.connect.plugins.dir="+t.TempDir())

	c.apply(app.ExitFailed, `connectors:
  lake:
    config: {connector.class: org.apache.iceberg.connect.IcebergSinkConnector, topics: orders, iceberg.catalog.type: hadoop}
`, "", "klamm connect plugins add iceberg")
}

func TestApplyKeepsAndComparesTheHiddenPathOfAWebhook(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()

	c := startDeclaredCluster(t)
	c.run("topic create alerts")

	withPath := func(path, tasks string) string {
		return `connectors: {hook: {state: paused, config: {connector.class: io.aiven.kafka.connect.http.HttpSinkConnector,
  topics: alerts, http.authorization.type: none, tasks.max: "` + tasks + `", http.url: "` + server.URL + path + `"}}}`
	}
	c.apply(0, withPath("/services/s3cret", "1"), "")
	c.run("cluster export", server.URL+`/\[hidden\]`)

	c.apply(0, withPath("/[hidden]", "2"), "", "tasks.max: 1 -> 2")
	c.apply(0, withPath("/services/s3cret", "2"), "--check", "nothing to change")
	c.apply(0, withPath("/services/s3cret-2", "2"), "", "http.url: differs")
}
