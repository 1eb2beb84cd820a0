package engine

import (
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// describeSource describes a declared source, or else a topic as a query would read it.
func (x *inspector) describeSource(s *syntax.Describe) (Result, error) {
	c, err := x.guard.visible()
	if err != nil {
		return nil, err
	}

	name := s.Name
	if err := x.names.localize(&name); err != nil {
		return nil, err
	}

	source := c.Sources[name.Value]
	if source == nil {
		if source, _, err = x.resolver.resolve(s.Name); err != nil {
			return nil, err
		}
	}
	entity := x.sourceEntity(c, source, s.Extended)
	var status any
	if v := c.Views[source.Name]; v != nil && !source.Inferred {
		view := x.viewEntity(c, v)
		status = view["status"]
		entity["view"] = view
		entity["type"] = v.Kind
		entity["statement"] = view["statement"]
		entity["owner"] = v.Owner
	}

	var frontier string
	if source.HasChangeEvents() {
		entity["frontier"], frontier = x.describeFrontier(source)
	}

	if !s.Extended {
		l := x.newListing("sourceDescription", "column", "type", "role")
		for _, column := range source.ShownColumns() {
			l.add(column.Name, column.Type.String(), roleOf(source, column))
		}
		if status != nil {
			l.add("", "", status)
		}
		if frontier != "" {
			l.add("", "", frontier)
		}
		return l.with("sourceDescription", entity)
	}
	l := x.newListing("sourceDescription", "property", "value")
	for _, p := range [][2]string{
		{"name", "name"}, {"type", "type"}, {"topic", "topic"}, {"partitions", "partitions"}, {"replicas", "replication"},
		{"key format", "keyFormat"}, {"value format", "valueFormat"}, {"windows", "windowType"}, {"time column", "timestamp"},
		{"owner", "owner"}, {"statement", "statement"},
	} {
		isOfTopic := p[0] == "partitions" || p[0] == "replicas"
		if v := entity[p[1]]; v != nil && fmt.Sprint(v) != "" && (source.Topic != "" || !isOfTopic) {
			l.add(p[0], fmt.Sprint(v))
		}
	}
	for _, column := range source.ShownColumns() {
		l.add("column", column.String())
	}
	for _, column := range source.ShownColumns() {
		if column.Type.Contains(func(t types.Type) bool { return t.Local }) { // its type has the same name as an instant's
			l.add("without time zone", column.String())
		}
	}
	if frontier != "" {
		l.add("capture", frontier)
	}
	readers, writers := c.QueriesOf(source.Name)
	for _, q := range writers {
		l.add("written by", q.ID+": "+x.stateOf(q).String())
	}
	if status != nil && len(writers) == 0 {
		l.add("status", status)
	}
	for _, v := range sorted(c.Views) {
		if v.Kind == syntax.View && v.Reads(source.Name) {
			l.add("read by", v.Noun())
		}
	}
	for _, q := range readers {
		l.add("read by", q.ID+": "+x.stateOf(q).String())
	}
	return l.with("sourceDescription", entity)
}

// String returns the state with its counts, its failure and its warnings.
func (s QueryState) String() string {
	text := s.State
	switch {
	case s.State == QueryError:
		text += fmt.Sprintf(", %v", s.Failure)
		if s.Lag > 0 {
			text += fmt.Sprintf(", lag %d", s.Lag)
		}
	case s.isView:
		text += s.viewProgress()
	case s.State == QueryRunning:
		text += fmt.Sprintf(", lag %d, unreadable records %d, failed expressions %d", s.Lag, s.Skipped, s.Failed)
	}

	if s.Late > 0 {
		text += fmt.Sprintf(", late rows %d", s.Late)
	}
	if s.Dropped > 0 {
		text += fmt.Sprintf(", dropped rows %d", s.Dropped)
	}
	if s.Warned > 0 {
		text += fmt.Sprintf(", records with warnings %d", s.Warned)
	}
	if s.Stall != "" && s.State != QueryError {
		text += ", stalled: " + s.Stall
	}
	for _, warning := range s.Warnings {
		text += "; warning: " + warning
	}
	return text
}

// roleOf returns what follows the type in the declaration of a column.
func roleOf(s *plan.Source, c plan.Column) string {
	if c.Role == plan.KeyRole && s.Kind == syntax.Table {
		return string(syntax.PrimaryKey)
	}
	return strings.TrimSpace(strings.TrimPrefix(c.String(), c.Field.String()))
}

// sourceEntity describes a source with the queries of a catalog.
func (x *inspector) sourceEntity(c *catalog.Catalog, s *plan.Source, extended bool) object {
	readers, writers := c.QueriesOf(s.Name)
	read, written, constraints := []object{}, []object{}, []string{}
	var statistics []string
	for _, q := range readers {
		read, constraints = append(read, x.runningQuery(q)), append(constraints, q.Plan.Sink.Name)
	}
	for _, q := range writers {
		written = append(written, x.runningQuery(q))
		if extended {
			statistics = append(statistics, q.ID+": "+x.stateOf(q).String())
		}
	}
	var t Topic
	if extended && s.Topic != "" {
		t, _ = x.Cluster.Topic(x.ctx, s.Topic) // a source outlives its topic, and has no partitions then
	}
	return object{
		"name": s.Name, "type": s.Kind, "topic": s.Topic,
		"fields": x.fieldEntities(s.ShownColumns()), "windowType": windowType(s.Window),
		"keyFormat": s.Key.Format, "valueFormat": s.Value.Format, "timestamp": s.TimeColumn, "statement": s.Statement,
		"readQueries": read, "writeQueries": written, "sourceConstraints": constraints, "extended": extended,
		"partitions": t.Partitions, "replication": t.Replicas, "statistics": strings.Join(statistics, "\n"), "errorStats": "",
		"queryOffsetSummaries": []object{}, "clusterStatistics": []object{}, "clusterErrorStats": []object{},
	}
}

func windowType(w *plan.KeyWindow) any {
	if w == nil {
		return nil
	}
	return w.Kind
}

func (x *inspector) fieldEntities(columns []plan.Column) []object {
	fields := []object{}
	for _, c := range columns {
		x.meter.Hold(entityCopies * (len(c.Name) + c.Type.Size()))
		field := object{"name": c.Name, "schema": schemaEntity(c.Type)}
		switch c.Role {
		case plan.KeyRole:
			field["type"] = "KEY"
		case plan.HeadersRole:
			field["type"] = "HEADER"
		case plan.HeaderRole:
			field["type"], field["headerKey"] = "HEADER", c.Header
		}
		fields = append(fields, field)
	}
	return fields
}

func schemaEntity(t types.Type) object {
	entity := object{"type": t.Kind, "fields": nil, "memberSchema": nil}
	switch {
	case t.Elem != nil:
		entity["memberSchema"] = schemaEntity(*t.Elem)
	case t.Kind == types.KindDecimal:
		entity["parameters"] = object{"precision": t.Precision, "scale": t.Scale}
	case t.Kind == types.KindStruct:
		fields := []object{}
		for _, f := range t.Fields {
			fields = append(fields, object{"name": f.Name, "schema": schemaEntity(f.Type)})
		}
		entity["fields"] = fields
	}
	return entity
}

func (x *inspector) describeFunction(name syntax.Name) (Result, error) {
	f := x.Functions.Lookup(strings.ToUpper(name.Value))
	if f == nil {
		advice := syntax.Suggest(name.Value, x.Functions.Names(), "SHOW FUNCTIONS lists them")
		return nil, name.Pos.Failf(sqlstate.UndefinedFunction,
			"there is no function %s; %s", syntax.Shorten(name.Value), advice)
	}
	l, variants := x.newListing("describe_function", "signature", "description"), []object{}
	doc := strings.TrimSpace(f.Doc + " " + f.Warning)
	for i, v := range f.Variants {
		arguments := []object{}
		for _, p := range v.Params {
			arguments = append(arguments, object{"name": p.Name, "type": p.Type, "description": "", "isVariadic": p.Variadic})
		}
		variants = append(variants, object{"arguments": arguments, "returnType": v.Returns, "description": doc})
		if l.add(f.Signature(v), ""); i == 0 {
			l.rows[0][1] = doc
		}
	}
	for field, value := range (object{"name": f.Name, "type": f.Kind, "description": doc, "author": "Klamm", "version": "", "path": "internal"}) {
		l.entity[field] = value
	}
	return l.with("functions", variants)
}
