package properties

import (
	"strings"
	"testing"
)

func TestLinesThatLostTheirBackslashAreMarked(t *testing.T) {
	for content, want := range map[string]string{
		"sasl.jaas.config=M required \\ \n username='a' \\ \n password='b';\nacks=all": "-++-",
		"sasl.jaas.config=M required username='a' password='b'\nacks=all\nretries=1":   "---",
		"a.key=-----BEGIN KEY-----\nMII\nAB==\n-----END KEY-----\nlisteners=x":         "-+++-",
		"a.key=\n-----BEGIN KEY-----\nMII\n-----END KEY-----\nacks=1":                  "-+++-",
		"a.key=-----BEGIN KEY----- \\\n MII \\\n -----END KEY-----\nlisteners=x":       "--",
	} {
		f, err := Parse("f", []byte(content))
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		for _, e := range f.Entries {
			got.WriteString(map[string]string{"": "-", f.Entries[0].Key: "+"}[e.Continues])
		}
		if got.String() != want {
			t.Errorf("%q: %s, want %s", content, &got, want)
		}
	}
}
