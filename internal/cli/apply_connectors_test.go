package cli

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
)

func TestApplyWarnsOfANewConnectorWhoseTaskFails(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startDeclaredCluster(t, "klamm.connect.allowed.paths="+dir, "klamm.connect.value.converter=StringConverter")
	c.run("topic create lines")
	c.expect(app.ExitOK, "no JSON\n", "produce lines")
	c.setSecret("broken/file", dir+"/s3cret/out")

	file := strings.ReplaceAll(`version: 1
connectors:
  broken:
    config: {connector.class: FileStreamSink, topics: lines, file: "${secrets:broken:file}"}
  failing:
    config: {connector.class: FileStreamSink, topics: lines, file: DIR/a, value.converter: JsonConverter}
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
	if exit != app.ExitOK || strings.Count(got, " was created, but ") != 2 || strings.Contains(got, "s3cret") ||
		!strings.Contains(got, "warning: connector broken was created, but its task 0 has failed: ") ||
		!strings.Contains(got, "warning: connector failing was created, but its task 0 has failed: the record at") {
		t.Errorf("exit code %d:\n%s", exit, got)
	}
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
