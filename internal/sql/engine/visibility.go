package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
)

// visible returns a copy of the catalog with only the sources, views and queries whose topics the user may describe.
func (x *guard) visible() (*catalog.Catalog, error) {
	topics, err := x.Cluster.Topics(x.ctx)
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	for _, topic := range topics {
		known[topic] = true
	}

	listing := x.Cluster.ForListing(x.ctx)
	isHiddenTopic := func(topic string) bool {
		if _, ok := known[topic]; !ok {
			// Brokers admit that a topic is missing only to a user who may describe it.
			_, topicErr := x.Cluster.Topic(listing, topic)
			known[topic] = topicErr == nil || errors.Is(topicErr, ErrNoTopic)
			if !known[topic] && !errors.Is(topicErr, ErrForbidden) {
				err = topicErr
			}
		}
		return !known[topic]
	}
	isHidden := func(s *plan.Source) bool { return isHiddenTopic(s.Topic) }

	c := x.catalog.Clone()
	if log := &x.ProcessingLog; c.KindOf(log.Stream) == "" && log.isListed(topics) {
		c.Sources[log.Stream] = log.source()
	}
	maps.DeleteFunc(c.Sources, func(_ string, s *plan.Source) bool { return isHidden(s) })
	maps.DeleteFunc(c.Views, func(name string, _ *catalog.View) bool {
		return slices.ContainsFunc(x.catalog.TopicsOf(name), isHiddenTopic)
	})
	maps.DeleteFunc(c.Queries, func(_ string, q *catalog.Query) bool {
		return isHidden(q.Plan.Sink) || slices.ContainsFunc(q.Plan.Sources(), isHidden)
	})
	if err != nil {
		return nil, err
	}

	return c, budget.FromContext(x.ctx).Charge("the listing", listingSize(c))
}

// checkVisible refuses a user who may not describe all topics of a view. Other errors could reveal its definition.
func (x *guard) checkVisible(v *catalog.View) error {
	for _, topic := range x.catalog.TopicsOf(v.Name) {
		switch _, err := x.Cluster.Topic(x.ctx, topic); {
		case errors.Is(err, ErrForbidden):
			return fmt.Errorf("you may not use %s: %w; ask for the right to read its topics", v.Noun(), ErrForbidden)
		case err != nil && !errors.Is(err, ErrNoTopic):
			return err
		}
	}

	return nil
}
