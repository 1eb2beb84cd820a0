package auth

import (
	"crypto/tls"
	"net/http"
	"sync"
)

// transport is an HTTP transport whose certificates may change.
type transport struct {
	config func() *tls.Config

	mu      sync.Mutex  // guards what follows
	used    *tls.Config // what current was made with
	current *http.Transport
}

// NewTransport returns a transport like model that makes each request with the present result of config. That must be the same
// pointer for as long as the certificates are the same.
func NewTransport(model *http.Transport, config func() *tls.Config) http.RoundTripper {
	return &transport{config: config, current: model}
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.fresh().RoundTrip(r)
}

func (t *transport) fresh() *http.Transport {
	config := t.config()

	t.mu.Lock()
	defer t.mu.Unlock()

	if config != t.used {
		t.current.CloseIdleConnections()
		t.current = t.current.Clone()
		t.current.TLSClientConfig = config
		t.current.TLSNextProto = nil // Clone has copied the old transport's HTTP/2, with its connections
		t.used = config
	}
	return t.current
}
