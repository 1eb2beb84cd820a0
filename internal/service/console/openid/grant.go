package openid

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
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
	if err := g.accept(response); err != nil {
		return nil, err
	}
	return g, nil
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

func (g *Grant) refresh(ctx context.Context) error {
	p, old := g.provider, g.current.Load().refresh
	endpoint := p.known.Load().config.Endpoint

	// The library's own refresh cannot name a resource, and this type allows any grant.
	request := clientcredentials.Config{
		ClientID:       p.o.ClientID,
		ClientSecret:   p.o.ClientSecret,
		TokenURL:       endpoint.TokenURL,
		AuthStyle:      endpoint.AuthStyle,
		EndpointParams: url.Values{"grant_type": {"refresh_token"}, "refresh_token": {old}},
	}
	if resource, ok := p.o.Parameters["resource"]; ok {
		request.EndpointParams.Set("resource", resource)
	}

	response, err := request.Token(oidc.ClientContext(ctx, p.web))
	if err != nil {
		return classify(err)
	}

	response.RefreshToken = cmp.Or(response.RefreshToken, old)
	return g.accept(response)
}

func (g *Grant) accept(response *oauth2.Token) error {
	t := &tokens{bearer: response.AccessToken, refresh: response.RefreshToken}
	if g.provider.o.SendIDToken {
		t.bearer = idTokenOf(response)
	}
	t.expires = cmp.Or(expiryOf(t.bearer), response.Expiry, time.Now().Add(assumedLifetime))

	switch {
	case t.bearer == "":
		return invalid("the provider has sent no ID token", "set "+keyToken+"=access")
	case time.Now().After(t.expires):
		return invalid("the provider has sent a token that has expired", "check the clocks of the provider and the console")
	}

	g.current.Store(t)
	return nil
}

func idTokenOf(response *oauth2.Token) string {
	text, _ := response.Extra("id_token").(string)
	return text
}

// expiryOf returns the expiry of a JWT, or zero. It only schedules the refresh; the brokers check the signature.
func expiryOf(token string) time.Time {
	_, rest, _ := strings.Cut(token, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(encoded)

	var claims struct{ Exp int64 }
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp == 0 {
		return time.Time{}
	}
	return time.Unix(claims.Exp, 0)
}
