package spec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
)

type sink struct{ connect.Sink }

func (sink) Definition() connect.Definition {
	return connect.Definition{Class: "Sink", Keys: []connect.Key{
		{Name: "insert.mode"}, {Name: "password", Type: connect.KeyPassword}, {Name: "column.exclude.list"}, {Name: "column.mask.*"},
	}}
}

func parseSink(t *testing.T, worker map[string]string, lines string) *Connector {
	t.Helper()
	w, err := ParseWorker(worker, "", []string{"P=secret"})
	if err != nil {
		t.Fatal(err)
	}
	w.Connectors = []connect.Connector{sink{}}
	raw := map[string]string{"name": "s", "connector.class": "Sink", "topics": "in"}
	for line := range strings.FieldsSeq(lines) {
		key, value, _ := strings.Cut(line, "=")
		raw[key] = value
	}
	c, err := w.Parse(raw)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestLikelyMistakesGetAWarning(t *testing.T) {
	worker := map[string]string{"config.providers": "env", "config.providers.env.class": "EnvVarConfigProvider"}
	for lines, want := range map[string]string{
		"insrt.mod=upsert": "insrt.mod is unknown and ignored; did you mean insert.mode?",
		"insert.rows=5":    "insert.rows is unknown and ignored",

		"transforms=a.b transforms.a.b.type=Filter": "",

		"value.converter=ExtJsonConverter value.converter.apicurio.registry.url=http://localhost/api " +
			"value.converter.apicurio.registry.global-id=GetOrCreateIdStrategy": "value.converter.apicurio.registry.global-id is from " +
			"Apicurio 1; use apicurio.registry.auto-register=true",

		"password=${file:/etc/db:password}": "password refers to the config provider file, which the worker lacks, so its text is used " +
			"as it is; set config.providers in the worker's file",
		"password=${env:P}":     "",
		"password=x${part:of}x": "",
	} {
		if got := strings.Join(parseSink(t, worker, lines).Warnings, "\n"); got != want {
			t.Errorf("%s: got %q, want %q", lines, got, want)
		}
	}
	w, _ := ParseWorker(map[string]string{"value.convertor": "x"}, "", nil)
	if got := fmt.Sprint(w.Warnings); !strings.Contains(got, "did you mean value.converter?") {
		t.Errorf("got %s", got)
	}
}

func TestASinkLeavesItsGroupAsSoonAsItsWorkerDoes(t *testing.T) {
	for lines, want := range map[string]string{"": "10000", "consumer.override.session.timeout.ms=30000": "30000"} {
		if got := parseSink(t, nil, lines).ClientProperties("consumer")["session.timeout.ms"]; got != want {
			t.Errorf("%q: got %q, want %s", lines, got, want)
		}
	}
}
