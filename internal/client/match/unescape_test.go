package match

import (
	"encoding/json"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestASearchSeesThroughTheEscapesOfJSON(t *testing.T) {
	for _, c := range []struct {
		pattern Pattern
		value   string
		want    bool
	}{
		{Pattern{Text: "Zoë"}, `{"name":"Zo\u00eb"}`, true},
		{Pattern{Text: "ZOË", IgnoreCase: true}, `["Zo\u00EB"]`, true},
		{Pattern{Text: `^"Zo.",?$`, Regex: true}, `"Zo\u00eb"`, true},
		{Pattern{Text: "😀"}, `{"a":"\ud83d\ude00"}`, true},
		{Pattern{Text: "https://a/b"}, `{"url":"https:\/\/a\/b"}`, true},
		{Pattern{Text: "Zoë"}, `{"inner":"{\"name\":\"Zo\\u00eb\"}"}`, true},
		{Pattern{Text: `Zo\u00eb`}, `{"name":"Zo\u00eb"}`, true},
		{Pattern{Text: "Zoë", Invert: true}, `{"name":"Zo\u00eb"}`, false},
		{Pattern{Text: "Zoë"}, `Zo\u00eb is no JSON`, false},
		{Pattern{Text: "x"}, `{"cut":"\ud83d\u00`, false},
	} {
		m, err := c.pattern.Compile()
		if err != nil {
			t.Fatal(err)
		}
		if got := m.Match(&kgo.Record{Value: []byte(c.value)}); got != c.want {
			t.Errorf("%+v in %s: %t", c.pattern, c.value, got)
		}
	}
}

func FuzzUnescapeAgreesWithTheStandardLibrary(f *testing.F) {
	for _, seed := range []string{`a\n\"\\`, `\u00eb\ud83d\ude00`, `\ud83dx\ude00`, `\`, `\u12`} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, content string) {
		got := string(unescape([]byte(content)))

		var want string
		if json.Unmarshal([]byte(`"`+content+`"`), &want) == nil && utf8.ValidString(content) && got != want {
			t.Errorf("%s becomes %q, not %q", content, got, want)
		}
	})
}
