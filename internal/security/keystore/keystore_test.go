package keystore

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

// fixture returns a file that testdata/generate has written.
func fixture(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func settings(values ...string) Settings {
	return func(key string) string {
		if i := slices.Index(values, key); i >= 0 {
			return values[i+1]
		}
		return ""
	}
}

func checkChain(t *testing.T, what string, pairs []tls.Certificate, err error) {
	t.Helper()
	if err != nil {
		t.Errorf("%s: %v", what, err)
	} else if p := pairs[0]; p.Leaf.Subject.CommonName != "node" || len(p.Certificate) != 2 {
		t.Errorf("%s: %s with a chain of %d", what, p.Leaf.Subject, len(p.Certificate))
	}
}

func TestKeyStoresOfKeytoolAndOpenSSLAreRead(t *testing.T) {
	for _, name := range strings.Fields("manual.jks several.p12 openssl.p12 legacy.p12 pbmac1.p12") {
		pairs, err := KeyPairs(fixture(t, name), "secret", "")
		checkChain(t, name, pairs, err)
		if name == "several.p12" && (len(pairs) != 2 || len(pairs[1].Certificate) != 1) {
			t.Errorf("%s has %d keys, want a second one without the authority", name, len(pairs))
		}
		if _, err := KeyPairs(fixture(t, name), "wrong", "secret"); !errors.Is(err, ErrPassword) {
			t.Errorf("%s with a wrong password: %v", name, err)
		}
	}
}

func TestEncryptedPEMKeysAreRead(t *testing.T) {
	for _, name := range strings.Fields("aes.pem des3.pem sha1-3des.pem md5-des.pem traditional.pem") {
		pairs, err := KeyPairs(fixture(t, name), "", "secret")
		checkChain(t, name, pairs, err)
		for _, password := range []string{"", "wrong"} {
			if _, err := KeyPairs(fixture(t, name), "", password); !errors.Is(err, ErrKeyPassword) {
				t.Errorf("%s with the password %q: %v", name, password, err)
			}
		}
	}
}

func TestPEMNeedsNoLineBreaksAndNoOrder(t *testing.T) {
	plain, authority := string(fixture(t, "plain.pem")), string(fixture(t, "ca.pem"))
	for what, content := range map[string]string{
		"continued lines":     strings.ReplaceAll(plain, "\n", " "),
		"no spaces":           strings.ReplaceAll(plain, "\n", ""),
		"escaped line breaks": strings.ReplaceAll(plain, "\n", `\n`),
		"Windows":             "\ufeff" + strings.ReplaceAll(plain, "\n", "\r\n"),
		"the authority first": "0 s:CN=authority\n" + authority + strings.TrimSuffix(plain, authority),
		"commented out":       plain + "#" + strings.ReplaceAll(authority, "\n", " "),
	} {
		pairs, err := settings("ssl.keystore.key", content).KeyPairs()
		checkChain(t, what, pairs, err)
	}
}

func TestTrustStoresNeedAPasswordOnlyIfTheyAreEncrypted(t *testing.T) {
	for name, password := range map[string]string{
		"trust.jks": "", "manual.jks": "", "trust-clear.p12": "", "trust-empty.p12": "", "trust.der": "", "aes.pem": "",
		"trust-openssl.p12": "secret", "several.p12": "secret",
	} {
		found := false
		certificates, err := Certificates(fixture(t, name), password)
		for _, c := range certificates {
			found = found || c.Subject.CommonName == "authority"
		}
		if !found {
			t.Errorf("%s has no authority: %v", name, err)
		}
	}
	_, err := settings("ssl.truststore.location", "testdata/trust-openssl.p12").Roots()
	if err == nil || !strings.Contains(err.Error(), "check ssl.truststore.password") {
		t.Errorf("encrypted certificates without a password: %v", err)
	}
}

func TestStoresPastTheLimitsAreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "big")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<30)); err != nil {
		t.Fatal(err)
	}
	if _, err := settings("ssl.keystore.location", path).KeyPairs(); err == nil || !strings.Contains(err.Error(), "16 MiB") {
		t.Errorf("a huge file: %v", err)
	}
	if _, err := parse(fixture(t, "openssl.p12"), "secret", &budget{3000}); err == nil || !strings.Contains(err.Error(), "iterations") {
		t.Errorf("too many iterations: %v", err)
	}
	claim := binary.BigEndian.AppendUint32([]byte("\xfe\xed\xfe\xed\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x01\x00\x00"+
		"\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"), 1<<32-1)
	if _, err := Certificates(claim, ""); err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("a key that claims four billion certificates: %v", err)
	}
}

func TestUnknownCipherSuitesAreSkippedIfOneRemains(t *testing.T) {
	const good, unknown = "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"
	conf, warnings, err := settings("ssl.cipher.suites", unknown+", "+good, "ssl.enabled.protocols", "TLSv1.1,TLSv1.2").Base()
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], unknown) {
		t.Fatalf("%q, %v", warnings, err)
	}
	if !slices.Equal(conf.CipherSuites, []uint16{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384}) || conf.MaxVersion != tls.VersionTLS12 {
		t.Errorf("suites %v up to version %x", conf.CipherSuites, conf.MaxVersion)
	}
	if _, _, err := settings("ssl.cipher.suites", unknown).Base(); err == nil {
		t.Error("a list without a usable suite was accepted")
	}
}

func FuzzStore(f *testing.F) {
	for _, name := range strings.Fields("manual.jks legacy.p12 pbmac1.p12 trust-clear.p12 aes.pem traditional.pem") {
		mutate.Add(f, 40, fixture(f, name))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, password := range []string{"", "secret"} { // without a password, no checksum protects the parser
			s, err := parse(data, password, &budget{20_000})
			if err != nil {
				continue
			}
			pairs, err := s.keyPairs(password, "secret")
			if (err == nil) == (len(pairs) == 0) || err == nil && pairs[0].Leaf == nil {
				t.Fatalf("%d keys, %v", len(pairs), err)
			}
		}
	})
}
