package spec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/service/connect/store"
)

func icebergConfig(lines string) map[string]string {
	raw := map[string]string{"name": "lake", keyClass: icebergSink}
	for line := range strings.FieldsSeq(lines) {
		key, value, _ := strings.Cut(line, "=")
		raw[key] = value
	}
	return raw
}

func TestApachesSinkReadsItsControlTopicFromTheStartByDefault(t *testing.T) {
	w, _ := ParseWorker(nil, "", nil)
	for lines, want := range map[string]string{
		"":                            "earliest",
		"connector.class=IcebergSink": "earliest",
		keyControlReset + "=latest":   "latest",
		"connector.class=Other":       "",
	} {
		if got := w.ForJava(icebergConfig(lines))[keyControlReset]; got != want {
			t.Errorf("%q: got %q, want %q", lines, got, want)
		}
	}
}

func TestOnlyAStoredConnectorMayCastSilently(t *testing.T) {
	const json = "value.converter=JsonConverter value.converter.schemas.enable=false "
	w, _ := ParseWorker(map[string]string{"value.converter.schemas.enable": "false"}, "", nil)

	for lines, casts := range map[string]bool{
		json + keyCreateTables + "=true": true,
		json + keyEvolveTables + "=true": true,
		keyCreateTables + "=true":        true, // with the worker's converter
		json:                             false,
		json + keyCreateTables + "=true " + keyAllowCasts + "=true":  false,
		"value.converter=AvroConverter " + keyCreateTables + "=true": false,
	} {
		raw := icebergConfig(lines)
		refusal := fmt.Sprint(w.CheckApacheSink(store.Connector{}, raw))
		if strings.Contains(refusal, "10.99") != casts || (w.JavaWarnings(raw) != nil) != casts {
			t.Errorf("%q: the refusal is %s, and the warnings are %q", lines, refusal, w.JavaWarnings(raw))
		}

		stored := store.Connector{Config: raw, Runtime: store.Runtime{Name: store.RuntimeJava}}
		if err := w.CheckApacheSink(stored, icebergConfig(lines+" tasks.max=2")); err != nil {
			t.Errorf("%q: an edit is refused: %v", lines, err)
		}
	}
}
