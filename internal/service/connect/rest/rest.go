// Package rest serves the REST API of Java's Connect worker, and the tables of its connectors as an Iceberg catalog.
package rest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/connect/group"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/java"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

const (
	// maxRequestBytes limits the body of a request.
	maxRequestBytes = 512 << 10
	// bodyCopies is the memory for each byte of a body once it is decoded, and for a response that repeats it.
	bodyCopies = 64
	// requestTimeout is how long a request waits for the cluster. That outlasts the election of a leader and a worker's session.
	requestTimeout = 25 * time.Second
)

// API is the handler of a worker's listeners.
type API struct {
	herder  *herder.Herder
	worker  *spec.Worker
	logins  *access.Logins
	log     *slog.Logger
	mux     *http.ServeMux
	catalog *catalog
	origins http.CrossOriginProtection
}

// endpoint answers a request with a status and a body for JSON, which may be nil.
type endpoint func(*http.Request) (status int, body any, err error)

// New returns the API of a worker. logins is nil if anybody may use it.
func New(h *herder.Herder, w *spec.Worker, logins *access.Logins, log *slog.Logger, metrics prometheus.Gatherer) *API {
	a := &API{herder: h, worker: w, logins: logins, log: log, mux: http.NewServeMux()}
	a.catalog = newCatalog(h, newTokens(logins, h.TokenSecret))

	paths := map[string]bool{}
	for pattern, e := range a.routes() {
		a.mux.Handle(pattern, a.handler(e))
		_, path, _ := strings.Cut(pattern, " ")
		paths[path] = true
	}
	for path := range paths {
		a.mux.Handle(path, a.handler(refuse(http.StatusMethodNotAllowed)))
	}
	a.mux.Handle("/", a.handler(refuse(http.StatusNotFound)))
	a.mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	return a
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	patient, cancelPatient := context.WithTimeout(r.Context(), JavaTimeout)
	defer cancelPatient()
	ctx, cancel := context.WithTimeout(patient, requestTimeout)
	defer cancel()
	r = r.Clone(ctx)
	if r.URL.Path != "/" && strings.HasSuffix(r.URL.EscapedPath(), "/") { // many scripts post to /connectors/
		r.URL.Path, r.URL.RawPath = strings.TrimSuffix(r.URL.Path, "/"), strings.TrimSuffix(r.URL.RawPath, "/")
	}
	if strings.HasPrefix(r.URL.Path+"/", CatalogPath+"/") { // its readers need no right on connectors, and change nothing
		a.catalog.ServeHTTP(w, r)
		return
	}

	login, err := a.admit(r)
	if login != nil {
		w.Header().Set(access.OperatorHeader, a.worker.Topic("config").Name)
	}
	w, ctx = a.audited(w, r, login)
	if err != nil {
		fail(w, err)
		return
	}
	if changes(r) {
		user := "ANONYMOUS"
		if login != nil {
			user = cmp.Or(login.Name, "bearer token")
		}
		a.log.Info("received a change", "event", "connect_request", "method", r.Method, "path", r.URL.Path, "user", user)
	}
	ctx = herder.IfMatch(ctx, r.Header.Get("If-Match"))
	a.mux.ServeHTTP(w, r.WithContext(herder.WithCaller(ctx, caller{login: login, patient: patient})))
}

func changes(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }

// admit checks the caller's right on the config topic, which stands for the whole cluster of workers. A connector acts with the
// worker's own access, so only operators may change one. Without logins, it returns nil.
func (a *API) admit(r *http.Request) (*access.Caller, error) {
	if a.origins.Check(r) != nil {
		return nil, errorf(http.StatusForbidden, "A web page of another origin may not change connectors.")
	}
	if a.logins == nil || r.URL.Path == "/health" {
		return nil, nil
	}
	caller, err := a.logins.Authenticate(r)
	if err != nil {
		return nil, err
	}
	operation, name, topic := kmsg.ACLOperationDescribeConfigs, "describe-configs", a.worker.Topic("config").Name
	if changes(r) {
		operation, name = kmsg.ACLOperationAlterConfigs, "alter-configs"
	}
	allowed, err := isAllowed(r, caller, operation, topic)
	if err == nil && !allowed {
		err = errorf(http.StatusForbidden, "This request needs the right to %s topic %s: klamm acl grant %s %s topic:%s",
			name, topic, cmp.Or(caller.Name, "USER"), name, topic)
	}
	return caller, err
}

// isAllowed lets a broker refuse, and so log, only what a user has attempted. The console reads the root by itself, to
// learn which topic stands for the workers.
func isAllowed(r *http.Request, caller *access.Caller, operation kmsg.ACLOperation, topic string) (bool, error) {
	if !changes(r) {
		if allowed, err := caller.MayReadConfig(r.Context(), topic); allowed || err != nil || r.URL.Path == "/" {
			return allowed, err
		}
	}

	allowed, err := caller.Allowed(r.Context(), operation, []string{topic})
	return err == nil && allowed[0], err
}

func (a *API) handler(e endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		status, body, err := e(r)
		if err != nil {
			fail(w, err)
			return
		}
		if info, ok := body.(herder.Info); ok && status == http.StatusCreated {
			w.Header().Set("Location", location(r, info.Name))
		}
		if info, ok := body.(herder.Info); ok {
			w.Header().Set("ETag", info.ETag())
		}
		respond(w, status, body)
	}
}

func refuse(status int) endpoint {
	return func(*http.Request) (int, any, error) {
		return 0, nil, errorf(status, "HTTP %d %s", status, http.StatusText(status))
	}
}

func errorf(status int, format string, args ...any) error {
	return &herder.Error{Status: status, Message: fmt.Sprintf(format, args...)}
}

func fail(w http.ResponseWriter, err error) {
	refusal := refusalOf(w, err)
	respond(w, refusal.Status, refusal)
}

// refusalOf returns the status and the message for an error, and sets the headers that go with them.
func refusalOf(w http.ResponseWriter, err error) *herder.Error {
	refusal, ok := errors.AsType[*herder.Error](err)
	if !ok {
		refusal = &herder.Error{Status: http.StatusInternalServerError, Message: err.Error()}
	}

	exceeded, noMemory := errors.AsType[*budget.ExceededError](err)
	ofJava, isOfJava := errors.AsType[*java.Refusal](err)
	switch {
	case isOfJava:
		refusal.Status = ofJava.Status
	case noMemory && exceeded.Temporary:
		refusal.Status = http.StatusTooManyRequests
		w.Header().Set("Retry-After", "1")
	case noMemory:
		refusal.Status = http.StatusRequestEntityTooLarge
	case statelog.IsTopicError(err), errors.Is(err, group.ErrRival), errors.Is(err, java.ErrUnavailable):
		refusal.Status = http.StatusServiceUnavailable
	case errors.Is(err, access.ErrNoCredentials), errors.Is(err, access.ErrRejected):
		refusal.Status = http.StatusUnauthorized
		w.Header().Set("WWW-Authenticate", `Basic realm="Klamm Connect"`)
	case mirrored.IsError(err): // not 409, which clients repeat as they do during a rebalance
		refusal.Status = http.StatusBadRequest
	case errors.Is(err, group.ErrMixed):
		refusal.Status = http.StatusConflict
	case errors.Is(err, statelog.ErrTooLarge):
		refusal.Status = http.StatusRequestEntityTooLarge
	}
	// The errors of clients repeat URLs.
	return &herder.Error{Status: refusal.Status, Message: spec.Mask{}.Scrub(refusal.Message, nil)}
}

func respond(w http.ResponseWriter, status int, body any) {
	if body == nil {
		w.WriteHeader(status)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	_ = e.Encode(body) // the client has gone
}

// readBody parses the JSON of a request. It keeps numbers as json.Number.
func readBody(r *http.Request, into any) error {
	data, err := service.ReadBody(r, maxRequestBytes)
	if _, tooLarge := errors.AsType[*text.LimitError](err); tooLarge {
		return errorf(http.StatusRequestEntityTooLarge, "The request is larger than %d KiB.", maxRequestBytes>>10)
	}
	if err == nil {
		err = budget.FromContext(r.Context()).Charge("the request", bodyCopies*int64(len(data)))
	}
	if _, noMemory := errors.AsType[*budget.ExceededError](err); noMemory {
		return err
	}

	if err == nil {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		err = d.Decode(into)

		// Java ignores stray closing brackets, so users' files have them. Anything after those would be lost.
		if err == nil && len(bytes.Trim(data[d.InputOffset():], "]} \t\r\n")) > 0 {
			err = fmt.Errorf("text follows the JSON value, which ends at byte %d; check its braces", d.InputOffset())
		}
	}
	if err != nil {
		return errorf(http.StatusBadRequest, "The request's body is not the expected JSON: %v", text.ExplainJSON(err))
	}
	return nil
}
