package scram

import (
	"reflect"
	"strings"
	"testing"
)

func TestCredentialsAreReadAsTheyAreWritten(t *testing.T) {
	for _, m := range []Mechanism{SHA256, SHA512} {
		salt := NewSalt()
		salted, err := m.Salted("secret", salt, LeastIterations)
		if err != nil {
			t.Fatal(err)
		}
		want := m.Credential(salted, salt, LeastIterations)
		text := m.Text(want)
		if family, got, err := ParseCredential(text); family != m || err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %+v, %v", text, family, got, err)
		}
		for _, bad := range []string{
			"", text[1:], strings.Replace(text, "$", ":", 1), text + ":", strings.Replace(text, "4096", "1", 1), strings.Replace(text, "4096", "x", 1), text[:len(text)-4], strings.Replace(text, "$", "$$", 1),
		} {
			if _, _, err := ParseCredential(bad); err == nil || len(bad) > 20 && strings.Contains(err.Error(), bad[len(bad)-20:]) {
				t.Errorf("%s: %v", bad, err)
			}
		}
	}
}
