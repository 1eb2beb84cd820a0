package s3

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/klamm/klamm/internal/security/aws"
)

// transport addresses and signs the requests of minio-go. Left to itself, the library replaces a host of AWS with one from its
// table, which is us-east-1 for every region that is newer than the table. A signature covers the host, so it has to come second.
type transport struct {
	host, region string
	credentials  aws.Provider
	token        func(context.Context) (string, error) // nil with credentials
	http         *http.Client
	generations  bool
}

func newTransport(o Options) transport {
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[o.Endpoint.Scheme]
	host := strings.TrimSuffix(o.Endpoint.Host, defaultPort)
	if o.VirtualHost {
		host = o.Bucket + "." + host
	}
	return transport{
		host:        host,
		region:      o.Region,
		credentials: o.Credentials,
		token:       o.Token,
		http:        o.HTTP,
		generations: o.Generations,
	}
}

func (t transport) RoundTrip(q *http.Request) (*http.Response, error) {
	send := t.send
	if q.URL.Query().Has("list-type") {
		send = t.sendPage
	}

	response, err := send(q)
	if err != nil {
		return nil, sendError{err}
	}
	return response, nil
}

// sendPage retries the request for one page of a list. Above minio-go, a retry would have to start the list again.
func (t transport) sendPage(q *http.Request) (*http.Response, error) {
	return aws.Retry(q.Context(), func(ctx context.Context) (*http.Response, error) {
		response, err := t.send(q.WithContext(ctx))
		if err != nil {
			return nil, err
		}

		page, err := aws.ReadResponse(response)
		response.Body = io.NopCloser(bytes.NewReader(page))
		return response, err
	})
}

func (t transport) send(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	q.URL.Host = t.host
	q.Host = t.host
	if t.generations {
		useGenerations(q.Header)
	}

	q, err := t.authorize(q)
	if err != nil {
		return nil, aws.Retried{Err: err}
	}

	response, err := aws.DoOrAbandon(t.http, q)
	if err != nil {
		return nil, aws.Outage{Err: err}
	}

	// The errors of minio-go lack the headers, and only Retry-After tells throttling from an outage.
	if response.StatusCode == http.StatusServiceUnavailable {
		_, err := aws.ReadResponse(response)
		return nil, err
	}

	response.Body = struct {
		io.Reader
		io.Closer
	}{io.LimitReader(response.Body, aws.MaxResponseBytes), response.Body}
	return response, nil
}

// useGenerations rewrites the condition of a write for Google's store. minio-go cannot send that header itself.
func useGenerations(header http.Header) {
	const condition = "X-Goog-If-Generation-Match"

	if generation := header.Get("If-Match"); generation != "" {
		header.Set(condition, strings.Trim(generation, `"`))
	}
	if header.Get("If-None-Match") == "*" {
		header.Set(condition, "0")
	}

	header.Del("If-Match")
	header.Del("If-None-Match")
}

func (t transport) authorize(q *http.Request) (*http.Request, error) {
	if t.token != nil {
		token, err := t.token(q.Context())
		q.Header.Set("Authorization", "Bearer "+token)
		return q, err
	}

	key, err := t.credentials(q.Context())
	if err != nil {
		return nil, err
	}

	q.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD") // the signature covers the checksum instead
	return signer.SignV4(*q, key.AccessKeyID, key.SecretAccessKey, key.SessionToken, t.region), nil
}

// sendError carries an error through minio-go, which replaces every error whose text contains "EOF".
type sendError struct{ cause error }

func (sendError) Error() string { return "the request failed" }
