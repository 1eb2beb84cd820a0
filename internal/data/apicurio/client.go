// Package apicurio is a client of Apicurio Registry's own REST API, in versions 1 to 3.
package apicurio

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/retryafter"
)

const (
	requestTimeout = 30 * time.Second
	// maxResponseBytes has room for the largest schema.
	maxResponseBytes = 2 * schema.MaxSchemaSize
)

// Options say how to reach a registry.
type Options struct {
	// URL ends with the path of an API, such as /apis/registry/v3. Without a path, it means version 2.
	URL string
	// User and Password are for basic authentication.
	User, Password string
	// OAuth gets bearer tokens if it has a TokenURL.
	OAuth clientcredentials.Config
	// Header is added to each request.
	Header http.Header
	// TLS is for https URLs; nil trusts the system's authorities.
	TLS *tls.Config
	// Dial replaces the network. It may be nil.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Client has the requests that converters need. It is not safe for concurrent use.
type Client struct {
	// Version is the version of the API, from 1 to 3.
	Version int

	options Options
	base    string
	http    *http.Client
	token   *oauth2.Token
}

// New returns a client. It does not connect yet.
func New(o Options) (*Client, error) {
	base, version, err := parseURL(o.URL)
	if err != nil {
		return nil, err
	}

	direct := &http.Transport{
		Proxy:           http.ProxyFromEnvironment,
		DialContext:     o.Dial,
		TLSClientConfig: o.TLS,
		IdleConnTimeout: requestTimeout,
	}
	client := &http.Client{
		Transport: new(retryafter.Pauses).Transport(direct),
		Timeout:   requestTimeout,
		// A redirect could take the login to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return &Client{Version: version, options: o, base: base, http: client}, nil
}

// parseURL returns the URL of an API and its version. Its error does not quote the URL, which may hold a password.
func parseURL(text string) (base string, version int, err error) {
	base = strings.TrimRight(text, "/")
	u, err := url.Parse(base)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" {
		return "", 0, errors.New("expected a URL such as http://localhost:8080/apis/registry/v3")
	}

	switch {
	case strings.Contains(u.Path, "/ccompat"):
		return "", 0, errors.New("that is the API for Confluent's converters; end the URL with /apis/registry/v2 or /v3")
	case strings.HasSuffix(u.Path, "/api"), strings.HasSuffix(u.Path, "/v1"):
		return base, 1, nil
	case strings.HasSuffix(u.Path, "/v2"):
		return base, 2, nil
	case strings.HasSuffix(u.Path, "/v3"):
		return base, 3, nil
	}
	return base + "/apis/registry/v2", 2, nil
}

// Error is a response with another status than 200.
type Error struct {
	// Status is the HTTP status.
	Status int
	// Name is the class of the registry's exception, and Message its text. A proxy's response has neither.
	Name, Message string
}

// Error returns the status and the registry's reason.
func (e *Error) Error() string {
	return fmt.Sprintf("HTTP status %d from Apicurio Registry: %.300s", e.Status, cmp.Or(e.Message, e.Name, "no details"))
}

// IsNotFound reports whether the registry has answered that an artifact, a version or a schema does not exist.
func IsNotFound(err error) bool {
	e, ok := errors.AsType[*Error](err)

	// A wrong URL gives the plain NotFoundException.
	return ok && e.Status == http.StatusNotFound && strings.HasSuffix(e.Name, "NotFoundException") && e.Name != "NotFoundException"
}

// IsVerdict reports whether an error is a verdict on a schema, which another attempt would not change.
func IsVerdict(err error) bool {
	refusals := []int{http.StatusBadRequest, http.StatusConflict, http.StatusUnprocessableEntity}
	e, ok := errors.AsType[*Error](err)
	return IsNotFound(err) || errors.Is(err, schema.ErrTooLarge) || ok && e.Name != "" && slices.Contains(refusals, e.Status)
}

// request is a call of the API. It is a POST if it has a body.
type request struct {
	path   string
	header http.Header
	body   []byte
}

// call returns the body of the response.
func (c *Client) call(ctx context.Context, r request) ([]byte, error) {
	method := http.MethodGet
	if r.body != nil {
		method = http.MethodPost
	}
	q, err := http.NewRequestWithContext(ctx, method, c.base+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}

	q.Header.Set("Content-Type", "application/json")
	maps.Copy(q.Header, c.options.Header)
	maps.Copy(q.Header, r.header)
	if err := c.authorize(q); err != nil {
		return nil, err
	}

	response, err := c.http.Do(q)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	body, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil || response.StatusCode == http.StatusOK {
		return body, err
	}

	if response.StatusCode == http.StatusUnauthorized {
		c.token = nil
	}
	var reason struct{ Name, Message, Title string }
	_ = json.Unmarshal(body, &reason) // a proxy answers with a page
	return nil, &Error{Status: response.StatusCode, Name: reason.Name, Message: cmp.Or(reason.Message, reason.Title)}
}

// callJSON decodes the response into result.
func (c *Client) callJSON(ctx context.Context, r request, result any) error {
	body, err := c.call(ctx, r)
	if err != nil {
		return err
	}

	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("the answer is not from Apicurio Registry's API; check its URL: %w", err)
	}
	return nil
}

func (c *Client) authorize(q *http.Request) (err error) {
	if c.options.User != "" {
		q.SetBasicAuth(c.options.User, c.options.Password)
	}
	if c.options.OAuth.TokenURL == "" {
		return nil
	}

	if !c.token.Valid() {
		c.token, err = c.newToken(q.Context())
		if err != nil {
			return fmt.Errorf("get an OAuth2 token: %.300s", err.Error())
		}
	}
	c.token.SetAuthHeader(q)
	return nil
}

// newToken sends the secret in a header, and in the body if the provider refuses that. The library would also try the body
// after an outage, and then report a wrong secret.
func (c *Client) newToken(ctx context.Context) (*oauth2.Token, error) {
	ctx = context.WithValue(ctx, oauth2.HTTPClient, c.http)
	login := c.options.OAuth

	login.AuthStyle = oauth2.AuthStyleInHeader
	token, err := login.Token(ctx)

	refusal, isAnswered := errors.AsType[*oauth2.RetrieveError](err)
	if !isAnswered || retryafter.IsOutage(refusal.Response.StatusCode) {
		return token, err
	}

	login.AuthStyle = oauth2.AuthStyleInParams
	return login.Token(ctx)
}

// Ping tries the connection and the login.
func (c *Client) Ping(ctx context.Context) error {
	return c.callJSON(ctx, request{path: "/search/artifacts?limit=1"}, new(struct{}))
}
