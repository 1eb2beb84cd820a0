package convert_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect/connecttest"
	"github.com/klamm/klamm/internal/data/convert"
)

func TestAConverterKeepsNullsUnlessItIsToldToReplaceThem(t *testing.T) {
	const envelope = `{"schema":{"type":"struct","name":"row","fields":[
		{"field":"plain","type":"string","optional":true},
		{"field":"snapshot","type":"string","optional":true,"default":"false","parameters":{"allowed":"true,last,false"}},
		{"field":"state","type":"string","optional":true,"default":"new"}]},
		"payload":{"plain":null,"snapshot":null,"state":null}}`

	r := startRegistry(t)
	for _, test := range [][2]string{
		{"Json", "replace.null.with.default=true"},
		{"Avro", "ignore.default.for.nullables=false"},
		{"Protobuf", "ignore.default.for.nullables=false"},
		{"JsonSchema", "replace.null.with.default=true"},
		{"JsonSchema", "ignore.default.for.nullables=false"},
	} {
		class := test[0]
		replacing, err := convert.Configure(class, connecttest.Config("schema.registry.url="+r.url, test[1]), false)
		if err != nil {
			t.Fatal(err)
		}
		var warnings []string
		replacing.Defaults.Warn = func(_ string, args ...any) { warnings = append(warnings, fmt.Sprint(args[3], " ", args[5])) }
		keeping := r.open(class)

		replaced, err := encode(t, replacing, class, envelope)
		if got := decode(t, keeping, replaced); err != nil || !strings.Contains(got, `"state":"new"`) {
			t.Errorf("%s gives %s and %v", class, got, err)
		}
		kept, err := encode(t, keeping, class, envelope)
		if got := decode(t, keeping, kept); err != nil || !strings.Contains(got, `"snapshot":"false","state":null`) {
			t.Errorf("%s gives %s and %v by default", class, got, err)
		}

		want := "[state 1]"
		if strings.Contains(decode(t, replacing, kept), `"state":"new"`) { // Protobuf's schemas have no defaults
			want = "[state 1 state 2]"
		}
		if fmt.Sprint(warnings) != want {
			t.Errorf("%s warns of %v, want %s", class, warnings, want)
		}
	}
}
