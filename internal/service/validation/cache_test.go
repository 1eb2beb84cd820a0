package validation

import (
	"errors"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/schema"
)

func TestParsedSchemasStayWithinTheMemoryBudget(t *testing.T) {
	c := newCache(nil)
	c.memory.Store(budget.New(8 << 20))
	text := func(subschemas int) string { return `{"allOf":[` + strings.Repeat("{},", subschemas) + `{}]}` }

	_, err := c.parse(schema.JSON, text(10_000), nil)
	if _, ok := errors.AsType[*budget.ExceededError](err); !ok {
		t.Errorf("a schema beyond the budget: %v", err)
	}

	first := c.resolver.Load()
	for range 5 {
		if _, err := c.parse(schema.JSON, text(1000), nil); err != nil {
			t.Fatal(err)
		}
	}

	if c.resolver.Load() == first {
		t.Error("the cache has kept all schemas")
	}
}
