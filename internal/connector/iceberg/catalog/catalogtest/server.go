// Package catalogtest has a writable catalog that speaks Iceberg's REST protocol, for tests. It keeps its tables in another
// catalog, and knows the requirements and updates that package catalog sends.
package catalogtest

import (
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
)

const (
	// Prefix is what the server tells its clients to put after /v1.
	Prefix = "catalogs/test"
	// separator is between the levels of a namespace.
	separator = "\x1f"
)

// Server is an http.Handler. Wrap it to require a login or to inject faults. Its fields are set before the first request.
type Server struct {
	// Defaults and Overrides are in the answer to /v1/config.
	Defaults, Overrides map[string]string
	// Vend returns the properties for the files of a table, if a client asks for credentials. It may be nil.
	Vend func(location string) map[string]string

	tables catalog.Catalog
	routes *http.ServeMux

	mu         sync.Mutex // guards namespaces
	namespaces map[string]bool
}

// refusal is an error of the protocol.
type refusal struct {
	Code    int    `json:"code"`
	Type    string `json:"type"`
	Message string `json:"message"`
}

func (r refusal) Error() string { return r.Message }

func badRequest(format string, args ...any) error {
	return refusal{Code: http.StatusBadRequest, Type: "BadRequestException", Message: fmt.Sprintf(format, args...)}
}

var errNoNamespace = refusal{Code: http.StatusNotFound, Type: "NoSuchNamespaceException", Message: "no such namespace"}

// New returns a server without namespaces, which keeps its tables in a catalog such as [catalog.InWarehouse]. Its clients must be
// able to reach that catalog's locations.
func New(tables catalog.Catalog) *Server {
	s := &Server{tables: tables, routes: http.NewServeMux(), namespaces: map[string]bool{}}

	const namespaces = "/v1/" + Prefix + "/namespaces"
	const table = namespaces + "/{namespace}/tables/{table}"

	s.route("GET /v1/config", s.config)
	s.route("POST "+namespaces, s.createNamespace)
	s.route("GET "+namespaces+"/{namespace}", s.loadNamespace)
	s.route("POST "+namespaces+"/{namespace}/tables", s.create)
	s.route("GET "+table, s.load)
	s.route("POST "+table, s.commit)
	s.route("DELETE "+table, s.drop)
	return s
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, q *http.Request) { s.routes.ServeHTTP(w, q) }

func (s *Server) route(pattern string, handle func(*http.Request) (any, error)) {
	s.routes.HandleFunc(pattern, func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Content-Type", "application/json")

		answer, err := handle(q)
		switch {
		case err != nil:
			r := refusalOf(err)
			w.WriteHeader(r.Code)
			_ = json.MarshalWrite(w, map[string]any{"error": r}) // the client notices
		case answer == nil:
			w.WriteHeader(http.StatusNoContent)
		default:
			_ = json.MarshalWrite(w, answer)
		}
	})
}

func refusalOf(err error) refusal {
	if r, ok := errors.AsType[refusal](err); ok {
		return r
	}

	switch {
	case errors.Is(err, catalog.ErrNoTable):
		return refusal{Code: http.StatusNotFound, Type: "NoSuchTableException", Message: err.Error()}
	case errors.Is(err, catalog.ErrConflict):
		return refusal{Code: http.StatusConflict, Type: "CommitFailedException", Message: err.Error()}
	case connect.IsRetriable(err):
		return refusal{Code: http.StatusInternalServerError, Type: "CommitStateUnknownException", Message: err.Error()}
	}
	return refusal{Code: http.StatusBadRequest, Type: "ValidationException", Message: err.Error()}
}

func (s *Server) config(*http.Request) (any, error) {
	overrides := map[string]string{"prefix": Prefix}
	maps.Copy(overrides, s.Overrides)

	return map[string]any{"defaults": s.Defaults, "overrides": overrides}, nil
}

func (s *Server) createNamespace(q *http.Request) (any, error) {
	var request struct {
		Levels []string `json:"namespace"`
	}
	if err := json.UnmarshalRead(q.Body, &request); err != nil || len(request.Levels) == 0 {
		return nil, badRequest("expected a namespace")
	}

	parent := request.Levels[:len(request.Levels)-1]
	if len(parent) > 0 && !s.hasNamespace(parent) {
		return nil, errNoNamespace
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	key := strings.Join(request.Levels, separator)
	if s.namespaces[key] {
		return nil, refusal{Code: http.StatusConflict, Type: "AlreadyExistsException", Message: "the namespace exists"}
	}

	s.namespaces[key] = true
	return request, nil
}

func (s *Server) loadNamespace(q *http.Request) (any, error) {
	levels := nameOf(q).Namespace
	if !s.hasNamespace(levels) {
		return nil, errNoNamespace
	}

	return map[string]any{"namespace": levels}, nil
}

func (s *Server) create(q *http.Request) (any, error) {
	var request struct {
		Name       string            `json:"name"`
		Schema     *ice.Schema       `json:"schema"`
		Spec       ice.PartitionSpec `json:"partition-spec"`
		Properties map[string]string `json:"properties"`
	}
	if err := json.UnmarshalRead(q.Body, &request); err != nil || request.Schema == nil {
		return nil, badRequest("expected a table with a schema: %v", err)
	}

	name := connect.TableName{Namespace: nameOf(q).Namespace, Name: request.Name}
	if !s.hasNamespace(name.Namespace) {
		return nil, errNoNamespace
	}

	t, err := s.tables.Create(q.Context(), name, request.Schema, request.Spec, request.Properties)
	if err != nil {
		return nil, err
	}
	return s.describeWithCredentials(q, t), nil
}

func (s *Server) load(q *http.Request) (any, error) {
	t, err := s.tables.Load(q.Context(), nameOf(q))
	if err != nil {
		return nil, err
	}

	return s.describeWithCredentials(q, t), nil
}

// commit applies the updates to the current state, as long as the requirements hold for it.
func (s *Server) commit(q *http.Request) (any, error) {
	var request commitRequest
	if err := json.UnmarshalRead(q.Body, &request); err != nil {
		return nil, badRequest("expected a commit: %v", err)
	}

	for {
		base, err := s.tables.Load(q.Context(), nameOf(q))
		if err != nil {
			return nil, err
		}

		change, err := request.changeOf(base.Metadata)
		if err != nil {
			return nil, err
		}

		t, err := s.tables.Commit(q.Context(), base, change)
		if err == nil {
			return describe(t), nil
		}
		if !errors.Is(err, catalog.ErrConflict) {
			return nil, err
		}
	}
}

func (s *Server) drop(q *http.Request) (any, error) {
	if q.FormValue("purgeRequested") != "true" {
		return nil, badRequest("this catalog drops a table only with its files")
	}
	if _, err := s.tables.Load(q.Context(), nameOf(q)); err != nil {
		return nil, err
	}

	return nil, s.tables.Drop(q.Context(), nameOf(q))
}

func (s *Server) hasNamespace(levels []string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.namespaces[strings.Join(levels, separator)]
}

func (s *Server) describeWithCredentials(q *http.Request, t *catalog.Table) map[string]any {
	answer := describe(t)

	if s.Vend != nil && strings.Contains(q.Header.Get("X-Iceberg-Access-Delegation"), "vended-credentials") {
		location := t.Metadata.Location
		answer["storage-credentials"] = []any{map[string]any{"prefix": location, "config": s.Vend(location)}}
	}
	return answer
}

func describe(t *catalog.Table) map[string]any {
	return map[string]any{"metadata-location": t.MetadataLocation, "metadata": t.Metadata}
}

func nameOf(q *http.Request) connect.TableName {
	return connect.TableName{Namespace: strings.Split(q.PathValue("namespace"), separator), Name: q.PathValue("table")}
}
