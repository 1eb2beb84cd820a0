package text

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestHiddenCharactersAreMadeVisible(t *testing.T) {
	const hidden = "\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069\u200e\u200f\u061c" + // direction
		"\u200b\u200c\u200d\u2060\ufeff\u00ad\u034f\u3164\ufe0f\U000e0041\U000e0100" + // no width
		"\u2028\u2029\u0085\u009b\x7f"
	for _, r := range hidden {
		s := "a" + string(r) + "b"
		if got := Visible(s) + VisibleLines(s); got != "a\ufffdba\ufffdb" {
			t.Errorf("%U is shown as %q", r, got)
		}

		var value string
		escaped := VisibleJSON([]byte(`"` + s + "\"\n"))
		if err := json.Unmarshal(escaped, &value); err != nil || value != s || strings.ContainsRune(string(escaped), r) {
			t.Errorf("%U is %q in JSON: %v", r, escaped, err)
		}
	}

	if got := Visible("é\u202e\u200d\xff\u200d"); got != "é\ufffd\ufffd\ufffd\ufffd" {
		t.Errorf("joiners after hidden characters are shown as %q", got)
	}
}

func TestEmojiAndScriptsStayAsTheyAre(t *testing.T) {
	for _, s := range []string{
		"👩\u200d💻", "❤\ufe0f\u200d🔥", "می\u200cخواهم", "שלום", "e\u0301", "日本\u3000語", "\u0600١", "\ufffd",
	} {
		if got := Visible(s); got != s || string(VisibleJSON([]byte(s))) != s {
			t.Errorf("%q is shown as %q", s, got)
		}
	}
}
