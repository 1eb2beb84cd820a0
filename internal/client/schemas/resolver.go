package schemas

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/klamm/klamm/internal/protocol/schema"
)

// maxCached is how many schemas a Resolver keeps.
const maxCached = 10_000

// ErrUnusable is wrapped by the error for a schema that the registry has, and that cannot be parsed.
var ErrUnusable = errors.New("cannot be used")

// Parser parses a schema into what the caller works with. formats.Parse is one.
type Parser[T any] func(t schema.Type, text string, imports []schema.Import) (T, error)

// Resolver turns the ids in records into parsed schemas, and keeps them. It is safe for concurrent use.
type Resolver[T any] struct {
	client *Client
	parse  Parser[T]

	mu     sync.RWMutex // guards parsed
	parsed map[cacheKey]T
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
	parsed, ok := r.parsed[cacheKey{h, inContextOf(subject, "")}]
	return parsed, ok
}

// Resolve returns the schema that a record names. subject selects the context of an id, and may be empty.
func (r *Resolver[T]) Resolve(ctx context.Context, h schema.Header, subject string) (T, error) {
	parsed, ok := r.Cached(h, subject)
	if ok {
		return parsed, nil
	}
	key := cacheKey{h, inContextOf(subject, "")}
	found, err := r.client.ByHeader(ctx, h, key.context)
	if err != nil {
		return parsed, fmt.Errorf("schema %s: %w", h, err)
	}
	imports, err := r.client.Imports(ctx, subject, found.References)
	if err != nil {
		return parsed, fmt.Errorf("schema %s: %w", h, err)
	}
	if parsed, err = r.parse(schema.Type(found.Type.String()), found.Schema, imports); err != nil {
		return parsed, fmt.Errorf("schema %s %w: %w", h, ErrUnusable, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.parsed) >= maxCached {
		clear(r.parsed)
	}
	r.parsed[key] = parsed
	return parsed, nil
}
