package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
)

// bounded describes the operators that only a pull query has.
func (x *explainer) bounded(s *Step, in, right labels) (text string, out labels) {
	switch op := s.Op.(type) {
	case *Values:
		if len(op.Rows) == 1 && s.Width == 0 {
			return "SINGLE", nil
		}
		for i := range s.Width {
			out = append(out, fmt.Sprint("COLUMN", i+1))
		}
		return fmt.Sprintf("VALUES (rows: %d)", len(op.Rows)), out
	case *Rows:
		return "READ " + op.Name, nil
	case *Join:
		return x.join(op, in, right), joinLabels(s, op.Kind, in)
	case *DependentJoin:
		join := &Join{Kind: op.Kind, Condition: op.Condition, Test: op.Test}
		return x.join(join, in, right) + ", running the second input for each row", joinLabels(s, op.Kind, in)
	case *Union:
		text = "UNION ALL"
	case *Intersect:
		text = "INTERSECT" + suffix(op.All, " ALL")
	case *Except:
		text = "EXCEPT" + suffix(op.All, " ALL")
	case *Shared:
		x.shared[op.ID] = append(labels{}, in...)
		text = fmt.Sprint("SHARED ", op.ID)
	case *Recursive:
		text = "RECURSIVE UNION" + suffix(!op.Distinct, " ALL")
	case *Previous:
		text = "PREVIOUS ROUND"
	case *Distinct:
		var on labels
		for _, column := range op.On {
			on = append(on, in.at(column))
		}
		text = "DISTINCT" + suffix(on != nil, " ON "+on.String())
	case *Over:
		return x.over(op, in)
	}

	return text, in
}

func suffix(applies bool, text string) string {
	if applies {
		return text
	}

	return ""
}

func joinLabels(s *Step, kind JoinKind, in labels) labels {
	if kind == MarkJoin {
		return slices.Concat(in[:s.Width-1], labels{"MARK"})
	}

	return in
}

func (x *explainer) join(j *Join, in, right labels) string {
	var leftKeys, rightKeys, conditions labels
	for _, k := range j.Keys {
		leftKeys = append(leftKeys, x.expr(in, k.Left))
		rightKeys = append(rightKeys, x.expr(right, k.Right))
	}
	if j.Keys != nil {
		conditions = append(conditions, fmt.Sprintf("%s = %s", leftKeys, rightKeys))
	}

	for _, e := range []*check.Expr{j.Condition, j.Test} {
		if e != nil {
			conditions = append(conditions, x.expr(in, e))
		}
	}

	on := cmp.Or(strings.Join(conditions, " and "), "TRUE")
	return fmt.Sprintf("JOIN %s on %s%s", j.Kind, on, suffix(j.BuildLeft, ", keeping the first input"))
}

func (x *explainer) over(op *Over, in labels) (text string, out labels) {
	var calls labels
	for _, call := range op.Calls {
		if call.Function == "" {
			calls = append(calls, x.call(in, call.Aggregate))
		} else {
			calls = append(calls, fmt.Sprintf("%s(%s)", call.Function, x.all(in, call.Args)))
		}
	}

	text = "OVER " + calls.String() + suffix(len(op.PartitionBy) > 0, " by "+x.all(in, op.PartitionBy).String())
	return text + x.sortKeys(in, op.OrderBy), slices.Concat(in, calls)
}

func (x *explainer) calls(in labels, calls []AggregateCall) (texts labels) {
	for _, call := range calls {
		texts = append(texts, x.call(in, call))
	}

	return texts
}

func (x *explainer) call(in labels, call AggregateCall) string {
	text := strings.TrimSuffix(x.expr(in, call.Expr), ")") + x.sortKeys(in, call.OrderBy) + ")"
	if call.Filter != nil {
		text += " FILTER " + x.expr(in, call.Filter)
	}

	return text
}

func (x *explainer) sortKeys(in labels, keys []SortKey) string {
	var texts labels
	for _, key := range keys {
		texts = append(texts, x.expr(in, key.Expr)+suffix(key.Descending, " DESC"))
	}

	return suffix(texts != nil, " ORDER BY "+texts.String())
}
