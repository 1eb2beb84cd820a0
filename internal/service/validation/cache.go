package validation

import (
	"sync/atomic"

	"github.com/klamm/klamm/internal/client/schemas"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/schema"
	"github.com/klamm/klamm/internal/protocol/schema/formats"
)

// cacheShare divides the memory budget, and gives the most that the estimates of the cached schemas add up to. A parsed schema
// keeps about a third of its estimate.
const cacheShare = 2

// cache keeps parsed schemas, and starts afresh when they take too much memory. It is safe for concurrent use.
type cache struct {
	client   *schemas.Client
	memory   atomic.Pointer[budget.Pool] // nil without a limit
	resolver atomic.Pointer[schemas.Resolver[schema.Schema]]
	bytes    atomic.Int64
}

func newCache(client *schemas.Client) *cache {
	c := &cache{client: client}
	c.clear()
	return c
}

func (c *cache) clear() {
	c.bytes.Store(0)
	c.resolver.Store(schemas.NewResolver(c.client, c.parse))
}

// parse is formats.Parse within the memory budget.
func (c *cache) parse(t schema.Type, text string, imports []schema.Import) (schema.Schema, error) {
	memory := c.memory.Load()
	if memory == nil {
		return formats.Parse(t, text, imports)
	}

	account := memory.Open()
	defer account.Close()

	cost := formats.Estimate(t, text, imports).Bytes
	if err := account.Charge("the schema", cost); err != nil {
		return nil, err
	}

	// A schema that is too large on its own stays until the next one comes. Otherwise every record would parse it again.
	if total := c.bytes.Add(cost); total > cost && total > memory.Limit()/cacheShare {
		c.clear()
	}

	return formats.Parse(t, text, imports)
}
