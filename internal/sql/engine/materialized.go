package engine

import (
	"errors"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// planView returns the stored plan of a materialized view, with its Sink.
func (x *execution) planView(query *syntax.Select, columns []syntax.Name, name, topic string) (*plan.Plan, error) {
	return nil, errors.New("materialized views are not supported yet")
}

// refreshView waits until a materialized view covers what was written before.
func (x *execution) refreshView(q *catalog.Query) error {
	return errors.New("materialized views are not supported yet")
}
