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
		Transport:     new(retryafter.Pauses).Transport(transport),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
