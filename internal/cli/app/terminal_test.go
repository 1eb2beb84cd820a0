package app

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestOnlyKlammsOwnSequencesReachATerminal(t *testing.T) {
	var screen bytes.Buffer
	a := &App{Out: &screen, Err: &screen, Terminal: func() bool { return true }}
	defer a.KeepWatch()(nil)
	a.ClearScreen()
	a.Say("%s", "a\x1b[H\x1b[2J\r\tb")
	for _, c := range []byte("é\u009b🙂\x9b\n") {
		fmt.Fprintf(a.Out, "%s", []byte{c})
	}
	if want := "\x1b[H\x1b[2Ja\ufffd[H\ufffd[2J \tb\né\ufffd🙂\ufffd\n"; screen.String() != want {
		t.Errorf("%q, want %q", screen.String(), want)
	}
}

func TestHiddenCharactersReachNoOutputForPeople(t *testing.T) {
	const name = "a\u202eb\u200bc\u3164d\U000e0041"
	var out bytes.Buffer
	a := &App{Out: &out, Err: &out}
	a.Say("%s", name)
	table := NewTable(&out)
	table.Row(name)
	if err := errors.Join(table.Flush(), PrintJSON(&out, name), PrintYAML(&out, []string{name, "\u3164"})); err != nil {
		t.Fatal(err)
	}

	if strings.ContainsFunc(out.String(), func(r rune) bool { return r > '~' && r != unicode.ReplacementChar }) {
		t.Errorf("%+q", out.String())
	}
}

func TestWordsThatOlderYAMLParsersConvertAreQuoted(t *testing.T) {
	var out bytes.Buffer
	if err := PrintYAML(&out, []string{"no", "On", "1:20", "127.0.0.1:9092", "north"}); err != nil {
		t.Fatal(err)
	}
	if want := "- \"no\"\n- \"On\"\n- \"1:20\"\n- 127.0.0.1:9092\n- north\n"; out.String() != want {
		t.Errorf("%q", out.String())
	}
}

func FuzzNamesSurviveJSONAndYAML(f *testing.F) {
	for _, name := range []string{
		"c\u0092d\x7f\x1b[45m", "\ufeff\uffff\u2028 a: #b\n\t- c ", "a\u202e\u3164\U000e0041\u00ad",
		"null", "0x10", strings.Repeat("k", 1100),
	} {
		mutate.Add(f, 40, name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		name = strings.ToValidUTF8(name, "?")
		var asJSON, asYAML bytes.Buffer
		var fromJSON, fromYAML map[string]any
		v := map[string]string{name: name}
		if PrintJSON(&asJSON, v) != nil || json.Unmarshal(asJSON.Bytes(), &fromJSON) != nil || fromJSON[name] != name {
			t.Errorf("JSON: %q", asJSON.String())
		}
		if PrintYAML(&asYAML, v) != nil || yaml.Unmarshal(asYAML.Bytes(), &fromYAML) != nil || fromYAML[name] != name {
			t.Errorf("YAML: %q", asYAML.String())
		}
		if strings.ContainsFunc(asJSON.String()+asYAML.String(), func(r rune) bool { return unicode.IsControl(r) && r != '\n' }) {
			t.Errorf("control characters in %q or %q", asJSON.String(), asYAML.String())
		}
	})
}
