package bulk

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/transcript"
	"github.com/klamm/klamm/internal/client/offsetmap"
	"github.com/klamm/klamm/internal/testing/testclient"
)

const oldRecord = `{"topic":"t","partition":0,"offset":0,"key":"k","value":"v","timestamp":"2020-01-01T00:00:00Z"}` +
	"\n"

func (b *broker) expectConfigs(t *testing.T, topic string, want configs) {
	t.Helper()
	own, _, err := describeConfigs(t.Context(), testclient.Connect(t, b.addr), topic)
	if err != nil || !maps.Equal(own, want) {
		t.Errorf("topic %s has %s, want %s: %v", topic, own, want, err)
	}
}

func TestTheBackupOfTheManualIsRestored(t *testing.T) {
	_, section, _ := strings.Cut(string(readFile(t, "../../../docs/operate/backup.md")), "## Export topics and groups")
	blocks := transcript.Blocks(section)
	t.Chdir(t.TempDir())

	from, to := newBroker(t), newBroker(t)
	from.topic(t, "orders", 1, 9)
	from.topic(t, "_schemas", 1, 1)
	from.trim(t, "orders", 4)
	from.commit(t, "billing", "orders", 6)

	for i, b := range []*broker{from, to} {
		for line := range strings.Lines(blocks[i].Text) {
			line, _, _ = strings.Cut(strings.TrimPrefix(line, "klamm "), "#")
			line, file, redirected := strings.Cut(line, ">")
			if r := b.expect(t, app.ExitOK, "", "", line); redirected {
				must(t, os.WriteFile(strings.TrimSpace(file), []byte(r.Out), 0o600))
			}
		}
	}
	to.expectOffset(t, "billing", "orders", 2)
}

func TestATopicIsRestoredWithItsOwnAndItsInheritedSettings(t *testing.T) {
	t.Parallel()
	from, to := newBroker(t, "log.retention.hours=-1"), newBroker(t, "log.retention.bytes=1")
	own := configs{keyTimestampType: "LogAppendTime", keyMaxBehind: "1", "segment.ms": "5000"}
	throttled := own.with(configs{"leader.replication.throttled.replicas": "0:7"})

	inEachFormat(t, from, throttled, func(t *testing.T, topic, file, _ string) {
		to.expect(t, app.ExitOK, "", "", "topic import "+topic+" -c segment.ms=6000 --file "+file)
		to.expectConfigs(t, topic,
			own.with(configs{keyRetentionMs: "-1", keyRetentionBytes: "-1", "segment.ms": "6000"}))
		if from.content(t, topic) != to.content(t, topic) {
			t.Error("the records have changed")
		}
	})
}

func TestEveryFileOfAFolderOfExportsIsImported(t *testing.T) {
	t.Parallel()
	b, dir := newBroker(t), t.TempDir()
	for _, topic := range []string{"a", "b"} {
		b.topic(t, topic, 1, 3)
		b.ok(t, "", "export", topic, "--file", filepath.Join(dir, topic))
	}
	must(t, writeNote(filepath.Join(dir, "a.klamm-offsets"), offsetmap.Map{{Source: "a"}}),
		writeNote(filepath.Join(dir, "c.klamm-import"), began{Topic: "c"}))

	files, err := filepath.Glob(filepath.Join(dir, "*"))
	must(t, err)

	var all string
	for _, file := range files {
		name, content := filepath.Base(file), string(readFile(t, file))
		b.ok(t, "", "import", "file-"+name, "--file", file)
		b.ok(t, content, "import", "piped-"+name, "-p", "1")
		all += content
	}
	b.expect(t, app.ExitOK, ": 6 records", all, "topic import all")
	b.expect(t, app.ExitFailed, "still open", "{\n  \"topic\": \"a\"\n", "topic import broken")

	topics, err := b.adm.ListTopics(t.Context())
	must(t, err)
	if got := strings.Join(topics.Names(), " "); got != offsetmap.Topic+" a all b file-a file-b piped-a piped-b" {
		t.Errorf("the topics are %s", got)
	}
}

func TestSettingsDoNotKeepRecordsOut(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	file := filepath.Join(t.TempDir(), "export")
	keyless := fmt.Sprintf(`{"value":"%x"}`, rand.New(rand.NewPCG(1, 1)).Perm(2000))
	strict := configs{keyPolicy: "compact", keyMaxMessageBytes: "1000"}
	all := strict.with(configs{"vendor.key": "1", "klamm.delay.target": "x"})
	d := description{Topic: "t", Replicas: 3, Configs: all}
	must(t, os.WriteFile(file, []byte(oldRecord+keyless), 0o600), writeNote(file+descriptionSuffix, d))

	said := b.expect(t, app.ExitOK, ": 2 records", "", "topic import t --file "+file).Err
	for _, want := range []string{"cannot have vendor.key=1", "not be a delay topic", "1 replica instead"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is not in %s", want, said)
		}
	}
	b.expectConfigs(t, "t", strict)

	b.expect(t, app.ExitRefused, "only a new topic", oldRecord, "topic import t -c klamm.delay.target=x")
}

func TestOldRecordsDoNotExpireUnnoticed(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	b.expect(t, app.ExitOK, "no topic settings", oldRecord, "topic import t")
	b.expectConfigs(t, "t", configs{keyRetentionMs: "-1"})

	b.expect(t, app.ExitOK, "", "", "topic replay t replayed")
	b.expectConfigs(t, "replayed", configs{keyRetentionMs: "-1"})

	export := b.expect(t, app.ExitOK, "", "", "topic export t --binary").Out
	b.create(t, "week", 1, configs{"segment.bytes": "1048576"})
	large := strings.Replace(oldRecord, `"v"`, `"`+strings.Repeat("v", 600_000)+`"`, 1)
	for _, in := range []string{export, large + large} {
		b.expect(t, app.ExitRefused, "would delete records", in, "topic import week")
	}
	if len(b.read(t, "week")) > 0 {
		t.Error("a refused import has written records")
	}

	b.expect(t, app.ExitOK, "may be deleted soon", export, "topic import week --allow-expiry")
	b.expect(t, app.ExitOK, "may be deleted soon", oldRecord, "topic import week")

	pipe := apptest.Discard()
	pipe.In = io.MultiReader(strings.NewReader(export))
	if exit := apptest.RunApp(t, pipe, build, b.addr, "topic", "import", "week"); exit != app.ExitPartly {
		t.Errorf("exit %d from a pipe", exit)
	}
}

func TestAnExportThatHasAgedIsNotImportedOnlyToExpire(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	file := filepath.Join(t.TempDir(), "t.jsonl")
	d := description{Topic: "t", Partitions: 1, Replicas: 1, Records: 1, Configs: configs{keyRetentionMs: "604800000"}}
	d.ExportedAt = time.Date(2020, 1, 2, 0, 0, 0, 0, time.UTC)
	must(t, os.WriteFile(file, []byte(oldRecord), 0o600), writeNote(file+descriptionSuffix, d))

	b.expect(t, app.ExitRefused, "-c retention.ms=-1", "", "topic import t --file "+file)
	b.expect(t, app.ExitOK, ": 1 record", "", "topic import t -c retention.ms=-1 --file "+file)
}

// trimmedTopic creates a topic with the offsets 2 to 9 and a group with its name at 5. It returns their exports.
func (b *broker) trimmedTopic(t *testing.T, name string) (topic, offsets string) {
	b.topic(t, name, 1, 10)
	b.trim(t, name, 2)
	b.commit(t, name, name, 5)
	return b.ok(t, "", "export", name).Out, b.expect(t, app.ExitOK, "", "", "group export "+name).Out
}

func TestGroupOffsetsAreTranslatedOrRefused(t *testing.T) {
	t.Parallel()
	const apply = "group import --apply"
	from, to := newBroker(t), newBroker(t)

	t.Run("the topic has other records", func(t *testing.T) {
		topic, offsets := from.trimmedTopic(t, "a")
		to.topic(t, "a", 1, 20)
		to.ok(t, topic, "import", "a")
		to.expect(t, app.ExitOK, "also skips 20 offsets", offsets, apply)
		to.expectOffset(t, "a", "a", 23)

		to.expect(t, app.ExitOK, "already there", to.expect(t, app.ExitOK, "", "", "group export a").Out, apply)
	})

	t.Run("the file has no ids", func(t *testing.T) {
		topic, _ := from.trimmedTopic(t, "b")
		to.ok(t, topic, "import", "renamed")
		to.expect(t, app.ExitOK, "--offsets original", "b,renamed,0,5", apply)
		to.expectOffset(t, "b", "renamed", 5)

		const pastTheEnd, oldBackup = "b,renamed,0,9", `{"group":"b","topic":"renamed","partition":0,"offset":5}`
		to.expect(t, app.ExitRefused, "--offsets original", pastTheEnd, apply)
		to.expect(t, app.ExitRefused, "--offsets original", oldBackup, apply)
		for numbering, want := range map[string]int64{"original": 3, "current": 5} {
			to.expect(t, app.ExitOK, "", "b,renamed,0,5", apply+" --offsets "+numbering)
			to.expectOffset(t, "b", "renamed", want)
		}
	})

	t.Run("the records have other partitions", func(t *testing.T) {
		topic, offsets := from.trimmedTopic(t, "c")
		to.ok(t, topic, "import", "c", "-p", "3", "--repartition")
		to.expect(t, app.ExitRefused, "--repartition", offsets, apply)
		to.expect(t, app.ExitOK, "group seek", "c,c,0,1", apply)
	})

	t.Run("a copy has other offsets", func(t *testing.T) {
		_, offsets := from.trimmedTopic(t, "d")
		from.ok(t, "", "replay", "d", "d", "--to-brokers", to.addr)
		to.expect(t, app.ExitRefused, "not the one that the group read", offsets, apply)
	})

	t.Run("a copy has the same offsets, and another topic is missing", func(t *testing.T) {
		_, offsets := from.trimmedTopic(t, "e")
		_, others := from.trimmedTopic(t, "f")
		to.topic(t, "e", 1, 10)
		to.expect(t, app.ExitPartly, "do not exist: f", offsets+others, apply)
		to.expectOffset(t, "e", "e", 5)
	})

	t.Run("the records are from an earlier restore", func(t *testing.T) {
		topic, offsets := from.trimmedTopic(t, "h")
		from.ok(t, topic, "import", "restored")
		to.ok(t, from.ok(t, "", "export", "restored").Out, "import", "h")
		to.expect(t, app.ExitRefused, "earlier restore", offsets, apply)

		beyondEnd := strings.Replace(offsets, `"offset":5`, `"offset":9`, 1)
		to.expect(t, app.ExitOK, "could not be verified", beyondEnd, "group import")
	})

	t.Run("the records return to their own topic", func(t *testing.T) {
		_, offsets := from.trimmedTopic(t, "i")
		topic := from.ok(t, "", "export", "i", "--binary").Out
		from.trim(t, "i", -1)
		from.expect(t, app.ExitOK, "--offsets original", topic, "topic import i")

		from.expect(t, app.ExitOK, "", "i,i,0,11", apply)
		from.expectOffset(t, "i", "i", 11)
		from.expect(t, app.ExitOK, "", offsets, apply+" --offsets original")
		from.expectOffset(t, "i", "i", 13)
	})

	t.Run("the import was interrupted", func(t *testing.T) {
		topic, offsets := from.trimmedTopic(t, "g")
		load := "topic import g -p 1 --resume --state " + filepath.Join(t.TempDir(), "state")
		to.expect(t, app.ExitFailed, "before the error", topic[:len(topic)-10], load)
		to.trim(t, offsetmap.Topic, -1) // a crash would have saved nothing

		to.expect(t, app.ExitOK, "continuing after 7", topic, load)
		to.expect(t, app.ExitOK, "", offsets, apply)
		to.expectOffset(t, "g", "g", 3)
	})
}

func TestAUserWhoMayNotSaveOffsetsInTheClusterGetsAFile(t *testing.T) {
	t.Parallel()
	topic, offsets := newBroker(t).trimmedTopic(t, "t")
	to := newBroker(t, "allow.everyone.if.no.acl.found=true",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer")
	acl := kadm.NewACLs().Topics(offsetmap.Topic).ResourcePatternType(kadm.ACLPatternLiteral)
	_, err := to.adm.CreateACLs(t.Context(), acl.Allow("User:admin").Operations(kadm.OpAll))

	file := filepath.Join(t.TempDir(), "export")
	must(t, err, os.WriteFile(file, []byte(topic), 0o600))
	flag := "--offset-map " + file + ".klamm-offsets"

	to.expect(t, app.ExitOK, "--offset-map", "", "topic import t --file "+file)
	to.expect(t, app.ExitRefused, "--offset-map", offsets, "group import --apply")
	to.expect(t, app.ExitOK, "may not read", "t,t,0,5", "group import")
	to.expect(t, app.ExitOK, "", offsets, "group import --apply "+flag)
	to.expectOffset(t, "t", "t", 3)
}

func TestShareGroupsAreRestored(t *testing.T) {
	t.Parallel()
	from, to := newBroker(t), newBroker(t)
	topic, _ := from.trimmedTopic(t, "t")
	_, err := from.adm.AlterShareGroupOffsets(t.Context(), "jobs", kadm.OffsetsList{{Topic: "t", At: 7}}.Offsets())
	must(t, err)

	from.expect(t, app.ExitOK, "leaving out jobs", "", "group export -f csv")
	offsets := from.expect(t, app.ExitOK, "of 2 groups", "", "group export").Out

	to.ok(t, topic, "import", "t")
	to.expect(t, app.ExitFailed, "both a share group", offsets, "group import --group one")
	to.expect(t, app.ExitOK, "klamm share delete jobs", offsets, "group import --apply")
	to.expect(t, app.ExitOK, "jobs is already there", offsets, "group import")
	to.expectOffset(t, "t", "t", 3)

	got := to.expect(t, app.ExitOK, "of 1 group", "", "group export jobs").Out
	if !strings.Contains(got, `"offset":5,`) || !strings.Contains(got, `"share":true`) {
		t.Errorf("the share group is at %s", got)
	}
}

func TestAnImportNoticesThatSchemaIDsMeanOtherSchemas(t *testing.T) {
	t.Parallel()
	registry := func(status int, body string) (flag string) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)
		return " --registry " + server.URL
	}
	original := registry(http.StatusOK, `{"schema":"\"long\""}`)
	other := registry(http.StatusOK, `{"schema":"\"boolean\""}`)
	empty := registry(http.StatusNotFound, `{"error_code":40403}`)

	b := newBroker(t)
	b.create(t, "t", 1, nil)
	b.put(t, "t", "k=\x00\x00\x00\x00\x07\x01")

	for _, format := range []string{"", " --binary"} {
		file := " --file " + filepath.Join(t.TempDir(), "export")
		for range 2 { // the second run sees no record
			b.expect(t, app.ExitOK, "", "", "topic export t --resume"+file+format+original)
		}

		load := "topic import copy" + file
		b.expect(t, app.ExitPartly, "wrong schemas", "", load+other+" --dry-run")
		b.expect(t, app.ExitPartly, "wrong schemas", "", load+other)
		b.expect(t, app.ExitOK, "lacks the schema ids 7", "", load+empty)
		b.expect(t, app.ExitOK, "--registry URL", "", load)
		if said := b.expect(t, app.ExitOK, "", "", load+original).Err; strings.Contains(said, "warning") {
			t.Error(said)
		}
	}
}

func TestConflictingRegistriesAreNotMixed(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	for _, c := range []struct {
		subject, schema string
		id, exit        int
	}{
		{"a", "long", 1, app.ExitOK},
		{"a", "long", 1, app.ExitOK},
		{"b", "long", 1, app.ExitOK},
		{":.staging:a", "int", 1, app.ExitOK},
		{"c", "int", 1, app.ExitRefused},
		{"a", "int", 2, app.ExitRefused},
	} {
		value := fmt.Sprintf(`{"subject":%q,"version":1,"id":%d,"schema":%q}`, c.subject, c.id, c.schema)
		b.expect(t, c.exit, "", fmt.Sprintf(`{"key":%q,"value":%q}`, c.subject, value), "topic import _schemas")
	}
}
