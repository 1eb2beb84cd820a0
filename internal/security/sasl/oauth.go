package sasl

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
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
	// Skew is the allowed difference between the clocks.
	Skew time.Duration
	// Refresh is how often the keys are fetched.
	Refresh time.Duration
	// Retry and MostRetry bound the time between two attempts to fetch them.
	Retry, MostRetry time.Duration
}

const (
	// mostKeys is the size of the largest document with keys, in bytes.
	mostKeys = 1 << 20
	// fetchTimeout is how long it may take to fetch the keys.
	fetchTimeout = 5 * time.Second
)

// algorithms are those with which tokens may be signed. None is a secret that the broker would share with the provider.
func algorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA}
}

// keyring has the keys of a provider.
type keyring struct {
	o     OAuth
	log   *slog.Logger
	known atomic.Pointer[jose.JSONWebKeySet]
	wake  chan struct{} // has a value after a token with an unknown key
}

// run fetches the keys again and again until ctx ends.
func (k *keyring) run(ctx context.Context) {
	retry := k.o.Retry
	for {
		wait := k.o.Refresh
		if err := k.fetch(ctx); err != nil {
			if ctx.Err() == nil {
				k.log.Warn("could not fetch the keys of the OAuth provider; trying again", "event", "oauth_keys_missing", "url", k.o.URL, "error", err)
			}
			wait = retry
			retry = min(2*retry, k.o.MostRetry)
		} else {
			retry = k.o.Retry
		}
		t := time.NewTimer(wait)
		select {
		case <-t.C:
		case <-k.wake: // but not more often than retries
			t.Reset(k.o.MostRetry)
			select {
			case <-t.C:
			case <-ctx.Done():
			}
		case <-ctx.Done():
		}
		t.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// fetch reads the keys.
func (k *keyring) fetch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	u, err := url.Parse(k.o.URL)
	if err != nil {
		return err
	}
	var text []byte
	if u.Scheme == "file" {
		if text, err = os.ReadFile(u.Path); err != nil {
			return err
		}
	} else {
		q, err := http.NewRequestWithContext(ctx, http.MethodGet, k.o.URL, nil)
		if err != nil {
			return err
		}
		a, err := http.DefaultClient.Do(q)
		if err != nil {
			return err
		}
		defer a.Body.Close()
		if a.StatusCode != http.StatusOK {
			return fmt.Errorf("the provider answers %s", a.Status)
		}
		if text, err = io.ReadAll(io.LimitReader(a.Body, mostKeys)); err != nil {
			return err
		}
	}
	set := new(jose.JSONWebKeySet)
	if err := json.Unmarshal(text, set); err != nil {
		return fmt.Errorf("the provider's keys cannot be read: %w", err)
	}
	set.Keys = slices.DeleteFunc(set.Keys, func(key jose.JSONWebKey) bool { return !key.IsPublic() || !key.Valid() })
	if len(set.Keys) == 0 {
		return errors.New("the provider has published no keys")
	}
	k.known.Store(set)
	return nil
}

// check returns who a token belongs to.
func (k *keyring) check(text string, now time.Time) (*Identity, error) {
	t, err := jwt.ParseSigned(text, algorithms())
	if err != nil {
		return nil, err
	}
	set := k.known.Load()
	if set == nil {
		return nil, errKeys
	}
	keys := set.Keys
	if id := t.Headers[0].KeyID; id != "" {
		if keys = set.Key(id); len(keys) == 0 {
			select {
			case k.wake <- struct{}{}:
			default:
			}
			return nil, fmt.Errorf("the provider has published no key %q", id)
		}
	}
	var claims jwt.Claims
	var all map[string]any
	err = errors.New("there is no key")
	for _, key := range keys {
		if err = t.Claims(key, &claims, &all); err == nil {
			break
		}
	}
	if err != nil {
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
	return who, nil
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
