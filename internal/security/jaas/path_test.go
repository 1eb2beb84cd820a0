package jaas

import "testing"

func TestTheFileIsNamedAsInJava(t *testing.T) {
	for value, want := range map[string]string{
		"": "", "/a%20b": "/a%20b", "=/a": "/a", "file:/a": "/a", "=file:///a%20b": "/a b", "file:a": "a",
	} {
		if got := FilePath(func(string) (string, bool) { return value, true }); got != want {
			t.Errorf("%q names %q, want %q", value, got, want)
		}
	}
}
