package catalog

import (
	"cmp"
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/httpclient"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

const (
	connectTimeout = 10 * time.Second
	// requestTimeout limits a whole request. A catalog writes a metadata file before it answers a commit.
	requestTimeout = time.Minute

	// headerDelegation asks a catalog for credentials for a table's files.
	headerDelegation = "X-Iceberg-Access-Delegation"
	// statusTokenExpired is the protocol's own status.
	statusTokenExpired = 419
	// defaultSeparator is between the levels of a namespace in a path.
	defaultSeparator = "%1F"
)

// restClient sends the requests of Iceberg's REST protocol. It repeats a request only if its login was refused, so a commit is
// never applied twice. Its methods may run concurrently.
type restClient struct {
	web        *httpclient.Client
	uri        string // without a slash at its end
	properties map[string]string
	header     http.Header
	login      login

	server atomic.Pointer[restServer] // nil until the catalog has sent its configuration
}

// restServer is what a catalog says about itself.
type restServer struct {
	// base is the URL with /v1 and the prefix.
	base      string
	separator string
	// properties are the catalog's overrides, and its defaults for what the connector has not set.
	properties map[string]string
}

func newRESTClient(env connect.Env, properties map[string]string) (*restClient, error) {
	uri := strings.TrimRight(properties[keyURI], "/")
	if err := checkURL(uri); err != nil {
		return nil, keyError(keyURI, err.Error())
	}

	config, err := warehouse.TLSNames().Config(env)
	if err != nil {
		return nil, err
	}

	target, _ := url.Parse(uri)
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: target})
	if err != nil {
		return nil, errors.New("the worker's HTTPS_PROXY or HTTP_PROXY is not a URL")
	}

	login, err := newLogin(uri, properties, config)
	if err != nil {
		return nil, err
	}

	options := httpclient.Options{TLS: config, Proxy: proxy, ConnectTimeout: connectTimeout, Timeout: timeoutOf(properties)}
	return &restClient{
		web:        httpclient.New(options),
		uri:        uri,
		properties: properties,
		header:     headerOf(properties),
		login:      login,
	}, nil
}

func timeoutOf(properties map[string]string) time.Duration {
	if millis, err := strconv.Atoi(properties[keyTimeout]); err == nil {
		return time.Duration(millis) * time.Millisecond
	}
	return requestTimeout
}

func headerOf(properties map[string]string) http.Header {
	header := http.Header{"Content-Type": {"application/json"}}

	// A catalog that cannot issue credentials may refuse to be asked for them.
	if !warehouse.HasCredentials(properties) {
		header.Set(headerDelegation, "vended-credentials")
	}

	for key, value := range properties {
		if name, ok := strings.CutPrefix(key, keyHeader); ok && value != "" {
			header.Set(name, value)
		}
	}

	if header.Get(headerDelegation) == "none" {
		header.Del(headerDelegation)
	}
	return header
}

// configure asks the catalog for its configuration, unless that is known.
func (c *restClient) configure(ctx context.Context) (*restServer, error) {
	if server := c.server.Load(); server != nil {
		return server, nil
	}

	target := c.uri + "/v1/config"
	if name := c.properties[warehouse.KeyWarehouse]; name != "" {
		target += "?warehouse=" + escape(name)
	}

	var answer struct {
		Defaults  map[string]string `json:"defaults"`
		Overrides map[string]string `json:"overrides"`
	}
	err := c.call(ctx, http.MethodGet, target, nil, &answer)
	if status := statusOf(err); status == http.StatusNotFound || status == http.StatusBadRequest || status/100 == 3 {
		// The refusal is not wrapped, so that it does not pass for a missing table.
		err = fmt.Errorf("%v; check %s and %s", err, warehouse.Prefix+keyURI, warehouse.Prefix+warehouse.KeyWarehouse)
	}
	if err != nil {
		return nil, fmt.Errorf("read the catalog's configuration: %w", err)
	}

	server := c.newServer(answer.Defaults, answer.Overrides)
	c.server.Store(server)
	return server, nil
}

func (c *restClient) newServer(defaults, overrides map[string]string) *restServer {
	properties := map[string]string{}
	for key, value := range defaults {
		if c.properties[key] == "" {
			properties[key] = value
		}
	}
	maps.Copy(properties, overrides)

	// The login is for the configured host. Behind a proxy, that is also the only one known to be reachable.
	base := c.uri
	if moved := strings.TrimRight(properties[keyURI], "/"); checkURL(moved) == nil && originOf(moved) == originOf(base) {
		base = moved
	}

	base += "/v1"
	if prefix := strings.Trim(cmp.Or(properties[keyPrefix], c.properties[keyPrefix]), "/"); prefix != "" {
		base += "/" + prefix // which the catalog has escaped
	}

	return &restServer{base: base, separator: cmp.Or(properties["namespace-separator"], defaultSeparator), properties: properties}
}

// call sends a request, and decodes the answer into result. Either may be nil.
func (c *restClient) call(ctx context.Context, method, target string, request object, result any) error {
	var body []byte
	if request != nil {
		var err error
		if body, err = json.Marshal(request, json.Deterministic(true)); err != nil {
			return err
		}
	}

	response, err := c.send(ctx, method, target, body)
	if err == nil && isLoginRefused(response.Status) && c.login.forget() {
		response, err = c.send(ctx, method, target, body)
	}
	if err != nil {
		return err
	}

	if response.Status/100 != 2 {
		return refusalOf(response)
	}
	if result == nil {
		return nil
	}

	// The decoder's error could quote a credential. The request may have had its effect, as in an outage.
	if json.Unmarshal(response.Body, result) != nil {
		return connect.Retriable(fmt.Errorf(
			"%s does not answer like an Iceberg catalog, or has sent more than 64 MiB; check %s",
			originOf(target), warehouse.Prefix+keyURI))
	}
	return nil
}

func (c *restClient) send(ctx context.Context, method, target string, body []byte) (*httpclient.Response, error) {
	q, err := http.NewRequestWithContext(ctx, method, target, nil)
	if err != nil {
		return nil, fmt.Errorf("the catalog's prefix does not fit into a URL; check %s", warehouse.Prefix+keyPrefix)
	}

	q.Header = c.header.Clone()
	if err := c.login.authorize(q, body); err != nil {
		return nil, err
	}
	return c.web.Do(ctx, method, q.URL.String(), q.Header, body)
}

func (c *restClient) close() {
	c.web.Close()
	c.login.close()
}

func (s *restServer) namespaces() string { return s.base + "/namespaces" }

func (s *restServer) namespace(levels []string) string {
	escaped := make([]string, len(levels))
	for i, level := range levels {
		escaped[i] = escape(level)
	}

	return s.namespaces() + "/" + strings.Join(escaped, s.separator)
}

func (s *restServer) table(name connect.TableName) string {
	return s.namespace(name.Namespace) + "/tables/" + escape(name.Name)
}

// escape leaves no plus sign, which some catalogs take for a space even in a path.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// originOf returns the scheme and the host of a valid URL.
func originOf(target string) string {
	u, _ := url.Parse(target)
	return u.Scheme + "://" + u.Host
}

func isLoginRefused(status int) bool {
	return status == http.StatusUnauthorized || status == statusTokenExpired
}

// refusal is an answer with another status than 2xx.
type refusal struct {
	error
	status int
	// kind is the type in the protocol's error, such as NoSuchTableException. It is empty in a proxy's answer.
	kind string
}

func (r refusal) Unwrap() error { return r.error }

func refusalOf(response *httpclient.Response) error {
	var answer struct {
		Error struct {
			Type    string `json:"type"`
			Message string `json:"message"`
		} `json:"error"`
	}
	if json.Unmarshal(response.Body, &answer) == nil && answer.Error.Type != "" {
		response.Body = []byte(answer.Error.Type + ": " + answer.Error.Message) // without the stack trace
	}

	err := response.Err()
	switch {
	case isLoginRefused(response.Status):
		err = fmt.Errorf("%w; check the connector's login for the catalog", err)
	case response.Status == http.StatusForbidden:
		err = fmt.Errorf("%w; check the connector's login for the catalog, and its rights there", err)
	case response.Status >= http.StatusInternalServerError && !connect.IsRetriable(err):
		err = connect.Retriable(err) // a commit's outcome is unknown after any of them
	}
	return refusal{error: err, status: response.Status, kind: answer.Error.Type}
}

// statusOf returns the status of a refusal, or 0 for any other error.
func statusOf(err error) int {
	r, _ := errors.AsType[refusal](err)
	return r.status
}

// isMissing reports whether the catalog itself says that a table or its namespace does not exist. Catalogs differ in the type.
func isMissing(err error) bool {
	r, _ := errors.AsType[refusal](err)
	return r.status == http.StatusNotFound && r.kind != "" && !strings.Contains(r.kind, "Warehouse")
}
