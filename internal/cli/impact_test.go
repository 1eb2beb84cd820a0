package cli

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// startPlainCluster returns klamm dev with a SQL server, and the address of its broker.
func startPlainCluster(t *testing.T) (declaredCluster, string) {
	home := t.TempDir()
	env := map[string]string{"HOME": home, "XDG_RUNTIME_DIR": home}
	c := declaredCluster{t: t, env: func(name string) string { return env[name] }, secrets: t.TempDir()}

	broker := runDev(t, c.env, "--ephemeral", "--override", "admin.listener=127.0.0.1:0",
		"--override", "klamm.services="+services.SQL, "--override", "klamm.sql.listeners=http://127.0.0.1:0")
	c.flags = []string{"--timeout", "2m", "-b", broker}
	return c, broker
}

func TestAShorterRetentionWarnsAScriptAndAsksATerminal(t *testing.T) {
	t.Parallel()
	c, _ := startPlainCluster(t)
	c.run("topic create orders -p 2 -c retention.ms=30d -c retention.bytes=1GB")
	c.expect(app.ExitOK, "a\nb\nc\n", "produce orders")

	atTerminal := func(answer, line string) (int, string) {
		var out strings.Builder
		a := app.New(strings.NewReader(answer), &out, &out)
		a.Env, a.Terminal = c.env, func() bool { return true }
		return Run(t.Context(), a, append(strings.Fields("klamm "+line), c.flags...)), out.String()
	}

	exit, out := atTerminal("\n", "topic alter orders --set retention.ms=0")
	if exit != app.ExitRefused || !strings.Contains(out, "deletes records beyond retention.ms=0") {
		t.Errorf("without a yes: exit code %d: %s", exit, out)
	}
	c.run("topic config orders", "retention.ms +2592000000", "retention.bytes +1000000000")

	for answer, line := range map[string]string{
		"y\n": "topic alter orders --set retention.bytes=1MB",
		"n\n": "topic alter orders --set retention.ms=29d -y",
		"":    "topic alter orders --set segment.ms=1h",
	} {
		if exit, out := atTerminal(answer, line); exit != app.ExitOK || strings.Contains(out, "[y/N]") != (answer == "y\n") {
			t.Errorf("%s: exit code %d: %s", line, exit, out)
		}
	}

	c.run("topic alter orders --set retention.ms=60d", "^changed topic")
	c.run("topic alter orders --unset retention.ms --dry-run", "warning: .* beyond retention.ms=604800000\n")
	c.run("topic alter orders --set cleanup.policy=compact --dry-run", "warning: .* by compaction")
	c.expect(app.ExitOK, "1\n2\n", "produce orders --timestamp 2020-01-01")
	c.run("topic alter orders --set retention.ms=0 -q", `warning: .* which is about \d records now`)
}

func TestChangesNameTheJobsOfATopicAndSpareThoseOfAView(t *testing.T) {
	t.Parallel()
	c, broker := startPlainCluster(t)
	c.run("topic create shop.orders shop.old")
	c.expect(app.ExitOK, `CREATE STREAM o (id int) WITH (kafka_topic='shop.orders', value_format='JSON');
		CREATE MATERIALIZED VIEW total WITH (kafka_topic='shop.n') AS SELECT count(*) FROM o;`, "sql")

	writer := reports.NewWriter(testclient.Connect(t, broker).Config, "connect", "test")
	defer writer.Close()
	err := writer.Write(t.Context(), reports.Report{Jobs: []reports.Job{
		{Kind: reports.Connector, Name: "in\x1b[2J", State: reports.Running, Uses: reports.Uses{Writes: []string{"shop.orders"}}},
		{Kind: reports.Connector, Name: "out", State: reports.Failed, Uses: reports.Uses{ReadsPattern: `shop\.o.*`}},
	}})
	if err != nil {
		t.Fatal(err)
	}

	out := c.run("topic describe shop.orders", "connector in.* writes +running", "connector out +reads +failed", "view TOTAL +reads")
	if strings.Contains(out, "\x1b") {
		t.Errorf("a job's name controls the terminal: %q", out)
	}
	c.run("topic describe shop.n -o json", `"role": "owns"`, `"title": "view TOTAL"`)

	c.run("topic alter shop.n --set segment.ms=1h --dry-run", "warning: view TOTAL owns topic shop.n")
	c.run("topic alter shop.orders --set segment.ms=1h", "^changed topic")
	c.run("topic add-partitions shop.orders 1 --dry-run", "warning: connector out(,| and) view TOTAL read topic shop.orders")
	c.run("topic delete shop.n --dry-run", "warning: view TOTAL owns topic shop.n, and cannot work without it")

	if export := c.run("cluster export --only topics", "topic shop.n is left out"); strings.Contains(export, "shop.n") {
		t.Errorf("the export has the view's topic:\n%s", export)
	}
	c.apply(app.ExitOK, "topics: {shop.orders: {}}", "--prune --prefix shop. -y",
		"topic shop.n is not pruned, because view TOTAL owns it", "connector out reads topic shop.old", "made 2 changes")
}

func TestPruningSaysWhoseRightsAPrefixAlsoTakes(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	for _, user := range []string{"reports", "reports-eu", "billing"} {
		c.run("acl grant " + user + " read topic:orders")
	}

	const warning = "--prefix reports also takes the rights of reports-eu,"
	c.expect(app.ExitOK, "version: 1\nacls:", "apply -f - --prune --prefix reports --dry-run", "warning: "+warning)
	c.expect(app.ExitOK, "version: 1\nacls:", "apply -f - --prune --prefix reports- --dry-run", `^delete acl .*\n.*\ncluster: .*\nwould make 1`)
}
