package sasl

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// provider signs tokens, and publishes its key in a file.
type provider struct {
	t   testing.TB
	key *ecdsa.PrivateKey
	url string
}

func newProvider(t testing.TB) *provider {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k1", Algorithm: "ES256", Use: "sig"}}})
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(name, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return &provider{t, key, "file://" + name}
}

// sign returns a token with claims.
func (p *provider) sign(id string, claims map[string]any) string {
	p.t.Helper()
	s, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: p.key, KeyID: id}}, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	text, err := jwt.Signed(s).Claims(claims).Serialize()
	if err != nil {
		p.t.Fatal(err)
	}
	return text
}

func TestOnlyTokensForThisBrokerAreAccepted(t *testing.T) {
	p, other := newProvider(t), newProvider(t)
	l, err := New(Options{Mechanisms: []string{OAuthBearer}, OAuth: OAuth{URL: p.url, Issuer: "https://id", Audiences: []string{"kafka", "klamm"}, Subject: "user", Skew: 30 * time.Second}}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(10_000, 0)
	q := wire.NewSaslHandshakeRequest()
	q.Mechanism = OAuthBearer
	e := l.Begin()
	e.Handshake(q, now)
	if a := e.Authenticate(&wire.SaslAuthenticateRequest{AuthBytes: []byte("n,,\x01auth=Bearer " + p.sign("k1", nil) + "\x01\x01")}, now); a != nil || e.Failed() == nil {
		t.Errorf("before the keys are known, the answer is %+v", a)
	}
	if err := l.keys.fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	claims := func(change map[string]any) map[string]any {
		all := map[string]any{"iss": "https://id", "aud": "klamm", "sub": "1234", "user": "alice", "exp": 10_100, "iat": 9_999}
		for k, v := range change {
			if all[k] = v; v == nil {
				delete(all, k)
			}
		}
		return all
	}
	unsigned := "eyJhbGciOiJub25lIn0." + strings.Split(p.sign("k1", claims(nil)), ".")[1] + "."
	for name, test := range map[string]struct{ header, token, want string }{
		"a valid token":                     {"n,,", p.sign("k1", claims(nil)), ""},
		"a valid token for its user":        {"n,a=alice,", p.sign("k1", claims(nil)), ""},
		"a token for one of many":           {"n,,", p.sign("k1", claims(map[string]any{"aud": []string{"a", "kafka"}})), ""},
		"a clock that is a little slow":     {"n,,", p.sign("k1", claims(map[string]any{"exp": 9_990})), ""},
		"another user":                      {"n,a=bob,", p.sign("k1", claims(nil)), "cannot act for bob"},
		"a token that has expired":          {"n,,", p.sign("k1", claims(map[string]any{"exp": 9_900})), "expired"},
		"a token that never expires":        {"n,,", p.sign("k1", claims(map[string]any{"exp": nil})), "no claim exp"},
		"a token for later":                 {"n,,", p.sign("k1", claims(map[string]any{"nbf": 10_090})), "not valid yet"},
		"a token for another service":       {"n,,", p.sign("k1", claims(map[string]any{"aud": "shop"})), "audience"},
		"a token of another issuer":         {"n,,", p.sign("k1", claims(map[string]any{"iss": "https://evil"})), "issuer"},
		"a token without a user":            {"n,,", p.sign("k1", claims(map[string]any{"user": nil})), "no claim user"},
		"a token that somebody else signed": {"n,,", other.sign("k1", claims(nil)), "cryptographic"},
		"a token with an unknown key":       {"n,,", p.sign("k2", claims(nil)), "no key"},
		"a token that nobody signed":        {"n,,", unsigned, "algorithm"},
		"no token":                          {"n,,", "", "not valid"},
	} {
		e := l.Begin()
		e.Handshake(q, now)
		a := e.Authenticate(&wire.SaslAuthenticateRequest{AuthBytes: []byte(test.header + "\x01auth=Bearer " + test.token + "\x01\x01")}, now)
		if test.want == "" {
			if a.ErrorCode != 0 || len(a.AuthBytes) != 0 || e.Identity() == nil || e.Identity().Principal.Name != "alice" || a.SessionLifetimeMs > 100_000 {
				t.Errorf("%s: %+v, %v", name, a, e.Failed())
			}
			continue
		}
		if e.Failed() == nil { // the client confirms that it has understood
			if string(a.AuthBytes) != `{"status":"invalid_token"}` {
				t.Errorf("%s: %+v", name, a)
			}
			a = e.Authenticate(&wire.SaslAuthenticateRequest{AuthBytes: []byte{1}}, now)
		}
		if e.Identity() != nil || a.ErrorCode != int16(code.SaslAuthenticationFailed) || e.Failed() == nil || !strings.Contains(e.Failed().Error(), test.want) {
			t.Errorf("%s: %+v, %v; want %s", name, a, e.Failed(), test.want)
		}
	}
}

func FuzzOAuthToken(f *testing.F) {
	p := newProvider(f)
	k := &keyring{o: OAuth{URL: p.url}, wake: make(chan struct{}, 1)}
	if err := k.fetch(f.Context()); err != nil {
		f.Fatal(err)
	}
	mutate.Add(f, 100, []byte("n,,\x01auth=Bearer eyJhbGciOiJFUzI1NiIsImtpZCI6ImsxIn0.e30.AAAA\x01\x01"))
	mutate.Add(f, 100, []byte("n,a=b,\x01auth=Bearer eyJhbGciOiJub25lIn0.e30.\x01x=y\x01\x01"))
	f.Fuzz(func(t *testing.T, message []byte) {
		if _, who, _ := (&bearer{check: k.check}).next(message, time.Now()); who != nil {
			t.Errorf("logged in as %v without a signature", who)
		}
	})
}
