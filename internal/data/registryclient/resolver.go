package registryclient

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/footprint"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxCached is how many schemas a Resolver keeps.
	maxCached = 10_000
	// cacheShare divides a memory budget to give the limit on the total estimate of the cached schemas. A parsed schema
	// keeps about a third of its estimate.
	cacheShare = 4
)

// ErrUnusable is wrapped by the error for a schema that the registry has, and that cannot be parsed.
var ErrUnusable = errors.New("cannot be used")

// Parser parses a schema into what the caller works with. formats.Parse is one.
type Parser[T any] func(t schema.Type, text string, imports []schema.Import) (T, error)

// Resolver turns the ids in records into parsed schemas, and keeps them. It is safe for concurrent use.
type Resolver[T any] struct {
	client *Client
	parse  Parser[T]

	mu     sync.RWMutex // guards what follows
	parsed map[cacheKey]T
	bytes  int64 // the estimates of parsed
}

type cacheKey struct {
	header  schema.Header
	context string
}

// NewResolver returns a Resolver with an empty cache.
func NewResolver[T any](client *Client, parse Parser[T]) *Resolver[T] {
	return &Resolver[T]{client: client, parse: parse, parsed: map[cacheKey]T{}}
}

// Cached is Resolve without the registry. It reports whether it has the schema.
func (r *Resolver[T]) Cached(h schema.Header, subject string) (T, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	parsed, ok := r.parsed[cacheKey{h, InContextOf(subject, "")}]
	return parsed, ok
}

// Resolve returns the schema that a record names. subject selects the context of an id, and may be empty. It charges the
// memory budget of ctx while it parses, and keeps no more schemas than suit that budget.
func (r *Resolver[T]) Resolve(ctx context.Context, h schema.Header, subject string) (T, error) {
	parsed, ok := r.Cached(h, subject)
	if ok {
		return parsed, nil
	}

	ctx, account := budget.Scope(ctx)
	defer account.Close()

	key := cacheKey{h, InContextOf(subject, "")}
	found, err := r.client.ByHeader(ctx, h, key.context)
	if err != nil {
		return parsed, fmt.Errorf("schema %s: %w", h, err)
	}
	imports, err := r.client.Imports(ctx, subject, found.References)
	if err != nil {
		return parsed, fmt.Errorf("schema %s: %w", h, err)
	}

	t := schema.Type(found.Type.String())
	cost := footprint.Estimate(t, found.Schema, imports).Bytes
	if err := account.Charge("the schema", cost); err != nil {
		return parsed, err
	}
	if parsed, err = r.parse(t, found.Schema, imports); err != nil {
		return parsed, fmt.Errorf("schema %s %w: %w", h, ErrUnusable, err)
	}

	r.keep(key, parsed, cost, account.Pool())
	return parsed, nil
}

// keep adds a schema to the cache, and first empties the cache if it is full. A schema that is too large on its own
// therefore stays until the next one arrives; otherwise every record would parse it again.
func (r *Resolver[T]) keep(key cacheKey, parsed T, cost int64, memory *budget.Pool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.parsed) >= maxCached || memory != nil && r.bytes+cost > memory.Limit()/cacheShare {
		clear(r.parsed)
		r.bytes = 0
	}

	r.parsed[key] = parsed
	r.bytes += cost
}
