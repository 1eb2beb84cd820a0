package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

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

func TestAShorterRetentionNeedsConfirmationIfRecordsWouldBeLost(t *testing.T) {
	t.Parallel()
	c, _ := startPlainCluster(t)
	c.run("topic create orders -p 2 -c retention.ms=30d -c retention.bytes=1GB")
	c.expect(app.ExitOK, "a\nb\nc\n", "produce orders")

	atTerminal := func(answer, line string) (int, string) {
		var out strings.Builder
		a := app.New(strings.NewReader(answer), &out, &out)
		a.Env = c.env
		a.Terminal = func() bool { return true }
		return Run(t.Context(), a, append(strings.Fields("klamm "+line), c.flags...)), out.String()
	}

	exit, out := atTerminal("\n", "topic alter orders --set retention.ms=0")
	if exit != app.ExitRefused || !strings.Contains(out, "deletes records beyond retention.ms=0") {
		t.Errorf("without a yes: exit code %d: %s", exit, out)
	}
	c.run("topic config orders", "retention.ms +2592000000", "retention.bytes +1000000000")

	for answer, line := range map[string]string{
		"orders\n": "topic alter orders --set retention.bytes=50",
		"n\n":      "topic alter orders --set retention.ms=1h -y",
		"":         "topic alter orders --set segment.ms=1h",
	} {
		exit, out := atTerminal(answer, line)
		if exit != app.ExitOK || strings.Contains(out, "Type orders") != (answer == "orders\n") {
			t.Errorf("%s: exit code %d: %s", line, exit, out)
		}
	}

	c.run("topic alter orders --set retention.ms=60d", "^changed topic")
	c.run("topic alter orders --unset retention.ms --dry-run", "warning: .* beyond retention.ms=604800000\n")
	c.run("topic alter orders --set cleanup.policy=compact --dry-run", "warning: .* by compaction")
	c.expect(app.ExitOK, "1\n2\n", "produce orders --timestamp 2020-01-01")
	c.run("topic alter orders --set retention.ms=0 -q -y", `warning: .* which is about \d records now; deletion begins at the next retention check, and takes up to 5 min`)
}

func TestAScriptLosesNoRecordsToAnUnconfirmedChange(t *testing.T) {
	t.Parallel()
	c, _ := startPlainCluster(t)
	c.run("topic create fresh empty")
	c.run("topic create old -c retention.ms=-1")
	c.run("topic create table unused -c cleanup.policy=compact")
	c.run("queue create jobs --keep-finished 7d")
	c.expect(app.ExitOK, "a\n", "produce fresh")
	c.expect(app.ExitOK, "a\n", "produce old --timestamp 2020-01-01")
	c.expect(app.ExitOK, "a\n", "produce table -k k")
	c.expect(app.ExitOK, "a\n", "queue send jobs")

	for _, line := range []string{
		"topic alter fresh --set retention.ms=3600",
		"topic alter fresh --set retention.bytes=1",
		"topic alter fresh --set cleanup.policy=compact",
		"topic alter empty old --set retention.ms=30d",
		"topic alter old --unset retention.ms",
		"topic alter table --set delete.retention.ms=1",
		"topic alter table -p 2",
		"topic add-partitions table 1",
		"queue alter jobs --keep-finished 1s",
		"cluster config --set log.retention.bytes=1",
	} {
		c.expect(app.ExitRefused, "", line, "nothing was changed", "--confirm")
	}
	c.apply(app.ExitRefused, "topics: {table: {partitions: 2, config: {cleanup.policy: compact}}}", "", "old values stay")
	c.run("topic config empty retention.ms", "604800000")

	for _, line := range []string{
		"topic alter fresh --set retention.ms=1d --set retention.bytes=1GB",
		"topic alter empty --set retention.ms=1 --set retention.bytes=1",
		"topic add-partitions fresh 1",
		"topic add-partitions unused 1",
		"topic add-partitions table 1 --confirm table",
	} {
		c.run(line, "changed topic")
	}
}

func TestAnEmptyFlagSelectsNothingInsteadOfEverything(t *testing.T) {
	t.Parallel()
	c := declaredCluster{t: t, env: func(string) string { return "" }}

	for _, line := range []string{
		"share seek g --to end --apply --topic=",
		"group seek g --to end --apply --topic=",
		"topic trim t --before end -y --partition=",
		"acl revoke alice --from=",
		"quota clear --user alice --client-id=",
	} {
		c.expect(app.ExitUsage, "", line, "is empty")
	}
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

	out := c.run("topic describe shop.orders",
		"connector in.* writes +running", "connector out +reads +failed", "view TOTAL +reads")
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

func TestAShorterDefaultRetentionNeedsConfirmation(t *testing.T) {
	t.Parallel()
	c, _ := startPlainCluster(t)
	c.run("topic create orders")
	c.run("topic create own -c retention.ms=30d -c cleanup.policy=delete")
	c.expect(app.ExitOK, "1\n2\n", "produce orders --timestamp 2020-01-01")

	for setting, warning := range map[string]string{
		"log.retention.ms=30":               `warning: in 1 topic \(orders\), .* retention.ms=30, which is about 2`,
		"log.retention.ms=30 --broker 1":    `warning: in 1 topic \(orders\)`,
		"log.retention.bytes=1000":          `warning: in 2 topics \(orders(,| and) own\), .* retention.bytes=1000`,
		"log.cleanup.policy=compact":        `warning: in 1 topic \(orders\), .* by compaction`,
		"klamm.backup.retention.ms=3600000": "warning: the change deletes restore points beyond",
		"log.retention.ms=-1":               "^would change",
	} {
		c.run("cluster config --dry-run --set "+setting, warning)
	}

	var out strings.Builder
	a := app.New(strings.NewReader("\n"), &out, &out)
	a.Env = c.env
	a.Terminal = func() bool { return true }
	line := strings.Fields("klamm cluster config --set log.retention.ms=30")
	if exit := Run(t.Context(), a, append(line, c.flags...)); exit != app.ExitRefused {
		t.Errorf("without a yes: exit code %d: %s", exit, &out)
	}

	c.expect(app.ExitRefused, "", "cluster config --set log.retention.ms=30", "--confirm brokers")
	c.run("cluster config --set log.retention.ms=30 -y", "warning: ", "changed all brokers: log.retention.ms .* -> 30")
	c.run("cluster config --unset log.retention.ms", "^changed all brokers")
}

func TestDeletingTheStateOfAServiceWarns(t *testing.T) {
	t.Parallel()
	c, broker := startPlainCluster(t)
	c.expect(app.ExitOK, "CREATE STREAM o (id int) WITH (kafka_topic='o', value_format='JSON', partitions=1);", "sql")
	c.run("topic delete --dry-run "+reports.DefaultCommandTopic, "warning: the SQL server owns topic .*, and loses its state")

	// These are the topics of a worker that runs, and of one that is stopped.
	c.run("topic create shop.live shop.a shop.b shop.c shop.connect-configs shop.table -p 1 -c cleanup.policy=compact")
	writer := reports.NewWriter(testclient.Connect(t, broker).Config, "connect", "test")
	defer writer.Close()

	cl := testclient.Connect(t, broker)
	for topic, record := range map[string][2]string{
		"shop.a":               {"commit-out", `{"tasks":1}`},
		"shop.b":               {`["in",{"file":"a"}]`, `{"position":1}`},
		"shop.c":               {"status-task-out-0", `{"state":"UNASSIGNED","worker_id":"a:1"}`},
		"shop.connect-configs": {"connector-out", `{"properties":{"topics":"o"}}`},
		"shop.table":           {"commit-1a2b", `{"author":"ann"}`},
	} {
		r := &kgo.Record{Topic: topic, Key: []byte(record[0]), Value: []byte(record[1])}
		if err := cl.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	c.run("topic describe o", "connector out +reads +unknown")
	c.run("topic delete shop.table --dry-run", "^[^w]*would delete topic shop.table: .*\n$")

	if err := writer.Write(t.Context(), reports.Report{StateTopic: "x", OtherTopics: []string{"shop.live"}}); err != nil {
		t.Fatal(err)
	}
	c.expect(app.ExitOK, "version: 1\ntopics: {}", "apply -f - --prune --prefix shop. -y",
		"topic shop.live is not pruned, because Connect owns it",
		"warning: Connect owns topic shop.a, and loses its state",
		"warning: Connect owns topic shop.b,",
		"warning: Connect owns topic shop.c,",
		"made 5 changes")
}

// startSecureServices returns klamm dev --secure, whose services listen without TLS as they do by default, or else with it.
func startSecureServices(t *testing.T, scheme string) declaredCluster {
	home := t.TempDir()
	env := map[string]string{"HOME": home, "XDG_RUNTIME_DIR": home}
	c := declaredCluster{t: t, env: func(name string) string { return env[name] }, secrets: t.TempDir()}

	broker := runDev(t, c.env, "--ephemeral", "--secure="+filepath.Join(home, "secure"),
		"--override", "admin.listener=127.0.0.1:0",
		"--override", "klamm.services=connect,sql",
		"--override", "klamm.sql.klamm.postgres.listener=",
		"--override", "klamm.sql.listeners="+scheme+"://127.0.0.1:0",
		"--override", "klamm.connect.listeners="+scheme+"://127.0.0.1:0")
	c.flags = []string{"--timeout", "2m", "-b", broker}
	return c
}

func TestAServiceThatRefusesTheLoginLeavesNoCheckUnknown(t *testing.T) {
	t.Parallel()
	c := startSecureServices(t, "http")
	if out := c.run("cluster health"); strings.Contains(out, "401") {
		t.Errorf("a new cluster has:\n%s", out)
	}
}

func TestATeamLearnsOfItsViewsOrThatTheyAreUnknown(t *testing.T) {
	t.Parallel()
	c := startSecureServices(t, "https")
	c.setSecret("shop/password", "s3cret")
	c.apply(app.ExitOK, "teams: {shop: {}}\nusers: {shop: {}}\ntopics: {shop.orders: {}}", "")
	c.expect(app.ExitOK, `CREATE STREAM o (id int) WITH (kafka_topic='shop.orders', value_format='JSON');
		CREATE MATERIALIZED VIEW total WITH (kafka_topic='shop.n') AS SELECT count(*) FROM o;`, "sql")

	const file = "version: 1\ntopics: {shop.orders: {}}"
	team := c.as("shop", "s3cret")
	team.run("topic delete shop.n --dry-run", "warning: view TOTAL owns topic shop.n", "could not look up which connectors")
	team.run("topic delete shop.orders --dry-run", "warning: view TOTAL reads topic shop.orders")
	team.run("cluster export --only topics --prefix shop.", "topic shop.n is left out")
	team.expect(app.ExitOK, file, "apply -f - --prune --prefix shop. -y", "shop.n is not pruned", "nothing to change")
	team.run("cluster health", "offline partitions +unknown +none of 2, among the topics that this user may describe")

	// On another machine, nothing names the SQL server.
	const note = "could not look up which views.* because this user does not see topic .*KLAMM_SQL_SERVER"
	team.env = func(string) string { return "" }
	team.run("topic delete shop.n --dry-run -q", "warning: "+note)
	team.run("topic alter shop.n --set retention.ms=1h --set cleanup.policy=delete --dry-run", "warning: "+note)
	team.run("cluster export --only topics --prefix shop.", note)
	team.expect(app.ExitOK, file, "apply -f - --prune --prefix shop. -y", "warning: "+note, "made 1 change")
}

func TestPruningSaysWhoseRightsAPrefixAlsoTakes(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	for _, user := range []string{"reports", "reports-eu", "billing"} {
		c.run("acl grant " + user + " read topic:orders")
	}

	const warning = "--prefix reports also takes the rights of reports-eu,"
	c.expect(app.ExitOK, "version: 1\nacls:", "apply -f - --prune --prefix reports --dry-run", "warning: "+warning)
	c.expect(app.ExitOK, "version: 1\nacls:", "apply -f - --prune --prefix reports- --dry-run",
		`^delete acl .*\n.*\ncluster: .*\nwould make 1`)
}
