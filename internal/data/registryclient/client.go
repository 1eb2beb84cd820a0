// Package registryclient is a client of a schema registry with Confluent's API. It resolves the ids in records to parsed schemas, and
// caches them. It links no format and no Kafka client: the caller supplies the parser.
package registryclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
)

// The properties that name a schema registry and log in to it.
const (
	KeyURL   = "schema.registry.url"
	KeyLogin = "basic.auth.user.info"
	KeyToken = "bearer.auth.token"
)

// maxRedirects is the default of net/http.
const maxRedirects = 10

// Options say how to reach a registry.
type Options struct {
	// URLs are tried in order. A URL may hold a name and a password.
	URLs []string
	// User and Password are for basic authentication, and Token for bearer authentication.
	User, Password, Token string
	// TLS is for https URLs; nil trusts the system's authorities.
	TLS *tls.Config
	// Transport replaces the network, and TLS with it. It may be nil.
	Transport http.RoundTripper
	// Timeout limits one request; 0 means 30 seconds.
	Timeout time.Duration
	// RateLimitWait is how much longer a request may take while the registry asks it to wait. With 0, a refusal is
	// returned, and only the next request waits.
	RateLimitWait time.Duration
}

// Client has the requests of the REST API. It is safe for concurrent use.
type Client struct{ *sr.Client }

// New returns a client. It does not connect yet.
func New(o Options) (*Client, error) {
	urls := slices.Clone(o.URLs)
	for i, text := range urls {
		if !strings.Contains(text, "://") {
			urls[i] = "http://" + text
		}
		// The error does not quote the URL, which may hold a password.
		if u, err := url.Parse(urls[i]); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("URL %d of the schema registry is invalid; write it like http://localhost:8081", i+1)
		}
	}
	if o.Transport == nil {
		direct := NewTransport()
		direct.TLSClientConfig = o.TLS
		o.Transport = direct
	}
	o.Transport = &repeatingTransport{next: o.Transport, maxWait: o.RateLimitWait}

	opts := []sr.ClientOpt{
		sr.URLs(urls...),
		sr.UserAgent("klamm"),
		sr.HTTPClient(&http.Client{
			Transport:     chargingTransport{o.Transport},
			Timeout:       cmp.Or(o.Timeout, 30*time.Second) + o.RateLimitWait,
			CheckRedirect: keepTLS,
		}),
	}
	if o.User != "" {
		opts = append(opts, sr.BasicAuth(o.User, o.Password))
	}
	if o.Token != "" {
		opts = append(opts, sr.BearerToken(o.Token))
	}
	cl, err := sr.NewClient(opts...)
	if err != nil {
		return nil, err
	}
	return &Client{cl}, nil
}

// NewTransport returns the transport that a client has by default.
func NewTransport() *http.Transport {
	return &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: 30 * time.Second}
}

// AllAmong reports whether there are URLs, and all of them belong to one registry.
func AllAmong(urls, known []string) bool {
	isUnknown := func(text string) bool {
		return !slices.ContainsFunc(known, func(k string) bool {
			return strings.TrimRight(k, "/") == strings.TrimRight(text, "/")
		})
	}

	return len(urls) > 0 && !slices.ContainsFunc(urls, isUnknown)
}

// keepTLS refuses a redirect from https to http, which would send the login without encryption.
func keepTLS(next *http.Request, earlier []*http.Request) error {
	if earlier[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
		return errors.New("the schema registry redirects to a URL without TLS; check the proxy in front of it")
	}
	if len(earlier) >= maxRedirects {
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	return nil
}

// ByHeader returns the schema that a record names. subject selects the context of an id, and may be empty.
func (c *Client) ByHeader(ctx context.Context, h schema.Header, subject string) (sr.Schema, error) {
	if h.Magic == schema.MagicGUID {
		found, err := c.SchemaByGUID(ctx, h.GUID.String())
		return found.Schema, err
	}
	if subject != "" {
		ctx = sr.WithParams(ctx, sr.Subject(subject))
	}
	return c.SchemaByID(ctx, int(h.ID))
}

// Imports fetches the schemas behind references, each after its own, as a parser takes them. subject is the one that has the
// references, or another in its context.
func (c *Client) Imports(ctx context.Context, subject string, references []sr.SchemaReference) ([]schema.Import, error) {
	var imports []schema.Import
	seen := map[sr.SchemaReference]bool{}
	var collect func(subject string, references []sr.SchemaReference) error
	collect = func(subject string, references []sr.SchemaReference) error {
		for _, r := range references {
			if r.Subject = InContextOf(subject, r.Subject); seen[r] {
				continue
			}
			if seen[r] = true; len(seen) > schema.MaxImports {
				return fmt.Errorf("%w: the schema references more than %d others", schema.ErrTooLarge, schema.MaxImports)
			}
			found, err := c.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), r.Subject, r.Version)
			if err != nil {
				return fmt.Errorf("reference %q: %w", r.Name, err)
			}
			if err := collect(r.Subject, found.References); err != nil {
				return err
			}
			imports = append(imports, schema.Import{Name: r.Name, Text: found.Schema.Schema})
		}
		return nil
	}
	err := collect(subject, references)
	return imports, err
}

// IsNotFound reports whether the registry has answered that a subject, a version or a schema does not exist.
func IsNotFound(err error) bool {
	refusal, ok := errors.AsType[*sr.ResponseError](err)
	return ok && refusal.ErrorCode/100 == http.StatusNotFound
}

// InContextOf puts a subject into the context of another, unless it names its own.
func InContextOf(other, subject string) string {
	if !strings.HasPrefix(other, ":.") || strings.HasPrefix(subject, ":.") {
		return subject
	}
	context, _, _ := strings.Cut(other[1:], ":")
	return ":" + context + ":" + subject
}

// chargingTransport charges the memory budget of a request's context for the response.
type chargingTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t chargingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := t.next.RoundTrip(r)
	if err == nil {
		resp.Body = budget.FromContext(r.Context()).Response("the answer of the schema registry", resp.Body)
	}

	return resp, err
}
