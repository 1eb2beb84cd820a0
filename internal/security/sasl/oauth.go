package sasl

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// OAuthBearer is the name of the mechanism with which clients send a token of an OAuth provider (RFC 7628).
const OAuthBearer = "OAUTHBEARER"

// OAuth says which tokens are accepted.
type OAuth struct {
	// URL is where the provider publishes its keys (JWKS): an https, http or file URL.
	URL string
	// Issuer and Audiences are what a token must name: this issuer, and one of the audiences. Empty ones are not checked.
	Issuer    string
	Audiences []string
	// Subject is the name of the claim with the user's name.
	Subject string
	// Groups is the name of the claim with the user's groups, or empty.
	Groups string
	// Skew is the allowed difference between the clocks.
	Skew time.Duration
	// Refresh is how often the keys are fetched.
	Refresh time.Duration
	// Retry and MostRetry bound the time between two attempts to fetch them.
	Retry, MostRetry time.Duration
	// Options come from the login module; see [Provider.Client].
	Options map[string]string
}

// algorithms are those with which tokens may be signed. None is a secret that the broker would share with the provider.
func algorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}
}

// check returns who a token belongs to. It may wait for the provider's keys.
func (k *keyring) check(text string, now time.Time) (*Identity, error) {
	t, err := jwt.ParseSigned(text, algorithms())
	if err != nil {
		return nil, err
	}
	if k.known.Load() == nil {
		return nil, errKeys
	}
	key, err := k.signer(t)
	if err != nil {
		k.refetch(now)
		key, err = k.signer(t)
	}
	if err != nil && k.mayLack(t.Headers[0].KeyID) {
		return nil, errNewKey
	} else if err != nil {
		return nil, err
	}

	var claims jwt.Claims
	var all map[string]any
	if err := t.Claims(key, &claims, &all); err != nil {
		return nil, err
	}
	if claims.Expiry == nil {
		return nil, errors.New("the token has no claim exp")
	}
	if err := claims.ValidateWithLeeway(jwt.Expected{Issuer: k.o.Issuer, AnyAudience: k.o.Audiences, Time: now}, k.o.Skew); err != nil {
		return nil, err
	}
	name, _ := all[cmp.Or(k.o.Subject, "sub")].(string)
	if name = strings.TrimSpace(name); name == "" {
		return nil, fmt.Errorf("the token has no claim %s", cmp.Or(k.o.Subject, "sub"))
	}
	who := user(name)
	who.Expires = claims.Expiry.Time()
	if person := personOf(all); person != name {
		who.Person = person
	}
	if who.Groups, err = groupsOf(all, k.o.Groups); err != nil {
		return nil, err
	}
	return who, nil
}

// maxPersonBytes is more than any address or name needs. Each connection keeps one.
const maxPersonBytes = 256

// personOf returns what people call the user of a token, or "". Providers often make the subject a random id.
func personOf(claims map[string]any) string {
	for _, claim := range []string{"preferred_username", "email", "upn", "name"} {
		if name, _ := claims[claim].(string); name != "" && len(name) <= maxPersonBytes {
			return name
		}
	}
	return ""
}

// signer returns the known key that has signed a token.
func (k *keyring) signer(t *jwt.JSONWebToken) (key jose.JSONWebKey, err error) {
	set, id := k.known.Load(), t.Headers[0].KeyID
	keys := set.Keys
	if id != "" {
		keys = set.Key(id)
	}
	err = fmt.Errorf("the provider has published no key %q", id)
	for _, key = range keys {
		if err = t.Claims(key); err == nil {
			break
		}
	}
	return key, err
}

// mayLack reports whether the provider may have a key with an id, and only an outage keeps it from being known.
func (k *keyring) mayLack(id string) bool {
	return k.stale.Load() && (id == "" || len(k.known.Load().Key(id)) == 0)
}

// bearer is the server's side of an OAUTHBEARER exchange.
type bearer struct {
	check   func(token string, now time.Time) (*Identity, error)
	refused error // why, once the client has been told that its token is invalid
}

// next implements mechanism. The client's message is n,[a=user],^Aauth=Bearer token^A[key=value^A...]^A.
func (b *bearer) next(message []byte, now time.Time) ([]byte, *Identity, error) {
	if b.refused != nil { // the client has confirmed it
		return nil, nil, b.refused
	}
	header, rest, _ := bytes.Cut(message, []byte{1})
	parts := strings.SplitN(string(header), ",", 3)
	if len(parts) != 3 || parts[0] != "n" || parts[2] != "" || !bytes.HasSuffix(rest, []byte{1, 1}) {
		return nil, nil, errors.New("the message of OAUTHBEARER is malformed")
	}
	token := ""
	for pair := range strings.SplitSeq(string(rest[:len(rest)-2]), "\x01") {
		if k, v, _ := strings.Cut(pair, "="); k == "auth" {
			if kind, value, ok := strings.Cut(v, " "); ok && strings.EqualFold(kind, "bearer") {
				token = strings.TrimSpace(value)
			}
		}
	}
	who, err := b.check(token, now)
	if errors.Is(err, ErrLater) {
		return nil, nil, err
	}
	if err != nil {
		b.refused = fmt.Errorf("the token is not valid: %w", err)
		return []byte(`{"status":"invalid_token"}`), nil, nil
	}
	as := strings.TrimPrefix(parts[1], "a=")
	if as, ok := saslName(as); !ok || as != "" && as != who.Principal.Name {
		return nil, nil, refusal("user %s cannot act for %s", who.Principal.Name, as)
	}
	return nil, who, nil
}
