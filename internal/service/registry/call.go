package registry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

const (
	// writeTimeout is how long a write, or the first read, waits for the cluster. That outlasts the election of a new leader.
	writeTimeout = 25 * time.Second
	// refreshTimeout is how long a read waits for the latest writes of other instances before it answers without them.
	refreshTimeout = 2 * time.Second
)

var (
	errTimeout = errors.New("timeout")
	errTooSlow = errors.New("the schemas take too long")
)

// call is one request.
type call struct {
	registry *Registry
	w        http.ResponseWriter
	request  *http.Request
	query    url.Values
	caller   *access.Caller
	stale    error // why the state may lack writes of other instances
	written  bool  // it has changed the registry
}

func (c *call) run(e endpoint) (any, error) {
	if c.registry.origins.Check(c.request) != nil {
		return nil, catalog.Errorf(catalog.Forbidden, "A web page of another origin may not change the registry.")
	}
	if err := c.authenticate(); err != nil {
		return nil, err
	}
	if c.caller != nil {
		c.w.Header().Set(access.OperatorHeader, c.registry.o.Topic)
	}
	if c.request.ContentLength != 0 {
		select {
		case c.registry.bodies <- struct{}{}:
			defer func() { <-c.registry.bodies }()
		case <-c.request.Context().Done():
			return nil, c.request.Context().Err()
		}
	}
	if c.request.URL.RawQuery != "" {
		c.query = c.request.URL.Query()
	}
	result, err := e(c)
	// Clients take "not found" as final, but another instance may have it.
	if err != nil && c.stale != nil && asRefusal(err).Code.Status() == http.StatusNotFound {
		return nil, c.stale
	}
	if err != nil {
		return nil, err
	}

	return result, c.charge("the response", responseBytes(result))
}

// refresh reads what other instances have written. If the cluster is away, the state that the registry has will do.
func (c *call) refresh() error {
	log, timeout := c.registry.log, writeTimeout
	if log.Loaded() && !isRestore(log.Failure()) {
		if c.stale, timeout = log.Failure(), refreshTimeout; c.stale != nil {
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(c.request.Context(), timeout)
	defer cancel()
	if c.stale = log.Sync(ctx); !log.Loaded() || isRestore(c.stale) {
		return c.stale
	}
	return nil
}

// isRestore reports whether a failure to read says that the registry's state is no longer the cluster's.
func isRestore(err error) bool {
	return errors.Is(err, incarnation.ErrRestoring) || errors.Is(err, incarnation.ErrChanged)
}

// view returns what f finds in the catalog. The result must not point to anything that later records change.
func view[T any](c *call, f func(*catalog.Catalog) (T, error)) (result T, err error) {
	c.registry.log.View(func() { result, err = f(c.registry.catalog) })
	return result, err
}

// update writes the records that decide returns, and returns its result.
func update[T any](c *call, decide func(*catalog.Catalog) (T, []statelog.Record, error)) (result T, err error) {
	ctx, cancel := context.WithTimeout(c.request.Context(), writeTimeout)
	defer cancel()
	var written bool
	err = c.registry.log.Update(ctx, func() (records []statelog.Record, err error) {
		result, records, err = decide(c.registry.catalog)
		written = len(records) > 0
		return c.registry.catalog.WithAliases(records), err
	})
	c.stale = nil
	if errors.Is(err, context.DeadlineExceeded) {
		return result, fmt.Errorf("%w: %w", errTimeout, err)
	}
	if err == nil && written {
		c.written = true
		c.registry.logger.Info("changed the schema registry", "event", "registry_changed",
			"method", c.request.Method, "path", c.request.URL.Path, "user", c.user())
	}
	return result, err
}

// scope returns the subject or the context that the path names, or "" for the default context.
func (c *call) scope() string { return c.qualify(c.request.PathValue("subject")) }

// qualify puts a subject into the context of the path.
func (c *call) qualify(subject string) string {
	return catalog.Qualify(c.request.PathValue("context"), subject)
}

// version returns the version number in the path.
func (c *call) version() (int32, error) {
	value := c.request.PathValue("version")
	if strings.EqualFold(value, "latest") {
		return catalog.Latest, nil
	}
	n, err := strconv.ParseInt(value, 10, 32)
	if err != nil || n < 1 && n != catalog.Latest {
		return 0, catalog.Errorf(catalog.InvalidVersion, `Version %q is invalid. Use a number from 1 to 2147483647, or "latest".`, value)
	}
	return int32(n), nil
}

func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

func (c *call) filter() catalog.Filter {
	switch {
	case c.flag("deletedOnly"):
		return catalog.OnlyDeleted
	case c.flag("deleted"), c.flag("deletedAsNegative"):
		return catalog.IncludeDeleted
	}
	return catalog.Live
}

// page returns the items that the parameters offset and limit select, and never nil.
func page[T any](c *call, items []T) []T {
	if offset, err := strconv.Atoi(c.query.Get("offset")); err == nil && offset > 0 {
		items = items[min(offset, len(items)):]
	}
	if limit, err := strconv.Atoi(c.query.Get("limit")); err == nil && limit > 0 {
		items = items[:min(limit, len(items))]
	}
	return append([]T{}, items...)
}

// decode reads the body of the request. code is for a body that is not the right JSON.
func (c *call) decode(body any, code catalog.Code) error {
	raw, err := service.ReadBody(c.request, maxRequestBytes)
	if _, ok := errors.AsType[*text.LimitError](err); ok {
		return catalog.Errorf(catalog.SchemaTooLarge, "The request is too large. The limit is %d bytes.", maxRequestBytes)
	}
	if err == nil {
		err = c.chargeBody(raw)
	}
	if _, ok := errors.AsType[*budget.ExceededError](err); ok {
		return err
	}

	var content string
	if err == nil {
		content, err = text.Decode(raw)
	}
	if err == nil {
		err = json.Unmarshal([]byte(content), body)
	}
	if wrongType, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrongType.Field != "" {
		field := text.JSONField(wrongType)
		if field == "schema" {
			return catalog.Errorf(code, `The field "schema" must be a string. Put the schema in quotes, and escape the quotes in it.`)
		}
		return catalog.Errorf(code, "The field %q cannot be this JSON %s.", field, wrongType.Value)
	}
	if err != nil {
		return catalog.Errorf(catalog.BadRequest, "The body of the request is not a JSON object: %s.", text.ExplainJSON(err))
	}
	return nil
}
