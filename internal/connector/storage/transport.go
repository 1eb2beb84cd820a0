package storage

import (
	"io"
	"net/http"

	"github.com/klamm/klamm/internal/connector/httpclient"
)

// politeTransport honors Retry-After, and leaves a server that reports an outage.
type politeTransport struct {
	next     http.RoundTripper
	throttle httpclient.Throttle
}

// RoundTrip implements http.RoundTripper.
func (p *politeTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if err := p.throttle.Wait(request.Context()); err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, err
	}

	response, err := p.next.RoundTrip(request)

	// A name node on standby answers 403.
	if err == nil && (httpclient.IsOutage(response.StatusCode) || response.StatusCode == http.StatusForbidden) {
		p.throttle.Note(response.Header)
		response.Body = lastBody{response.Body, p}
	}
	return response, err
}

// CloseIdleConnections is what [http.Client.CloseIdleConnections] calls.
func (p *politeTransport) CloseIdleConnections() {
	if next, ok := p.next.(interface{ CloseIdleConnections() }); ok {
		next.CloseIdleConnections()
	}
}

// lastBody closes the idle connections once its own is among them. The server may be demoted, and the address may lead to
// another by now.
type lastBody struct {
	io.ReadCloser
	transport *politeTransport
}

func (b lastBody) Close() error {
	defer b.transport.CloseIdleConnections()
	return b.ReadCloser.Close()
}
