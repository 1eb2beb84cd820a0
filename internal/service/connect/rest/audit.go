package rest

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// validationRoute is the only route that changes nothing although it is no GET.
const validationRoute = "PUT /connector-plugins/{plugin}/config/validate"

// auditedResponse logs a request for a change when its status is known.
type auditedResponse struct {
	http.ResponseWriter
	log   audit.Log
	entry *audit.Entry
}

// WriteHeader implements http.ResponseWriter.
func (w auditedResponse) WriteHeader(status int) {
	w.entry.SetStatus(status)
	w.log.Change(*w.entry)
	w.ResponseWriter.WriteHeader(status)
}

type entryKey struct{}

// audited returns the writer and the context with which a request gets its entry in the audit log, if it needs one.
func (a *API) audited(w http.ResponseWriter, r *http.Request, login *access.Caller) (http.ResponseWriter, context.Context) {
	_, route := a.mux.Handler(r)
	if !changes(r) || !strings.HasPrefix(route, r.Method+" ") || route == validationRoute {
		return w, r.Context()
	}

	e := &audit.Entry{
		Caller:   login.Audited(r),
		API:      route,
		Resource: "connector",
		Name:     cmp.Or(firstWildcard(route, r.URL), "(new)"),
		Detail:   r.Method + " " + r.URL.RequestURI(),
	}
	if strings.Contains(route, "{logger}") {
		e.Resource = "loggers"
	}

	return auditedResponse{w, audit.OfService(a.log), e}, context.WithValue(r.Context(), entryKey{}, e)
}

// firstWildcard returns what a URL has for the first wildcard of its route, or "". A request that is not admitted never reaches
// the mux, and so has no path values.
func firstWildcard(route string, u *url.URL) string {
	before, _, found := strings.Cut(route, "{")
	segments := strings.Split(u.EscapedPath(), "/")
	index := strings.Count(before, "/")
	if !found || index >= len(segments) {
		return ""
	}

	name, _ := url.PathUnescape(segments[index]) // EscapedPath is valid
	return name
}

// auditConfig adds a connector's name and keys to the entry of a request. The values may be secret.
func auditConfig(r *http.Request, name string, config spec.Values) {
	if e, ok := r.Context().Value(entryKey{}).(*audit.Entry); ok {
		e.Name = name
		e.Detail += " with the keys " + strings.Join(slices.Sorted(maps.Keys(config)), ", ")
	}
}
