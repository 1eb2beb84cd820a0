package jaas

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestValuesAreReadAsJavaReadsThem(t *testing.T) {
	for value, want := range map[string]map[string]string{
		"\n a.B  required\n username=\"admin\" password=\"a\\\"b;=c\"\n user_alice='x y' user_=z;\n": {
			"username": "admin", "password": `a"b;=c`, "user_alice": "x y", "user_": "z",
		},
		`a.B REQUIRED username = 'an"na' password='cmd:echo pears';`:          {"username": `an"na`, "password": "cmd:echo pears"},
		"a.B required // user_old=\"x\";\n a=true// b\n /* c='; */ d=\"//\";": {"a": "true", "d": "//"},
		`a.B required a="\101\t\q\400" "user_a@b"="";  // the end`:            {"a": "A\tq 0", "user_a@b": ""},
		`a.B required keyTab=/etc/a.keytab url=file:///a pin=1{2};`:           {"keyTab": "/etc/a.keytab", "url": "file:///a", "pin": "1{2}"},
	} {
		if m, err := Parse(value); err != nil || m.Class != "a.B" || !maps.Equal(m.Options, want) {
			t.Errorf("%s: %q, %v", value, m.Options, err)
		}
	}
}

func TestErrorsNameTheCauseAndNoSecret(t *testing.T) {
	for value, want := range map[string]string{
		`a.B required user="secret"`:                  "semicolon",
		`a.B required user="secret"; c.D required;`:   "more than one",
		`a.B required user "secret" x;`:               "option 1 has no =",
		`a.B required user="a"secret"b"x;`:            "option 2 has no =",
		"a.B\u00a0required;":                          "no-break space",
		`a.B required user=;`:                         "option 1 has no value",
		`a.B user="secret";`:                          "write CLASS required",
		`a.B secret user="secret";`:                   "control flag",
		`a.B required user="secret;`:                  "quotation mark",
		`a.B required /* user="secret";`:              "comment is not closed",
		`a.B required user="secret" password=secret2`: "semicolon",
		";":                             "write CLASS required",
		strings.Repeat(" ", MaxBytes+1): "limit of 4 MiB",
	} {
		if _, err := Parse(value); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%.50s: %v, want %s", value, err, want)
		}
	}
}

func TestAListenersSectionWinsInAFile(t *testing.T) {
	plain, scram := Class("PLAIN"), Class("SCRAM-SHA-512")
	content := "\ufeff/* } */\r\nKafkaServer{\r\n" + plain + ` required user_a="${pw}${other}";` + scram + " required;\r\n};\r\n" +
		"inner.KafkaServer { " + plain + " required user_b='}'; };"
	path := filepath.Join(t.TempDir(), "jaas.conf")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := ReadFile(path, func(name string) (string, bool) { return "pears", name == "pw" })
	if err != nil {
		t.Fatal(err)
	}
	if m, _ := f.Server("OUTER", "PLAIN"); m.String() != plain+` required user_a="pears${other}";` {
		t.Errorf("OUTER has %s", m)
	}
	if m, _ := f.Server("INNER", "PLAIN"); m.String() != plain+` required user_b="}";` {
		t.Errorf("INNER has %s", m)
	}
	if m, ok := f.Server("INNER", "SCRAM-SHA-512"); ok {
		t.Errorf("INNER has %s from another section", m)
	}
	if _, err := ParseFile("A {\n a.B required\n};"); err == nil || !strings.HasPrefix(err.Error(), "line 2: section A: there is no semicolon") {
		t.Errorf("a module without its semicolon: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	mutate.Add(f, 200, `a.B required a="b\"\101" /* c */ d='e' f=true; // g`)
	mutate.Add(f, 200, "KafkaServer {\n a.B required a=\"b\";\n c.D optional; };")
	f.Fuzz(func(t *testing.T, content string) {
		file, _ := ParseFile(content)
		if m, err := Parse(content); err == nil && m.Options != nil {
			file = File{"": {m}}
		}
		for _, modules := range file {
			for _, m := range modules {
				if again, err := Parse(m.String()); err != nil || again.Class != m.Class || !maps.Equal(again.Options, m.Options) {
					t.Fatalf("%q is read as %q, %v", m, again, err)
				}
			}
		}
	})
}
