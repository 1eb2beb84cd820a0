package jsonscan

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzCheckSurrogatesFindsWhatUnquoteReplaces(f *testing.F) {
	for _, seed := range []string{
		`\ud83d\uDE00`, `\ud83d`, `\ude00\ud83d`, `\\ud83d`, `\\\ud83d`, `\ud83d\u00e4`,
		`\ud83d\ud83d\ude00`, `\n\u00e4\ud8`, `\`,
	} {
		mutate.Add(f, 20, seed)
	}

	f.Fuzz(func(t *testing.T, content string) {
		err := CheckSurrogates([]byte(content))

		quoted := []byte(`"` + content + `"`)
		hasReplacement := strings.ContainsRune(content, utf8.RuneError) || strings.Contains(strings.ToLower(content), "fffd")
		if !json.Valid(quoted) || hasReplacement {
			return
		}

		if replaced := strings.ContainsRune(Unquote(quoted), utf8.RuneError); replaced != (err != nil) {
			t.Errorf("%s: replaced: %t, error: %v", quoted, replaced, err)
		}
	})
}
