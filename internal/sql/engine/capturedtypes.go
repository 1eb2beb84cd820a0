package engine

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// typesLife is how long the database's types of a topic's columns are remembered.
const typesLife = 10 * time.Second

// deviation says how a type of the database differs from the column that it becomes.
type deviation struct {
	// uses are those that can give another answer.
	uses        plan.Use
	description string
}

func deviationOf(databaseType string) deviation {
	const comparisons = plan.Sorts | plan.Ranges

	switch databaseType {
	case "":
		return deviation{}
	case format.EnumType:
		return deviation{comparisons, "is an enum in the database, but is ordered by its letters here; " +
			"use = or IN, or order it with CASE"}
	case format.PaddedType:
		return deviation{plan.Ranges | plan.Equates | plan.Computes, "is char(n) in the database, but its trailing " +
			"spaces count here; use rtrim() on it"}
	case format.CaselessType:
		return deviation{comparisons | plan.Equates | plan.Groups | plan.Computes, "is citext in the database, but its " +
			"case counts here; use lower() on it"}
	case format.JSONType:
		return deviation{comparisons | plan.Equates, "is JSON in the database, but is compared as text here; " +
			"take the value with ->> and cast it"}
	case format.BitsType:
		return deviation{comparisons | plan.Equates, "is a string of bits in the database, but is compared as bytes here, " +
			"the lowest first; use encode() with 'hex' on it"}
	case format.ZonedTimeType:
		return deviation{comparisons | plan.Equates, "is a time with a zone in the database, but is text in UTC here, without " +
			"its zone; compare substr() of it with a time in UTC"}
	case format.DurationType:
		return deviation{^plan.Use(0), "is an interval whose events count a month as 30.4375 days; if it has months, " +
			"set the connector's interval.handling.mode=string, and copy the table again"}
	}

	return deviation{comparisons, "is " + databaseType + " in the database, but is ordered as text here; if that is what you " +
		"want, use lower() on it"}
}

// checkCapturedTypes refuses a plan that uses a captured column in a way in which its database would give another answer.
// ksqlDB's dialect only warns, and so does an interval, which is right unless it has months.
func (x *resolver) checkCapturedTypes(p *plan.Plan) error {
	if !slices.ContainsFunc(p.Sources(), func(s *plan.Source) bool { return s.HasChangeEvents() || s.Materialized }) {
		return nil
	}

	isRefused := map[string]bool{} // by the text of each deviation
	for column, uses := range p.Lineage().Uses {
		if column.Source.Materialized {
			uses &^= plan.Returns // the view's creator was told
		}

		// Only an interval has other values. The others need no request unless the query works with them.
		t := column.Source.Columns[column.Index].Type
		mayDiffer := t.Has(types.KindString) || t.Has(types.KindJSON) || t.Has(types.KindBytes)
		if uses == 0 || !t.Has(types.KindInterval) && (!mayDiffer || uses == plan.Returns) {
			continue
		}

		for _, origin := range x.capturedOrigins(column) {
			name := origin.Source.Columns[origin.Index].Name
			databaseType := x.databaseTypes(origin.Source.Topic)[strings.ToLower(name)]
			if d := deviationOf(databaseType); d.uses&uses != 0 {
				text := fmt.Sprintf("the result may differ from the database's, because the column %s of %s %s",
					syntax.Spell(name), origin.Source.Noun(), d.description)
				isRefused[text] = p.IsStrict() && databaseType != format.DurationType
			}
		}
	}

	for _, text := range slices.Sorted(maps.Keys(isRefused)) {
		if isRefused[text] {
			return sqlstate.FeatureNotSupported.Errorf("%s", text)
		}
		x.warn(text)
	}

	return nil
}

// capturedOrigins returns the captured columns whose values a column has, also through materialized views.
func (x *resolver) capturedOrigins(column plan.SourceColumn) (origins []plan.SourceColumn) {
	if column.Source.HasChangeEvents() {
		return []plan.SourceColumn{column}
	}

	view := x.catalog.CreatorOf(column.Source.Name)
	if !column.Source.Materialized || view == nil {
		return nil
	}

	name := column.Source.Columns[column.Index].Name
	if i := slices.IndexFunc(view.Plan.Columns, func(c plan.Output) bool { return c.Name == name }); i >= 0 {
		for _, below := range view.Plan.Lineage().Results[i] {
			origins = append(origins, x.capturedOrigins(below)...)
		}
	}
	return origins
}

// knownTypes are the database's types of a topic's columns, by their names in lower case.
type knownTypes struct {
	types   map[string]string
	expires time.Time
}

// databaseTypes returns what the connector says about the columns of a topic, or else what the events' schema shows. It
// returns nothing after an error, which the query will meet too.
func (x *resolver) databaseTypes(topic string) map[string]string {
	cache := &x.Engine.captures
	cache.mu.Lock()
	maps.DeleteFunc(cache.types, func(_ string, known knownTypes) bool { return time.Now().After(known.expires) })
	known, ok := cache.types[topic]
	cache.mu.Unlock()
	if ok {
		return known.types
	}

	statuses, err := x.viewWatcher().statuses(x.ctx, []string{topic})
	if err != nil {
		return nil
	}

	found := statuses[topic].Types
	if found == nil {
		table, err := x.sampleCaptured(topic)
		if err != nil || table.Columns == nil {
			return nil
		}
		found = table.DatabaseTypes
	}

	known = knownTypes{types: map[string]string{}, expires: time.Now().Add(typesLife)}
	for name, databaseType := range found {
		known.types[strings.ToLower(name)] = databaseType
	}

	cache.mu.Lock()
	defer cache.mu.Unlock()

	cache.types[topic] = known
	return known.types
}
