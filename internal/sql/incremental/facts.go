package incremental

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// facts are what is certain about the rows of a step, after any input.
type facts struct {
	// addsOnly says that no row is ever taken back, and grows that the number of rows follows a stream.
	addsOnly, grows bool

	// columns has a variable for each column, and row is one in which any two rows differ. The rules also mention the
	// variables of steps below.
	columns []variable
	row     variable
	rules   []rule
}

// variable is a value that each row has.
type variable int

// rule is a functional dependency: rows that agree in from agree in to. NULL agrees with NULL.
type rule struct{ from, to []variable }

func (f *facts) derive(from []variable, to ...variable) {
	f.rules = append(f.rules, rule{from, to})
}

// equate notes that two variables determine each other.
func (f *facts) equate(a, b variable) {
	f.derive([]variable{a}, b)
	f.derive([]variable{b}, a)
}

// isKey reports whether any two rows differ in some variables.
func (f *facts) isKey(variables []variable) bool {
	known := map[variable]bool{}
	learn := func(more []variable) {
		for _, v := range more {
			known[v] = true
		}
	}
	isUnknown := func(v variable) bool { return !known[v] }

	learn(variables)
	for before := -1; before < len(known) && !known[f.row]; {
		before = len(known)
		for _, r := range f.rules {
			if !slices.ContainsFunc(r.from, isUnknown) {
				learn(r.to)
			}
		}
	}

	return known[f.row]
}

func (f *facts) at(columns []int) (variables []variable) {
	for _, column := range columns {
		variables = append(variables, f.columns[column])
	}

	return variables
}

// key returns a minimal unique key among the first few columns, and prefers early ones. If there is none, it returns
// all these columns, and false.
func (f *facts) key(width int) (key []int, ok bool) {
	for column := range width {
		key = append(key, column)
	}
	if !f.isKey(f.at(key)) {
		return key, false
	}

	for size := 1; size < len(key); size *= 2 {
		if f.isKey(f.at(key[:size])) {
			key = key[:size]
		}
	}
	for i := len(key) - 1; i >= 0; i-- {
		if fewer := slices.Concat(key[:i], key[i+1:]); f.isKey(f.at(fewer)) {
			key = fewer
		}
	}

	return key, true
}

// deducer finds the facts of steps. It extends an input's facts in place, so they cannot be used afterwards.
type deducer struct{ variables variable }

func (d *deducer) newVariable() variable {
	d.variables++
	return d.variables
}

// widen adds columns that only the row determines.
func (d *deducer) widen(f *facts, width int) *facts {
	f.columns = slices.Clip(f.columns)
	for len(f.columns) < width {
		f.columns = append(f.columns, d.newVariable())
	}

	f.derive([]variable{f.row}, f.columns...)
	return f
}

// unrelated returns the facts of rows without a key.
func (d *deducer) unrelated(width int, inputs ...*facts) *facts {
	f := &facts{row: d.newVariable(), addsOnly: true}
	for _, in := range inputs {
		f.addsOnly = f.addsOnly && in.addsOnly
		f.grows = f.grows || in.grows
	}

	return d.widen(f, width)
}

// summary returns facts with new variables, for another reader of the same rows.
func (d *deducer) summary(f *facts) *facts {
	out := d.unrelated(len(f.columns), f)
	if key, ok := f.key(len(f.columns)); ok {
		out.derive(out.at(key), out.row)
	}

	return out
}

// computed returns a variable for each of some expressions.
func (d *deducer) computed(f *facts, exprs []*check.Expr) (variables []variable) {
	for _, e := range exprs {
		if e.Op == check.OpCast && e.Args[0].Type.Kind == types.KindInt && e.Type.Kind == types.KindBigInt {
			e = e.Args[0]
		}
		if e.Op == check.OpColumn {
			variables = append(variables, f.columns[e.Index])
			continue
		}

		var from []variable
		e.Walk(func(e *check.Expr) {
			if e.Op == check.OpColumn && e.Type.HasOneSpelling() {
				from = append(from, f.columns[e.Index])
			} else if e.Op == check.OpColumn {
				from = append(from, f.row)
			}
		})

		variables = append(variables, d.newVariable())
		f.derive(from, d.variables)
	}

	return variables
}

func (d *deducer) read(s *plan.Step, source *plan.Source) *facts {
	f := d.unrelated(s.Width)
	key := []int{plan.RowPartition, plan.RowOffset}

	if source.Kind == syntax.Table {
		_, key = source.Part(plan.KeyRole)
		if source.Window != nil {
			key = append(key, plan.WindowStart, plan.WindowEnd)
		}
	}

	f.addsOnly = source.Kind == syntax.Stream
	f.grows = f.addsOnly
	f.derive(f.at(key), f.row)
	return f
}

// groups returns the facts of one row for each value of some variables. The rules of the input hold for any row of a group.
func (d *deducer) groups(f *facts, keys []variable) *facts {
	f.row = d.newVariable()
	f.derive(keys, f.row)
	f.grows = false

	return f
}

func (d *deducer) aggregate(s *plan.Step, op *plan.Aggregate, in *facts) *facts {
	in.addsOnly = false
	if op.Sets == nil && op.Window == nil {
		in.columns = d.computed(in, op.GroupBy)
		return d.widen(d.groups(in, in.columns), s.Width)
	}

	f := d.unrelated(s.Width, in)
	keys := f.columns[:len(op.GroupBy)]
	if op.Sets != nil {
		f.derive(slices.Concat(keys, f.columns[s.Width-1:]), f.row)
		return f
	}

	f.derive(slices.Concat(keys, f.columns[s.Width-2:s.Width-1]), f.row)
	return f
}

// join takes the variables of each side's keys.
func (d *deducer) join(s *plan.Step, op *plan.Join, sides [2]*facts, keys [2][]variable) *facts {
	left, right := sides[0], sides[1]
	addsOnly := left.addsOnly && right.addsOnly && (op.Kind == plan.InnerJoin || op.Kind == plan.SemiJoin)
	if !givesPairs(op.Kind) {
		left.addsOnly = addsOnly
		left.grows = left.grows && !s.State.Expires
		return d.widen(left, s.Width)
	}

	f := d.unrelated(s.Width, left, right)
	f.addsOnly = addsOnly
	if op.Kind == plan.FullJoin {
		return f
	}

	f.columns = slices.Concat(left.columns, right.columns)
	f.derive([]variable{left.row, right.row}, f.row)
	f.derive([]variable{f.row}, left.row, right.row)

	switch op.Kind {
	case plan.InnerJoin:
		f.rules = slices.Concat(f.rules, left.rules, right.rules)
		for i := range op.Keys {
			f.equate(keys[0][i], keys[1][i])
		}
	case plan.RightJoin:
		d.pad(f, right, left, keys[0])
	default:
		d.pad(f, left, right, keys[1])
	}

	return f
}

// pad adds the rules of an outer join. Those of the padded side only hold among rows that agree in whether they are padded.
func (d *deducer) pad(f, kept, padded *facts, paddedKeys []variable) {
	isPadded := d.newVariable()
	f.rules = append(f.rules, kept.rules...)
	f.derive([]variable{kept.row}, append(slices.Clip(paddedKeys), isPadded)...)

	for _, r := range padded.rules {
		f.derive(append(slices.Clip(r.from), isPadded), r.to...)
	}
}
