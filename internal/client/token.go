package client

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	textfile "github.com/klamm/klamm/internal/foundation/text"
	logins "github.com/klamm/klamm/internal/security/sasl"
)

const (
	keyToken    = "sasl.oauthbearer.token"
	keyEndpoint = "sasl.oauthbearer.token.endpoint.url"

	// opaqueTokenLifetime is how long a token is reused if it does not say when it expires.
	opaqueTokenLifetime = 10 * time.Second
	// providerTimeout limits a request to an OAuth provider.
	providerTimeout = 10 * time.Second
)

// tokenCache keeps an OAuth token for half of its remaining life, so that not every connection runs a command or asks the provider.
type tokenCache struct {
	renewals singleflight.Group
	current  atomic.Pointer[cachedToken]
}

type cachedToken struct {
	value   string
	renewAt time.Time
}

// token returns a current OAuth token.
func (c *Config) token(ctx context.Context) (string, error) {
	if c.tokens == nil {
		return c.newToken(ctx)
	}
	if t := c.tokens.current.Load(); t != nil && c.Now().Before(t.renewAt) {
		return t.value, nil
	}
	value, err, _ := c.tokens.renewals.Do("", func() (any, error) {
		value, err := c.newToken(ctx)
		if err == nil {
			now := c.Now()
			c.tokens.current.Store(&cachedToken{value, now.Add(reuseFor(value, now))})
		}
		return value, err
	})
	return value.(string), err
}

// reuseFor returns how long a token serves for new logins.
func reuseFor(token string, now time.Time) time.Duration {
	var claims struct{ Exp float64 }
	if parts := strings.Split(token, "."); len(parts) == 3 {
		if payload, err := base64.RawURLEncoding.DecodeString(parts[1]); err == nil && json.Unmarshal(payload, &claims) == nil && claims.Exp > 0 {
			return time.Unix(int64(claims.Exp), 0).Sub(now) / 2
		}
	}
	return opaqueTokenLifetime
}

// asksProvider reports whether tokens come from an OAuth provider.
func (c *Config) asksProvider() bool {
	endpoint := c.values[keyEndpoint]
	return c.values[keyToken] == "" && endpoint != "" && !strings.HasPrefix(endpoint, "file:")
}

// newToken reads or requests a token.
func (c *Config) newToken(ctx context.Context) (token string, err error) {
	switch endpoint := c.values[keyEndpoint]; {
	case c.asksProvider():
		token, err = c.requestToken(ctx)
	case c.values[keyToken] != "" || endpoint == "":
		token, err = c.secretProperty(keyToken)
	default:
		var path string
		if path, err = urlPath(endpoint); err == nil {
			token, err = textfile.ReadFile(path, textfile.MaxSecret)
		}
	}
	if token = strings.TrimSpace(token); token == "" && err == nil {
		err = errors.New("sasl.mechanism=OAUTHBEARER needs " + keyToken + ", for example cmd:get-token or file:/run/token, or " + keyEndpoint)
	}
	return token, err
}

// requestToken asks the provider for a token.
func (c *Config) requestToken(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	request, err := c.tokenRequest(ctx)
	if err != nil {
		return "", err
	}
	provider, err := logins.ProviderClient(c.module.Options)
	if err != nil {
		return "", err
	}
	provider.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // the secret stays here
	response, err := provider.Do(request)
	if err != nil {
		return "", fmt.Errorf("could not get an OAuth token: %w", err)
	}
	defer response.Body.Close()
	var body struct {
		Token string `json:"access_token"`
		Error string `json:"error"`
	}
	if document, err := textfile.ReadAllBytes(response.Body, textfile.MaxSecret); err == nil {
		_ = json.Unmarshal(document, &body) // any other answer has no token
	}
	if response.StatusCode != http.StatusOK || body.Token == "" {
		return "", fmt.Errorf("the OAuth provider at %s answers %s without a token (error %.100q); check the client id, the secret and the scope",
			request.URL.Redacted(), response.Status, body.Error)
	}
	return body.Token, nil
}

// tokenRequest returns the request for a token: with client credentials (RFC 6749, section 4.4), or with an assertion in a file (RFC 7523).
func (c *Config) tokenRequest(ctx context.Context) (*http.Request, error) {
	id := cmp.Or(c.values["sasl.oauthbearer.client.id"], c.module.Options["clientId"])
	secret, err := c.secretProperty("sasl.oauthbearer.client.secret")
	if err != nil {
		return nil, err
	}
	secret = cmp.Or(secret, c.module.Options["clientSecret"])
	form := url.Values{"grant_type": {"client_credentials"}}
	if scope := cmp.Or(c.values["sasl.oauthbearer.scope"], c.module.Options["scope"]); scope != "" {
		form.Set("scope", scope)
	}
	path := c.values["sasl.oauthbearer.assertion.file"]
	if path != "" {
		assertion, err := textfile.ReadFile(path, textfile.MaxSecret)
		if err != nil {
			return nil, fmt.Errorf("sasl.oauthbearer.assertion.file: %w", err)
		}
		if strings.HasSuffix(c.values["sasl.oauthbearer.jwt.retriever.class"], "JwtBearerJwtRetriever") || id == "" {
			form.Set("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")
			form.Set("assertion", strings.TrimSpace(assertion))
		} else {
			form.Set("client_id", id)
			form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
			form.Set("client_assertion", strings.TrimSpace(assertion))
		}
	} else if id == "" || secret == "" {
		return nil, errors.New(keyEndpoint + " needs clientId and clientSecret in sasl.jaas.config, " +
			"sasl.oauthbearer.client.id and sasl.oauthbearer.client.secret, or sasl.oauthbearer.assertion.file")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.values[keyEndpoint], strings.NewReader(form.Encode()))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", keyEndpoint, err)
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("Accept", "application/json")
	if encode, _ := truth(c.values["sasl.oauthbearer.header.urlencode"]); encode {
		id, secret = url.QueryEscape(id), url.QueryEscape(secret)
	}
	if path == "" {
		request.SetBasicAuth(id, secret)
	}
	return request, nil
}
