package mirrors

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/failure"
)

func parse(lines ...string) (*Definition, error) {
	values := map[string]string{"bootstrap.servers": "old:9092"}
	for _, line := range lines {
		key, value, _ := strings.Cut(line, "=")
		values[key] = value
	}
	return Parse("move", values)
}

func TestPatternsMatchWholeNames(t *testing.T) {
	d, err := parse(`topics.include=orders, pay\d{1,2}, _.* ,`, "groups.exclude=", "klamm.max.bytes.per.second=5MB")
	if err != nil || d.BytesPerSecond != 5_000_000 {
		t.Fatal(d, err)
	}

	for topic, want := range map[string]bool{
		"orders": true, "pay12": true, "_schemas": true,
		"orders2": false, "pay123": false, "__other": false, StateTopic: false, "_klamm_reports": false, "": false,
	} {
		if d.CopiesTopic(topic) != want {
			t.Errorf("topic %q: %t", topic, !want)
		}
	}
	if !d.CopiesGroup("console-consumer-1") || d.CopiesGroup(ServiceGroup) {
		t.Error("the groups are wrong")
	}
}

func TestWhatIsWrongInADefinitionIsNamedWithoutItsSecret(t *testing.T) {
	const login = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"u\" "
	for line, want := range map[string]string{
		"topic.include=a":                        "write topics.include",
		"topics.include=(?!a)":                   "lookaround",
		"topics=a":                               "write topics.include",
		"groups.blacklist=a":                     "write groups.exclude",
		"topics.include=*":                       "write .* for any text",
		"topics.exclude=a # private":             `has " "`,
		"topics.exclude=a;b":                     `has ";"`,
		`topics.exclude="a"`:                     `has "\""`,
		`topics.exclude=[^ ;]+,(?i)a`:            "",
		"groups.exclude=my group":                "",
		"klamm.max.bytes.per.second=fast":        "50MB",
		"bootstrap.servers= ":                    "missing",
		"config.providers=file":                  "the service's configuration",
		"sasl.password=hunter2":                  "holds a secret",
		"sasl.password=cmd:echo hunter2":         "holds a secret",
		"ssl.key.password=hunter2${file:/a:b}":   "holds a secret",
		"basic.auth.user.info=u:hunter2":         "holds a secret",
		"schema.registry.url=http://u:hunter2@r": "holds a secret",
		login + `password="hunter2";`:            "holds a secret",
		login + `password = hunter2;`:            "holds a secret",

		"sasl.password=${file:/a:b}":                  "",
		"basic.auth.user.info=u:${env:P}":             "",
		login + `password="${file:/a:password}";`:     "",
		login + `password="${env:P}" tokenauth=true;`: "",
	} {
		_, err := parse(line)
		if want == "" && err == nil {
			continue
		}
		if err == nil || want == "" {
			t.Errorf("%s gave %v", line, err)
			continue
		}
		if text := err.Error() + failure.From(err).Try; !strings.Contains(text, want) || strings.Contains(text, "hunter2") {
			t.Errorf("%s gave %s", line, text)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("topics.include", `a,b{1,2},\{,`)
	f.Fuzz(func(t *testing.T, key, value string) {
		if d, err := Parse("move", map[string]string{"bootstrap.servers": "old", key: value}); err == nil &&
			d.CopiesTopic(StateTopic) {
			t.Error("the state topic is copied")
		}
	})
}
