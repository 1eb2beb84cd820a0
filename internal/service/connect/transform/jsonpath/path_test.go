package jsonpath

import (
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func lines(t testing.TB, name string) []string {
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(c rune) bool { return c == '\r' || c == '\n' })
}

func document(t testing.TB) any {
	c, _ := convert.NewJSON(map[string]string{"schemas.enable": "false"}, nil)
	_, v, err := c.Decode(t.Context(), "", []byte(strings.Join(lines(t, "document.json"), "")))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func selectFrom(root any, text string) (Result, error) {
	path, err := Compile(text)
	if err != nil {
		return Result{}, err
	}
	return path.Select(root, Options{})
}

// interop/connect/transforms checks that java.jsonl is what Java gives.
func TestPathsSelectWhatJavaSelects(t *testing.T) {
	root := document(t)
	java := lines(t, "java.jsonl")

	for i, text := range lines(t, "paths.txt") {
		result, err := selectFrom(root, text)
		got := values.Format(result.Values)
		if err != nil {
			got = `"error"`
		}
		if got != java[i] {
			t.Errorf("%s gives %s (%v), and in Java %s", text, got, err, java[i])
		}
	}
}

func TestAFieldIsMissingOnlyIfTheOutcomeDependsOnIt(t *testing.T) {
	for text, want := range map[string]bool{
		"$[?(@.gone == 1)]":              true,
		"$[?(@.none != 1)]":              true,
		"$.none[?(@.a == 1)]":            true,
		"$.items[?(@.gone == 1)]":        true,
		"$[?(@.gone == 1 && @.id == 7)]": true,
		"$[?(@.gone == 1 || @.id == 7)]": false,
		"$[?(@.gone && @.gone == 1)]":    false,
		"$[?(@.none == null)]":           false,
		"$.items[?(@.n == 2)]":           false,
		"$.empty[?(@.n == 2)]":           false,
	} {
		if result, err := selectFrom(document(t), text); err != nil || result.Missing != want {
			t.Errorf("%s gives %v, %v", text, result, err)
		}
	}
}

func FuzzAPathChangesNothing(f *testing.F) {
	for _, text := range lines(f, "paths.txt") {
		mutate.Add(f, 10, []byte(text))
	}
	root := document(f)
	before := values.Format(root)

	f.Fuzz(func(t *testing.T, text []byte) {
		if _, err := selectFrom(root, string(text)); err == nil && values.Format(root) != before {
			t.Errorf("%s has changed the document", text)
		}
	})
}
