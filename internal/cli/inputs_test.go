package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/testing/race"
)

// shellUser runs command lines against one broker.
type shellUser struct {
	t        *testing.T
	broker   string
	terminal bool
}

// run runs a command line, whose words are separated by spaces, and returns standard output and standard error.
func (u shellUser) run(wantExit int, in, line string, more ...string) (out, messages string) {
	u.t.Helper()
	var o, e bytes.Buffer
	a := &app.App{
		In: strings.NewReader(in), Out: &o, Err: &e,
		Env:      func(name string) string { return map[string]string{"KLAMM_BROKERS": u.broker}[name] },
		Terminal: func() bool { return u.terminal },
	}
	if exit := Run(u.t.Context(), a, append(strings.Fields("klamm "+line), more...)); exit != wantExit {
		u.t.Errorf("%s %q: exit code %d, want %d\n%.500s%.500s", line, more, exit, wantExit, &o, &e)
	}
	return o.String(), e.String()
}

// expect is run, and checks that the output or the messages contain want.
func (u shellUser) expect(wantExit int, want, in, line string, more ...string) {
	u.t.Helper()
	if out, messages := u.run(wantExit, in, line, more...); !strings.Contains(out+messages, want) {
		u.t.Errorf("%s %q: want %q in\n%.2000s%.500s", line, more, want, out, messages)
	}
}

// file writes a temporary file, and returns its path.
func (u shellUser) file(content string) string {
	path := filepath.Join(u.t.TempDir(), "input")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		u.t.Fatal(err)
	}
	return path
}

func TestFilesAreReadAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	u := shellUser{t: t, broker: apptest.Broker(t)}
	u.run(0, "", "topic create orders windows binary marked times java")
	u.run(0, "1\n2\n3\n4\n", "produce orders")

	u.expect(1, "line 4: a separator", "a\t1\n\nb\t2\nc 3\nd\t4\n", `produce orders -f %k\t%v\n`)
	const windows = "\ufeffa\t1\r\na\t\r\n"
	u.expect(0, "CRLF", windows, `produce windows -f %k\t%v\n --tombstone`)
	u.expect(0, `"key":"a","value":"1"}`, "", "consume windows -o 0:1 -f json")
	u.expect(0, `"key":"a","value":null}`, "", "consume windows -o 1:2 -f json")
	u.run(0, windows, "produce binary --binary")
	u.expect(0, windows, "", "consume binary -o start:end")
	u.run(0, "\ufeffa\rb\r\nc", "kafka-console-producer --topic java")
	u.expect(0, "\ufeffa|b|c|", "", "consume java -o start:end -f %v|")
	for _, command := range []string{"produce marked -f json", "topic import marked"} {
		u.expect(1, "record 1: line 1: byte 0xfc in column 13 is not UTF-8", "{\"value\":\"gr\xfc\xdfe\"}\n", command)
		u.expect(0, "1 record", "\ufeff{\"value\":\"a\"}\r\n", command)
	}
	u.run(0, `{"timestamp":"2026-01-31 15:04:05Z"}`+"\n"+`{"timestamp":"2026-01-31T15:04:05+0000"}`, "produce times -f json")
	u.expect(0, "1769871845000,1769871845000,", "", "consume times -o start:end -f %d,")
	u.expect(2, "has no field", "", "consume orders -o start -n 3 -f xml")

	u.run(0, "", "group import --apply", u.file("\ufeffbilling,orders,0,2\r\n"))
	u.expect(0, "orders,0,2\n", "", "group export billing -f csv")
	spaces := u.file("orders, 0, 3\n")
	u.expect(0, "orders,0,3\n", "", "kafka-consumer-groups --group billing --reset-offsets --dry-run --export --from-file", spaces)
	u.run(0, "", "group import --group billing --apply", spaces)
	u.expect(0, "orders,0,3\n", "", "group export billing -f csv")

	plan := u.file("\ufeff" + `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[1],"offset":1}],"topics":[{"topic":"orders"}]}`)
	huge := u.file("")
	if err := os.Truncate(huge, text.MaxDocument+1); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{
		"kafka-reassign-partitions --verify --reassignment-json-file",
		"kafka-reassign-partitions --generate --broker-list 1 --topics-to-move-json-file",
		"kafka-leader-election --election-type preferred --path-to-json-file",
		"kafka-delete-records --offset-json-file",
	} {
		u.expect(0, "orders", "", command, plan)
		u.expect(1, "limit of 128 MiB", "", command, huge)
	}
	u.expect(1, "limit of", "", "kafka-topics --list --command-config", huge)
	u.expect(1, "limit of 1 MiB", "", "user add anna --password", "file:"+huge)
	if password, err := app.Secret("file:" + u.file("\xff\xfep\x00w\x00\r\x00\n\x00")); password != "pw" {
		t.Errorf("the password in UTF-16 is %q, %v", password, err)
	}
}

// zeros is a line that never ends.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

func TestALineThatNeverEndsIsRefused(t *testing.T) {
	if race.Enabled {
		t.Skip("the race detector needs several GiB for lines of this size")
	}
	broker := apptest.Broker(t)
	for line, want := range map[string]string{
		"produce t": "128 MiB", "topic import t -p 1": "256 MiB", "kafka-console-producer --topic t": "128 MiB",
	} {
		var out bytes.Buffer
		a := &app.App{In: zeros{}, Out: &out, Err: &out, Env: func(string) string { return "" }}
		exit := Run(t.Context(), a, strings.Fields("klamm "+line+" --bootstrap-server "+broker))
		if exit != app.ExitFailed || !strings.Contains(out.String(), "line 1: larger than the limit of "+want) {
			t.Errorf("%s: exit code %d\n%s", line, exit, &out)
		}
	}
}

func TestOtherPeoplesTextStaysText(t *testing.T) {
	t.Parallel()
	pipe := shellUser{t: t, broker: apptest.Broker(t)}
	terminal := shellUser{t: t, broker: pipe.broker, terminal: true}
	const purple, payload = "a\x1b[45mb", "\x1b]0;title\x07\u009b2J\n"
	pipe.run(0, "", "topic create orders")
	pipe.run(0, payload, "produce orders")
	pipe.expect(0, payload, "", "consume orders -o start:end")
	pipe.expect(0, payload, "", "kafka-console-consumer --topic orders --partition 0 --offset 0 --max-messages 1")
	names := []string{"=1+1", purple, "c\u0092d", "no", "x\ny "}
	var offsets bytes.Buffer
	for _, name := range names {
		_ = json.NewEncoder(&offsets).Encode(map[string]any{"group": name, "topic": "orders", "partition": 0, "offset": 1})
	}
	show := func(exit int, in, line string, more ...string) {
		out, messages := terminal.run(exit, in, line, more...)
		shown := out + messages
		if strings.ContainsFunc(shown, func(r rune) bool { return unicode.IsControl(r) && !strings.ContainsRune("\t\r\n", r) }) {
			t.Errorf("%s controls the terminal: %q", line, shown)
		}
		if !strings.Contains(shown, "[45mb") && !strings.Contains(shown, "0;title") {
			t.Errorf("%s does not show the text: %q", line, shown)
		}
	}
	show(0, offsets.String(), "group import --apply")
	for _, form := range []string{"table", "wide", "json", "jsonl", "yaml", "csv", "name", "template={{.group}}"} {
		show(0, "", "group list -o", form)
		show(0, "", "group describe -o", form, purple)
	}
	for _, line := range []string{
		"topic delete orders --dry-run", "group lag", "group export -f csv", "topic export orders",
		"kafka-consumer-groups --list", "kafka-consumer-groups --describe --all-groups",
		"kafka-console-consumer --topic orders --partition 0 --offset 0 --max-messages 1",
	} {
		show(0, "", line)
	}
	show(app.ExitRefused, "no\n", "group delete", purple)
	show(app.ExitNotFound, "", "group describe", purple+"2")

	pipe.expect(0, "=1+1\na\ufffd[45mb\nc\ufffdd\nno\nx y \n", "", "group list -o name")
	pipe.expect(0, "a\ufffd[45mb", "", "topic delete orders --dry-run")
	pipe.expect(0, "a\ufffd[45mb", "", "group describe", purple)
	pipe.expect(0, "\n'=1+1,", "", "group list -o csv")
	var listed []struct{ Group string }
	out, _ := pipe.run(0, "", "group list -o yaml")
	if err := yaml.Unmarshal([]byte(out), &listed); err != nil || fmt.Sprintf("%q", listed) != `[{"=1+1"} {"a\x1b[45mb"} {"c\u0092d"} {"no"} {"x\ny "}]` {
		t.Errorf("YAML: %q, %v", listed, err)
	}
	before, _ := pipe.run(0, "", "group export")
	csv, _ := pipe.run(0, "", "group export -f csv")
	pipe.run(0, csv, "group import --apply")
	if after, _ := pipe.run(0, "", "group export"); after != before || !strings.HasPrefix(csv, "'=1+1,") {
		t.Errorf("importing %q changed the groups to\n%s", csv, after)
	}
}

func TestEveryRecordThatATopicAcceptsCanBeCopied(t *testing.T) {
	t.Parallel()
	u := shellUser{t: t, broker: apptest.Broker(t)}
	random := func(n int) string {
		b := make([]byte, n*3/4)
		_, _ = rand.NewChaCha8([32]byte{}).Read(b)
		return base64.StdEncoding.EncodeToString(b) + "\n"
	}
	for topic, c := range map[string]struct{ limit, records, flags string }{
		"full":       {"1048588", "first\n" + random(1_020_000) + "third\n", ""},
		"compressed": {"1048588", random(1_200_000), ""},
		"small":      {"2000", strings.Repeat(random(600), 3) + random(1500) + random(1400)[700:], "--batch-size 1KiB"},
	} {
		u.run(0, "", fmt.Sprintf("topic create %s %[1]s-json %[1]s-binary %[1]s-replay -p 1 -c max.message.bytes=%s", topic, c.limit))
		u.run(0, c.records, "produce "+topic+" "+c.flags)
		for to, flags := range map[string]string{"-json": "", "-binary": " --binary"} {
			export, _ := u.run(0, "", "topic export "+topic+flags)
			u.run(0, export, "topic import "+topic+to)
		}
		u.run(0, "", "topic replay "+topic+" "+topic+"-replay")
		for _, to := range []string{"-json", "-binary", "-replay"} {
			if got, _ := u.run(0, "", "consume -o start:end "+topic+to); got != c.records {
				t.Errorf("%s has %d bytes, want %d", topic+to, len(got), len(c.records))
			}
		}
	}
	u.expect(1, "max.message.bytes", random(2_000_000), "produce full")
}

func TestKafkasClientsEndAfterAFailedLogin(t *testing.T) {
	t.Parallel()
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	u := shellUser{t: t, broker: apptest.Broker(t, "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
		"security.inter.broker.protocol=SASL_PLAINTEXT",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+module+`user_anna="pears";`)}
	wrong := u.file("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + module + `username="anna" password="plums";`)
	for _, tool := range []string{"kafka-console-consumer", "kafka-console-consumer --group g", "kafka-console-producer"} {
		u.expect(1, "SaslAuthenticationException", "a\n", tool+" --topic orders --command-config", wrong)
	}
}

func TestConsumeNamesTheFeatureLevelOfShareGroups(t *testing.T) {
	t.Parallel()
	u := shellUser{t: t, broker: apptest.Broker(t)}
	u.run(0, "", "topic create orders")
	u.run(0, "", "kafka-features disable --feature share.version")
	u.expect(1, "upgrade --feature share.version=1", "", "consume orders --share workers")
}

func TestDoctorChecksTheDirectoriesAndPortsOfAConfiguration(t *testing.T) {
	t.Parallel()
	broker, first, second := apptest.Broker(t), t.TempDir(), t.TempDir()
	u := shellUser{t: t}
	config := u.file(fmt.Sprintf("node.id=1\nlisteners=PLAINTEXT://%s\nadmin.listener=\nlog.dirs=%s,%s\n",
		broker, filepath.ToSlash(first), filepath.ToSlash(second)))
	_, out, _ := klamm(t, "", "doctor", "--no-round-trip", "-o", "csv", "--config", config) // the exit code depends on the machine
	_, port, _ := net.SplitHostPort(broker)
	for _, want := range []string{first, second, "port_" + port + ",ok,", "\nbroker,ok,"} {
		if !strings.Contains(out, want) || strings.Contains(out, "port_9644") {
			t.Errorf("want %q, and no default port, in\n%s", want, out)
		}
	}
}
