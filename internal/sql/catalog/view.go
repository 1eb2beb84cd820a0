package catalog

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// View is the definition of a view. A materialized one also has a source of the same name, and a query that creates it.
type View struct {
	Name string `json:"name"`
	// Kind is syntax.View or syntax.MaterializedView.
	Kind       syntax.SourceKind `json:"kind"`
	Definition syntax.Definition `json:"definition"`
	Columns    []types.Field     `json:"columns"`
	// ListsColumns says that the statement has named the columns.
	ListsColumns bool    `json:"listsColumns,omitempty"`
	Inputs       []Input `json:"inputs,omitempty"`
	// Owner is the principal that created it, or empty without logins.
	Owner string `json:"owner,omitempty"`
}

// Input binds a name in the query of a view to what it meant when the view was created.
type Input struct {
	// Pos is the place of the name.
	Pos syntax.Pos `json:"pos"`
	// Name is the present name of a source or a view in the catalog, and Original its name at that time.
	Name     string `json:"name,omitempty"`
	Original string `json:"original,omitempty"`
	// Columns is how many it had. The view does not see the ones that were added since.
	Columns int `json:"columns,omitempty"`
	// Undeclared replaces the fields above for what the catalog lacks, such as a topic with inferred columns.
	Undeclared *plan.Source `json:"undeclared,omitempty"`
}

// Noun returns its kind and its name, for a message.
func (v *View) Noun() string { return v.Kind.Noun() + " " + syntax.Spell(v.Name) }

// Reads reports whether its own query names a source or a view.
func (v *View) Reads(name string) bool {
	return slices.ContainsFunc(v.Inputs, func(in Input) bool { return in.Name == name })
}

// MeansSame reports whether two views have the same query on the same inputs.
func (v *View) MeansSame(other *View) bool {
	isSame := func(a, b Input) bool {
		return a.Name == b.Name && a.Columns == b.Columns &&
			reflect.DeepEqual(a.Undeclared.WithoutChecks(), b.Undeclared.WithoutChecks())
	}

	a, b := v.Definition, other.Definition
	return a.SQL == b.SQL && maps.Equal(a.Variables, b.Variables) && maps.EqualFunc(a.Types, b.Types, types.Type.Equal) &&
		slices.EqualFunc(v.Inputs, other.Inputs, isSame)
}

// Query returns the text of its query, with the present names of its inputs.
func (v *View) Query() string {
	names := map[syntax.Pos]string{}
	for _, in := range v.Inputs {
		if in.Name != in.Original {
			names[in.Pos] = syntax.QuoteStandard(syntax.Lowered(in.Name))
		}
	}

	if len(names) == 0 {
		return v.Definition.SQL
	}
	return v.Definition.Renamed(names)
}

// Statement returns a statement that creates it under its present name.
func (v *View) Statement() string {
	head := "CREATE " + string(v.Kind) + " " + syntax.QuoteStandard(syntax.Lowered(v.Name))
	if v.ListsColumns {
		var names []string
		for _, column := range v.Columns {
			names = append(names, syntax.QuoteStandard(column.Name))
		}
		head += " (" + strings.Join(names, ", ") + ")"
	}

	return head + " AS " + v.Query() + ";"
}

// KindOf returns what has a name, or "" if nothing has. Streams, tables and views share their names.
func (c *Catalog) KindOf(name string) syntax.SourceKind {
	if v := c.Views[name]; v != nil {
		return v.Kind
	}
	if s := c.Sources[name]; s != nil {
		return s.Kind
	}

	return ""
}

// Names returns the sorted names of all sources and views.
func (c *Catalog) Names() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(c.Sources)), maps.Keys(c.Views))
	slices.Sort(names)

	return slices.Compact(names)
}

// Dependents returns the other views that read some sources or views, directly or not. The nearest come first.
func (c *Catalog) Dependents(names ...string) (dependents []*View) {
	readers := map[string][]*View{}
	for _, name := range slices.Sorted(maps.Keys(c.Views)) {
		for _, in := range c.Views[name].Inputs {
			readers[in.Name] = append(readers[in.Name], c.Views[name])
		}
	}

	seen := map[string]bool{}
	for _, name := range names {
		seen[name] = true
	}

	for queue := slices.Clone(names); len(queue) > 0; queue = queue[1:] {
		for _, v := range readers[queue[0]] {
			if !seen[v.Name] {
				seen[v.Name] = true
				queue = append(queue, v.Name)
				dependents = append(dependents, v)
			}
		}
	}

	return dependents
}

// TopicsOf returns the sorted topics that a query on a source or a view reads. For a materialized view, that is its own.
func (c *Catalog) TopicsOf(name string) []string {
	topics := map[string]bool{}
	seen := map[string]bool{}

	for queue := []Input{{Name: name}}; len(queue) > 0; queue = queue[1:] {
		switch in := queue[0]; {
		case in.Undeclared != nil:
			topics[in.Undeclared.Topic] = true
		case c.Sources[in.Name] != nil:
			topics[c.Sources[in.Name].Topic] = true
		case c.Views[in.Name] != nil && !seen[in.Name]:
			seen[in.Name] = true
			queue = append(queue, c.Views[in.Name].Inputs...)
		}
	}

	return slices.Sorted(maps.Keys(topics))
}

// CreatorOf returns the query that came with a source, or nil.
func (c *Catalog) CreatorOf(source string) *Query {
	for _, q := range c.Queries {
		if q.Creates && q.Plan.Sink.Name == source {
			return q
		}
	}

	return nil
}
