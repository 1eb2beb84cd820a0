package optimize

import (
	"math"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// Topics have no statistics except their sizes, so the rest of an estimate comes from these guesses.
const (
	equalShare   = 0.1 // of the rows pass an equality
	rangeShare   = 1.0 / 3
	otherShare   = 0.5
	rowsPerGroup = 4
	arrayLength  = 4
	unknownRows  = 100
	mostRows     = 1e18
)

// estimator guesses how many rows the nodes give.
type estimator struct {
	records map[string]float64
	known   map[*node]float64
	// origins has, for a column that comes from a topic, the records of that topic.
	origins map[int]float64
}

func newEstimator() *estimator {
	return &estimator{records: map[string]float64{}, known: map[*node]float64{}, origins: map[int]float64{}}
}

func (s *estimator) measure(sources []*plan.Source, records func(topic string) (int64, error)) error {
	for _, source := range sources {
		if _, known := s.records[source.Topic]; known {
			continue
		}

		count, err := records(source.Topic)
		if err != nil {
			return err
		}
		s.records[source.Topic] = float64(count)
	}

	return nil
}

func (s *estimator) rows(n *node) float64 {
	if _, known := s.known[n]; !known {
		s.known[n] = min(max(s.guess(n, mapped(n.inputs, s.rows)), 1), mostRows)
	}

	return s.known[n]
}

func (s *estimator) guess(n *node, inputs []float64) float64 {
	switch op := n.op.(type) {
	case *plan.Read:
		for _, column := range n.defines {
			s.origins[column] = max(s.records[op.Source.Topic], 1)
		}
		return s.records[op.Source.Topic]
	case *plan.Values:
		return float64(len(op.Rows))
	case *plan.Clock:
		return 1
	case *plan.Shared:
		return s.rows(n.body.root)
	case *plan.Rows, *plan.Previous:
		return unknownRows
	case *plan.Filter:
		return inputs[0] * share(op.Condition)
	case *plan.Explode:
		return inputs[0] * arrayLength
	case *plan.Aggregate:
		return s.groups(n, op, inputs[0])
	case *plan.Limit:
		if op.Count >= 0 {
			return min(inputs[0], float64(op.Count))
		}
	case *plan.Union, *plan.Recursive:
		total := 0.0
		for _, rows := range inputs {
			total += rows
		}
		return total
	case *plan.Join:
		return s.joined(n, op, inputs[0], inputs[1])
	}

	return inputs[0]
}

func (s *estimator) groups(n *node, op *plan.Aggregate, input float64) float64 {
	if len(op.GroupBy) == 0 && op.Window == nil {
		return 1
	}

	for i, key := range op.GroupBy {
		s.origins[n.defines[i]] = s.origin(key, input)
	}

	return input / rowsPerGroup
}

// origin returns the size of the topic that a key comes from, which is also the most values that it can have.
func (s *estimator) origin(key *check.Expr, otherwise float64) float64 {
	if column := key.Find(check.OpColumn); column != nil && s.origins[column.Index] > 0 {
		return s.origins[column.Index]
	}

	return otherwise
}

func (s *estimator) joined(n *node, op *plan.Join, left, right float64) float64 {
	switch op.Kind {
	case plan.MarkJoin, plan.SingleJoin:
		return left
	case plan.SemiJoin, plan.AntiJoin:
		return left * otherShare
	}

	pairs := s.pairs(n.inputs[0], n.inputs[1], conjuncts(op.Condition), nil)
	switch op.Kind {
	case plan.LeftJoin:
		return max(pairs, left)
	case plan.RightJoin:
		return max(pairs, right)
	case plan.FullJoin:
		return max(pairs, left, right)
	}

	return pairs
}

// pairs guesses the rows of an inner join. It takes a key to be unique in the smaller topic. values, which may be nil,
// has closer limits for the number of values in some columns.
func (s *estimator) pairs(left, right *node, conditions []*check.Expr, values map[int]float64) float64 {
	leftRows, rightRows := s.rows(left), s.rows(right)
	rows := leftRows * rightRows

	keys, most := 1.0, 1.0
	for _, e := range conditions {
		a, b, isKey := equated(e, left.outputs, right.outputs)
		if !isKey {
			rows *= share(e)
			continue
		}

		count := min(s.origin(a, leftRows), s.origin(b, rightRows))
		most = max(most, count)
		if a.Op == check.OpColumn && values[a.Index] > 0 {
			count = min(count, values[a.Index])
		}
		keys *= count
	}

	return rows / min(keys, most)
}

// share guesses for which part of the rows a condition is true.
func share(e *check.Expr) float64 {
	switch e.Op {
	case syntax.And:
		return share(e.Args[0]) * share(e.Args[1])
	case syntax.Or:
		return 1 - (1-share(e.Args[0]))*(1-share(e.Args[1]))
	case syntax.Not:
		return 1 - share(e.Args[0])
	case syntax.Equal, syntax.Like, syntax.IsNull:
		return equalShare
	case syntax.NotEqual:
		return 1 - equalShare
	case syntax.In:
		return 1 - math.Pow(1-equalShare, float64(len(e.Args)-1))
	case syntax.Between:
		return rangeShare * rangeShare
	}

	if isComparison(e) {
		return rangeShare
	}
	return otherShare
}
