package catalog

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/plan"
)

// ViewsBelow returns the queries of the materialized views that a plan reads, also through others. Each comes after its inputs.
func (c *Catalog) ViewsBelow(p *plan.Plan) (views []*Query) {
	var visit func(*plan.Plan)
	visit = func(p *plan.Plan) {
		for _, source := range p.Sources() {
			if q := c.writerOf(source); q != nil && !slices.Contains(views, q) {
				visit(q.Plan)
				views = append(views, q)
			}
		}
	}

	visit(p)
	return views
}

// writerOf returns the query of a materialized view, or nil. It goes by the topic, which stays when a view is renamed.
func (c *Catalog) writerOf(source *plan.Source) *Query {
	if !source.Materialized {
		return nil
	}

	return c.ViewOfTopic(source.Topic)
}

// ViewOfTopic returns the query of the materialized view that writes a topic, or nil.
func (c *Catalog) ViewOfTopic(topic string) *Query {
	for _, q := range c.Queries {
		if q.Plan.View != nil && q.Plan.Sink.Topic == topic {
			return q
		}
	}

	return nil
}
