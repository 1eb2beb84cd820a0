// Package aws finds the credentials of a process on AWS, and has the policy by which requests to AWS's services are retried.
// Object stores, connectors and the IAM login of Kafka clients share it.
//
// Start reading at credentials.go.
package aws

import (
	"net/http"

	"github.com/klamm/klamm/internal/foundation/retryafter"
)

// MaxResponseBytes limits a response, and so an object that is read.
const MaxResponseBytes = 256 << 20

// NewHTTPClient returns a client that follows no redirect, and honors Retry-After. Only a request's context limits its time.
func NewHTTPClient(transport http.RoundTripper) *http.Client {
	return &http.Client{
		Transport:     new(retryafter.Pauses).Transport(pauseMarker{transport}),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// headerPause stands for Retry-After, which package retryafter removes from a response.
const headerPause = "Klamm-Pause"

// AsksForPause reports whether a response to a client from [NewHTTPClient] has come with Retry-After.
func AsksForPause(response *http.Response) bool {
	return response != nil && response.Header.Get(headerPause) != ""
}

// pauseMarker sets headerPause.
type pauseMarker struct{ next http.RoundTripper }

func (m pauseMarker) RoundTrip(q *http.Request) (*http.Response, error) {
	response, err := m.next.RoundTrip(q)
	if err == nil && response.Header.Get("Retry-After") != "" {
		response.Header.Set(headerPause, "true")
	}
	return response, err
}

// CloseIdleConnections lets http.Client reach that method of the next transport.
func (m pauseMarker) CloseIdleConnections() { (&http.Client{Transport: m.next}).CloseIdleConnections() }
