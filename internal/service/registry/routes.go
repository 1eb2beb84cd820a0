package registry

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

const contentType = "application/vnd.schemaregistry.v1+json"

// endpoint answers a request. Its result is sent as JSON, unless it is a plainText.
type endpoint func(*call) (any, error)

// plainText is a response that is sent as it is.
type plainText string

func (r *Registry) routes(metrics prometheus.Gatherer) *http.ServeMux {
	mux := http.NewServeMux()
	inContexts := map[string]endpoint{
		"GET /schemas":                   (*call).listSchemas,
		"GET /schemas/types":             constant([]schema.Type{schema.Avro, schema.JSON, schema.Protobuf}),
		"GET /schemas/ids/{id}":          (*call).getSchema,
		"GET /schemas/ids/{id}/schema":   (*call).getSchemaText,
		"GET /schemas/ids/{id}/subjects": (*call).listSubjectsOfSchema,
		"GET /schemas/ids/{id}/versions": (*call).listVersionsOfSchema,
		"GET /schemas/guids/{guid}":      (*call).getSchema,
		"GET /schemas/guids/{guid}/ids":  (*call).listIDsOfGUID,

		"GET /subjects":                                           (*call).listSubjects,
		"POST /subjects/{subject}":                                (*call).lookup,
		"DELETE /subjects/{subject}":                              (*call).deleteSubject,
		"GET /subjects/{subject}/metadata":                        (*call).getVersionByMetadata,
		"GET /subjects/{subject}/versions":                        (*call).listVersions,
		"POST /subjects/{subject}/versions":                       (*call).register,
		"GET /subjects/{subject}/versions/{version}":              (*call).getVersion,
		"DELETE /subjects/{subject}/versions/{version}":           (*call).deleteVersion,
		"GET /subjects/{subject}/versions/{version}/schema":       (*call).getVersionText,
		"GET /subjects/{subject}/versions/{version}/referencedby": (*call).listReferrers,
		"POST /subjects/{subject}/versions/{version}/tags":        unsupported("Editing tags"),

		"POST /compatibility/subjects/{subject}/versions":           (*call).checkCompatibility,
		"POST /compatibility/subjects/{subject}/versions/{version}": (*call).checkCompatibility,

		"GET /config":              (*call).getConfig,
		"PUT /config":              (*call).setConfig,
		"DELETE /config":           (*call).deleteConfig,
		"GET /config/{subject}":    (*call).getConfig,
		"PUT /config/{subject}":    (*call).setConfig,
		"DELETE /config/{subject}": (*call).deleteConfig,
		"GET /mode":                (*call).getMode,
		"PUT /mode":                (*call).setMode,
		"DELETE /mode":             (*call).deleteMode,
		"GET /mode/{subject}":      (*call).getMode,
		"PUT /mode/{subject}":      (*call).setMode,
		"DELETE /mode/{subject}":   (*call).deleteMode,

		"/dek-registry/": unsupported("Field encryption (the DEK registry)"),
	}
	maps.Copy(inContexts, apicurioRoutes())
	for pattern, e := range inContexts {
		h := r.handler(pattern, e)
		mux.Handle(pattern, h)
		mux.Handle(strings.Replace(pattern, "/", "/contexts/{context}/", 1), h)
	}
	for pattern, e := range map[string]endpoint{
		"GET /{$}":                   constant(struct{}{}),
		"GET /contexts":              (*call).listContexts,
		"DELETE /contexts/{context}": (*call).deleteContext,
		"GET /v1/metadata/id":        (*call).getClusterID,
		"GET /v1/metadata/version":   constant(map[string]string{"version": version.Current, "commitId": ""}),
		"/":                          (*call).unknownRoute,
	} {
		mux.Handle(pattern, r.handler(pattern, e))
	}
	mux.Handle("GET /readyz", http.HandlerFunc(r.serveReadiness))
	metricsPage := promhttp.HandlerFor(metrics, promhttp.HandlerOpts{})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, q *http.Request) {
		c := &call{registry: r, w: w, request: q}
		if err := c.authorizeOperator(); err != nil {
			c.respond(nil, err)
			return
		}
		metricsPage.ServeHTTP(w, q)
	})
	return mux
}

// ServeHTTP answers a request of the REST API.
func (r *Registry) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	// Clients join a base URL and a path, and either may have a slash too many.
	if path := q.URL.EscapedPath(); strings.HasPrefix(path, "//") || len(path) > 1 && strings.HasSuffix(path, "/") {
		if trimmed, err := url.ParseRequestURI("/" + strings.Trim(path, "/")); err == nil {
			q.URL.Path, q.URL.RawPath = trimmed.Path, trimmed.RawPath
		}
	}
	r.mux.ServeHTTP(w, q)
}

func (r *Registry) handler(route string, e endpoint) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		c := &call{registry: r, w: w, request: q}
		result, err := c.run(e)
		c.audit(route, result, err)
		status := c.respond(result, err)
		r.requests.WithLabelValues(route, strconv.Itoa(status)).Inc()
	})
}

// respond sends a result or an error, and returns the status.
func (c *call) respond(result any, err error) (status int) {
	w := c.w
	status = http.StatusOK
	if err != nil {
		refusal := asRefusal(err)
		result, status = refusal, refusal.Code.Status()
		if strings.Contains(c.request.Pattern, apicurioRoot) {
			result = asApicurioProblem(refusal)
		}
		if refusal.Code == catalog.Unauthenticated {
			w.Header().Set("WWW-Authenticate", `Basic realm="klamm", charset="UTF-8"`)
		}
		if refusal.Code == catalog.TooManyRequests {
			w.Header().Set("Retry-After", "1")
		}
	}
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = writeResult(w, result) // the client has gone
	return status
}

// writeResult writes a list an item at a time, because it may have all schemas.
func writeResult(w io.Writer, result any) error {
	if text, ok := result.(plainText); ok {
		_, err := io.WriteString(w, string(text))
		return err
	}

	list := reflect.ValueOf(result)
	if list.Kind() != reflect.Slice || list.Len() == 0 {
		return writeJSON(w, "", result)
	}

	separator := "["
	for i := range list.Len() {
		if err := writeJSON(w, separator, list.Index(i).Interface()); err != nil {
			return err
		}
		separator = ","
	}

	_, err := io.WriteString(w, "]")
	return err
}

func writeJSON(w io.Writer, prefix string, value any) error {
	body := bytes.NewBufferString(prefix)
	e := json.NewEncoder(body)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // results are plain data

	_, err := w.Write(bytes.TrimSuffix(body.Bytes(), []byte("\n")))
	return err
}

// serveReadiness says whether the registry has its state. It stays ready while the brokers are away, because it can still be read.
// It is not ready if its topic is unsafe, which only an operator can fix.
func (r *Registry) serveReadiness(w http.ResponseWriter, q *http.Request) {
	c := &call{registry: r, w: w, request: q}
	unread := !r.log.Loaded() && c.refresh() != nil
	if problem := r.log.Problem(); problem != nil {
		message := "the registry's topic is unsafe; its log says why"
		if r.logins == nil {
			message = problem.Error()
		}

		http.Error(w, message, http.StatusServiceUnavailable)
		return
	}

	if unread {
		http.Error(w, "the registry has not read its topic yet", http.StatusServiceUnavailable)
		return
	}
	_, _ = w.Write([]byte("ok\n"))
}

// asRefusal returns an error in the form of the API.
func asRefusal(err error) *catalog.Error {
	if refusal, ok := errors.AsType[*catalog.Error](err); ok {
		return refusal
	}

	if exceeded, ok := errors.AsType[*budget.ExceededError](err); ok {
		code := catalog.RequestTooLarge
		if exceeded.Temporary {
			code = catalog.TooManyRequests
		}

		return &catalog.Error{Code: code, Message: "The registry has " + exceeded.Error() + "."}
	}

	switch {
	case errors.Is(err, errTooSlow):
		message := fmt.Sprintf("Parsing and comparing the schemas has reached the time limit of %s. "+
			"Try again, split the schema, "+
			"or use a compatibility level that is not transitive.", workTimeout)
		return &catalog.Error{Code: catalog.SchemaTooLarge, Message: message}
	case errors.Is(err, access.ErrNoCredentials), errors.Is(err, access.ErrRejected):
		return &catalog.Error{Code: catalog.Unauthenticated, Message: "Unauthorized: " + err.Error() + "."}
	case errors.Is(err, statelog.ErrTooLarge):
		return &catalog.Error{Code: catalog.SchemaTooLarge, Message: "The schema exceeds max.message.bytes of the registry's topic."}
	case mirrored.IsError(err):
		return &catalog.Error{Code: catalog.NotPermitted, Message: "The registry only reads, because " + err.Error() + "."}
	case errors.Is(err, errTimeout):
		return &catalog.Error{Code: catalog.Timeout, Message: "The cluster did not confirm the change in time. It is safe to repeat it. " + err.Error()}
	}
	return &catalog.Error{Code: catalog.StoreError, Message: "The registry cannot use the cluster: " + err.Error()}
}

func constant(result any) endpoint { return func(*call) (any, error) { return result, nil } }

func unsupported(feature string) endpoint {
	return func(*call) (any, error) {
		return nil, catalog.Errorf(catalog.NotPermitted, "%s is not supported: this registry has no data contracts and no encryption.", feature)
	}
}

func (c *call) unknownRoute() (any, error) {
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		if _, pattern := c.registry.mux.Handler(&http.Request{Method: method, URL: c.request.URL}); pattern != "/" {
			return nil, catalog.Errorf(catalog.MethodNotAllowed, "%s is not allowed for this path. Try %s.", c.request.Method, method)
		}
	}
	return nil, catalog.Errorf(catalog.NotFound, "The registry has no path %q.", c.request.URL.Path)
}

func (c *call) getClusterID() (any, error) {
	cl, err := c.registry.client.Connect(c.request.Context())
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	cluster, err := cl.Admin.BrokerMetadata(c.request.Context())
	if err != nil {
		return nil, err
	}
	clusters := map[string]string{"kafka-cluster": cluster.Cluster, "schema-registry-cluster": "schema-registry"}
	return map[string]any{"id": "", "scope": map[string]any{"path": []string{}, "clusters": clusters}}, nil
}
