package catalog

import (
	"github.com/klamm/klamm/internal/sql/plan"
)

// ViewsBelow returns the queries of the materialized views that a plan reads, also through others. Each comes after its inputs.
func (c *Catalog) ViewsBelow(p *plan.Plan) []*Query {
	return c.viewsThrough(p, func(s *plan.Source) bool { return s.Materialized })
}

// ViewsUpstream is ViewsBelow that also looks through the results of persistent queries.
func (c *Catalog) ViewsUpstream(p *plan.Plan) []*Query {
	return c.viewsThrough(p, func(s *plan.Source) bool { return s.Materialized || s.Derived })
}

func (c *Catalog) viewsThrough(p *plan.Plan, isFollowed func(*plan.Source) bool) (views []*Query) {
	seen := map[*Query]bool{}

	var visit func(*plan.Plan)
	visit = func(p *plan.Plan) {
		for _, source := range p.Sources() {
			if !isFollowed(source) {
				continue
			}

			q := c.writerOf(source)
			if q == nil || seen[q] {
				continue
			}

			seen[q] = true
			visit(q.Plan)
			if source.Materialized {
				views = append(views, q)
			}
		}
	}

	visit(p)
	return views
}

// writerOf returns the query that has created a source, or nil. It goes by the topic, which stays when a source is renamed.
func (c *Catalog) writerOf(source *plan.Source) *Query {
	if source.Materialized {
		return c.ViewOfTopic(source.Topic)
	}

	for _, q := range c.Queries {
		if q.Creates && q.Plan.Sink.Topic == source.Topic {
			return q
		}
	}
	return nil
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
