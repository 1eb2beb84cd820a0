package incremental

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// The parts of an Over's state that follow from its rows.
const (
	orderedPart = 2
	sizesPart   = 3
)

// The first byte of a row's order.
const (
	failedOrder = 0 // its sort keys have no values, so its partition has an error
	validOrder  = 1
)

// sliding is an Over whose functions see only the rows near the current one. For a change, it computes the functions for the rows
// around it, before and after, and gives the results that differ. A row at the edge may lack some neighbors, but then it does
// not see the change, and has the same result both times.
//
// It computes a partition whole if that is cheaper, or has an error. Both ways give the same bytes, so either can take back what
// the other has given.
type sliding struct {
	*partitions
	op      *plan.Over
	reaches [2]reach
	// keys are the sort keys, and bounds are the sort keys of each reach.
	keys   *columns
	bounds [2]*columns

	// input has the changes of a step in the order of ordered, which has all rows. sizes has a partitionSize for each partition.
	input   *changes
	ordered *index
	sizes   part

	// compute runs the functions for the window. firstRow is its bounded.Env.FirstRow, if needsPosition.
	compute       func(bounded.Consumer) error
	window        []types.Row
	firstRow      int
	needsPosition bool
	memory        spill.Holder

	// These are about the current partition. spent counts the rows of its windows in this step.
	size    partitionSize
	stored  []byte
	spent   int64
	isWhole bool
}

// partitionSize describes a partition.
type partitionSize struct {
	rows int64
	// mayFail is 1 if it may have an error, which has to be taken back.
	mayFail int64
}

// newSliding returns nil if the functions of a step can see far rows.
func (c *Circuit) newSliding(s *plan.Step, op *plan.Over, whole *partitions) *sliding {
	reaches, isBounded := reachOf(op)
	needsPosition, ok := c.roundsByPosition(op)
	if !isBounded || !ok {
		return nil
	}

	o := &sliding{
		partitions:    whole,
		op:            op,
		reaches:       reaches,
		keys:          c.columns(exprsOf(op.OrderBy)...),
		bounds:        [2]*columns{c.columns(reaches[backward].bounds...), c.columns(reaches[forward].bounds...)},
		input:         c.newChanges(),
		ordered:       c.newIndex(s.State.ID, orderedPart),
		sizes:         c.newPart(s.State.ID, sizesPart),
		needsPosition: needsPosition,
		memory:        c.space.NewHolder(),
	}
	o.input.isAnonymous = true

	o.compute = c.compilePull(s, &o.firstRow, func(next bounded.Consumer) (err error) {
		for i := 0; i < len(o.window) && err == nil; i++ {
			err = next(o.window[i])
		}
		return err
	})

	c.adoptions = append(c.adoptions, o.adopt)
	return o
}

// step applies the changes of an input that has them by partition only. Old states have such waiting changes.
func (o *sliding) step(unordered *changes) {
	unordered.drain(o.sort)
	o.input.drainGroups(o.begin, o.add, o.end)
}

func (o *sliding) sort(c change) {
	data := append(c.key(), failedOrder)
	_ = catch(func() { // the whole partition fails with it
		values := o.keys.of(o.decode(c.row()))
		data = appendOrder(append(c.key(), validOrder), o.op.OrderBy, values)
	})

	o.input.addEncoded(change{data: append(data, c.row()...), keyEnd: c.keyEnd, orderEnd: len(data), weight: c.weight})
}

func (o *sliding) begin(first change) {
	o.key = first.key()
	o.stored = o.sizes.get(o.key)
	o.size = decodeSize(o.stored)
	o.spent, o.isWhole = 0, false
}

func (o *sliding) add(c change) {
	// Once the windows have cost as much as the whole partition, that is the cheaper way for the remaining changes.
	if !o.isWhole && (o.size.mayFail != 0 || o.spent >= o.size.rows || !o.slide(c)) {
		o.isWhole = true
		o.emitAll(-1)
	}

	o.ordered.add(c)
	o.rows.add(change{data: slices.Concat(c.key(), c.row()), keyEnd: c.keyEnd, orderEnd: c.keyEnd, weight: c.weight})
	o.size.rows = sum(o.size.rows, c.weight)
}

func (o *sliding) end(key []byte) {
	if o.isWhole {
		o.size.mayFail = 0
		if !o.emitAll(1) {
			o.size.mayFail = 1
		}
	}

	o.sizes.set(key, o.stored, o.size.encode())
}

// slide gives the results that a change alters. It gives none and reports false if anything fails.
func (o *sliding) slide(c change) bool {
	defer o.memory.Release()

	var before, after, old, updated []types.Row
	var err error

	row, copies := decode(c.row()), o.ordered.find(c).weight
	verify(copies+c.weight >= 0)
	if copies+max(c.weight, 0) > o.size.rows+1 { // all of them would be in memory
		return false
	}

	failure := catch(func() {
		before, after = o.neighbors(c, row, backward), o.neighbors(c, row, forward)
		slices.Reverse(before)

		o.firstRow = 0
		if o.needsPosition {
			o.firstRow = int(o.size.rows-copies) - len(before) - len(after)
		}

		if old, err = o.results(before, row, copies, after); err == nil {
			updated, err = o.results(before, row, copies+c.weight, after)
		}
	})
	if failure != nil || err != nil {
		return false
	}

	o.spent += int64(len(old))
	oldAfter, updatedAfter := len(old)-len(after), len(updated)-len(after)
	o.emitDifferences(old[:len(before)], updated[:len(before)])
	o.emitDifferences(old[len(before):oldAfter], updated[len(before):updatedAfter])
	o.emitDifferences(old[oldAfter:], updated[updatedAfter:])
	return true
}

// neighbors returns the rows in one direction from a change, the nearest first: those that see it, and all that these see.
func (o *sliding) neighbors(c change, row types.Row, direction int) (rows []types.Row) {
	// place is where a row is, counted from the change.
	type place struct {
		row          types.Row
		rows, groups int64
	}

	outward, inward := o.reaches[direction], o.reaches[1-direction]
	var current, lastAffected place
	lastAffected.row = row
	order := c.order()

	o.scanFrom(c, direction, func(e *entry) bool {
		if next := o.ordered.orderOf(e, o.key); !bytes.Equal(next, order) {
			order = bytes.Clone(next)
			current.groups++
		}

		current.row = decode(e.row)
		isAffected := current.rows < inward.rows || current.groups <= inward.groups || o.sees(current.row, row, 1-direction)

		for range e.weight {
			must(o.memory.Add(3 * spill.RowBytes(current.row))) // with both results
			rows = append(rows, current.row)
		}
		current.rows += e.weight
		if isAffected {
			lastAffected = current
		}

		// A change moves all later rows, and only the end of the partition tells where the window is.
		if o.needsPosition && direction == forward {
			return true
		}

		// This reads one row or group more than the functions see, because without the changed row they see that far.
		return current.rows-lastAffected.rows <= outward.rows ||
			outward.groups != noGroups && current.groups-lastAffected.groups <= outward.groups+1 ||
			o.sees(lastAffected.row, current.row, direction)
	})

	return rows
}

// scanFrom passes the other entries of a change's partition in one direction, the nearest first.
func (o *sliding) scanFrom(c change, direction int, visit func(*entry) bool) {
	x := o.ordered
	load := func(key, value []byte) bool {
		x.load(&x.found, key, value)
		return visit(&x.found)
	}

	if direction == forward {
		x.each(append(slices.Clip(c.data), 0), c.key(), load)
	} else {
		x.state.ScanBackward(slices.Concat(x.prefix, c.key()), slices.Concat(x.prefix, c.data), load)
	}
}

// sees reports whether a RANGE frame of one row may reach another in a direction.
func (o *sliding) sees(from, other types.Row, direction int) bool {
	exprs := o.reaches[direction].bounds
	if exprs == nil {
		return false
	}

	sign := 1
	if (direction == backward) != o.op.OrderBy[0].Descending {
		sign = -1
	}

	key := o.keys.of(other)[0]
	for i, bound := range o.bounds[direction].of(from) {
		if isWithin(key, bound, sign, exprs[i]) {
			return true
		}
	}

	return false
}

// results computes the functions for some copies of a row between its neighbors.
func (o *sliding) results(before []types.Row, row types.Row, copies int64, after []types.Row) (results []types.Row, err error) {
	o.window = slices.Concat(before, slices.Repeat([]types.Row{row}, int(copies)), after)
	defer func() { o.window = nil }()

	err = o.compute(func(result types.Row) error {
		results = append(results, slices.Clone(result))
		return nil
	})
	return results, err
}

// emitDifferences replaces some results with others, except those that are the same at their index.
func (o *sliding) emitDifferences(old, updated []types.Row) {
	var a, b []byte
	for i := range max(len(old), len(updated)) {
		if i < len(old) && i < len(updated) {
			a, b = types.AppendRow(a[:0], old[i]), types.AppendRow(b[:0], updated[i])
			if bytes.Equal(a, b) {
				continue
			}
		}

		if i < len(old) {
			o.out.emit(old[i], -1)
		}
		if i < len(updated) {
			o.out.emit(updated[i], 1)
		}
	}
}

// encode returns nil for an empty partition.
func (s partitionSize) encode() []byte {
	if s.rows == 0 {
		return nil
	}

	return binary.AppendVarint(binary.AppendVarint(nil, s.rows), s.mayFail)
}

func decodeSize(value fields) partitionSize {
	if value == nil {
		return partitionSize{}
	}

	return partitionSize{rows: value.int(), mayFail: value.int()}
}
