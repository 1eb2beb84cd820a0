package sqltest

import (
	"context"

	"github.com/klamm/klamm/internal/client/erasures"
)

// HasErased implements engine.Cluster. Nothing is ever erased.
func (c *Cluster) HasErased(context.Context, string, *erasures.Watch) (bool, error) {
	return false, nil
}
