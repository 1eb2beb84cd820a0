package sasl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The files resemble the ones in Red Hat's and Debian's packages. If a setting is repeated, the first one wins.
func TestKrb5ConfIncludesOtherFiles(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("KRB5_CONFIG", filepath.Join(dir, "krb5.conf"))
	write := func(name, text string) {
		t.Helper()
		text = strings.ReplaceAll(text, "DIR", dir)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "more"), 0o700); err != nil {
		t.Fatal(err)
	}
	write("krb5.conf", "# as installed\nincludedir DIR/more\nincludedir DIR/missing\n\n[libdefaults]\n  default_realm = LATER\n  clockskew = 60\n[realms]\n  B = {\n    kdc = b:88\n  }\ninclude DIR/last\n")
	write("more/10-realms", "[realms]\n A = {\n  kdc = a:88\n }\n[libdefaults]\n default_realm = A")
	write("more/policy.conf", "[libdefaults]\npermitted_enctypes = aes256-cts-hmac-sha1-96\n")
	write("more/.hidden.conf", "[libdefaults]\nclockskew = 1\n")
	write("more/10-realms.rpmsave", "[libdefaults]\nclockskew = 2\n")
	write("last", "[realms]\n A = {\n  kdc = other:88\n }\n")
	c, err := kerberosConfig()
	if err != nil {
		t.Fatal(err)
	}
	if got := c.LibDefaults; got.DefaultRealm != "A" || got.Clockskew.Seconds() != 60 || len(got.PermittedEnctypes) != 1 {
		t.Errorf("realm %q, clock skew %s, encryption types %v", got.DefaultRealm, got.Clockskew, got.PermittedEnctypes)
	}
	for realm, want := range map[string]string{"A": "a:88", "B": "b:88"} {
		if n, kdcs, err := c.GetKDCs(realm, true); n != 1 || kdcs[1] != want || err != nil {
			t.Errorf("the KDCs of %s are %v, %v; want %s", realm, kdcs, err, want)
		}
	}
	write("last", "include DIR/last\n")
	if _, err := kerberosConfig(); err == nil || !strings.Contains(err.Error(), "included by itself") {
		t.Errorf("a file that includes itself: %v", err)
	}
	write("krb5.conf", "include DIR/gone\n")
	if _, err := kerberosConfig(); err == nil || !strings.Contains(err.Error(), "gone") {
		t.Errorf("a file that does not exist: %v", err)
	}
}
