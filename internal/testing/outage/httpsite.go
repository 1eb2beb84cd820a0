package outage

import (
	"net/http"
	"sync/atomic"
	"testing"
)

// HTTPSite serves a handler, and moves it to another address in a failover. The old server then answers each request with
// status 503, and keeps its connections.
func HTTPSite(t *testing.T, network *Network, handler http.Handler, open func(*testing.T, Login) Client) Site {
	var demoted atomic.Bool
	old := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if demoted.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		handler.ServeHTTP(w, r)
	})

	return Site{
		Server: network.Serve(t, old),
		Open:   open,
		Failover: func() string {
			demoted.Store(true)
			return network.Serve(t, handler)
		},
	}
}
