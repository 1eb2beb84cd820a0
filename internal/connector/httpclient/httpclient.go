// Package httpclient sends the requests of the sinks that speak HTTP. It follows no redirect, tells outages from other failures, and
// keeps secrets out of errors.
package httpclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/retryafter"
)

const (
	// maxResponseBytes is how much of a response is read.
	maxResponseBytes = 64 << 20
	// maxExcerptBytes is how much of a response an error shows.
	maxExcerptBytes = 300
)

// Options configure a client.
type Options struct {
	// TLS is used for https URLs.
	TLS *tls.Config
	// Proxy is the HTTP proxy, or nil.
	Proxy *url.URL
	// ConnectTimeout and Timeout limit connecting, and a whole request. 0 means no limit.
	ConnectTimeout, Timeout time.Duration
}

// Client sends one request at a time.
type Client struct {
	http   http.Client
	pauses retryafter.Pauses
}

// New returns a client, which the caller must close.
func New(o Options) *Client {
	c := new(Client)
	c.http = http.Client{
		Timeout: o.Timeout,
		Transport: c.pauses.Transport(&http.Transport{
			Proxy:               http.ProxyURL(o.Proxy),
			DialContext:         (&net.Dialer{Timeout: o.ConnectTimeout}).DialContext,
			TLSClientConfig:     o.TLS,
			TLSHandshakeTimeout: o.ConnectTimeout,
			IdleConnTimeout:     time.Minute,
		}),
		// A redirect would turn a POST into a GET that succeeds without the data, or take the login to another host.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return c
}

// Close closes the connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Do sends a request, and returns the response whatever its status. An error is retriable unless it is about a certificate.
func (c *Client) Do(ctx context.Context, method, target string, header http.Header, body []byte) (*Response, error) {
	q, err := http.NewRequestWithContext(ctx, method, target, bytes.NewReader(body))
	if err != nil {
		return nil, withoutURL(err)
	}

	// A request that had only the rest of its timeout could be given up after it has arrived, and then be repeated.
	if err := c.pauses.Wait(ctx, q.URL.Host); err != nil {
		return nil, connect.Retriable(err)
	}

	// The library would add this header itself, but then an excerpt of the response could not hide it.
	if login := q.URL.User; login != nil && header.Get("Authorization") == "" {
		password, _ := login.Password()
		own := http.Header{"Authorization": {Basic(login.Username(), password)}}
		maps.Copy(own, header)
		header = own
	}

	q.Header, q.Host = header, header.Get("Host")
	// Paths and queries stay out of errors, because they hold the keys of records and the secrets of webhooks.
	r := &Response{request: fmt.Sprintf("%s to %s://%s", method, q.URL.Scheme, q.URL.Host), header: header}
	resp, err := c.http.Do(q)
	if err == nil {
		defer resp.Body.Close()
		r.Status = resp.StatusCode
		r.Body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", r.request, withoutURL(err))
		if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
			return nil, fmt.Errorf("%w; check the host name and the connector's trust store", err)
		}
		return nil, connect.Retriable(err)
	}
	return r, nil
}

func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// Response is a server's answer.
type Response struct {
	// Status is the HTTP status code.
	Status int
	// Body is the body, up to 64 MiB.
	Body []byte

	request string
	header  http.Header // of the request
}

// Err returns nil for a status of 2xx. Otherwise it describes the response, in an error that is retriable for an outage.
func (r *Response) Err() error {
	if r.Status/100 == 2 {
		return nil
	}
	err := fmt.Errorf("%s: status %d %s%s", r.request, r.Status, http.StatusText(r.Status), r.excerpt())
	if retryafter.IsOutage(r.Status) {
		return connect.Retriable(err)
	}
	return err
}

// excerpt returns the start of the body, without the request's credentials, which some servers repeat.
func (r *Response) excerpt() string {
	text := string(bytes.TrimSpace(r.Body))
	for name, values := range r.header {
		for _, value := range values {
			if secret := value[strings.LastIndexByte(value, ' ')+1:]; len(secret) >= 4 && !strings.HasPrefix(name, "Content-") {
				text = strings.ReplaceAll(text, secret, "[hidden]")
			}
		}
	}
	if text == "" {
		return ""
	}
	return ": " + strconv.Quote(text[:min(len(text), maxExcerptBytes)])
}

// CheckURL is a [connect.Key.Validate] for the URL of a server.
func CheckURL(value string) error {
	if u, err := url.Parse(value); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return errors.New("expected a URL that begins with http:// or https:// and a host")
	}
	return nil
}

// Basic returns the value of an Authorization header.
func Basic(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}
