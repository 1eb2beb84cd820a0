package restproxy

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// parseOrigins returns a list of origins as browsers write them.
func parseOrigins(list string) (origins []string, err error) {
	for _, text := range config.SplitList(list) {
		u, err := url.Parse(strings.ToLower(strings.TrimRight(text, "/")))
		if err != nil || !isWebURL(u) || u.Path != "" || strings.Contains(text, "*") {
			return nil, fmt.Errorf("%q is not an origin; list each website with its scheme, as in https://shop.example.com", text)
		}

		defaultPort := ":80"
		if u.Scheme == "https" {
			defaultPort = ":443"
		}
		origins = append(origins, u.Scheme+"://"+strings.TrimSuffix(u.Host, defaultPort))
	}
	return origins, nil
}

// admitOrigin reports whether a request may go on to its route. Otherwise it has answered it.
//
// Leaving out the headers of CORS would not be enough: a browser sends a form, or opens a WebSocket, without asking first.
func (s *Service) admitOrigin(w http.ResponseWriter, r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if !slices.Contains(s.o.Origins, origin) {
		if isForeign(r) {
			writeProblem(w, refuse(http.StatusForbidden,
				"the request comes from a page of another website; to allow it, list the page's origin in %s", keyOrigins))
			return false
		}
		return true
	}

	h := w.Header()
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Allow-Credentials", "true")
	h.Set("Access-Control-Expose-Headers", noticeHeader)
	h.Set("Vary", "Origin")
	if r.Method != http.MethodOptions {
		return true
	}

	h.Set("Access-Control-Allow-Methods", "GET, POST, DELETE")
	h.Set("Access-Control-Allow-Headers", "Accept, Authorization, Content-Type, Idempotency-Key, Last-Event-ID")
	h.Set("Access-Control-Max-Age", "600")
	w.WriteHeader(http.StatusNoContent)
	return false
}

// isForeign reports whether a page of another origin has made a request.
func isForeign(r *http.Request) bool {
	// An image or a link has no Origin, but its GET could still poll a consumer instance.
	site := r.Header.Get("Sec-Fetch-Site")
	if site == "cross-site" || site == "same-site" {
		return true
	}

	// Some libraries for WebSockets send the server's own origin.
	origin := r.Header.Get("Origin")
	return origin != "" && !strings.EqualFold(origin, requestOrigin(r))
}

// requestOrigin returns the scheme and the host that a request was sent to.
func requestOrigin(r *http.Request) string {
	if r.TLS != nil {
		return "https://" + r.Host
	}
	return "http://" + r.Host
}
