package plan

import (
	"fmt"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

func (p *Planner) setOperation(set *syntax.SetOperation) (_ relation, err error) {
	inputs := make([]relation, len(set.Queries))
	for i, s := range set.Queries {
		if err := p.countRelations(s.Pos, 1); err != nil {
			return relation{}, err
		}
		if inputs[i], err = p.inner(s); err != nil {
			return relation{}, err
		}
	}

	return p.combine(set, inputs)
}

// combine applies a set operator. The columns have the names of the first input, and types that hold all values.
func (p *Planner) combine(set *syntax.SetOperation, inputs []relation) (relation, error) {
	pos := set.Queries[len(set.Queries)-1].Pos
	width := inputs[0].Width

	rows := make([][]*check.Expr, len(inputs))
	for i, in := range inputs {
		if in.Width != width {
			return in, pos.Errorf("the queries of %s have %d and %d columns; select as many in each", set.Op, width, in.Width)
		}
		rows[i] = in.results(pos)
	}

	columns, err := p.unifyColumns(rows, string(set.Op))
	if err != nil {
		return relation{}, err
	}

	step := &Step{Op: &Union{}}
	for i, in := range inputs {
		step.Inputs = append(step.Inputs, in.compute(rows[i]).Step)
	}
	for i := range columns {
		columns[i].Name = inputs[0].scope[i].Name
	}

	r := derived(step, columns)
	switch {
	case set.Op == syntax.Intersect:
		r.Op = &Intersect{All: set.All}
	case set.Op == syntax.Except:
		r.Op = &Except{All: set.All}
	case !set.All:
		r = r.then(&Distinct{})
	}

	return r, nil
}

// results returns an expression for each column of an inner query. A literal stays one, so that it can take the type
// of another query's column.
func (r relation) results(pos syntax.Pos) []*check.Expr {
	exprs := r.columns()
	project, isProject := r.Op.(*Project)

	for i, e := range exprs {
		e.Source.Pos = pos
		if isProject && project.Exprs[i].Op == check.OpConstant {
			exprs[i] = project.Exprs[i]
		}
	}

	return exprs
}

// unifyColumns converts rows of one width, in place, so that each column has one type.
func (p *Planner) unifyColumns(rows [][]*check.Expr, clause string) ([]types.Field, error) {
	columns := make([]types.Field, len(rows[0]))
	values := make([]*check.Expr, len(rows))

	for i := range columns {
		for j, row := range rows {
			values[j] = row[i]
		}

		common, err := p.Unify(values, fmt.Sprintf("the values in column %d of %s", i+1, clause))
		if err != nil {
			return nil, err
		}

		columns[i].Type = common
		for j, row := range rows {
			row[i] = values[j]
		}
	}

	return columns, nil
}

func (p *Planner) values(written [][]syntax.Expr) (relation, error) {
	rows := make([][]*check.Expr, len(written))
	hasSubquery := false

	for i, row := range written {
		if want := min(len(written[0]), maxColumns); len(row) != want {
			return relation{}, row[0].Source().Pos.Errorf("this row of VALUES has %d values; give each row %d", len(row), want)
		}

		for _, value := range row {
			e, err := p.Scalar(value, nil, "VALUES")
			if err != nil {
				return relation{}, err
			}

			rows[i] = append(rows[i], e)
			hasSubquery = hasSubquery || e.Find(check.OpSubquery) != nil
		}
	}

	columns, err := p.unifyColumns(rows, "VALUES")
	if err != nil {
		return relation{}, err
	}
	for i := range columns {
		columns[i].Name = p.ownName(fmt.Sprint("COLUMN", i+1))
	}

	if !hasSubquery {
		return derived(&Step{Op: &Values{Rows: rows}}, columns), nil
	}

	union := &Step{Op: &Union{}}
	for _, row := range rows {
		r, err := p.apply(oneRow(), &Project{Exprs: row})
		if err != nil {
			return r, err
		}

		r.Width = len(row)
		union.Inputs = append(union.Inputs, r.Step)
	}

	return derived(union, columns), nil
}
