package incremental

import (
	"cmp"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// A join compares this many changes of a key with the other side at a time.
const (
	batchChanges = 256
	batchBytes   = 256 << 10
)

// These follow the other keys of a join that has keys with NullsUnknown.
const (
	someUnknown = 0 // one of those is NULL, so any row may give NULL
	allKnown    = 1 // their values follow
)

// join keeps both inputs by their keys. The right changes meet the old left rows, and then the left changes meet the new
// right rows, so each pair counts once.
type join struct {
	*Circuit
	op              *plan.Join
	state           *plan.State
	left, right     *joinSide
	condition, test eval.Func // may be nil
	// givesPairs says that the results have the right columns. Otherwise the copies of a right row count as one.
	givesPairs  bool
	hasUnknowns bool
	out         flow

	pair, padded types.Row
	batch        []probe
	batchBytes   int
	decoded      types.Row // the rows of the batch
}

type joinSide struct {
	input *changes
	rows  *index
	// keys are computed for each row, and so is its operand of the join's Range, if there is one.
	keys, order *columns
	// inPair is its part of join.pair.
	inPair types.Row
	// tallies says that a row's matches decide about a result of its own.
	tallies bool
	decoder
	key []byte
}

// probe is a change that looks for matches.
type probe struct {
	change
	tally
	// effect is its weight for the other side.
	effect int64
}

func (c *Circuit) join(s *plan.Step, op *plan.Join, inputs []*flow) *flow {
	leftWidth := s.Inputs[0].Width
	j := &join{
		Circuit:     c,
		op:          op,
		state:       s.State,
		condition:   c.condition(op.Condition),
		test:        c.condition(op.Test),
		givesPairs:  givesPairs(op.Kind),
		hasUnknowns: slices.ContainsFunc(op.Keys, isUnknown),
		pair:        make(types.Row, leftWidth+s.Inputs[1].Width),
		padded:      make(types.Row, s.Width),
	}

	j.left = j.newSide(0, inputs[0], j.pair[:leftWidth])
	j.right = j.newSide(1, inputs[1], j.pair[leftWidth:])
	j.left.tallies = op.Kind != plan.InnerJoin && op.Kind != plan.RightJoin
	j.right.tallies = op.Kind == plan.RightJoin || op.Kind == plan.FullJoin

	c.steps = append(c.steps, func() {
		j.step(j.right, j.left)
		j.step(j.left, j.right)
	})
	return &j.out
}

func givesPairs(kind plan.JoinKind) bool {
	return kind != plan.SemiJoin && kind != plan.AntiJoin && kind != plan.MarkJoin
}

func isUnknown(key plan.JoinKey) bool { return key.Nulls == plan.NullsUnknown }

// operands returns the expressions that some keys have for an input.
func operands(input int, keys ...plan.JoinKey) (exprs []*check.Expr) {
	for _, key := range keys {
		exprs = append(exprs, [...]*check.Expr{key.Left, key.Right}[input])
	}

	return exprs
}

func (j *join) newSide(number int, in *flow, inPair types.Row) *joinSide {
	side := &joinSide{
		input:  j.newChanges(),
		rows:   j.newIndex(j.state.ID, 1+number),
		keys:   j.columns(operands(number, j.op.Keys...)...),
		order:  j.columns(),
		inPair: inPair,
	}
	side.rows.isUnique = j.state.Unique[number]
	if j.state.Range != nil {
		side.order = j.columns(operands(number, *j.state.Range)...)
	}

	in.to(func(row types.Row, weight int64) { j.collect(side, row, weight) })
	return side
}

func (j *join) collect(side *joinSide, row types.Row, weight int64) {
	compute := func() {
		side.keys.of(row)
		side.order.of(row)
	}
	if !j.try(row, weight, compute) {
		return
	}

	key, canMatch := j.appendKey(side.key[:0], side.keys.values)
	if !canMatch {
		j.emitOwn(side, row, tally{}, weight)
		return
	}
	if j.hasUnknowns {
		key = j.appendUnknowns(key, side.keys.values)
	}

	side.key = types.AppendOrderedRow(key, side.order.values)
	side.input.add(key, side.key[len(key):], row, weight)
}

// appendKey appends the values that have to be equal.
func (j *join) appendKey(dst []byte, values types.Row) (_ []byte, canMatch bool) {
	for i, key := range j.op.Keys {
		if values[i] == nil && key.Nulls == plan.NullsDiffer {
			return dst, false
		}
		if !isUnknown(key) {
			dst = types.AppendOrdered(dst, values[i])
		}
	}

	return dst, true
}

func (j *join) appendUnknowns(dst []byte, values types.Row) []byte {
	known := append(dst, allKnown)
	for i, key := range j.op.Keys {
		if isUnknown(key) && values[i] == nil {
			return append(dst, someUnknown)
		}
		if isUnknown(key) {
			known = types.AppendOrdered(known, values[i])
		}
	}

	return known
}

func (j *join) step(side, other *joinSide) {
	add := func(c change) {
		j.batch = append(j.batch, probe{change: c, effect: c.weight})
		j.batchBytes += len(c.data)

		// The two halves of an update stay together.
		if len(j.batch) == batchChanges || len(j.batch) > 1 && j.batchBytes > batchBytes {
			j.apply(side, other)
		}
	}

	side.input.drainGroups(func(change) {}, add, func([]byte) { j.apply(side, other) })
}

// apply joins and stores the batch, whose changes have one key.
func (j *join) apply(side, other *joinSide) {
	if side.rows.isUnique { // the old row has to make room
		slices.SortFunc(j.batch, func(a, b probe) int { return cmp.Compare(a.weight, b.weight) })
	}

	if !side.tallies {
		for i, p := range j.batch {
			if appears := side.rows.add(p.change); !j.givesPairs {
				j.batch[i].effect = appears
			}
		}
		j.batch = slices.DeleteFunc(j.batch, func(p probe) bool { return p.effect == 0 })
	}

	if len(j.batch) > 0 && other.rows.limit != nil {
		j.scanCandidates(side, other, func(e *entry) bool {
			j.meet(side, other, e)
			return true
		})
	}

	for i := 0; side.tallies && i < len(j.batch); i++ {
		if p := j.batch[i]; p.matches > 0 || !j.state.Expires {
			j.origin = p.origin
			side.rows.addWith(p.change, p.tally)
			j.emitOwn(side, j.rowOf(side, i), p.tally, p.weight)
		}
	}

	j.batch, j.decoded = j.batch[:0], j.decoded[:0]
	j.batchBytes = 0
}

// rowOf returns a row of the batch. Most changes without a match are never decoded.
func (j *join) rowOf(side *joinSide, i int) types.Row {
	if len(j.decoded) == 0 {
		for _, p := range j.batch {
			j.decoded = append(j.decoded, side.decode(p.row())...)
		}
	}

	width := len(side.inPair)
	return j.decoded[i*width : (i+1)*width]
}

// scanCandidates passes the rows of the other side whose results the batch can change.
func (j *join) scanCandidates(side, other *joinSide, visit func(*entry) bool) {
	first, last := j.batch[0], j.batch[len(j.batch)-1]
	key := first.key()

	switch {
	case j.hasUnknowns:
		equal, _ := j.appendKey(nil, side.keys.of(j.rowOf(side, 0)))
		if key[len(equal)] == someUnknown {
			other.rows.scan(equal, visit)
			return
		}

		other.rows.scan(append(equal, someUnknown), visit)
		other.rows.scan(key, visit)
	case side == j.right && j.movesBound():
		other.rows.scanRange(first.data[:first.orderEnd], last.data[:last.orderEnd], visit)
	default:
		other.rows.scan(key, visit)
	}
}

// movesBound reports whether the batch replaces some right operands of the Range with as many others. That only matters to
// the left rows between them.
func (j *join) movesBound() bool {
	if j.state.Range == nil {
		return false
	}

	var total int64
	for i, p := range j.batch {
		bound := j.right.order.of(j.rowOf(j.right, i))[0]
		if f, _ := bound.(float64); bound == nil || math.IsNaN(f) {
			return false
		}
		total += p.effect
	}

	return total == 0
}

// meet pairs the batch with a row of the other side.
func (j *join) meet(side, other *joinSide, e *entry) {
	copy(other.inPair, other.decode(e.row))
	before, weight := e.tally, e.weight
	if other == j.right && !j.givesPairs {
		weight = 1
	}

	for i := range j.batch {
		p := &j.batch[i]
		copy(side.inPair, j.rowOf(side, i))
		j.origin = p.origin

		pairs := product(p.effect, weight)
		switch j.evaluate(pairs) {
		case true:
			p.matches += weight
			e.matches += p.effect
			if j.givesPairs {
				j.out.emit(j.pair, pairs)
			}
		case nil:
			p.unknowns += weight
			e.unknowns += p.effect
		}
	}

	if !other.tallies || e.tally == before {
		return
	}

	verify(e.matches >= 0 && e.unknowns >= 0)
	if j.outcome(before) != j.outcome(e.tally) {
		j.origin = 0 // the row is from an earlier record
		j.emitOwn(other, other.inPair, before, -e.weight)
		j.emitOwn(other, other.inPair, e.tally, e.weight)
	}
	if e.matches == 0 && j.state.Expires {
		e.weight = 0
	}
	other.rows.save(e)
}

// evaluate returns whether the pair matches: true, false or, for a MarkJoin, NULL.
func (j *join) evaluate(weight int64) (result any) {
	if j.condition == nil && j.test == nil && !j.hasUnknowns {
		return true
	}
	if !j.try(j.pair, weight, func() { result = j.testPair() }) {
		return false
	}

	return result
}

func (j *join) testPair() any {
	var result any = true
	if j.hasUnknowns {
		left, right := j.left.keys.of(j.left.inPair), j.right.keys.of(j.right.inPair)
		for i, key := range j.op.Keys {
			switch {
			case !isUnknown(key):
			case left[i] == nil || right[i] == nil:
				result = nil
			case !types.Equal(left[i], right[i]):
				return false
			}
		}
	}

	if j.condition != nil && j.condition(j.pair) != true {
		return false
	}
	if j.test != nil {
		if tested := j.test(j.pair); tested != true {
			return tested
		}
	}

	return result
}

// outcome returns as much of a tally as a result depends on.
func (j *join) outcome(t tally) tally {
	switch {
	case j.op.Kind == plan.SingleJoin:
		return tally{matches: min(t.matches, 2)}
	case t.matches > 0:
		return tally{matches: 1}
	}

	return tally{unknowns: min(t.unknowns, 1)}
}

// emitOwn gives the result that depends on all matches of a row, if there is one.
func (j *join) emitOwn(side *joinSide, row types.Row, t tally, weight int64) {
	switch kind := j.op.Kind; {
	case !side.tallies:
	case kind == plan.SemiJoin || kind == plan.AntiJoin:
		if (t.matches > 0) == (kind == plan.SemiJoin) {
			j.out.emit(row, weight)
		}
	case kind == plan.MarkJoin:
		copy(j.padded, row)
		j.padded[len(row)] = t.matches > 0
		if t.matches == 0 && t.unknowns > 0 {
			j.padded[len(row)] = nil
		}
		j.out.emit(j.padded, weight)
	case kind == plan.SingleJoin && t.matches > 1:
		j.fail(bounded.ErrSeveralRows, row, weight)
	case t.matches == 0:
		clear(j.padded)
		if side == j.left {
			copy(j.padded, row)
		} else {
			copy(j.padded[len(j.left.inPair):], row)
		}
		j.out.emit(j.padded, weight)
	}
}
