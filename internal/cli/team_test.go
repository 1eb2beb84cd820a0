package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/acls"
	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/kafka"
	"github.com/klamm/klamm/internal/cli/quota"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/cli/team"
	"github.com/klamm/klamm/internal/cli/topic"
	"github.com/klamm/klamm/internal/cli/user"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/acl"
)

func commands(a *app.App) []*cobra.Command {
	return append(kafka.Commands(a), team.Noun(a), acls.Noun(a), quota.Noun(a), topic.Noun(a), user.Noun(a), recordcmd.Produce(a),
		recordcmd.Consume(a))
}

// session runs commands with one login.
type session struct {
	t      *testing.T
	broker string
	flags  []string
}

// operator starts a broker with an authorizer and a listener with the given mechanisms, and logs in as its super user.
func operator(t *testing.T, mechanisms string, overrides ...string) session {
	broker := apptest.Broker(t, append([]string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0",
		"security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=" + mechanisms,
		"sasl.mechanism.inter.broker.protocol=PLAIN",
		"connection.failed.authentication.delay.ms=0",
		`listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username="admin" password="secret" user_admin="secret";`,
		"authorizer.class.name=" + acl.StandardAuthorizer,
		"super.users=User:admin",
	}, overrides...)...)
	return session{t, broker, strings.Fields("-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN " +
		"-X sasl.username=admin -X sasl.password=secret")}
}

// with returns a session that connects with the files in dir.
func (s session) with(dir string) session {
	properties, err := client.LoadProperties(filepath.Join(dir, "client.properties"), nil)
	if err != nil {
		s.t.Fatal(err)
	}

	member := session{t: s.t}
	for key, value := range properties {
		member.flags = append(member.flags, "-X", key+"="+value)
	}
	return member
}

// expect runs a command line, and checks its exit code and that its output matches a pattern.
func (s session) expect(exit int, pattern, line string) apptest.Result {
	s.t.Helper()
	r := apptest.Run(s.t, commands, s.broker, "record\n", slices.Concat(strings.Fields(line), s.flags)...)
	if r.Exit != exit || !regexp.MustCompile(pattern).MatchString(r.Out+r.Err) {
		s.t.Fatalf("klamm %s: exit %d, want %d and %q in\n%s%s", line, r.Exit, exit, pattern, r.Out, r.Err)
	}
	return r
}

func TestATeamWorksWithinItsPrefixAndItsLimits(t *testing.T) {
	t.Parallel()
	admin, dir := operator(t, "PLAIN,SCRAM-SHA-512"), filepath.Join(t.TempDir(), "files")
	create := "team create payments --produce 20MB --consume 40MB/s --storage 100GB --partitions 3 --dir " + dir
	admin.expect(0, "would create team payments: produce 20 MB/s, consume 40 MB/s, storage 100 GB, partitions 3",
		create+" --dry-run")
	admin.expect(0, "no teams yet", "team list")
	if _, err := os.Stat(dir); err == nil {
		t.Error("a dry run wrote files")
	}

	var made struct{ Files string }
	out := admin.expect(0, "has no TLS", create+" -o json").Out
	if err := json.Unmarshal([]byte(out), &made); err != nil || made.Files != dir {
		t.Fatal(made, err)
	}
	admin.expect(app.ExitFailed, "team payments exists already", create)

	member := admin.with(dir)
	member.expect(0, "", "topic create payments.orders -p 3")
	member.expect(0, "", "produce payments.orders")
	member.expect(0, "record", "consume payments.orders -g payments.billing -o start -n 1")
	member.expect(app.ExitFailed, "AUTHORIZATION|authoriz", "topic create payroll")
	member.expect(app.ExitFailed, "has 3 of its limit of 3 partitions", "topic create payments.refunds")
	member.expect(app.ExitFailed, "POLICY_VIOLATION", "produce payments.automatic")
	member.expect(0, `partitions +3 +3 +100 %(?s:.*)partition limit is reached`, "team describe payments")
	member.expect(app.ExitFailed, "a team sees only itself", "team describe search")
	member.expect(app.ExitFailed, "a team cannot", "team alter payments --partitions 9")

	admin.expect(0, "no quotas", "quota list")
	admin.expect(0, "would alter team payments: consume none, max-retention 24 h",
		"team alter payments --consume none --max-retention 1d --dry-run")
	admin.expect(0, "existing topics stay", "team alter payments --max-retention 1d")
	admin.expect(0, `40 MB/s(?s:.*)'payments.orders' with retention.ms=\S+ keeps records for too long`, "team describe payments")
	member.expect(app.ExitFailed, "longest retention of 86400000 ms", "topic alter payments.orders --set retention.ms=-1")

	admin.expect(0, "changed the password", "team alter payments --new-password --dir "+dir)
	member.expect(app.ExitFailed, "K1015", "team list")
	member = admin.with(dir)
	member.expect(0, `payments .* 3 of 3`, "team list")

	admin.expect(app.ExitRefused, "will keep 1 topic", "team delete payments")
	admin.expect(0, "deleted team payments", "team delete payments -y")
	member.expect(app.ExitFailed, "K1015", "topic list")
	admin.expect(0, "no ACLs", "acl list")
	admin.expect(0, "record", "consume payments.orders -o start -n 1")
	admin.expect(app.ExitNotFound, "team payments not found", "team describe payments")
}

func TestCreateFinishesWhatAnEarlierAttemptLeft(t *testing.T) {
	t.Parallel()
	admin, dir := operator(t, "PLAIN,SCRAM-SHA-256"), t.TempDir()

	// The files cannot be written, which comes after the limits and the rights.
	blocked := filepath.Join(dir, "files")
	if err := os.WriteFile(blocked, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	create := "team create payments --partitions 3 --dir " + blocked
	admin.expect(app.ExitFailed, "run the same command again", create)
	if err := os.Remove(blocked); err != nil {
		t.Fatal(err)
	}
	admin.expect(app.ExitFailed, "exists already", "team create payments --partitions 4 --dir "+blocked)
	admin.expect(0, "finished creating", create)
	admin.with(blocked).expect(0, "", "topic create payments.a")

	// Missing rights come back, and the password stays.
	admin.expect(0, "", "acl revoke payments all topic:payments.*")
	admin.expect(0, "finished creating", "team create payments --partitions 3")
	admin.with(blocked).expect(0, "", "topic create payments.b")

	admin.expect(app.ExitFailed, "only copy of another password", "team create search --dir "+blocked)
	admin.expect(app.ExitNotFound, "not found", "team describe search")
}

func TestCreateRefusesWhatTheClusterWouldNotEnforce(t *testing.T) {
	t.Parallel()
	admin := operator(t, "PLAIN", "allow.everyone.if.no.acl.found=true")
	admin.expect(app.ExitFailed, "no listener has SASL with SCRAM", "team create payments")
	admin.expect(app.ExitFailed, "super.users", "team create admin --no-login")
	admin.expect(app.ExitUsage, "the cluster has 1 broker", "team create payments --no-login --min-replication-factor 2")

	admin.expect(0, "", "user add alice")
	admin.expect(app.ExitFailed, "user alice exists already, and is not a team", "team create alice")
	admin.expect(0, "", "topic create alice.old")
	admin.expect(0, "", "acl grant bob read topic:al*")
	admin.expect(0, `every topic without ACLs(?s:.*)takes over 1 topic(?s:.*)User:bob may read`,
		"team create alice --no-login --dry-run")
}

func TestProduceNamesTheStorageLimit(t *testing.T) {
	t.Parallel()
	admin, dir := operator(t, "PLAIN,SCRAM-SHA-256"), filepath.Join(t.TempDir(), "files")
	admin.expect(0, "", "team create payments --storage 50 --dir "+dir)
	member := admin.with(dir)
	member.expect(0, "", "topic create payments.a -p 1")

	// The broker learns of the team's bytes from its next report.
	produce := slices.Concat([]string{"produce", "payments.a"}, member.flags)
	for apptest.Run(t, commands, member.broker, "record\n", produce...).Exit == 0 {
	}
	member.expect(app.ExitFailed, "has reached its storage limit of 50 bytes", "produce payments.a")
}

func TestTheLongestRetentionBoundsTheDelay(t *testing.T) {
	t.Parallel()
	admin := operator(t, "PLAIN,SCRAM-SHA-256")
	admin.expect(0, "", "team create audit --max-retention 30d --dir "+filepath.Join(t.TempDir(), "files"))
	admin.expect(0, "", "topic create audit.jobs -p 1")

	const create = "topic create audit.later -c klamm.delay.target=audit.jobs"
	admin.expect(app.ExitFailed, "longest retention of 2592000000 ms", create+" -c klamm.delay.max.ms=2592000001")
	admin.expect(0, "", create)
	admin.expect(0, "", "produce audit.later --delay 29d")
	admin.expect(app.ExitFailed, "klamm.delay.max.ms", "produce audit.later --delay 31d")
	admin.expect(app.ExitFailed, "longest retention", "topic alter audit.later --set klamm.delay.max.ms=2592000001")
	if out := admin.expect(0, "", "team describe audit").Out; strings.Contains(out, "too long") {
		t.Error(out)
	}

	admin.expect(0, "", "topic delete audit.later -y")
	admin.expect(0, "", "topic restore audit.later")
}
