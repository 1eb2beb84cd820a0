// Package issuer signs OAuth tokens that the brokers of a test accept.
package issuer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

const audience = "kafka"

// Issuer has a key, which it publishes in a file. It is safe for concurrent use.
type Issuer struct {
	// Name is the claim iss.
	Name string
	// KeyFile is the path of the public key, as a JWKS.
	KeyFile string

	t      testing.TB
	signer jose.Signer
}

// New returns an Issuer with a new key.
func New(t testing.TB) *Issuer {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}

	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	key := jose.JSONWebKey{Key: private, KeyID: "1", Algorithm: string(jose.ES256), Use: "sig"}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: key}, nil)
	check(err)

	published, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
	check(err)
	file := filepath.Join(t.TempDir(), "keys.json")
	check(os.WriteFile(file, published, 0o600))

	return &Issuer{Name: "https://id.example.com", KeyFile: file, t: t, signer: signer}
}

// Config returns the settings with which a broker that has OAUTHBEARER accepts the tokens, and reads their groups.
func (i *Issuer) Config() []string {
	return []string{
		"sasl.oauthbearer.jwks.endpoint.url=file://" + i.KeyFile,
		"sasl.oauthbearer.expected.issuer=" + i.Name,
		"sasl.oauthbearer.expected.audience=" + audience,
		"klamm.sasl.oauthbearer.groups.claim.name=groups",
	}
}

// Token returns a token for a user with some groups.
func (i *Issuer) Token(user string, groups ...string) string {
	return i.Sign(map[string]any{"sub": user, "groups": groups})
}

// Sign returns a token with claims. Unless they say otherwise, it is for the brokers and lasts an hour.
func (i *Issuer) Sign(claims map[string]any) string {
	all := map[string]any{"iss": i.Name, "aud": audience, "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)

	token, err := jwt.Signed(i.signer).Claims(all).Serialize()
	if err != nil {
		i.t.Error(err)
	}
	return token
}
