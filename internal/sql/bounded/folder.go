package bounded

import (
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// fanOut is how many children a node of a folder's tree has.
	fanOut = 8
	// smallFrame is how many rows are not worth using the tree for.
	smallFrame = 32
)

// folder computes an aggregate function for the frames of one partition. A frame that extends the last one costs only
// its new rows. Any other takes logarithmic time, by merging the states in a segment tree, unless the states grow.
type folder struct {
	partition *partition
	call      *aggregateCall

	// last is the frame that state and value belong to, if hasValue.
	last         frame
	state, value any
	hasValue     bool
	charged      int // bytes, for a state that grows

	seen keyMap // the arguments in the state, for DISTINCT
	key  []byte

	// nodes has the states of the spans that were needed so far. The size of each is a power of fanOut.
	nodes map[span]any
}

// RoundsByPosition reports whether the last digits of a call's result can depend on where its frame is in the partition, because
// that decides in which order the tree adds the rows. f may be nil.
func RoundsByPosition(f *function.Aggregator, call plan.WindowCall) bool {
	frame := call.Frame
	isSmall := frame.Unit == plan.RowsFrame && frame.Start.Offset+frame.End.Offset < smallFrame

	return f != nil && !isSmall && !f.Commutative && usesTree(f, call.Aggregate.Expr.Distinct)
}

func usesTree(f *function.Aggregator, isDistinct bool) bool {
	return !f.Grows && !isDistinct && f.Merge != nil
}

func (f *folder) result(current frame) (any, error) {
	if f.hasValue && current == f.last {
		return f.value, nil
	}

	missing := current
	if f.hasValue && extends(current, f.last) {
		missing[0].start = max(current[0].start, f.last[0].end)
	} else {
		f.state = nil
		if f.call.distinct {
			f.seen = keyMap{}
		}
	}

	for _, s := range missing {
		if s.rows() == 0 {
			continue
		}
		if err := f.addSpan(s); err != nil {
			return nil, err
		}
	}

	f.last, f.hasValue = current, true
	f.value = f.call.Result(f.state)
	return f.value, f.charge()
}

// extends reports whether a frame begins with all rows of another.
func extends(current, last frame) bool {
	return last.rows() == last[0].rows() && current[0].start == last[0].start && current[0].end >= last[0].end
}

// charge accounts for the largest result so far, and for a state of the same size.
func (f *folder) charge() error {
	if f.call.hasFixedSize {
		return nil
	}

	grown := max(2*types.Size(f.value)-f.charged, 0)
	f.charged += grown
	return f.partition.memory.Add(grown)
}

func (f *folder) addSpan(s span) error {
	if s.rows() <= smallFrame || !usesTree(f.call.Aggregator, f.call.distinct) {
		return f.addRows(&f.state, s)
	}

	first := 0
	if f.partition.FirstRow != nil {
		first = *f.partition.FirstRow
	}

	for s.start < s.end {
		size := 1
		for (first+s.start)%(size*fanOut) == 0 && s.start+size*fanOut <= s.end {
			size *= fanOut
		}

		if err := f.addNode(span{s.start, s.start + size}); err != nil {
			return err
		}
		s.start += size
	}
	return nil
}

func (f *folder) addNode(s span) error {
	if s.rows() == 1 {
		return f.addRows(&f.state, s)
	}

	node, err := f.node(s)
	if err != nil || node == nil {
		return err
	}

	if f.state != nil {
		if f.state, err = f.call.Merge(f.state, node); err != nil {
			return aggregateError(err)
		}
		return nil
	}

	// Merge changes its first state in place, so that must not be a node. It comes from the first rows instead.
	size := s.rows() / fanOut
	for start := s.start; start < s.end; start += size {
		if err := f.addNode(span{start, start + size}); err != nil {
			return err
		}
	}
	return nil
}

func (f *folder) node(s span) (any, error) {
	const nodeBytes = 160

	if state, ok := f.nodes[s]; ok {
		return state, nil
	}

	var state any
	if err := f.addRows(&state, s); err != nil {
		return nil, err
	}

	if f.nodes == nil {
		f.nodes = map[span]any{}
	}
	f.nodes[s] = state
	return state, f.partition.memory.Add(nodeBytes)
}

func (f *folder) addRows(state *any, s span) error {
	for i := s.start; i < s.end; i++ {
		// The partition checks for each of its rows, which is often enough for a small frame.
		if (i-s.start)%smallFrame == smallFrame-1 {
			if err := f.partition.space.Err(); err != nil {
				return err
			}
		}

		row := f.partition.rows.At(i)
		args := row[f.call.first:f.call.lastArg]
		if !f.call.takes(row) || f.call.distinct && f.isRepeated(args) {
			continue
		}
		if err := f.partition.compiler.add(f.call, state, args); err != nil {
			return err
		}
	}
	return nil
}

func (f *folder) isRepeated(args types.Row) bool {
	f.key = appendKey(f.key[:0], args)
	if f.seen.lookUp(f.key) != nil {
		return true
	}

	f.seen.insert(f.key, 0)
	return false
}
