package openid

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"math/big"
	"os"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

// withNegativeSerial returns a certificate for a key that Go neither creates nor parses.
func withNegativeSerial(t *testing.T, key any) []byte {
	_, authority, _ := ed25519.GenerateKey(rand.Reader)
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7a7b7c7d)}
	valid, err := x509.CreateCertificate(rand.Reader, template, template, key, authority)
	if err != nil {
		t.Fatal(err)
	}

	certificate := bytes.Replace(valid, []byte{0x7a, 0x7b, 0x7c, 0x7d}, []byte{0x8a, 0x7b, 0x7c, 0x7d}, 1)
	if _, err := x509.ParseCertificate(certificate); err == nil || !strings.Contains(err.Error(), "negative serial") {
		t.Fatalf("parsing the certificate: %v", err)
	}
	return certificate
}

func TestAKeyWorksAlthoughGoRefusesItsCertificateAndAnotherKey(t *testing.T) {
	f := newFakeProvider(t)
	document, err := os.ReadFile(f.KeyFile)
	if err != nil {
		t.Fatal(err)
	}

	var set jose.JSONWebKeySet
	if err := json.Unmarshal(document, &set); err != nil {
		t.Fatal(err)
	}

	chain, _ := json.Marshal([][]byte{withNegativeSerial(t, set.Keys[0].Key)})
	spoiled := `[{"kty":"OKP","crv":"Ed448","kid":"rare","x":"AA"}, {"x5c":` + string(chain) + ","
	if err := os.WriteFile(f.KeyFile, bytes.Replace(document, []byte("[{"), []byte(spoiled), 1), 0o600); err != nil {
		t.Fatal(err)
	}

	f.logIn(t)
}
