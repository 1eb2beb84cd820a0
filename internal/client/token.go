package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/retryafter"
	textfile "github.com/klamm/klamm/internal/foundation/text"
	logins "github.com/klamm/klamm/internal/security/sasl"
)

const (
	keyToken    = "sasl.oauthbearer.token"
	keyEndpoint = "sasl.oauthbearer.token.endpoint.url"

	// opaqueTokenLifetime is how long a token is reused if it does not say when it expires.
	opaqueTokenLifetime = 10 * time.Second
	// expiryMargin is how long an old token must still be valid, for a login to reach a broker in time.
	expiryMargin = 5 * time.Second
	// providerTimeout limits a request to an OAuth provider.
	providerTimeout = 10 * time.Second
)

// tokenCache keeps an OAuth token for half of its remaining life, so that not every connection runs a command or asks the provider.
// The other half is for an outage of the provider.
type tokenCache struct {
	provider logins.Provider
	renewals singleflight.Group
	current  atomic.Pointer[cachedToken]
}

type cachedToken struct {
	value   string
	renewAt time.Time
}

// token returns a current OAuth token.
func (c *Config) token(ctx context.Context) (string, error) {
	old := c.tokens.current.Load()
	if old != nil && c.Now().Before(old.renewAt) {
		return old.value, nil
	}

	value, err, _ := c.tokens.renewals.Do("", func() (any, error) {
		value, err := c.newToken(ctx)
		now := c.Now()

		_, isOutage := errors.AsType[providerOutage](err)
		if isOutage && old != nil && expiryOf(old.value).Sub(now) > expiryMargin {
			value, err = old.value, nil
		}
		if err == nil {
			c.tokens.current.Store(&cachedToken{value, now.Add(reuseFor(value, now))})
		}
		return value, err
	})
	return value.(string), err
}

// reuseFor returns how long a token serves for new logins.
func reuseFor(token string, now time.Time) time.Duration {
	if expiry := expiryOf(token); !expiry.IsZero() {
		return expiry.Sub(now) / 2
	}
	return opaqueTokenLifetime
}

// expiryOf returns when a token expires, or zero if it does not tell.
func expiryOf(token string) time.Time {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return time.Time{}
	}

	var claims struct{ Exp float64 }
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil || claims.Exp <= 0 {
		return time.Time{}
	}
	return time.Unix(int64(claims.Exp), 0)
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
	provider, err := c.tokens.provider.Client(c.module.Options)
	if err != nil {
		return "", err
	}
	provider.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // the secret stays here

	response, err := provider.Do(request)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		return "", noToken(failure.CodeConfig, request, err, "check the URL, and ssl.truststore.location in sasl.jaas.config")
	} else if err != nil {
		return "", providerOutage{request, errors.Unwrap(err)} // without the URL
	}
	defer response.Body.Close()

	document, err := io.ReadAll(io.LimitReader(response.Body, textfile.MaxSecret))
	if err != nil {
		return "", providerOutage{request, err}
	}

	var body struct {
		Token string `json:"access_token"`
		Error string `json:"error"`
	}
	_ = json.Unmarshal(document, &body) // any other answer has no token
	if response.StatusCode == http.StatusOK && body.Token != "" {
		return body.Token, nil
	}

	err = fmt.Errorf("it answers %s (error %.100q)", response.Status, body.Error)
	if retryafter.IsOutage(response.StatusCode) || body.Error == "temporarily_unavailable" {
		return "", providerOutage{request, err}
	}
	return "", noToken(failure.CodeAuth, request, err, "check the client id, the secret and the scope")
}

// noToken has the provider and the remedy in Why, because callers replace What, and logs lack Try.
func noToken(code string, request *http.Request, cause error, remedy string) *failure.Error {
	return &failure.Error{
		Code: code,
		What: "could not log in",
		Why:  fmt.Sprintf("the OAuth provider at %s gives no token: %v; %s", request.URL.Redacted(), cause, remedy),
	}
}

// providerOutage says that the same request for a token may succeed later.
type providerOutage struct {
	request *http.Request
	cause   error
}

func (o providerOutage) Error() string { return o.Unwrap()[0].Error() }

// Unwrap returns the failure for people, and the cause for franz-go.
func (o providerOutage) Unwrap() []error {
	return []error{noToken(failure.CodeUnreachable, o.request, o.cause, "wait, or check "+keyEndpoint), o.cause}
}

// Temporary makes franz-go try again, instead of failing its requests and records. As with a broker, an address that cannot be
// dialed fails a request at once, so that a typo shows.
func (o providerOutage) Temporary() bool {
	op, ok := errors.AsType[*net.OpError](o.cause)
	return !ok || op.Op != "dial" || op.Timeout()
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
