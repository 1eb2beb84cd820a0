package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// commonTable is a query that WITH has named.
type commonTable struct {
	name syntax.Name
	rows relation
	id   int
	// view replaces the other fields in a query that keeps running.
	view *view
	// relations is what one use adds to Planner.relations.
	relations int

	// The rest is for a recursive query while it is being planned. Its rows have no step during its first part.
	isOpen   bool
	barriers int
	uses     int
}

// define plans the queries of WITH, and adds them to p.tables.
func (p *Planner) define(s *syntax.Select) error {
	p.barriers++
	defer func() { p.barriers-- }()

	first := len(p.tables)
	for i := range s.With {
		definition := &s.With[i]
		name := definition.Name
		if slices.ContainsFunc(p.tables[first:], func(t *commonTable) bool { return t.name.Label() == name.Label() }) {
			return name.Pos.Failf(sqlstate.DuplicateAlias,
				"WITH defines %s twice; rename one", syntax.Shorten(name.Spelling))
		}

		if err := p.countRelations(name.Pos, 1); err != nil {
			return err
		}
		if p.mode != Pull {
			p.tables = append(p.tables, &commonTable{name: name, view: &view{definition, slices.Clip(p.tables)}})
			continue
		}

		before := p.relations
		rows, err := p.definition(definition, s.Recursive)
		if err != nil {
			return err
		}

		p.tables = append(p.tables, &commonTable{name: name, rows: rows, id: p.newID(), relations: p.relations - before})
	}

	return nil
}

func (p *Planner) newID() int {
	p.ids++
	return p.ids
}

func (p *Planner) definition(definition *syntax.CommonTable, isRecursive bool) (r relation, err error) {
	if !isRecursive {
		return p.renamedQuery(definition.Query, definition)
	}

	self := &commonTable{name: definition.Name, id: p.newID(), isOpen: true}
	before := len(p.tables)
	p.tables = append(p.tables, self)
	defer func() { p.tables = p.tables[:before] }()

	s := definition.Query
	isUnion := s.From != nil && s.From.Set != nil && s.From.Set.Op == syntax.Union
	if !isUnion || s.OrderBy != nil || s.Limit != nil || s.Offset != nil {
		return p.renamedQuery(s, definition)
	}

	if err := p.define(s); err != nil {
		return r, err
	}

	return p.recursive(self, definition, s.From.Set)
}

func (p *Planner) renamedQuery(s *syntax.Select, definition *syntax.CommonTable) (relation, error) {
	r, err := p.inner(s)
	if err != nil {
		return r, err
	}

	return r.renamed(definition.Name, definition.Columns)
}

// recursive plans a UNION whose last query may read the rows of the round before.
func (p *Planner) recursive(
	self *commonTable, definition *syntax.CommonTable, union *syntax.SetOperation,
) (relation, error) {
	last := len(union.Queries) - 1
	start, err := p.setOperation(&syntax.SetOperation{Op: syntax.Union, All: true, Queries: union.Queries[:last]})
	if err == nil {
		start, err = start.renamed(definition.Name, definition.Columns)
	}
	if err != nil {
		return start, err
	}

	start = p.withMicros(start)
	self.rows, self.barriers = start, p.barriers
	round, err := p.inner(union.Queries[last])
	if err != nil {
		return round, err
	}

	r, err := p.combine(union, []relation{start, round})
	if err != nil || self.uses == 0 {
		return r, err
	}

	for i, column := range r.scope {
		if want := start.scope[i].Type; !column.Type.Equal(want) {
			return r, definition.Name.Pos.Failf(sqlstate.DatatypeMismatch,
				"the column %s starts as %s, and later rounds need %s; add a CAST to "+
					"the first query", syntax.Spell(column.Name), want, column.Type)
		}
	}

	if !union.All {
		r.Step = r.Inputs[0] // without the Distinct
	}
	r.Op = &Recursive{ID: self.id, Distinct: !union.All}

	return r, nil
}

// commonTable returns the query of WITH that a relation names, or nil.
func (p *Planner) commonTable(from *syntax.Relation) *commonTable {
	if from.Schema.Value != "" {
		return nil
	}

	for _, table := range slices.Backward(p.tables) {
		if from.Name.Find(1, func(int) string { return table.name.Label() }) != nil {
			return table
		}
	}

	return nil
}

func (p *Planner) useCommonTable(table *commonTable, pos syntax.Pos) (relation, error) {
	r := relation{scope: table.rows.scope, star: table.rows.star}
	if !table.isOpen {
		r.Step = &Step{Op: &Shared{ID: table.id}, Inputs: []*Step{table.rows.Step}, Width: len(r.scope)}
		return r, p.countRelations(pos, table.relations)
	}

	table.uses++
	if table.rows.Step == nil || table.uses > 1 || table.barriers != p.barriers {
		return r, pos.Failf(sqlstate.InvalidRecursion,
			"%s can only read itself once, in FROM of the last query of a UNION without ORDER BY "+
				"and LIMIT; write it as SELECT … UNION ALL SELECT … FROM %[1]s", syntax.Shorten(table.name.Spelling))
	}

	r.Step = &Step{Op: &Previous{ID: table.id}, Width: len(r.scope)}
	return r, nil
}
