package jsonscan

import (
	"encoding/json"
	"testing"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzStringsAreUnescapedAsByTheLibrary(f *testing.F) {
	mutate.Add(f, 1000, []byte(`plain text, \"quoted\" \\ \/ \b\f\n\r\t é東\u00e9\u0000 \ud83d\ude00 \ufffd and more", 1`))
	mutate.Add(f, 200, []byte(`\ud83d\u0041\ude00"`))

	f.Fuzz(func(t *testing.T, rest []byte) {
		if !utf8.Valid(rest) {
			return
		}

		data := append([]byte(`"`), rest...)
		got, end := AppendUnescaped([]byte("before "), data, 1)

		s := Scanner{Data: data}
		quoted, _ := s.Quoted()
		if s.Err != nil || CheckSurrogates(quoted) != nil {
			if end >= 0 {
				t.Fatalf("%s is accepted as %q", data, got)
			}
			return
		}

		var want string
		if err := json.Unmarshal(quoted, &want); err != nil || string(got) != "before "+want || end != len(quoted) {
			t.Fatalf("%s is %q up to %d; want %q, %v", data, got, end, want, err)
		}
	})
}
