package exec

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/service/sql/eval"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
	"github.com/klamm/klamm/streams"
)

// group is a key, in one window if there are any, with the state of its aggregates.
type group struct {
	Key
	state    types.Row
	distinct []rowSet // for each function, the arguments that it has seen
	size     int      // the bytes that it has reserved
	added    int      // the bytes of its inputs since then
}

// grouper aggregates the rows of a pull query. As in standard SQL, NULL is a key like any other. No row is late.
type grouper struct {
	*puller
	*aggregates
	step    *plan.Aggregate
	windows streams.Windows // if they are tumbling or hopping
	groups  []*group
	byID    map[string]*group
	// byKey has the sessions of a key in order, or its open count windows.
	byKey map[string]*windowsOfKey
	id    []byte
}

type windowsOfKey struct {
	open []*group
	rows int
}

func (p *puller) aggregate(in *plan.Step, s *plan.Aggregate, next consumer) error {
	g := &grouper{puller: p, aggregates: p.aggregatesOf(s.Functions()), step: s, byID: map[string]*group{}, byKey: map[string]*windowsOfKey{}}
	if s.Window != nil {
		g.windows = hoppingWindows(s.Window)
	}
	columns := p.CompileAll(s.GroupBy)
	key, input := make(types.Row, len(columns)), make(types.Row, len(g.args))
	fill := func(into types.Row, funcs []eval.Func, row types.Row) {
		for i, f := range funcs {
			into[i] = f(row)
		}
	}
	if err := p.run(in, func(row types.Row) error {
		fill(key, columns, row)
		fill(input, g.args, row)
		if g.id = types.AppendRow(g.id[:0], key); s.Window == nil {
			return g.add(g.find(key, 0, 0), input)
		}
		ms, ok := row[plan.RowTime].(int64)
		if !ok {
			return nil
		}
		return g.addToWindows(key, ms, input)
	}); err != nil {
		return err
	}
	if len(g.groups) == 0 && len(columns) == 0 && s.Window == nil {
		g.newGroup(nil, 0, 0)
	}
	for _, found := range g.groups {
		if found.state == nil { // merged into another, or not complete
			continue
		}
		if err := cmp.Or(p.ctx.Err(), next(g.result(found.Key, found.state))); err != nil {
			return err
		}
	}
	return nil
}

func (g *grouper) newGroup(key types.Row, start, end int64) *group {
	created := &group{Key: Key{Values: slices.Clone(key), Start: start, End: end}, state: make(types.Row, len(g.functions))}
	if g.step.Window == nil || g.step.Window.Kind != syntax.Counting {
		g.groups = append(g.groups, created)
	}
	return created
}

// find returns the group of g.id.
func (g *grouper) find(key types.Row, start, end int64) *group {
	found := g.byID[string(g.id)]
	if found == nil {
		found = g.newGroup(key, start, end)
		g.byID[string(g.id)] = found
	}
	return found
}

func (g *grouper) add(to *group, input types.Row) (err error) {
	for i, f := range g.functions {
		if f.Grows { // it may search its state
			g.puller.meter.Check()
		}

		args := g.argsOf(i, input)
		if g.step.Calls[i].Expr.Distinct {
			if to.distinct == nil {
				to.distinct = slices.Repeat([]rowSet{{reserve: g.reserve}}, len(g.functions))
			}
			if added, err := to.distinct[i].add(args); err != nil {
				return err
			} else if !added {
				continue
			}
		}
		if to.state[i], err = f.Add(to.state[i], args); err != nil {
			return aggregateError(err)
		}
	}

	if to.size > 0 && g.stateBytes > 0 {
		return nil
	}

	// Measuring a state takes time in proportion to its size, so it waits until the inputs could have added an eighth.
	to.added += types.RowSize(input)
	if to.added < to.size/8 {
		return nil
	}

	before := to.size
	to.size = 2*entrySize + len(g.id) + types.RowSize(to.Values) + types.RowSize(to.state)
	to.added = 0
	return g.reserve(to.size - before)
}

func (g *grouper) addToWindows(key types.Row, ms int64, input types.Row) error {
	w := g.step.Window
	if w.Kind == syntax.Tumbling || w.Kind == syntax.Hopping {
		return g.addToHopping(key, ms, input)
	}
	windows := g.byKey[string(g.id)]
	if windows == nil {
		windows = &windowsOfKey{}
		g.byKey[string(g.id)] = windows
	}
	if w.Kind == syntax.Session {
		return g.addToSession(windows, key, ms, input)
	}
	return g.addToCountWindows(windows, key, ms, input)
}

func (g *grouper) addToHopping(key types.Row, ms int64, input types.Row) error {
	idSize := len(g.id)
	for start, end := range g.windows.Containing(time.UnixMilli(ms)) {
		g.id = binary.AppendVarint(g.id[:idSize], start.UnixMilli())
		if err := cmp.Or(g.ctx.Err(), g.add(g.find(key, start.UnixMilli(), end.UnixMilli()), input)); err != nil {
			return err
		}
	}
	return nil
}

func (g *grouper) addToSession(windows *windowsOfKey, key types.Row, ms int64, input types.Row) (err error) {
	gap := g.step.Window.Size.Milliseconds()
	i, _ := slices.BinarySearchFunc(windows.open, ms-gap, func(session *group, earliest int64) int { return cmp.Compare(session.End, earliest) })
	if i == len(windows.open) || windows.open[i].Start > ms+gap {
		windows.open = slices.Insert(windows.open, i, g.newGroup(key, ms, ms))
	}
	session := windows.open[i]
	if i+1 < len(windows.open) && windows.open[i+1].Start <= ms+gap {
		later := windows.open[i+1]
		if session.state, err = g.merge(session.state, later.state); err != nil {
			return err
		}
		session.End, later.state, windows.open = later.End, nil, slices.Delete(windows.open, i+1, i+2)
	}
	session.Start, session.End = min(session.Start, ms), max(session.End, ms)
	return g.add(session, input)
}

// addToCountWindows follows streams.CountWindows: a window ends after every AdvanceRows rows, and has up to Rows of them. Its bounds
// are the times of its earliest and its latest row.
func (g *grouper) addToCountWindows(windows *windowsOfKey, key types.Row, ms int64, input types.Row) error {
	w := g.step.Window
	position := windows.rows%w.AdvanceRows + 1
	windows.rows++
	for i, end := 0, w.AdvanceRows; end-w.Rows < position; i, end = i+1, end+w.AdvanceRows {
		if i == len(windows.open) {
			windows.open = append(windows.open, g.newGroup(key, ms, ms))
		}
		open := windows.open[i]
		open.Start, open.End = min(open.Start, ms), max(open.End, ms)
		if err := g.add(open, input); err != nil {
			return err
		}
	}
	if position == w.AdvanceRows {
		g.groups, windows.open = append(g.groups, windows.open[0]), windows.open[1:]
	}
	return nil
}
