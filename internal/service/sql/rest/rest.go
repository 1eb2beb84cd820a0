// Package rest serves ksqlDB's REST API.
package rest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
)

const (
	// maxBodyBytes limits a request, and each row of /inserts-stream.
	maxBodyBytes = 8 << 20
	// writeTimeout is how long a client may keep the server from writing.
	writeTimeout = 10 * time.Minute
)

// Server is the SQL server behind the API.
type Server interface {
	// Open returns a session with the rights of whoever makes a request. The caller must call end.
	Open(r *http.Request) (session *engine.Session, end func(), err error)
	// Health returns why the server cannot read its command topic or must not write to it, or nil.
	Health(ctx context.Context) *service.Problem
	// QueryStates returns how the persistent queries are doing, without waiting for the cluster.
	QueryStates() []health.QueryState
	// RequiresLogin reports whether users have to log in.
	RequiresLogin() bool
	// ClusterID asks the brokers for the id of the cluster.
	ClusterID(ctx context.Context) (string, error)
}

type api struct {
	server    Server
	serviceID string
	mux       *http.ServeMux
	origins   http.CrossOriginProtection
	// queries has a function that ends each running query, by the query's id. Only its caller knows that.
	queries sync.Map

	requests *prometheus.CounterVec
	running  prometheus.Gauge
}

// object is a JSON object.
type object = map[string]any

// call is a request with its session.
type call struct {
	*engine.Session
	w http.ResponseWriter
	r *http.Request
	// warnings have not reached the caller yet.
	warnings []string
}

// New returns the API of a server.
func New(server Server, serviceID string, metrics prometheus.Registerer) http.Handler {
	a := &api{server: server, serviceID: serviceID, mux: http.NewServeMux()}
	a.requests = promauto.With(metrics).NewCounterVec(prometheus.CounterOpts{
		Name: "klamm_sql_requests_total", Help: "Requests to the SQL server's REST API, by the status that fits their outcome.",
	}, []string{"code"})
	a.running = promauto.With(metrics).NewGauge(prometheus.GaugeOpts{
		Name: "klamm_sql_rest_queries", Help: "Pull and push queries that are running for the REST API.",
	})
	for pattern, handle := range map[string]func(*call) error{
		"POST /ksql":                    a.statements,
		"POST /query":                   func(c *call) error { return a.query(c, mediaKSQL) },
		"POST /query-stream":            func(c *call) error { return a.query(c, mediaDelimited) },
		"POST /close-query":             a.closeQuery,
		"POST /inserts-stream":          a.inserts,
		"POST " + engine.IndexPath:      a.viewIndex,
		"GET /{$}":                      a.info,
		"GET /info":                     a.info,
		"GET /v1/metadata":              a.metadata,
		"GET /v1/metadata/id":           a.metadata,
		"GET /status":                   a.statuses,
		"GET /status/{id...}":           a.status,
		"GET /clusterStatus":            a.clusterStatus,
		"GET /is_valid_property/{name}": a.isValidProperty,
		"/":                             a.notFound,
	} {
		a.mux.Handle(pattern, a.withSession(handle))
	}
	a.mux.HandleFunc("GET /healthcheck", a.health)
	return a
}

// ServeHTTP implements http.Handler.
func (a *api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := a.origins.Check(r); err != nil {
		writeError(w, &apiError{status: http.StatusForbidden, err: errors.New("pages of other sites may not use this API")})
		return
	}
	// Statements may run for long, so each write sets a deadline of its own.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
	a.mux.ServeHTTP(w, r)
}

func (a *api) withSession(handle func(*call) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		session, end, err := a.server.Open(r)
		if err == nil {
			defer end()
			session.Caller = audit.CallerOf(r)
			session.DefaultDialect = settings.KsqlDB
			err = serve(handle, session, w, r)
		} else if errors.Is(err, access.ErrNoCredentials) || errors.Is(err, access.ErrRejected) {
			w.Header().Set("WWW-Authenticate", `Basic realm="klamm", charset="UTF-8"`)
			err = &apiError{status: http.StatusUnauthorized, err: err}
		} else {
			err = &apiError{status: http.StatusServiceUnavailable, err: err}
		}
		status := http.StatusOK
		if err != nil {
			e := asAPIError(err)
			if status = e.status; !e.sent {
				writeError(w, e)
			}
		}
		a.requests.WithLabelValues(strconv.Itoa(status)).Inc()
	}
}

// serve calls a handler, and ends it if the cluster stops accepting the user's credentials.
func serve(handle func(*call) error, session *engine.Session, w http.ResponseWriter, r *http.Request) error {
	ctx, stop := session.WhileLoggedIn(r.Context())
	defer stop()

	c := &call{Session: session, w: w, r: r.WithContext(ctx)}
	return c.explain(handle(c))
}

// explain replaces an error with the end of the login, if that has caused it.
func (c *call) explain(err error) error {
	if _, explained := errors.AsType[*apiError](err); err != nil && !explained && c.Login.Err() != nil {
		return context.Cause(c.Login)
	}

	return err
}

func (a *api) notFound(c *call) error {
	return &apiError{status: http.StatusNotFound, err: fmt.Errorf("there is no %s %s; send statements to POST /ksql, and queries to "+
		"POST /query-stream", c.r.Method, c.r.URL.Path)}
}

// read decodes the body of a request.
func (c *call) read(into any) error {
	body, err := service.ReadJSON(c.r, maxBodyBytes)
	if _, tooLarge := errors.AsType[*text.LimitError](err); tooLarge {
		return &apiError{
			status: http.StatusRequestEntityTooLarge,
			err:    fmt.Errorf("the request exceeds the limit of %d MiB; split it", maxBodyBytes>>20),
		}
	} else if err != nil {
		return err
	}
	_ = http.NewResponseController(c.w).SetReadDeadline(time.Time{})
	if err := json.Unmarshal(body, into); err != nil {
		return fmt.Errorf(`the body is not the JSON object that %s takes: %w`, c.r.URL.Path, text.ExplainJSON(err))
	}
	return nil
}

func (c *call) reply(body any) error {
	writeJSON(c.w, http.StatusOK, body)
	return nil
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	w.Header().Set("Content-Type", mediaJSON)
	w.WriteHeader(status)
	_, _ = w.Write(marshal(body)) // the client has left
}

func marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("rest: encode a %T: %v", v, err))
	}
	return text
}
