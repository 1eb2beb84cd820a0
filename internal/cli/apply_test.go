package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/service/services"
)

const everything = "testdata/apply/everything.yaml"

// declaredCluster is klamm dev --secure, with a directory of secrets. All of them begin with s3cret.
type declaredCluster struct {
	t       *testing.T
	env     func(string) string
	secrets string
	flags   []string
}

func startDeclaredCluster(t *testing.T, settings ...string) declaredCluster {
	home := t.TempDir()
	env := map[string]string{"HOME": home, "XDG_RUNTIME_DIR": home}
	c := declaredCluster{t: t, env: func(name string) string { return env[name] }, secrets: t.TempDir()}

	args := []string{"--ephemeral", "--secure=" + filepath.Join(home, "secure")}
	for _, setting := range append(settings, "admin.listener=127.0.0.1:0", "klamm.services=registry,connect") {
		args = append(args, "--override", setting)
	}
	for _, name := range []string{services.Registry, services.Connect} {
		args = append(args, "--override", "klamm."+name+".listeners=https://127.0.0.1:0")
	}
	c.flags = []string{"--timeout", "2m", "-b", runDev(t, c.env, args...)}

	for _, path := range []string{"shop/password", "ann/password", "totals/connection.password"} {
		c.setSecret(path, "s3cret")
	}
	return c
}

func (c declaredCluster) setSecret(path, secret string) {
	path = filepath.Join(c.secrets, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(secret+"\n"), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

func (c declaredCluster) as(user, password string) declaredCluster {
	c.flags = slices.Concat(c.flags, []string{
		"-X", "security.protocol=SASL_SSL", "-X", "sasl.mechanism=SCRAM-SHA-512",
		"-X", "ssl.ca.location=" + filepath.Join(c.env("HOME"), "secure", "clients", "ca.pem"),
		"-X", "sasl.username=" + user, "-X", "sasl.password=" + password,
	})
	return c
}

// expect runs a command, checks its exit code and that its output matches all patterns, and returns standard output.
func (c declaredCluster) expect(exit int, input, line string, patterns ...string) string {
	c.t.Helper()

	var out, messages strings.Builder
	a := app.New(strings.NewReader(input), &out, &messages)
	a.Env = c.env
	got := Run(c.t.Context(), a, slices.Concat(strings.Fields("klamm "+line), c.flags))

	all := out.String() + messages.String()
	if got != exit || strings.Contains(all, "s3cret") {
		c.t.Fatalf("klamm %s: exit code %d, want %d and no secret:\n%s", line, got, exit, all)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(all) {
			c.t.Fatalf("klamm %s: no match for %q in\n%s", line, pattern, all)
		}
	}
	return out.String()
}

func (c declaredCluster) run(line string, patterns ...string) string {
	c.t.Helper()
	return c.expect(app.ExitOK, "", line, patterns...)
}

// apply applies some sections. After a success, a second run must change nothing.
func (c declaredCluster) apply(exit int, sections, flags string, patterns ...string) string {
	c.t.Helper()

	document := "version: 1\n" + strings.TrimPrefix(sections, "version: 1\n")
	line := "apply -f - --secrets " + c.secrets + " " + flags
	out := c.expect(exit, document, line, patterns...)
	if exit == app.ExitOK {
		c.expect(exit, document, line+" --check", "nothing to change")
	}
	return out
}

func TestAnExportGivesAnEmptyClusterTheSameExport(t *testing.T) {
	t.Parallel()
	first, second := startDeclaredCluster(t), startDeclaredCluster(t)
	first.apply(0, "", "-f "+everything)

	// A gap in the versions, and a queue from the command that lacks a part.
	first.run("schema delete money --version 1 -y")
	first.run("queue create partial --lock 45s")
	first.run("topic delete partial.later -y")

	exported := first.run("cluster export", `groups: \[dev ops, sales\]`, "product-changelog", "literal: true",
		"unchecked: true", "position: 1", ":.test:c-value", "owner: User:ann", `connection.password: '\[hidden\]'`)
	for _, part := range []string{"Group:sales", "klamm.team", "emails.later", "dlq.emails", "_schemas", "connect-"} {
		if strings.Contains(exported, part) {
			t.Errorf("the export has %s, which is part of something else:\n%s", part, exported)
		}
	}
	first.expect(0, exported, "apply -f - --check")

	second.expect(1, exported, "apply -f -", "user ann needs its password", "connector totals needs the secret")
	second.setSecret("totals/connection.url", "jdbc:postgresql://127.0.0.1:1/shop")
	second.apply(0, exported, "")
	if copied := second.run("cluster export"); copied != exported {
		t.Errorf("got\n%s\nwant\n%s", copied, exported)
	}
	second.run("queue describe letters")
}

func TestApplyChangesNothingUnlessAllIsAccepted(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.apply(0, "", "-f "+everything)
	c.run("topic create copy -c klamm.mirror.name=old")
	before := c.run("cluster export", "left out.*: copy")

	const good = "\n---\nversion: 1\nteams: {new: {partitions: 2, max-retention: 1d}}\ntopics: {fine: }"
	for sections, reason := range map[string]string{
		"topics:\n  a:\n    config:\n      retension.ms: 1":            "input:5: .*retension.ms",
		"topics: {a: {replicas: 3}}":                                   "input:2: could not create topic a",
		"topics: {shop.orders: {partitions: 2}}":                       "cannot be removed",
		"topics: {shop.orders: {replicas: 2}}":                         "cannot have 2 replicas",
		"topics: {copy: {partitions: 2}}":                              "mirror old",
		"topics: {a.b: , a_b: }":                                       "differ only in",
		"topics: {emails: }":                                           "is a queue",
		"topics: {new.a: {partitions: 3}}":                             "its limit is 2",
		"topics: {new.a: {config: {retention.ms: 2d}}}":                "longest retention",
		"topics: {a: {config: {klamm.delay.target: fine, x: 1}}}":      "could not create topic a",
		"queues: {product-changelog: }":                                "exists, and lacks",
		"queues: {q: {attempts: 0}}":                                   "input:2: .*share.delivery.count.limit",
		"quotas: {user: a, connections: 1}":                            "input:2: .*quotas",
		"schemas: {a-value: {type: avro, schema: '\"int\"'}}":          "not compatible",
		"schemas: {s: {type: avro, schema: '\"Nothing\"'}}":            "not a valid",
		"schemas: {s: {schema: a, references: {name: s, subject: s}}}": "lead back",
		"connectors: {c: {config: {connector.class: JdbcSink}}}":       "connection.url",
		"connectors: {c: {config: {connector.class: Nothing}}}":        "input:2: connector c",

		`schemas: {s: {versions: [{schema: '"int"'}, {schema: '"string"'}]}}`: "not compatible",
	} {
		c.apply(1, sections+good, "-y", "nothing was changed", reason)
	}

	c.apply(app.ExitRefused, "defaults: {config: {log.retention.ms: 1h}}"+good, "", "DELETES.*007")
	c.apply(app.ExitRefused, "queues: {letters: }"+good, "", "DELETES finished jobs")
	if after := c.run("cluster export"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}
}

func TestApplyFindsAndMendsWhatDiffers(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.apply(0, "", "-f "+everything)
	before := c.run("cluster export")

	// This is also what an interrupted run leaves.
	c.run("topic delete letters.later -y")
	c.run("acl revoke Group:sales all topic:shop.*")
	c.run("schema compat money --set none")
	c.setSecret("ann/password", "s3cret-2")
	c.setSecret("totals/connection.password", "s3cret-2")

	c.apply(app.ExitUnhealthy, "", "--check -f "+everything, "needs 5 changes")
	c.apply(0, "", "-f "+everything, "user ann\n  password: differs", "totals\n  connection.password: differs")
	c.as("ann", "s3cret-2").run("topic list", "shop.orders")
	if after := c.run("cluster export"); after != before {
		t.Errorf("got\n%s\nwant\n%s", after, before)
	}

	c.apply(0, "acls: {principal: ann, operations: all, resources: cluster}", "--revoke=false")
	c.as("ann", "s3cret-2").apply(0, "acls:", "--prune --prefix ann", "not pruned.*User:ann may")
	c.setSecret("ann/password", "s3cret-3")
	c.as("ann", "s3cret-2").expect(0, "version: 1\nusers: {ann: }", "apply -f - --secrets "+c.secrets, "made 1 change")
	c.as("ann", "s3cret-3").run("user list")

	c.apply(0, "queues: {emails: {partitions: 4}}", "", "emails.later\n  partitions: 1 -> 4")
	c.apply(0, "teams: {shop: {max-retention: 9d}}\ntopics: {shop.orders: {config: {retention.ms: 9d}}}", "")
	if rights := c.run("acl list"); strings.Contains(rights, "Group:sales") {
		t.Errorf("a group that has left keeps its rights:\n%s", rights)
	}
}

func TestPruningSparesWhatBelongsToSomethingElse(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.apply(0, "", "-f "+everything)
	c.run("topic create copy -c klamm.mirror.name=old")

	prune := "-o name --prune"
	for _, letter := range "_abcdelmpst" {
		prune += " --prefix " + string(letter)
	}
	c.run("topic create __old")
	c.apply(app.ExitRefused, "topics:", prune, "__old is not pruned")

	for _, step := range []struct{ sections, deleted string }{
		{"topics: {shop.orders.later: {config: {klamm.delay.target: shop.orders}}}", ""},
		{"topics:", "shop.orders.later\nshop.orders\n"},
		{"users:\ngroups:", "ann\n"},
		{"queues: {emails: }", "letters\n"},
		{"schemas:\nconnectors:", "totals\na-value\nb-value\ncommon/id.proto\nmoney\n"},
	} {
		if deleted := c.apply(0, step.sections, prune+" -y"); deleted != step.deleted {
			t.Errorf("%s: deleted %q, want %q", step.sections, deleted, step.deleted)
		}
	}

	c.apply(0, "acls:\nquotas:", prune+" -y", "made 4 changes")
	c.as("shop", "s3cret").apply(0, "topics: {shop.own: }", "--prune --prefix shop.", "made 1 change")
	c.run("cluster export", "produce: 20MB", "queues:\n  emails:")
	c.apply(0, "teams:", prune+" --confirm shop", "made 1 change")
}

func TestAnExportSaysWhatItsUserMayNotSee(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.apply(0, "", "-f "+everything)
	ann := c.as("ann", "s3cret")

	ann.run("cluster export --only topics --prefix shop.", "shop.orders", "may not list ACLs")
	exported := ann.expect(app.ExitPartly, "", "cluster export", "ACLs", "users", `may not describe topic:\*`)
	c.apply(1, exported, "--prune --prefix 0 -y", "incomplete export")

	c.apply(0, `acls:
  - {principal: ann, operations: [describe, describe-configs], resources: [cluster, "topic:*"]}
  - {principal: ann, operations: describe, resources: "topic:00*", deny: true}`, "--revoke=false", "not in the files, and stay")
	ann.expect(app.ExitPartly, "", "cluster export --only topics", `may not describe topic:00\*`)
	ann.apply(app.ExitUnhealthy, "topics: {new: }", "--check")
	ann.apply(1, "acls: {principal: ann, operations: all, resources: cluster}", "", "needs the right alter")
}

func TestApplyReadsStrimzisResources(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.run("topic create web-kept")
	c.apply(0, "", "-f testdata/apply/strimzi.yaml --prune --prefix web", "this Kafka is skipped", "no certificate")

	c.run("cluster export",
		`web-kept:\s+partitions: 1`,
		`web_Clicks:\s+partitions: 2\s+config:\s+retention.ms: 604800000\n`,
		`User:CN=web-reader\s+operations: \[describe-configs, read\]\s+resources: \['topic:web\*'\]`,
		`deny: true\s+operations: \[write\]\s+resources: \['txn:\*'\]`,
		`user: CN=web-reader\s+consume: 2048\s+partitions: 1.5`,
		`state: paused`, `tasks.max: 2`)
	c.as("web-chosen", "s3cret-chosen").run("topic list")
	c.as("web-random", "file:"+filepath.Join(c.secrets, "web-random", "password")).run("topic list")
}

func TestDelayedJobsMayBeAsLargeAsTheOthers(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	c.apply(0, "queues: {applied: {}, altered: {}, apart: {}, partial: {}}", "")

	c.apply(0, "queues: {applied: {config: {max.message.bytes: 3000000}}}", "")
	c.run("topic config applied.later -o json", "3000000")

	c.run("queue alter altered -c max.message.bytes=4000000")
	c.run("topic config altered.later -o json", "4000000")

	c.run("topic delete partial.later -y")
	c.run("queue alter partial -c max.message.bytes=4000000")

	// An export still matches a queue whose topics differ.
	c.run("topic alter apart --set max.message.bytes=5000000")
	c.apply(0, c.run("cluster export --only topics,queues --prefix a"), "", "nothing to change")
}

func TestApplyKeepsAQueuesKindOfLockAndItsPause(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	const queues = "queues: {fixed: {lock: 2m, max-run: 0}, leased: {lock: 15s, attempts: 25}, long: {lock: 20s, max-run: 2h}}"
	c.apply(0, queues, "")
	c.run("queue describe fixed", "max run +off")
	c.run("queue describe leased", "max run +30 min")

	c.run("queue pause leased")
	c.apply(0, queues, "", "nothing to change")
	c.run("queue describe leased", "; paused")

	c.apply(0, "queues: {fixed: , long: {lock: 20s}}", "")
	c.run("queue describe fixed", "max run +off")
	c.run("queue describe long", "max run +30 min")

	exported := c.run("cluster export --only queues", `fixed:\s+max-run: .?0`, `lock: 20s`)
	if strings.Count(exported, "max-run") != 1 || strings.Contains(exported, "paused") {
		t.Errorf("got\n%s", exported)
	}
	c.apply(0, exported, "", "nothing to change")
	c.apply(1, "queues: {new: {attempts: 5000}}", "", "at most 1000")
}

func TestApplyAddsChangesExportsAndPrunesSchedules(t *testing.T) {
	t.Parallel()
	c := startDeclaredCluster(t)
	const nightly = `queues:
  reports:
    ttl: 15m
    dedup: 1h
    schedules:
      nightly: {cron: 30 2 * * *, zone: Europe/Berlin, ttl: 2h, key: !!binary /wA=, value: "", headers: {a: [b, c], d: e}}
`
	c.apply(1, "queues: {reports: {schedules: {a: {cron: 0 0 30 2 *}, b: {cron: '@daily', zone: Berlin}, c: {ttl: 0}}}}", "",
		"never occurs", `zone "Berlin" is unknown`, "cron", "from 1ms")
	c.apply(0, nightly, "", "schedule +reports/nightly", `cron: 30 2 \* \* \*`)
	c.run("queue describe reports", "time to live +15 min", "deduplication +1 h")
	c.run("queue schedule list -o wide", `reports +nightly +30 2 \* \* \* +Europe/Berlin .* 2 h`)

	c.expect(0, "line 1\n\x00 2\n", "queue schedule add reports extra --cron @hourly -H x-message-ttl=5")
	exported := c.run("cluster export --only topics,queues", "ttl: 15m", "dedup: 1h", "key: !!binary /wA=", "ttl: 2h", "extra:")
	if strings.Contains(exported, "reports.later") {
		t.Errorf("got\n%s", exported)
	}
	c.apply(0, exported, "", "nothing to change")

	// Only pruning removes a schedule, and only from a queue that declares its schedules.
	c.apply(0, strings.Replace(nightly, "30 2", "45 3", 1), "", `cron: 30 2 .* -> 45 3`, "only pruning removes them: extra")
	c.apply(0, "queues: {reports: }", "--prune --prefix reports")
	c.apply(app.ExitRefused, nightly, "--prune --prefix reports", "reports/extra")
	c.apply(0, strings.Replace(nightly, "d: e", "d: f", 1), "--prune --prefix reports -y", "its job changes")
	if left := c.run("queue schedule list -o name"); left != "reports/nightly\n" {
		t.Errorf("the schedules are %q", left)
	}

	c.apply(0, "topics: {clicks: {config: {klamm.dedup.window.ms: 1h}}}", "")
}
