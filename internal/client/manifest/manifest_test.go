package manifest

import (
	"maps"
	"os"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/client/reconcile"
)

func load(content string) (*Manifest, error) {
	return Load([]string{"-"}, Options{Stdin: strings.NewReader(content), Environ: []string{"EMPTY="}})
}

func written(t *testing.T, m *Manifest) string {
	var out strings.Builder
	if err := m.Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestMistakesAreNamedWithTheirLines(t *testing.T) {
	const strimzi = "---\napiVersion: kafka.strimzi.io/v1\nmetadata: {name: a}\n"

	for content, want := range map[string]string{
		"topcs:":                                          `:2: unknown key "topcs"; did you mean topics?`,
		"topics:\n a:\n  partition: 1":                    `:4: unknown key "partition"`,
		"topics:\n a:\n a:":                               ":4: a is also in line 3",
		"topics:\n - name: a":                             ":2: topics must consist of",
		"topics:\n a:\u00a0\n  replicas: 1":               "no-break spaces",
		"topics:\n\ta:":                                   "spaces, not tabs",
		"topics: {a: {partitions: 1.000}}":                ":2: partitions is",
		"topics: {a: {config: {retention.ms: }}}":         ":2: retention.ms has no value",
		"topics: {a: {config: {retention.bytes: 1.000}}}": "not a whole number",
		"topics: {a: !include a.yaml }":                   "the tag !include",
		"topics: &a {<<: *a}":                             "refers to itself",
		"queues: {a: {lock: 30}}":                         "not a duration",
		"users: {a: {password: s3cret}}":                  ":2: a password cannot be in the file",
		"users: {a: {password: '${vault:s3cret}'}}":       "a password cannot be in the file",
		"users: {a: {password: '${env:EMPTY}'}}":          "is empty",
		"users: {a: {password: '${env:NONE}'}}":           "no such variable",
		"acls: {principal: a, resources: cluster}":        "the key operations is missing",
		"quotas: {user: , produce: 1}":                    "user has no value",
		"---\nversion: 2":                                 ":3: this release reads version 1",
		"---\ntopics:":                                    ":3: the key version is missing",
		strimzi + "kind: KafkaTopics":                     ":5: unknown kind",
		strimzi + "kind: KafkaTopic\nspec: {replica: 1}":  `:6: unknown key "replica"`,
		"topics: {a: }\n" + strimzi + "kind: KafkaTopic":  ":4: a is also among the topics at standard input:2",
	} {
		_, err := load("version: 1\n" + content)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}

func TestSpellingsOfAFileMeanTheSame(t *testing.T) {
	const want = "version: 1\ntopics:\n  no:\n    partitions: 10\n    config:\n      retention.ms: 86400000\n"

	for _, content := range []string{
		"\ufeff" + strings.ReplaceAll(want, "\n", "\r\n"),
		"---\n# nothing\n---\n" + want + "...\n",
		strings.Replace(want, "86400000", "1d", 1),
		strings.Replace(want, "86400000", "86_400_000", 1),
		strings.Replace(want, "86400000", "8.64e+07", 1),
		`{"version": "1", "topics": {"no": {"partitions": "10", "config": {"retention.ms": 86400000.0}}}}`,
		"version: 1\nx-a: &a {partitions: 1, config: {retention.ms: 24h}}\ntopics: {no: {partitions: 10, <<: *a}}",
	} {
		m, err := load(content)
		if err != nil || written(t, m) != want {
			t.Errorf("%q: got %v, %+v", content, err, m)
		}
	}
}

func FuzzAnyTextSurvivesAnExport(f *testing.F) {
	for _, seed := range []string{"", "null", "~", "<<", "010", "1e3", " a\n b", "\ta\n", "a\r\n", "a: #b", "*", Hidden} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) || text == "name" || text == "connector.class" {
			return
		}

		m := New()
		m.Connectors["c"] = Connector{Config: reconcile.Values{"connector.class": "C", text: text}}
		back, err := load(written(t, m))
		if err != nil || !maps.Equal(back.Connectors["c"].Config, m.Connectors["c"].Config) {
			t.Fatalf("%v:\n%s", err, written(t, m))
		}
	})
}

func FuzzWhatIsReadCanBeWritten(f *testing.F) {
	for _, name := range []string{"everything.yaml", "strimzi.yaml"} {
		seed, err := os.ReadFile("../../cli/testdata/apply/" + name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(seed))
	}

	f.Fuzz(func(t *testing.T, content string) {
		if strings.Contains(content, "file") || strings.Contains(content, "{dir") {
			return // it would read this machine's files
		}
		if m, err := load(content); err == nil {
			written(t, m)
		}
	})
}
