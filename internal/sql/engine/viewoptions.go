package engine

import (
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// viewOptions reads the WITH clause of a materialized view.
func viewOptions(s *syntax.CreateView) *plan.With {
	with := plan.ReadWith(s.With, "KAFKA_TOPIC", "REPLICAS", "POOL")
	with.Identifier("POOL")
	return with
}
