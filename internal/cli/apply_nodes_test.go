package cli

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
)

// declaredAt returns a cluster without logins or services.
func declaredAt(t *testing.T, broker string) declaredCluster {
	env := map[string]string{"HOME": t.TempDir(), "XDG_RUNTIME_DIR": t.TempDir()}
	return declaredCluster{
		t:       t,
		env:     func(name string) string { return env[name] },
		secrets: t.TempDir(),
		flags:   []string{"--timeout", "1m", "-b", broker},
	}
}

func TestApplyKeepsTheInSyncReplicasThatBrokersGiveATopic(t *testing.T) {
	t.Parallel()
	brokers, _, _ := apptest.Cluster(t, 3)
	c := declaredAt(t, brokers[0])

	// A broker may lag behind the one that apply has read back from, so there is no second run.
	apply := func(sections string, patterns ...string) {
		t.Helper()
		c.expect(0, "version: 1\n"+sections, "apply -f -", patterns...)
	}

	apply(`queues: {emails: }
topics:
  plain:
  strict: {config: {min.insync.replicas: 3}}
  pair: {replicas: 2, config: {min.insync.replicas: 2}}`, "made 4 changes")

	exported := c.run("cluster export", `plain:\s+partitions: 1\s+replicas: 3\s+config:\s+min.insync.replicas: 2`)
	if strings.Contains(exported, "emails.later") || strings.Contains(exported, "dlq.emails") {
		t.Errorf("the export has the parts of a usual queue:\n%s", exported)
	}
	c.expect(0, exported, "apply -f - --check")

	apply("topics: {plain: , strict: , pair: }", "made 2 changes",
		"strict\n  min.insync.replicas: 3 -> 2", `pair\n  min.insync.replicas: 2 -> \(not set\)`)
	apply("defaults: {config: {min.insync.replicas: 3}}\ntopics: {plain: }",
		`plain\n  min.insync.replicas: 2 -> \(not set\)`)
}

func TestApplyAsksBeforeRestorePointsExpireSooner(t *testing.T) {
	t.Parallel()
	c := declaredAt(t, apptest.Broker(t, "klamm.backup.retention.ms=604800000"))

	c.apply(app.ExitRefused, "defaults: {config: {klamm.backup.retention.ms: 2d}}", "", "DELETES restore points")
	c.apply(0, "defaults: {config: {klamm.backup.retention.ms: 9d}}", "")
	c.apply(0, "defaults: {config: {klamm.backup.retention.ms: 8d}}", "--confirm defaults", "DELETES restore points")
}

func TestApplyShowsWhatAWorkerWouldRefuseOrIgnore(t *testing.T) {
	t.Parallel()
	const file = `connectors:
  totals:
    state: stopped
    config:
      connector.class: JdbcSink
      topics: orders
      connection.url: jdbc:postgresql://127.0.0.1:1/shop
      connection.password: ${vault:shop:password}
      batch.bytes: 1`
	const mistakes = `
      batch.sise: 1
      transforms.mask.type: MaskField$Value`

	c := startDeclaredCluster(t)
	c.apply(1, file+mistakes, "", "totals: batch.sise", "does not list mask")
	c.apply(0, file, "", "totals: .*batch.bytes", "config provider vault")
}

func TestApplyChangesTheReplicationFactor(t *testing.T) {
	t.Parallel()
	brokers, _, _ := apptest.Cluster(t, 3)
	c := declaredAt(t, brokers[0])

	apply := func(exit int, topic, flags string, patterns ...string) {
		t.Helper()
		c.expect(exit, "version: 1\ntopics: {orders: "+topic+"}", "apply -f - "+flags, patterns...)
	}
	hasReplicas := func(factor string) {
		t.Helper()
		c.run("partition move orders --dry-run -r "+factor, "nothing to move|already moving")
		c.run("partition move orders --wait -r " + factor)
		c.run("consume orders -o start:end -q", "kept")
	}

	apply(0, "{partitions: 2, replicas: 1}", "")
	c.expect(0, "kept\n", "produce orders")

	apply(app.ExitFailed, "{replicas: 4}", "", "cannot have 4 replicas, because 3 brokers")
	apply(app.ExitUnhealthy, "{replicas: 3}", "--check", "replicas: 1 -> 3")
	apply(0, "{partitions: 4, replicas: 3}", "", "made 1 change", "min.insync.replicas: 2", "replicas: 1 -> 3, which copies")
	hasReplicas("3")

	apply(app.ExitRefused, "{replicas: 2}", "", "DELETES 1 replica of each partition")
	apply(0, "{replicas: 2}", "--confirm orders", `min.insync.replicas: 2 -> \(not set\)`, "replicas: 3 -> 2")
	hasReplicas("2")
}

func TestApplyRevokesOnlyTheRightsOfThoseInTheFiles(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)

	const kept = `acls:
  - {principal: bob, operations: [read], resources: ["topic:orders"]}
  - {principal: "*", operations: [describe], resources: ["topic:orders"]}`

	c.apply(0, kept+`
  - {principal: bob, operations: [write], resources: ["topic:payments"]}
  - {principal: bob, operations: [read], resources: ["topic:salaries"], deny: true}
  - {principal: "*", operations: [describe], resources: ["topic:news"]}
  - {principal: eve, operations: [read], resources: ["topic:audits"]}`, "")

	c.apply(0, kept, "--revoke=false", "nothing to change", "stay unless they are pruned: .*payments")
	c.apply(0, "topics: {}", "", "nothing to change")
	c.apply(app.ExitUnhealthy, kept, "--check", "needs 1 change")
	c.apply(app.ExitRefused, kept, "", "DELETES a right")

	// An export of a part has all rights of those whom it names.
	c.expect(0, c.run("cluster export --only acls --prefix orders"), "apply -f - --check", "nothing to change")

	c.apply(0, kept, "-y", "made 1 change", "stay unless they are pruned: .*salaries")

	if left := c.run("acl list", "orders", "salaries", "news", "audits"); strings.Contains(left, "payments") {
		t.Errorf("the right has stayed:\n%s", left)
	}
}
