package rest

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/connect/herder"
)

const (
	// CatalogPath is where a worker serves Iceberg's REST protocol.
	CatalogPath = "/iceberg"
	// AllWarehouses is the name of the warehouse with the tables of all connectors, for readers that need a name. The name of
	// a connector stands for its own tables.
	AllWarehouses = "klamm"

	catalogRoot = CatalogPath + "/v1/"
	tokensPath  = catalogRoot + "oauth/tokens"
	// connectorMark and a connector's name in hex are the protocol's prefix, which clients put into paths without escaping it.
	connectorMark = "connector-"
	// levelSeparator is between the levels of a namespace.
	levelSeparator = "\x1f"
)

// catalog serves the tables that are in no other catalog, read-only. See rest-catalog-open-api.yaml in apache/iceberg.
type catalog struct {
	herder *herder.Herder
	tokens *tokens
	mux    *http.ServeMux
	// endpoints are the routes as the protocol names them.
	endpoints []string
}

// reader is the client of one request.
type reader struct {
	login *access.Caller // nil without logins
	// connector limits the reader to the tables of one, unless it is empty.
	connector string
}

type readerKey struct{}

// catalogError is a refusal with the name of one of Iceberg's exceptions.
type catalogError struct {
	Message string `json:"message"`
	Type    string `json:"type"`
	Code    int    `json:"code"`
}

func (e *catalogError) Error() string { return e.Message }

func newCatalog(h *herder.Herder, tokens *tokens) *catalog {
	c := &catalog{herder: h, tokens: tokens, mux: http.NewServeMux()}

	const namespace, table = "namespaces/{namespace}", "namespaces/{namespace}/tables/{table}"
	for _, route := range []struct {
		method, path string
		endpoint     endpoint
	}{
		{"GET", "namespaces", c.listNamespaces},
		{"GET", namespace, c.loadNamespace},
		{"HEAD", namespace, withoutBody(c.loadNamespace)},
		{"GET", namespace + "/tables", c.listTables},
		{"GET", table, c.loadTable},
		{"HEAD", table, withoutBody(c.loadTable)},
		{"POST", table + "/metrics", func(*http.Request) (int, any, error) { return http.StatusNoContent, nil, nil }},
	} {
		c.handle(route.method+" "+catalogRoot+route.path, route.endpoint)
		c.endpoints = append(c.endpoints, route.method+" /v1/{prefix}/"+route.path)
	}

	c.handle("GET "+catalogRoot+"config", c.config)
	c.handle("/", refuseOthers)
	return c
}

// ServeHTTP implements http.Handler.
func (c *catalog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	if r.Method == http.MethodPost && r.URL.Path == tokensPath {
		c.tokens.ServeHTTP(w, r)
		return
	}

	login, err := c.tokens.authenticate(r)
	if err != nil {
		failCatalog(w, err)
		return
	}

	who := reader{login: login, connector: cutPrefix(r)}
	c.mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), readerKey{}, who)))
}

func (c *catalog) handle(pattern string, e endpoint) {
	c.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		if status, body, err := e(r); err != nil {
			failCatalog(w, err)
		} else {
			respond(w, status, body)
		}
	})
}

// config does not check the warehouse, which would tell any user the names of connectors. An unknown one has no tables.
func (c *catalog) config(r *http.Request) (int, any, error) {
	overrides := map[string]string{}
	if warehouse := r.URL.Query().Get("warehouse"); warehouse != "" && warehouse != AllWarehouses {
		overrides["prefix"] = connectorMark + hex.EncodeToString([]byte(warehouse))
	}

	return http.StatusOK, map[string]any{"defaults": struct{}{}, "overrides": overrides, "endpoints": c.endpoints}, nil
}

func (c *catalog) listNamespaces(r *http.Request) (int, any, error) {
	var parent []string
	if text := r.URL.Query().Get("parent"); text != "" {
		parent = strings.Split(text, levelSeparator)
	}

	tables, err := c.below(r, parent)
	if err != nil {
		return 0, nil, err
	}

	children := [][]string{}
	for _, t := range tables {
		if len(t.Name.Namespace) > len(parent) {
			children = append(children, t.Name.Namespace[:len(parent)+1])
		}
	}
	slices.SortFunc(children, slices.Compare)
	return http.StatusOK, map[string]any{"namespaces": slices.CompactFunc(children, slices.Equal)}, nil
}

func (c *catalog) loadNamespace(r *http.Request) (int, any, error) {
	_, err := c.below(r, namespaceOf(r))
	return http.StatusOK, map[string]any{"namespace": namespaceOf(r), "properties": struct{}{}}, err
}

func (c *catalog) listTables(r *http.Request) (int, any, error) {
	namespace := namespaceOf(r)
	tables, err := c.below(r, namespace)
	if err != nil {
		return 0, nil, err
	}

	var names []string
	for _, t := range tables {
		if len(t.Name.Namespace) == len(namespace) {
			names = append(names, t.Name.Name)
		}
	}

	identifiers := []map[string]any{}
	for _, name := range slices.Compact(names) {
		identifiers = append(identifiers, map[string]any{"namespace": namespace, "name": name})
	}
	return http.StatusOK, map[string]any{"identifiers": identifiers}, nil
}

func (c *catalog) loadTable(r *http.Request) (int, any, error) {
	namespace, name := namespaceOf(r), r.PathValue("table")
	isWanted := func(t *herder.Table) bool { return t.Name.Name == name && slices.Equal(t.Name.Namespace, namespace) }

	tables, err := c.readable(r, isWanted, herder.ForReader)
	if err != nil {
		return 0, nil, err
	}

	// The reader cannot tell a table that it may not read from a missing one.
	full := strings.Join(append(namespace, name), ".")
	if len(tables) == 0 {
		const why = ". A table appears with its first record, for users who may read all its topics."
		return 0, nil, &catalogError{"Table does not exist: " + full + why, "NoSuchTableException", http.StatusNotFound}
	}

	for _, t := range tables {
		if t.Problem != nil {
			return 0, nil, unreadable(t)
		}
	}
	if i := slices.IndexFunc(tables, func(t *herder.Table) bool { return !t.SameAs(tables[0]) }); i >= 0 {
		return 0, nil, errorf(http.StatusBadRequest, "The connectors %s and %s write different tables that are named %s. "+
			"Set the catalog's warehouse to the name of one of them.", tables[0].Connector.Name, tables[i].Connector.Name, full)
	}

	stored := tables[0].Stored
	body := map[string]any{"metadata-location": stored.MetadataLocation, "metadata": stored.Metadata, "config": struct{}{}}
	if len(stored.ReaderProperties) > 0 {
		body["config"] = stored.ReaderProperties
	}
	return http.StatusOK, body, nil
}

// below returns the readable tables in a namespace and below it. A namespace exists as long as it has one.
func (c *catalog) below(r *http.Request, namespace []string) ([]*herder.Table, error) {
	isBelow := func(t *herder.Table) bool {
		return len(t.Name.Namespace) >= len(namespace) && slices.Equal(t.Name.Namespace[:len(namespace)], namespace)
	}

	tables, err := c.readable(r, isBelow, herder.ForList)
	if err == nil && len(tables) == 0 && len(namespace) > 0 {
		err = &catalogError{
			"Namespace does not exist: " + strings.Join(namespace, "."),
			"NoSuchNamespaceException",
			http.StatusNotFound,
		}
	}
	return tables, err
}

// readable loads the wanted tables of this catalog whose topics the reader may read. It leaves out those that do not exist yet,
// and keeps those whose store has not answered.
func (c *catalog) readable(r *http.Request, isWanted func(*herder.Table) bool, how herder.Loading) ([]*herder.Table, error) {
	who := r.Context().Value(readerKey{}).(reader)
	tables, err := c.herder.Tables(r.Context())
	if err != nil {
		return nil, err
	}
	tables = slices.DeleteFunc(tables, func(t *herder.Table) bool {
		return !isWanted(t) || t.InOtherCatalog() || who.connector != "" && t.Connector.Name != who.connector
	})

	// The first check keeps strangers from causing requests to a store. The second covers the topics that a table had earlier.
	if tables, err = who.filter(r.Context(), tables, how); err != nil {
		return nil, err
	}

	herder.LoadTables(r.Context(), tables, how)
	tables = slices.DeleteFunc(tables, func(t *herder.Table) bool {
		return t.Stored == nil && t.Problem == nil || t.InOtherCatalog()
	})
	return who.filter(r.Context(), tables, how)
}

// filter removes the tables with a topic that the reader may not read.
// The brokers audit a refusal only if the reader named the table.
func (who reader) filter(ctx context.Context, tables []*herder.Table, how herder.Loading) ([]*herder.Table, error) {
	var topics []string
	for _, t := range tables {
		topics = append(topics, t.Sources()...)
	}

	ask := who.login.Filter
	if how == herder.ForReader {
		ask = who.login.Allowed
	}
	allowed, err := ask(ctx, kmsg.ACLOperationRead, topics)
	if err != nil {
		return nil, err
	}

	refused := map[string]bool{}
	for i, topic := range topics {
		refused[topic] = !allowed[i]
	}
	return slices.DeleteFunc(tables, func(t *herder.Table) bool {
		return slices.ContainsFunc(t.Sources(), func(topic string) bool { return refused[topic] })
	}), nil
}

// unreadable leaves out the reason, which can quote a configuration that the reader may not see.
func unreadable(t *herder.Table) error {
	if _, noMemory := errors.AsType[*budget.ExceededError](t.Problem); noMemory {
		return t.Problem
	}

	return errorf(http.StatusServiceUnavailable, "Table %s cannot be read now; klamm table describe %[1]s says why.", t.Name)
}

func refuseOthers(r *http.Request) (int, any, error) {
	if changes(r) {
		return 0, nil, errorf(http.StatusForbidden, "This catalog is read-only. Use klamm table create and klamm table delete, "+
			"or keep the table in another REST catalog with --catalog.")
	}
	return 0, nil, errorf(http.StatusNotFound, "The catalog has no such route. Its URI ends in %s.", CatalogPath)
}

func withoutBody(e endpoint) endpoint {
	return func(r *http.Request) (int, any, error) {
		_, _, err := e(r)
		return http.StatusNoContent, nil, err
	}
}

func namespaceOf(r *http.Request) []string {
	return strings.Split(r.PathValue("namespace"), levelSeparator)
}

// cutPrefix removes the protocol's prefix from a request's path, and returns the connector that it names, or "".
func cutPrefix(r *http.Request) (connector string) {
	rest, found := strings.CutPrefix(r.URL.Path, catalogRoot+connectorMark)
	encoded, _, _ := strings.Cut(rest, "/")
	name, err := hex.DecodeString(encoded)
	if !found || err != nil {
		return ""
	}

	prefix := connectorMark + encoded + "/"
	r.URL.Path = strings.Replace(r.URL.Path, prefix, "", 1)
	r.URL.RawPath = strings.Replace(r.URL.RawPath, prefix, "", 1)
	return string(name)
}

func failCatalog(w http.ResponseWriter, err error) {
	refusal, ok := errors.AsType[*catalogError](err)
	if !ok {
		general := refusalOf(w, err)
		refusal = &catalogError{Message: general.Message, Type: exceptionOf(general.Status), Code: general.Status}
	}

	respond(w, refusal.Code, map[string]any{"error": refusal})
}

func exceptionOf(status int) string {
	switch status {
	case http.StatusBadRequest:
		return "BadRequestException"
	case http.StatusUnauthorized:
		return "NotAuthorizedException"
	case http.StatusForbidden:
		return "ForbiddenException"
	case http.StatusNotFound:
		return "NotFoundException"
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		return "ServiceUnavailableException"
	}
	return "ServiceFailureException"
}
