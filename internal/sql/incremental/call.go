package incremental

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxResultBytes limits the result of an aggregate function, which has to fit into a record of the changelog.
const maxResultBytes = 2 << 20

var errLargeResult = fmt.Errorf("its result has more than %d MiB, which is the limit in a materialized view", maxResultBytes>>20)

// call keeps an aggregate function up to date. Its state in a group starts as NULL, and depends on the method:
//
//   - Subtracting has the function's own.
//   - Lowest and Highest have the winner's place in the order, and its value.
//   - Repeating has the result, and the row of its error.
type call struct {
	*Circuit
	plan.AggregateCall
	method plan.Method
	f      *function.Aggregator

	filter  eval.Func // may be nil
	columns *columns
	// Its columns in an input are its filter if it has one, its arguments, and the values of its order.
	first, lastArg, end int
	order               []plan.SortKey

	// values has the arguments by group. It is nil if the state is enough.
	values *index
	// isStale says that the current group's state has to be read from there.
	isStale bool
	buffer  []byte
	decoder
}

func (c *Circuit) newCall(state *plan.State, number int, described plan.AggregateCall, column int) *call {
	k := &call{
		Circuit:       c,
		AggregateCall: described,
		method:        state.Methods[number],
		f:             c.env.Aggregator(described.Expr),
		filter:        c.condition(described.Filter),
		first:         column,
	}
	must(c.env.Compiler.Err())

	if k.method == plan.Subtracting && k.f.Exact != nil {
		k.f = k.f.Exact
	}
	if k.method != plan.Subtracting && described.Expr.Name != "MIN" && described.Expr.Name != "MAX" {
		k.order = described.OrderBy
	}
	if keepsValues(described, k.method, state.AddsOnly) {
		k.values = c.newIndex(state.ID, 2+number)
	}

	if k.filter != nil {
		k.first++
	}
	k.lastArg = k.first + len(described.Expr.Args)
	k.end = k.lastArg + len(k.order)
	k.columns = c.columns(slices.Concat(described.Expr.Args, exprsOf(k.order))...)
	return k
}

func keepsValues(call plan.AggregateCall, method plan.Method, addsOnly bool) bool {
	if method == plan.Subtracting {
		return call.Expr.Distinct
	}

	return method == plan.Repeating || !addsOnly
}

// compute sets the call's columns in an input. It skips the arguments of a row that its filter rejects, as they might fail.
func (k *call) compute(input, row types.Row) {
	if k.filter != nil {
		input[k.first-1] = k.filter(row) == true
	}

	if k.takes(input) {
		copy(input[k.first:], k.columns.of(row))
	} else {
		clear(input[k.first:k.end])
	}
}

func (k *call) takes(input types.Row) bool { return k.filter == nil || input[k.first-1] == true }

func (k *call) add(group []byte, state *any, input types.Row, weight int64) {
	if !k.takes(input) {
		return
	}

	args := input[k.first:k.lastArg]
	switch {
	case k.method == plan.Subtracting:
		if k.values != nil {
			weight = k.values.add(k.changeOf(group, input, weight))
		}
		k.addCopies(state, args, weight)
	case k.method == plan.Repeating:
		k.values.add(k.changeOf(group, input, weight))
		k.isStale = true
	case args[0] != nil:
		k.compete(state, k.changeOf(group, input, weight), args[0])
	}
}

// changeOf returns the change of the index for an input. It is valid until the next call.
func (k *call) changeOf(group []byte, input types.Row, weight int64) change {
	args := input[k.first:k.lastArg]
	data := appendOrder(append(k.buffer[:0], group...), k.order, input[k.lastArg:])
	if k.order == nil || k.Expr.Distinct {
		data = types.AppendOrderedRow(data, args)
	}

	for i := len(group); k.method == plan.Highest && i < len(data); i++ {
		data[i] = ^data[i]
	}

	k.buffer = data
	if k.method != plan.Subtracting {
		k.buffer = types.AppendRow(data, args)
	}
	return change{data: k.buffer, keyEnd: len(group), orderEnd: len(data), weight: weight}
}

func (k *call) addCopies(state *any, args types.Row, weight int64) {
	if k.Expr.Name == "COUNT" {
		if count, _ := (*state).(int64); len(args) == 0 || args[0] != nil {
			*state = count + weight
		}
		return
	}

	step := k.f.Add
	if weight < 0 {
		step, weight = k.f.Remove, -weight
	}

	for n := range weight {
		if n > 0 {
			k.env.Compiler.Meter.Check()
		}

		var err error
		*state, err = step(*state, args)
		must(err)
	}
}

// compete lets a value replace the winner, or notes that the winner is gone.
func (k *call) compete(state *any, c change, value any) {
	appears := c.weight
	if k.values != nil {
		appears = k.values.add(c)
	}

	place, order := c.data[c.keyEnd:], -1
	if winner, ok := (*state).(types.Struct); ok {
		order = bytes.Compare(place, winner[0].([]byte))
	}

	switch {
	case appears > 0 && order < 0:
		*state = types.Struct{bytes.Clone(place), value}
		k.isStale = false
	case appears < 0:
		verify(k.values != nil)
		k.isStale = k.isStale || order == 0
	}
}

// finish completes the state after all changes of a group.
func (k *call) finish(group []byte, state *any) {
	if !k.isStale {
		return
	}
	k.isStale = false

	if k.method == plan.Repeating {
		var result any
		err := catch(func() { result = k.repeat(group) })

		*state = types.Struct{decode(types.AppendRow(nil, types.Row{result}))[0], nil} // as it is when it is taken back
		if err != nil {
			*state = types.Struct{nil, errorRow(err)}
		}
		return
	}

	*state = nil
	k.values.scan(group, func(e *entry) bool {
		*state = types.Struct{bytes.Clone(e.key[len(k.values.prefix)+len(group):]), k.decode(e.row)[0]}
		return false
	})
}

// repeat computes the function from all values of a group.
func (k *call) repeat(group []byte) any {
	memory := k.space.NewHolder()
	defer memory.Release()

	var state any
	var tally function.Tally
	seen := map[string]bool{}
	k.values.scan(group, func(e *entry) bool {
		args, copies := k.decode(e.row), e.weight
		if k.Expr.Distinct {
			id := string(types.AppendOrderedRow(nil, args))
			if seen[id] {
				return true
			}
			seen[id], copies = true, 1
		}

		for range copies {
			if limit := k.f.Limit; limit != nil { // before the group can take all memory
				tally.Add(limit, args)
				if tally.Exceeds(limit) {
					k.env.Compiler.Fail(k.Expr.Name, limit.Err)
				}
			}

			if k.f.Grows || k.Expr.Distinct {
				must(memory.Add(types.RowSize(args)))
			}

			var err error
			if state, err = k.f.Add(state, args); err != nil {
				k.env.Compiler.Fail(k.Expr.Name, err)
			}
		}
		return true
	})

	result := k.f.Result(state)
	if len(types.AppendValue(nil, result)) > maxResultBytes {
		k.env.Compiler.Fail(k.Expr.Name, errLargeResult)
	}
	return result
}

// result returns the value for a state. If there is none, it counts the error with a weight.
func (k *call) result(state any, weight int64) (value any, ok bool) {
	if state == nil || k.method == plan.Subtracting {
		ok = k.try(nil, weight, func() { value = k.f.Result(state) })
		return value, ok
	}

	kept := state.(types.Struct)
	if k.method != plan.Repeating {
		return kept[1], true
	}

	if kept[1] != nil {
		k.failures.add(kept[1].(types.Row), nil, weight)
	}
	return kept[0], kept[1] == nil
}
