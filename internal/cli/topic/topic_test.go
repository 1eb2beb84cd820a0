package topic

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/topics"
)

// nouns is the tree that these tests run.
func nouns(a *app.App) []*cobra.Command { return []*cobra.Command{Noun(a)} }

func TestRetentionIsSaidAsPeopleSayIt(t *testing.T) {
	for _, c := range []struct {
		policy string
		ms     int64
		want   string
	}{
		{"delete", 604_800_000, "7 d"}, {"delete", -1, "forever"}, {"compact", 604_800_000, "compacted"}, {"compact,delete", 3_600_000, "1 h, compacted"}, {"delete", 1<<63 - 1, "forever"},
	} {
		if got := retentionText((topics.Summary{Policy: &c.policy, RetentionMS: &c.ms})); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestAssignmentsAreReadOrRefusedWithAReason(t *testing.T) {
	if got, err := assignment("1:2,2:3,3:1"); err != nil || len(got) != 3 || got[2][0] != 3 || got[2][1] != 1 {
		t.Errorf("%v, %v", got, err)
	}
	for text, want := range map[string]string{"": "not a broker id", "1:x": `"x"`, "1:1": "twice", "1:2,3": "1 replicas"[2:], "-1": "not a broker id"} {
		if _, err := assignment(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestMistakesAreRefusedBeforeABrokerIsAsked(t *testing.T) {
	for _, c := range []struct {
		line, want string
	}{
		{"topic list --regex (", "not a regular expression"},
		{"topic list a[", "not a pattern"},
		{"topic create a -c x", "key=value"},
		{"topic create a -p 0", "at least one partition"},
		{"topic create a -r 0", "at least one replica"},
		{"topic create a --assign 1 -p 1", "--assign cannot be combined"},
		{"topic alter a", "nothing to change"},
		{"topic alter a --set x", "key=value"},
		{"topic alter a --unset x=1", "a key without a value"},
		{"topic alter a --set x=1 --unset x", "x is changed twice"},
		{"topic alter a -p 0", "at least one partition"},
		{"topic add-partitions a", "N is missing"},
		{"topic add-partitions a 0", "not a number of partitions"},
		{"topic add-partitions a --to 0", "at least one partition"},
		{"topic add-partitions a 1 --to 2", "unexpected argument"},
		{"topic trim a", "--before is missing"},
		{"topic trim a --before soon", "expected"},
		{"topic trim a --before @soon", "expected an offset"},
		{"topic trim a --partition x --before 1", "expected a partition"},
		{"topic trim a --partition 1", "add --before"},
		{"topic empty a*", "is a pattern"},
		{"topic clone a", "NEW is missing"},
		{"topic describe", "NAME is missing"},
		{"topic config", "NAME is missing"},
	} {
		r := apptest.Run(t, nouns, "127.0.0.1:1", "", strings.Fields(c.line)...)
		if r.Exit != app.ExitUsage || r.Out != "" || !strings.Contains(r.Err, c.want) {
			t.Errorf("%s: exit %d, %s; want %s", c.line, r.Exit, r.Err, c.want)
		}
	}
}

func TestDataIsWholeInJSON(t *testing.T) {
	broker := apptest.Broker(t)
	run := func(line string) apptest.Result { return apptest.Run(t, nouns, broker, "", strings.Fields(line)...) }
	if r := run("topic create orders -p 2 -c retention.ms=3600000"); r.Exit != 0 {
		t.Fatal(r.Err)
	}
	var rows []topics.Summary
	if r := run("topic list -o json"); r.Exit != 0 || json.Unmarshal([]byte(r.Out), &rows) != nil || len(rows) != 1 ||
		rows[0].Records == nil || *rows[0].Records != 0 || rows[0].RetentionMS == nil || *rows[0].RetentionMS != 3_600_000 || rows[0].Bytes == nil {
		t.Errorf("%+v", r)
	}
	var p topics.Description
	if r := run("topic describe orders -o json"); r.Exit != 0 || json.Unmarshal([]byte(r.Out), &p) != nil || !p.Healthy || len(p.Partitions) != 2 ||
		len(p.Configs) != 1 || p.Groups == nil || p.LastRecord != nil {
		t.Errorf("%+v", r)
	}
	var cuts []topics.PartitionTrim
	if r := run("topic trim orders --before end --dry-run -o json"); r.Exit != 0 || json.Unmarshal([]byte(r.Out), &cuts) != nil || len(cuts) != 2 {
		t.Errorf("%+v", r)
	}
	var steps []step
	if r := run("topic alter orders --set retention.ms=1 -p 3 --dry-run -o json"); r.Exit != 0 || json.Unmarshal([]byte(r.Out), &steps) != nil || len(steps) != 2 ||
		*steps[0].Old != "3600000" || *steps[1].New != "3" {
		t.Errorf("%+v", r)
	}
}

func TestWhatAPatternFindsIsDestroyedByNameAlone(t *testing.T) {
	broker := apptest.Broker(t)
	run := func(line string) apptest.Result { return apptest.Run(t, nouns, broker, "", strings.Fields(line)...) }
	if r := run("topic create tmp-1 tmp-2 keep"); r.Exit != 0 {
		t.Fatal(r.Err)
	}
	if r := run("topic delete tmp-* -y --confirm tmp-1"); r.Exit != app.ExitRefused || !strings.Contains(r.Err, "try: --confirm tmp-1 --confirm tmp-2\n") {
		t.Errorf("%+v", r)
	}
	if r := run("topic delete tmp-* --confirm tmp-1 --confirm tmp-2"); r.Exit != 0 {
		t.Errorf("%+v", r)
	}
	if r := run("topic list -o name"); r.Out != "keep\n" {
		t.Errorf("%+v", r)
	}
	if r := run("topic delete keep none"); r.Exit != app.ExitRefused {
		t.Errorf("%+v", r)
	}
	if r := run("topic delete keep none -y"); r.Exit != app.ExitPartly || !strings.Contains(r.Err, "topic none not found") {
		t.Errorf("%+v", r)
	}
}

func TestAPatternOfVeryManyTopicsSaysHowToNameThem(t *testing.T) {
	var topics []kadm.TopicDetail
	for i := range 3000 {
		topics = append(topics, kadm.TopicDetail{Topic: fmt.Sprintf("bulk-%d", i)})
	}
	refused := &failure.Error{Code: failure.CodeRefused, Why: "a pattern found bulk-0", Try: "--confirm bulk-0"}
	if f := failure.From(confirmAll(refused, []string{"bulk-*"}, topics)); f.Try != "klamm topic delete $(klamm topic list 'bulk-*' -o name) -y, to delete all 3000" {
		t.Errorf("%+v", f)
	}
	refused.Why = "profile prod is protected, so you have to confirm the name"
	if f := failure.From(confirmAll(refused, []string{"bulk-*"}, topics)); f.Try != "--confirm NAME for each of the 3000 topics" {
		t.Errorf("%+v", f)
	}
	if f := failure.From(confirmAll(refused, []string{"bulk-*"}, topics[:2])); f.Try != "--confirm bulk-0 --confirm bulk-1" {
		t.Errorf("%+v", f)
	}
}
