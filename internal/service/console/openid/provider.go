// Package openid logs users in at an OpenID Connect provider, by the authorization code flow with PKCE (RFC 7636), and
// keeps their tokens fresh. Its errors have failure.CodeAuth if the provider has refused, or has sent something that is
// not valid. After any other error, the same call may succeed later.
package openid

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/retryafter"
	"github.com/klamm/klamm/internal/security/sasl"
)

const requestTimeout = 10 * time.Second

// Provider is the client of one provider. It is safe for concurrent use.
type Provider struct {
	o      Options
	web    *http.Client
	pauses *retryafter.Pauses // of web
	key    string             // signs attempts
	known  atomic.Pointer[discovery]
}

// discovery is what a provider has published about itself.
type discovery struct {
	config        oauth2.Config
	keysURL       string
	algorithms    []string // of ID tokens
	revocationURL string   // may be empty
}

// New returns a Provider. It sends nothing before the first login, so the console starts while the provider is down.
func New(o Options) (*Provider, error) { return newProvider(o, new(sasl.Provider)) }

func newProvider(o Options, remote *sasl.Provider) (*Provider, error) {
	if o.Issuer == "" || o.ClientID == "" {
		return nil, fmt.Errorf("a login by OpenID Connect needs both %s and %s", KeyIssuer, keyClientID)
	}

	web, err := remote.Client(o.SSL)
	if err != nil {
		return nil, fmt.Errorf("oidc.ssl: %w", cmp.Or(errors.Unwrap(err), err)) // without the brokers' key
	}
	web.Timeout = requestTimeout

	return &Provider{o: o, web: web, pauses: &remote.Pauses, key: rand.Text()}, nil
}

// Begin returns the URL at which a browser logs in, and from which it returns to callback. secret is a random text that
// only this browser has.
func (p *Provider) Begin(ctx context.Context, secret, callback string) (string, error) {
	// The browser could not explain a provider that is down, so ask it each time.
	d, err := p.discover(oidc.ClientContext(ctx, p.web))
	if err != nil {
		return "", err
	}
	p.known.Store(d)

	a := newAttempt(p.key, secret, time.Now())
	options := []oauth2.AuthCodeOption{
		oauth2.SetAuthURLParam("redirect_uri", callback),
		oauth2.S256ChallengeOption(a.verifier),
		oidc.Nonce(a.nonce),
	}
	for name, value := range p.o.Parameters {
		options = append(options, oauth2.SetAuthURLParam(name, value))
	}
	return d.config.AuthCodeURL(a.state, options...), nil
}

// Finish returns the user's tokens for the parameters with which the browser has returned. secret and callback are as
// for Begin.
func (p *Provider) Finish(ctx context.Context, secret, callback string, response url.Values) (*Grant, error) {
	a, err := resumeAttempt(p.key, secret, response.Get("state"), time.Now())
	switch {
	case err != nil:
		return nil, err
	case response.Has("iss") && response.Get("iss") != p.o.Issuer: // RFC 9207
		return nil, invalid("the response comes from another provider", "check "+KeyIssuer)
	case response.Has("error"):
		return nil, refusal(response.Get("error"), response.Get("error_description"))
	}

	options := []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("redirect_uri", callback), oauth2.VerifierOption(a.verifier)}
	if resource, ok := p.o.Parameters["resource"]; ok { // RFC 8707
		options = append(options, oauth2.SetAuthURLParam("resource", resource))
	}

	d := p.known.Load() // Begin has signed the attempt
	tokens, err := d.config.Exchange(oidc.ClientContext(ctx, p.web), response.Get("code"), options...)
	if err != nil {
		return nil, classify(err)
	}

	verifier, err := p.verifier(ctx, d)
	if err != nil {
		return nil, unavailable(fmt.Errorf("fetch its keys: %w", err))
	}

	id, err := verifier.Verify(ctx, idTokenOf(tokens))
	if err != nil {
		return nil, invalid("the ID token is not valid: "+err.Error(), "check "+keyClientID+" and the clocks")
	}
	if id.Nonce != a.nonce {
		return nil, invalid("the ID token belongs to another login", tryAgain)
	}
	return newGrant(p, id, tokens)
}

func (p *Provider) discover(ctx context.Context) (*discovery, error) {
	var more struct {
		Methods       []string `json:"token_endpoint_auth_methods_supported"`
		Scopes        []string `json:"scopes_supported"`
		Algorithms    []string `json:"id_token_signing_alg_values_supported"`
		KeysURL       string   `json:"jwks_uri"`
		RevocationURL string   `json:"revocation_endpoint"`
	}
	found, err := oidc.NewProvider(ctx, p.o.Issuer)
	if err == nil {
		err = found.Claims(&more)
	}
	if err != nil {
		return nil, unavailable(err)
	}

	// Left to itself, the library would repeat a refused request in the other style, and report only that failure.
	endpoint := found.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInParams
	if p.o.ClientSecret != "" && (more.Methods == nil || slices.Contains(more.Methods, "client_secret_basic")) {
		endpoint.AuthStyle = oauth2.AuthStyleInHeader
	}

	return &discovery{
		config: oauth2.Config{
			ClientID:     p.o.ClientID,
			ClientSecret: p.o.ClientSecret,
			Endpoint:     endpoint,
			Scopes:       p.o.scopesFor(more.Scopes),
		},
		keysURL:       more.KeysURL,
		algorithms:    slices.DeleteFunc(more.Algorithms, lacksPublicKey),
		revocationURL: more.RevocationURL,
	}, nil
}

// classify tells a refusal of the token endpoint from an outage. A proxy's error page has no error code.
func classify(err error) error {
	e, answered := errors.AsType[*oauth2.RetrieveError](err)
	if !answered {
		return unavailable(err)
	}

	isPassing := slices.Contains([]string{"", "server_error", "temporarily_unavailable"}, e.ErrorCode)
	if isPassing || retryafter.IsOutage(e.Response.StatusCode) {
		return unavailable(fmt.Errorf("its token endpoint answers %s", e.Response.Status))
	}
	return refusal(e.ErrorCode, e.ErrorDescription)
}

const tryAgain = "log in again"

func refusal(code, description string) error {
	return &failure.Error{
		Code: failure.CodeAuth,
		What: "the provider has refused the login",
		Why:  strings.TrimSuffix(fmt.Sprintf("%.64s: %.300s", code, description), ": "),
	}
}

func invalid(why, try string) error {
	return &failure.Error{Code: failure.CodeAuth, What: "the login is not valid", Why: why, Try: try}
}

func unavailable(err error) error {
	return &failure.Error{
		Code: failure.CodeUnreachable,
		What: "the login provider is not available",
		Why:  fmt.Sprintf("%.300s", err),
		Try:  "wait, or check " + KeyIssuer,
	}
}
