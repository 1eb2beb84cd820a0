package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Listing is the result of SHOW, DESCRIBE, EXPLAIN, ASSERT and the statements about connectors. As JSON, it is ksqlDB's entity.
type Listing interface {
	Result
	json.Marshaler
	// Table returns it for people to read. The columns are STRING, INTEGER, BIGINT or BOOLEAN.
	Table() ([]types.Field, []types.Row)
	// Warnings returns what the user should know besides the table.
	Warnings() []string
}

// object is a JSON object.
type object = map[string]any

// listing implements Listing.
type listing struct {
	entity   object
	columns  []types.Field
	rows     []types.Row
	warnings []string
}

// newListing returns a listing without rows. Its columns are STRING, unless add finds another type.
func (x *execution) newListing(entityType string, columns ...string) *listing {
	warnings := []object{}
	for _, w := range x.planner.Warnings {
		warnings = append(warnings, object{"message": w})
	}
	l := &listing{entity: object{"@type": entityType, "statementText": x.sql, "warnings": warnings}}
	l.warnings = x.planner.Warnings
	for _, name := range columns {
		l.columns = append(l.columns, types.Field{Name: name, Type: types.Of(types.KindString)})
	}
	return l
}

// IsResult implements Result.
func (*listing) IsResult() {}

// Table implements Listing.
func (l *listing) Table() ([]types.Field, []types.Row) { return l.columns, l.rows }

// Warnings implements Listing.
func (l *listing) Warnings() []string { return l.warnings }

// MarshalJSON implements Listing.
func (l *listing) MarshalJSON() ([]byte, error) { return json.Marshal(l.entity) }

func (l *listing) add(row ...any) {
	for i, v := range row {
		switch v.(type) {
		case bool:
			l.columns[i].Type = types.Of(types.KindBoolean)
		case int32:
			l.columns[i].Type = types.Of(types.KindInt)
		case int64:
			l.columns[i].Type = types.Of(types.KindBigInt)
		}
	}
	l.rows = append(l.rows, row)
}

// with sets a field of the entity.
func (l *listing) with(field string, value any) (Result, error) {
	l.entity[field] = value
	return l, nil
}

// inspect carries out the statements that change nothing in the catalog.
func (x *execution) inspect(statement syntax.Statement) (Result, error) {
	switch s := statement.(type) {
	case *syntax.Show:
		return x.show(s)
	case *syntax.Describe:
		switch s.What {
		case "FUNCTION":
			return x.describeFunction(s.Name)
		case "CONNECTOR":
			return x.describeConnector(s.Name)
		}
		return x.describeSource(s)
	case *syntax.Explain:
		return x.explain(s)
	case *syntax.Print:
		return x.print(s)
	case *syntax.Assert:
		return x.assert(s)
	case *syntax.CreateConnector:
		return x.createConnector(s)
	case *syntax.DropConnector:
		return x.dropConnector(s)
	}
	return nil, fmt.Errorf("the engine cannot carry out a %T", statement)
}

// visible returns a copy of the catalog with only the sources, views and queries whose topics the user may describe.
func (x *execution) visible() (*catalog.Catalog, error) {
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

// sorted returns the values of a map in the order of their keys.
func sorted[T any](m map[string]T) (values []T) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		values = append(values, m[key])
	}
	return values
}
