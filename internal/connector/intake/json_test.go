package intake

import "testing"

func FuzzJSONIsThatOfTheLibrary(f *testing.F) {
	for _, text := range []string{"", "a", "<&>", "\"\\\b\f\n\x00\x7f", "\u2028\u2029\u2026", "Zoë 🙂", "\xff", "\ufffd"} {
		f.Add(text, "\uffff", int64(-1))
	}

	f.Fuzz(func(t *testing.T, a, b string, n int64) {
		value := map[string]any{
			"a" + a: []any{a, n, uint64(n), float64(n), true, nil, []any{}, []any(nil)},
			"b" + b: map[string]any{a: b, "empty": map[string]any{}, "null": map[string]any(nil)},
		}

		if got, want := JSON(value), string(marshal(value)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}
