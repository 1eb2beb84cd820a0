package auth

import (
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// nameOf returns what a line of testdata/names.tsv asks for: the name that rules make of a subject or of a Kerberos name, or "!".
func nameOf(kind, rules, from string) string {
	var p Principal
	var err error
	if kind == "ssl" {
		var m Mapping
		if m, err = ParseMapping(rules); err == nil {
			p, err = m.Principal(from)
		}
	} else {
		var s ShortNames
		if s, err = ParseShortNames(config.SplitList(rules), "EXAMPLE.COM"); err == nil {
			name, realm, _ := strings.Cut(from, "@")
			p, err = s.Principal(strings.Split(name, "/"), realm)
		}
	}
	if err != nil {
		return "!"
	}
	return p.Name
}

// The names are Apache Kafka's own, by interop/broker/golden/Principals.java.
func TestPrincipalsHaveTheNamesThatKafkaGivesThem(t *testing.T) {
	text, err := os.ReadFile("testdata/names.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if got := nameOf(f[0], f[1], f[2]); got != f[3] {
			t.Errorf("%s rules %q make %q of %q; want %q", f[0], f[1], got, f[2], f[3])
		}
	}
}

func TestLettersThatLookAlikeAreNotTheSame(t *testing.T) {
	for _, test := range [][3]string{
		{"ssl", "RULE:(?i)^CN=kafka$/kafka/", "CN=KAFKA"}, {"ssl", "RULE:(?i)^CN=kafka$/kafka/", "CN=\u212aafka"},
		{"krb", "RULE:[1:$1]s/(?i)^ops$/kafka/", "OPS@EXAMPLE.COM"}, {"krb", "RULE:[1:$1]s/(?i)^ops$/kafka/", "op\u017f@EXAMPLE.COM"},
	} {
		if got := nameOf(test[0], test[1], test[2]); strings.HasPrefix(got, "kafka") != !strings.ContainsAny(test[2], "\u017f\u212a") {
			t.Errorf("%s makes %q of %q", test[1], got, test[2])
		}
	}
}

// An operator writes the rules, but a client can choose part of the name in its certificate or ticket.
func FuzzPrincipals(f *testing.F) {
	text, err := os.ReadFile("testdata/names.tsv")
	if err != nil {
		f.Fatal(err)
	}
	for i, line := range strings.Split(string(text), "\n") {
		if seed := strings.Split(line, "\t"); i%10 == 0 && len(seed) > 2 {
			mutate.Add(f, 5, seed[1], seed[2])
		}
	}
	f.Add(`RULE:\Qa/b/`, "a")
	f.Add(`RULE:[1:$1](\Qa)s/\Qb/c/`, "a@b")
	f.Fuzz(func(t *testing.T, rules, from string) {
		if len(rules) > 200 || len(from) > 200 {
			return // patterns of any size take any time
		}
		if m, err := ParseMapping(rules + ", DEFAULT"); err == nil {
			if _, err := m.Principal(from); err != nil {
				t.Errorf("DEFAULT at the end did not apply: %v", err)
			}
		}
		s, err := ParseShortNames(config.SplitList(rules), "EXAMPLE.COM")
		if err != nil {
			return
		}
		name, realm, _ := strings.Cut(from, "@")
		if p, err := s.Principal(strings.Split(name, "/"), realm); err == nil && strings.ContainsAny(p.Name, "/@") {
			t.Errorf("%q became %q, which may be the name of somebody in another realm", from, p.Name)
		}
	})
}
