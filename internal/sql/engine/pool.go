package engine

import "github.com/klamm/klamm/internal/sql/catalog"

// choosePool sets the pool of a new materialized view.
func (x *execution) choosePool(*catalog.Query) error { return nil }
