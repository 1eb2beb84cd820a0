package services

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"testing"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/console"
	"github.com/klamm/klamm/internal/service/mirror"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/restproxy"
	"github.com/klamm/klamm/internal/service/scheduler"
	"github.com/klamm/klamm/internal/service/sql"
	"github.com/klamm/klamm/internal/sql/settings"
)

// examples have a valid value other than the default, for the keys whose type does not suggest one.
var examples = map[string]string{
	"access.control.allow.origin": "https://shop.example.com",
	"advertised.listeners":        "https://rest.example.com",
	"allowed.listeners":           "0.0.0.0:514",
	"avro.compatibility.level":    "FULL",
	"cluster.colour":              "red",
	"connect.url":                 "http://localhost:1",
	"header.converter":            "org.apache.kafka.connect.storage.StringConverter",
	"java.listener":               "127.0.0.1:1",
	"key.converter":               "org.apache.kafka.connect.storage.StringConverter",
	"klamm.postgres.listener":     "127.0.0.1:1",
	"klamm.time.zone":             "Europe/Berlin",
	"ksql.connect.url":            "http://localhost:1",
	"listeners":                   "http://localhost:1",
	"num.standby.replicas":        "2",
	"num.stream.threads":          "2",
	"ksql.advertised.listener":    "https://localhost:1",
	"oidc.issuer.url":             "https://localhost:1",
	"oidc.token":                  "id",
	"rest.extension.classes":      "org.apache.kafka.connect.rest.basic.auth.extension.BasicAuthSecurityRestExtension",
	"schema.compatibility.level":  "FULL",
	"sql.url":                     "http://localhost:1",
	"ssl.client.auth":             "REQUIRED",
	"ssl.client.authentication":   "REQUIRED",
	"value.converter":             "org.apache.kafka.connect.storage.StringConverter",
	"warehouse":                   "s3://lake/tables",
}

// members have what "*" may stand for, for the families that do not take ssl.keystore.location.
var members = map[string]string{
	"clusters.*":        "other.bootstrap.servers",
	"config.providers*": ".unused.class",
	"ssl.*":             "keystore.location",
}

func TestEveryKeyHasAnEffectOrSaysThatItHasNone(t *testing.T) {
	for _, kind := range All() {
		unset := mustParse(t, kind, nil)

		for _, key := range kind.Keys() {
			name, value := exampleOf(key)
			if found, _ := kind.Keys().Reading(name); found.Name != key.Name {
				t.Errorf("%s: %q reads %s instead of %s", kind.Name, found.Name, name, key.Name)
			}

			got, err := optionsInForce(t, kind, map[string]string{name: value})
			switch refused := key.Allowed == "nothing"; {
			case refused != (err != nil):
				t.Errorf("%s: %s=%s allows %q, and the error is %v", kind.Name, name, value, key.Allowed, err)
			case !refused && key.NoEffect == "" && reflect.DeepEqual(got, unset):
				t.Errorf("%s: %s=%s changes no option", kind.Name, name, value)
			}
		}
	}
}

func TestADocumentedDefaultIsTheOneInForce(t *testing.T) {
	for _, kind := range All() {
		unset := mustParse(t, kind, nil)

		for _, key := range kind.Keys() {
			if key.Default == "" {
				continue
			}

			if got := mustParse(t, kind, map[string]string{key.Name: key.Default}); !reflect.DeepEqual(got, unset) {
				t.Errorf("%s: %s=%s gives\n%+v\ninstead of\n%+v", kind.Name, key.Name, key.Default, got, unset)
			}
		}
	}
}

func TestNoKeyIsDeclaredTwice(t *testing.T) {
	for _, kind := range All() {
		seen := map[string]bool{}
		for _, key := range kind.Keys() {
			if seen[key.Name] {
				t.Errorf("%s declares %s twice", kind.Name, key.Name)
			}
			seen[key.Name] = true
		}
	}
}

// exampleOf returns a property that a key reads, with a value that is not its default.
func exampleOf(key service.Key) (name, value string) {
	if prefix, isFamily := strings.CutSuffix(key.Name, "*"); isFamily {
		return prefix + cmp.Or(members[key.Name], "ssl.keystore.location"), "example"
	}

	if key.NoEffect != "" {
		return key.Name, ""
	}
	if value, ok := examples[key.Name]; ok {
		return key.Name, value
	}

	values := []string{"example"}
	switch {
	case key.Kind == config.Boolean:
		values = []string{"true", "false"}
	case key.Kind == config.Long && strings.HasSuffix(key.Name, ".bytes"):
		values = []string{"100000000"}
	case key.Kind == config.Short, key.Kind == config.Int, key.Kind == config.Long:
		values = []string{"123"}
	case slices.Contains(strings.Split(key.Allowed, ", "), key.Default) && key.Default != "":
		values = strings.Split(key.Allowed, ", ")
	}

	values = slices.DeleteFunc(values, func(value string) bool { return value == key.Default })
	return key.Name, values[0]
}

func mustParse(t *testing.T, kind Kind, properties map[string]string) any {
	t.Helper()
	options, err := optionsInForce(t, kind, properties)
	if err != nil {
		t.Fatalf("%s: %v", kind.Name, err)
	}
	return options
}

// optionsInForce returns a service's options without warnings, and with the defaults that apply when it runs.
func optionsInForce(t *testing.T, kind Kind, properties map[string]string) (any, error) {
	switch kind.Name {
	case Registry:
		o, err := registry.ParseOptions(properties, "")
		o.Warnings = nil
		for _, key := range auth.ConfigKeys() {
			o.HTTP.SSL[key.Name] = cmp.Or(o.HTTP.SSL[key.Name], key.Default)
		}
		return o, err

	case Connect:
		o, err := connect.ParseOptions(properties, "", nil, nil)
		o.Worker.Warnings = nil
		o.Worker.Given = nil // a copy of the input, with which every key would seem to have an effect

		// The configuration also remembers which keys were set, so this sets all.
		o.Worker.Config, _ = sdk.Definition{}.Parse(o.Worker.Config.Prefixed(""))
		return o, err

	case SQL:
		o, err := sql.ParseOptions(properties, "")
		o.Warnings = nil
		o.Postgres.AnyPort = false // only an unset key allows another port, as its documentation says
		for _, key := range settings.Keys() {
			o.Engine.Settings[key.Name] = o.Engine.Settings.String(key.Name)
		}
		return o, err

	case Scheduler:
		return scheduler.ParseOptions(properties, "")

	case Mirror:
		return mirror.ParseOptions(properties, "", nil)

	case Console:
		return console.ParseOptions(properties, "")

	case REST:
		return restproxy.ParseOptions(properties, "")
	}

	t.Fatalf("add %s to optionsInForce", kind.Name)
	return nil, nil
}
