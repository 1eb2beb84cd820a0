package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/service/services"
)

// site is a cluster with services, the operator admin and the team pay.
type site struct {
	t           *testing.T
	broker, dir string
	source      string // another cluster, without logins
	env         map[string]string
}

func startSite(t *testing.T, watchers ...func(line []byte)) site {
	s := site{t: t, dir: t.TempDir(), env: map[string]string{"HOME": t.TempDir()}}
	names := []string{"registry", "connect", "sql", "scheduler", "mirror"}
	properties := []string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + plainLogin("admin", "user_admin=pw user_pay=pw user_ann=pw"),
		"authorizer.class.name=" + acl.StandardAuthorizer, "super.users=User:admin", "admin.listener=",
		"group.streams.initial.rebalance.delay.ms=0", "group.initial.rebalance.delay.ms=0",
		"node.id=1", "log.dirs=" + filepath.ToSlash(t.TempDir()), "klamm.services=" + strings.Join(names, ","),
		"klamm.sql.klamm.postgres.listener=", "klamm.connect.allowed.paths=" + filepath.ToSlash(s.dir),
	}

	variables := map[string]string{"registry": "KLAMM_REGISTRY", "connect": "KLAMM_CONNECT", "sql": "KLAMM_SQL_SERVER"}
	ports := freePorts(t, len(names))
	for i, name := range names {
		kind := services.Named(name)
		login := kind.Prefix() + kind.ClientPrefix
		url := "http://127.0.0.1:" + ports[i]
		properties = append(properties, kind.Prefix()+"listeners="+url,
			login+"sasl.mechanism=PLAIN", login+"sasl.jaas.config="+plainLogin("admin", ""))
		s.env[variables[kind.Name]] = url
	}

	file := site{t: t, dir: t.TempDir()}.file("server.properties", strings.Join(properties, "\n"))
	s.broker = runUntilCleanup(t, func(string) string { return "" }, []string{"klamm", "server", "--config", file}, watchers...)

	s.must("admin team create pay --no-login")
	return s
}

func plainLogin(user, more string) string {
	return "org.apache.kafka.common.security.plain.PlainLoginModule required username=" + user + " password=pw " + more + ";"
}

func (s site) file(name, text string) string {
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// run runs lines until one fails, and returns the output of the last. A line begins with a user, or with source for the
// other cluster. Its input is one record.
func (s site) run(lines ...string) (out string, ok bool) {
	for _, line := range lines {
		words := strings.Fields(line)
		user, args := words[0], words[1:]
		login := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + plainLogin(user, "")

		password := site{t: s.t, dir: s.t.TempDir()}.file("password", "pw")
		flags := []string{"-b", s.broker, "--timeout", "2m", "-X", "basic.auth.user.info=" + user + ":file:" + password}
		for property := range strings.SplitSeq(login, "\n") {
			flags = append(flags, "-X", property)
		}

		switch {
		case user == "source":
			args = append(args, "-b", s.source)
		case args[0] == "kafka-configs":
			properties := site{t: s.t, dir: s.t.TempDir()}.file("login", login)
			args = append(args, "--bootstrap-server", s.broker, "--command-config", properties)
		case args[0] == "sql":
			args = append(flags, "sql", strings.Join(args[1:], " "))
		default:
			args = append(flags, args...)
		}

		var stdout, stderr strings.Builder
		a := app.New(strings.NewReader(`{"job":"precious"}`+"\n"), &stdout, &stderr)
		a.Env = func(name string) string { return s.env[name] }

		ctx, cancel := context.WithTimeout(s.t.Context(), patience)
		exit := Run(ctx, a, slices.Insert(args, 0, "klamm"))
		cancel()

		out = stdout.String() + stderr.String()
		if exit != app.ExitOK {
			return line + ": " + out, false
		}
	}

	return out, true
}

func (s site) must(lines ...string) {
	s.t.Helper()
	if out, ok := s.run(lines...); !ok {
		s.t.Fatal(out)
	}
}

func (s site) refuses(line, pattern string) {
	s.t.Helper()
	if out, ok := s.run(line); ok || !regexp.MustCompile(pattern).MatchString(out) {
		s.t.Fatalf("%s: want a refusal with %q, got %s", line, pattern, out)
	}
}

// await repeats a line until its output matches.
func (s site) await(line, pattern string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()

	for {
		out, _ := s.run(line)
		if regexp.MustCompile(pattern).MatchString(out) {
			return
		}
		if !client.Sleep(ctx, 200*time.Millisecond) {
			s.t.Fatalf("%s: want %q, got %s", line, pattern, out)
		}
	}
}

// arrives is the outcome in which the record is written.
const arrives = ""

// indirectWriter is a row of the table in docs/reference/indirect-writes.md.
type indirectWriter struct {
	name string
	// steps send a record to $TO, which they create with $SETTING. $ID is a free name.
	steps []string
	// status shows a refusal that comes after the steps.
	status string
	// These are patterns for the refusals. $WHO is the team in the first case, and otherwise the operator.
	withoutRight, withoutRoom, withoutSchema string
}

const createTarget = "admin topic create $TO -c $SETTING"

var indirectWriters = []indirectWriter{
	{
		name:         "delay",
		steps:        []string{createTarget, "pay topic create pay.$ID -c klamm.delay.target=$TO", "pay produce pay.$ID"},
		status:       "admin cluster health",
		withoutRight: "not allowed to write", withoutRoom: "pay.$ID.*POLICY_VIOLATION", withoutSchema: "INVALID_RECORD",
	},
	{
		name: "letters",
		steps: []string{
			createTarget + " -c errors.deadletterqueue.group.enable=true",
			"pay queue create pay.$ID",
			"pay kafka-configs --alter --group pay.$ID --add-config errors.deadletterqueue.topic.name=$TO",
			"pay queue send pay.$ID",
			"pay queue work pay.$ID -n 1 -- sh $DIR/reject",
		},
		status:       "admin queue describe pay.$ID",
		withoutRight: "not allowed to write", withoutRoom: arrives, withoutSchema: "INVALID_RECORD",
	},
	{
		name: "query",
		steps: []string{
			createTarget,
			"pay sql CREATE STREAM in_$ID (job STRING) WITH (kafka_topic='pay.$ID', partitions=1, value_format='JSON')",
			"pay sql CREATE STREAM $ID WITH (kafka_topic='$TO') AS SELECT * FROM in_$ID",
			"pay produce pay.$ID",
		},
		status:       "pay sql SHOW QUERIES EXTENDED",
		withoutRight: "may not write", withoutRoom: "$TO.*POLICY_VIOLATION", withoutSchema: "$TO.*INVALID_RECORD",
	},
	{
		name:         "connector",
		steps:        []string{createTarget, "$WHO connect create $DIR/$ID.properties"},
		status:       "admin connect status $ID",
		withoutRight: "alter-configs", withoutRoom: "POLICY_VIOLATION", withoutSchema: "INVALID_RECORD",
	},
	{
		name: "restore",
		steps: []string{
			"pay topic create pay.$ID",
			"pay produce pay.$ID",
			"pay topic alter pay.$ID --set $SETTING",
			"pay topic delete pay.$ID -y",
			"pay topic restore pay.$ID --as $TO",
		},
		withoutRight: "not allowed to create", withoutRoom: "storage limit", withoutSchema: arrives,
	},
	{
		name: "mirror",
		steps: []string{
			"source topic create $TO",
			"source produce $TO",
			"source topic alter $TO --set $SETTING",
			"$WHO mirror create $ID --topics $TO --set bootstrap.servers=$SOURCE",
		},
		status:       "admin mirror describe $ID",
		withoutRight: "_klamm_mirrors", withoutRoom: "storage limit", withoutSchema: arrives,
	},
}

func TestRightsLimitsAndSchemasFollowARecord(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("the worker needs sh")
	}
	t.Parallel()

	s := startSite(t)
	s.source = apptest.Broker(t, "confluent.schema.registry.url="+s.env["KLAMM_REGISTRY"])
	s.file("reject", "exit 65")
	lines := s.file("lines", "precious\n")

	s.must("admin team create full --no-login --storage 100B", "admin acl grant pay all topic:dlq.full.*",
		"admin topic create dlq.full.ballast")
	s.await("admin produce dlq.full.ballast", "POLICY_VIOLATION")

	const plain, validated = "confluent.value.schema.validation=false", "confluent.value.schema.validation=true"
	for _, w := range indirectWriters {
		for _, c := range []struct{ name, team, who, setting, want string }{
			{"allowed", "pay", "admin", plain, arrives},
			{"right", "other", "pay", plain, w.withoutRight},
			{"room", "full", "admin", plain, w.withoutRoom},
			{"schema", "pay", "admin", validated, w.withoutSchema},
		} {
			id := w.name + c.name
			target := "dlq." + c.team + ".to-" + id
			s.file(id+".properties", fmt.Sprintf("name=%s\nconnector.class=FileStreamSource\nfile=%s\ntopic=%s\n",
				id, filepath.ToSlash(lines), target))
			expand := strings.NewReplacer("$ID", id, "$TO", target, "$WHO", c.who, "$SETTING", c.setting,
				"$DIR", s.dir, "$SOURCE", s.source).Replace

			t.Run(w.name+"/"+c.name, func(t *testing.T) {
				s := s
				s.t = t
				s.checkWrite(client.Map(w.steps, expand), expand(w.status), target, expand(c.want))
				s.await("admin topic config "+target, strings.Replace(c.setting, "=", " +", 1)+"|not found")
			})
		}
	}
}

// checkWrite runs steps, and checks that the record arrives, or that it is refused with a reason and does not.
func (s site) checkWrite(steps []string, status, target, refusal string) {
	read := "admin consume " + target + " -o start:end"
	if refusal == arrives {
		s.must(steps...)
		s.await(read, "precious")
		return
	}

	if out, ok := s.run(steps...); ok {
		s.await(status, refusal)
	} else if !regexp.MustCompile(refusal).MatchString(out) {
		s.t.Fatalf("want %q, got %s", refusal, out)
	}

	if out, _ := s.run(read); strings.Contains(out, "precious") {
		s.t.Errorf("the record was written: %s", out)
	}
}

func TestARevokedRightEndsWritesOnItsOwnersBehalf(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.must("admin topic create dlq.shared",
		"admin acl grant pay write topic:dlq.shared",
		"admin acl grant ann write topic:pay.later",
		"pay topic create pay.later -c klamm.delay.target=dlq.shared -c klamm.delay.owner=User:admin",
		"ann produce pay.later",
		"pay queue create pay.q",
		"pay kafka-configs --alter --group pay.q --add-config errors.deadletterqueue.topic.name=dlq.shared",
		"pay queue send pay.q")
	s.refuses("pay topic alter pay.later --set klamm.delay.owner=User:admin", "anyone but User:pay")

	s.must("admin acl revoke pay write topic:dlq.shared",
		"pay kafka-configs --alter --topic pay.later --delete-config klamm.delay.owner",
		"pay kafka-configs --alter --group pay.q --delete-config klamm.share.deadletter.owner")
	s.refuses("pay produce pay.later", "AUTHORIZATION")
	s.refuses("ann produce pay.later", "AUTHORIZATION")
	s.refuses("pay queue work pay.q -n 1 -- go version", "AUTHORIZATION")

	s.must("admin produce pay.later",
		"admin topic alter pay.later --set klamm.delay.owner=User:admin",
		"ann produce pay.later",
		"pay kafka-configs --alter --group pay.q --add-config errors.deadletterqueue.topic.name=dlq.pay.q",
		"pay consume pay.q --share pay.q -n 1")
}

func TestATeamRunsItsOwnQueue(t *testing.T) {
	t.Parallel()
	s := startSite(t)
	s.must("pay queue create pay.q --attempts 2 --retry-delay 10ms",
		"pay queue send pay.q --delay 1h",
		"pay queue send pay.q --delay 1ms",
		"pay queue work pay.q -n 2 -- go no-such-command")

	s.await("pay queue list", `pay\.q +0 +1 +0 +1`)
	s.await("pay team describe pay", "3 topics")
	s.must("pay queue retry pay.q", "pay queue work pay.q -n 1 -- go version", "pay queue delete pay.q -y")
	s.await("pay team describe pay", "0 topics")
}

func TestDeadLetterTopicsCountOnlyForATeamWithTheRightsOnThem(t *testing.T) {
	t.Parallel()
	const right = " old all topic:dlq.old.*"

	// Without that ACL, the team is as 0.5 has created it.
	s := startSite(t)
	s.must("admin team create old --no-login --partitions 2 --storage 100B", "admin acl revoke"+right,
		"admin topic create dlq.old.x -p 3", "admin topic create old.a -p 1")
	s.await("admin produce old.a", "POLICY_VIOLATION")
	s.must("admin produce dlq.old.x --file " + s.file("letter", "a\n"))

	s.must("admin acl grant" + right)
	s.await("admin produce dlq.old.x", "POLICY_VIOLATION")
	s.await("admin topic create old.b -p 1", "has 4 of its limit")
}
