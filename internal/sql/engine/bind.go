package engine

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// bind checks the query of a new view, and returns the view with its columns and with what its names mean.
func (x *resolver) bind(s *syntax.CreateView) (*catalog.View, error) {
	v := &catalog.View{
		Name:         s.Name.Value,
		Kind:         s.Kind,
		Definition:   s.Definition,
		ListsColumns: s.Columns != nil,
	}

	planner := *x.planner
	planner.Checker = new(*planner.Checker)
	planner.Resolve = func(name syntax.Name) (*plan.Source, int32, error) {
		source, partitions, err := x.resolve(name)
		if err != nil {
			return nil, 0, err
		}
		if source.Empty {
			return nil, 0, name.Pos.Errorf("%s has no values to infer columns from, and a view keeps its columns; "+
				"write a record, or declare them with CREATE STREAM", source.Noun())
		}

		v.Inputs = append(v.Inputs, x.inputOf(source, name.Pos))
		return source, partitions, nil
	}

	p, err := planner.Query(s.Query)
	if err != nil {
		return nil, err
	}

	v.Columns = p.Fields()
	return v, nameColumns(v, s)
}

func (x *resolver) inputOf(source *plan.Source, pos syntax.Pos) catalog.Input {
	if source.Inferred || x.catalog.KindOf(source.Name) == "" {
		return catalog.Input{Pos: pos, Undeclared: source}
	}

	return catalog.Input{Pos: pos, Name: source.Name, Original: source.Name, Columns: len(source.Columns)}
}

// nameColumns gives a view the names that its statement lists, and checks that all differ.
func nameColumns(v *catalog.View, s *syntax.CreateView) error {
	if len(s.Columns) > len(v.Columns) {
		return s.Columns[len(v.Columns)].Pos.Errorf("the query has %d columns, and the list has %d names; remove some",
			len(v.Columns), len(s.Columns))
	}
	for i, name := range s.Columns {
		v.Columns[i].Name = name.Label()
	}

	seen := map[string]bool{}
	for _, column := range v.Columns {
		if seen[column.Name] {
			return s.Query.Pos.Failf(sqlstate.DuplicateColumn,
				"two columns have the name %s; give one another with AS", syntax.Spell(column.Name))
		}
		seen[column.Name] = true
	}

	return nil
}

// resolveView is resolve for a plain view. The reader needs the rights to its inputs.
func (x *resolver) resolveView(v *catalog.View) (*plan.Source, error) {
	if err := x.guard.checkVisible(v); err != nil {
		return nil, err
	}

	if v.Kind == syntax.MaterializedView {
		return nil, errIncomplete(v)
	}

	x.meter.Hold(viewSize(v) + int(syntax.ParseBytes(syntax.Text{SQL: v.Definition.SQL})))
	query, err := v.Definition.Parse()
	if err != nil {
		return nil, fmt.Errorf("the query of %s is unreadable: %v; upgrade this server, or replace the view", v.Noun(), err)
	}

	if !slices.Contains(x.expanded, v.Name) {
		x.expanded = append(x.expanded, v.Name)
	}

	source := viewSource(v)
	source.Expansion = &plan.Expansion{
		Query:   query,
		Resolve: func(name syntax.Name) (*plan.Source, int32, error) { return x.resolveInput(v, name) },
	}
	return source, nil
}

// viewSource returns a source with the name and the columns of a plain view.
func viewSource(v *catalog.View) *plan.Source {
	source := &plan.Source{Name: v.Name, Kind: syntax.View}
	for _, field := range v.Columns {
		source.Columns = append(source.Columns, plan.Column{Field: field})
	}

	return source
}

// resolveInput is resolve for a name in the query of a view.
func (x *resolver) resolveInput(v *catalog.View, name syntax.Name) (*plan.Source, int32, error) {
	var in catalog.Input
	if i := slices.IndexFunc(v.Inputs, func(in catalog.Input) bool { return in.Pos == name.Pos }); i >= 0 {
		in = v.Inputs[i]
	}

	switch {
	case in.Undeclared != nil && !in.Undeclared.Inferred && in.Undeclared.Topic == x.ProcessingLog.Topic:
		return x.resolveProcessingLog()
	case in.Undeclared != nil:
		t, err := x.guard.authorize(in.Undeclared.Topic, kmsg.ACLOperationRead)
		return in.Undeclared, t.Partitions, err
	case x.catalog.KindOf(in.Name) == "":
		return nil, 0, name.Pos.Errorf("the catalog lacks its input %s; upgrade this server, or replace the view",
			syntax.Shorten(name.Spelling))
	}

	source, partitions, err := x.resolve(syntax.Name{Value: in.Name})
	if err != nil || len(source.Columns) <= in.Columns {
		return source, partitions, err
	}

	// Later columns stay in the source, because a format may need all of them to read a record.
	narrowed := *source
	narrowed.Columns = slices.Clone(source.Columns)
	for i := in.Columns; i < len(narrowed.Columns); i++ {
		narrowed.Columns[i].Hidden = true
	}

	return &narrowed, partitions, nil
}
