package openid

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

const (
	// maxRefreshInterval bounds how long a user whom the provider has locked out keeps a session.
	maxRefreshInterval = 5 * time.Minute
	minRefreshInterval = time.Second
	maxRetryInterval   = 15 * time.Second
	// assumedLifetime is for a token whose expiry neither it nor the provider tells.
	assumedLifetime = time.Hour
)

// Grant holds the tokens of one login. It is safe for concurrent use.
type Grant struct {
	// Subject identifies the user at the provider, and Name is how people know the user.
	Subject, Name string

	provider *Provider
	current  atomic.Pointer[tokens]
	// scopes are those that a refresh names. They are nil once the provider has shown that it wants none.
	scopes []string
}

type tokens struct {
	bearer  string // for the brokers
	refresh string // may be empty
	expires time.Time
}

func newGrant(p *Provider, id *oidc.IDToken, response *oauth2.Token) (*Grant, error) {
	var profile struct {
		Name  string `json:"preferred_username"`
		Email string `json:"email"`
	}
	_ = id.Claims(&profile) // the subject will do

	g := &Grant{Subject: id.Subject, Name: cmp.Or(profile.Name, profile.Email, id.Subject), provider: p}
	g.scopes = grantedScopes(response, p.known.Load().config.Scopes)

	if err := g.accept(response); err != nil {
		return nil, err
	}
	return g, nil
}

// grantedScopes returns the scopes of a response, which may leave them out if they are those that were asked for. Some
// providers list only the access token's scopes, and renew the ID token only for a request with openid.
func grantedScopes(response *oauth2.Token, asked []string) []string {
	text, _ := response.Extra("scope").(string)
	if strings.TrimSpace(text) == "" {
		return asked
	}

	return withOpenID(strings.Fields(text))
}

// Token returns the latest token for the brokers.
func (g *Grant) Token() string { return g.current.Load().bearer }

// Expired reports whether that token has expired.
func (g *Grant) Expired() bool { return time.Now().After(g.current.Load().expires) }

// Keep refreshes the token until ctx ends or the provider refuses, and returns that error. It calls refreshed after
// each other attempt, with nil or the reason of an outage. Call Keep only once: providers revoke a refresh token that
// is used twice.
func (g *Grant) Keep(ctx context.Context, refreshed func(error)) error {
	if t := g.current.Load(); t.refresh == "" {
		backoff.Sleep(ctx, time.Until(t.expires))
		return cmp.Or(ctx.Err(), invalid("the token has expired, and the provider has sent no refresh token",
			"allow the client to refresh tokens, and check oidc.scopes"))
	}

	retry := minRefreshInterval
	for wait := g.untilRefresh(); backoff.Sleep(ctx, wait); {
		err := g.refresh(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			wait, retry = g.untilRefresh(), minRefreshInterval
		case failure.From(err).Code == failure.CodeAuth:
			return err
		default:
			wait, retry = retry, min(2*retry, maxRetryInterval)
		}

		refreshed(err)
	}
	return ctx.Err()
}

// Revoke asks the provider to forget the refresh token (RFC 7009). A failure does no harm, as nobody else has it.
func (g *Grant) Revoke(ctx context.Context) {
	d, token := g.provider.known.Load(), g.current.Load().refresh
	if d.revocationURL == "" || token == "" {
		return
	}

	inHeader := d.config.Endpoint.AuthStyle == oauth2.AuthStyleInHeader
	form := url.Values{"token": {token}, "token_type_hint": {"refresh_token"}}
	if !inHeader {
		form.Set("client_id", d.config.ClientID)
	}
	if !inHeader && d.config.ClientSecret != "" {
		form.Set("client_secret", d.config.ClientSecret)
	}

	r, err := http.NewRequestWithContext(ctx, http.MethodPost, d.revocationURL, strings.NewReader(form.Encode()))
	if err != nil {
		return
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if inHeader {
		r.SetBasicAuth(url.QueryEscape(d.config.ClientID), url.QueryEscape(d.config.ClientSecret))
	}

	if response, err := g.provider.web.Do(r); err == nil {
		_ = response.Body.Close()
	}
}

// untilRefresh leaves half of the token's life for an outage of the provider.
func (g *Grant) untilRefresh() time.Duration {
	return min(max(time.Until(g.current.Load().expires)/2, minRefreshInterval), maxRefreshInterval)
}

// refresh names the granted scopes, without which Entra ID refuses and Okta leaves out groups. Other providers refuse
// any scope there, so a refusal that is not about the refresh token is followed by a request without one.
func (g *Grant) refresh(ctx context.Context) error {
	old := g.current.Load()

	response, err := g.exchange(ctx, old.refresh, g.scopes)
	if g.scopes != nil && mayRefuseScopes(err) {
		if response, err = g.exchange(ctx, old.refresh, nil); err == nil {
			g.scopes = nil
		}
	}
	if err != nil {
		return classify(err)
	}

	// OpenID Connect Core, section 12.2: the ID token is optional, and must be about the same user.
	id := idTokenOf(response)
	if id != "" && claimsOf(id).Sub != g.Subject {
		return invalid("the provider has sent another user's ID token", tryAgain)
	}

	response.RefreshToken = cmp.Or(response.RefreshToken, old.refresh)
	if id == "" && g.provider.o.SendIDToken {
		return g.keepIDToken(old, response.RefreshToken)
	}
	return g.accept(response)
}

func (g *Grant) exchange(ctx context.Context, refreshToken string, scopes []string) (*oauth2.Token, error) {
	p := g.provider
	endpoint := p.known.Load().config.Endpoint

	// A request that had only the rest of its timeout could be given up after the provider has spent the refresh token.
	if address, err := url.Parse(endpoint.TokenURL); err == nil {
		if err := p.pauses.Wait(ctx, address.Host); err != nil {
			return nil, err
		}
	}

	// The library's own refresh cannot name a resource or scopes, and this type allows any grant.
	request := clientcredentials.Config{
		ClientID:       p.o.ClientID,
		ClientSecret:   p.o.ClientSecret,
		TokenURL:       endpoint.TokenURL,
		AuthStyle:      endpoint.AuthStyle,
		Scopes:         scopes,
		EndpointParams: url.Values{"grant_type": {"refresh_token"}, "refresh_token": {refreshToken}},
	}
	if resource, ok := p.o.Parameters["resource"]; ok {
		request.EndpointParams.Set("resource", resource)
	}

	return request.Token(oidc.ClientContext(ctx, p.web))
}

func mayRefuseScopes(err error) bool {
	e, answered := errors.AsType[*oauth2.RetrieveError](err)
	return answered && (e.ErrorCode == "invalid_scope" || e.ErrorCode == "invalid_request")
}

// keepIDToken goes on with the old ID token for as long as it is valid.
func (g *Grant) keepIDToken(old *tokens, refreshToken string) error {
	if g.Expired() {
		return invalid("the ID token has expired, and the provider does not renew it", "set "+keyToken+"=access")
	}

	g.current.Store(&tokens{bearer: old.bearer, refresh: refreshToken, expires: old.expires})
	return nil
}

func (g *Grant) accept(response *oauth2.Token) error {
	t := &tokens{bearer: response.AccessToken, refresh: response.RefreshToken}
	if g.provider.o.SendIDToken {
		t.bearer = idTokenOf(response)
	}

	t.expires = cmp.Or(claimsOf(t.bearer).expiry(), response.Expiry, time.Now().Add(assumedLifetime))
	if time.Now().After(t.expires) {
		return invalid("the provider has sent a token that has expired", "check the clocks of the provider and the console")
	}

	g.current.Store(t)
	return nil
}

func idTokenOf(response *oauth2.Token) string {
	text, _ := response.Extra("id_token").(string)
	return text
}

// claims are what the console reads of a token that the provider has just sent to it. The brokers check the signature.
type claims struct {
	Sub string
	Exp float64
}

// claimsOf returns the claims of a JWT, and none of another token.
func claimsOf(token string) claims {
	_, rest, _ := strings.Cut(token, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(encoded)

	var c claims
	if err != nil || json.Unmarshal(payload, &c) != nil {
		return claims{}
	}
	return c
}

// expiry is zero if the token does not tell it.
func (c claims) expiry() time.Time {
	if c.Exp == 0 {
		return time.Time{}
	}

	return time.Unix(int64(c.Exp), 0)
}
