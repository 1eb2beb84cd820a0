package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// Explain returns the steps as a tree, one on each line. A step gets its rows from the ones that are indented below it.
func (p *Plan) Explain() string {
	fields := make([]string, len(p.Columns))
	for i, c := range p.Columns {
		fields[i] = c.Field.String()
	}
	head := fmt.Sprintf("%s query: %s", p.Mode, strings.Join(fields, ", "))
	if p.Sink != nil {
		head = fmt.Sprintf("WRITE %s to topic %s: %s", p.Sink.Noun(), p.Sink.Topic, Describe(p.Sink.Columns))
	}
	lines, _ := explainStep(p.Root, len(p.Sources()) > 1)
	return head + "\n  " + strings.Join(lines, "\n  ") + "\n"
}

// labels says what each column of a row holds. A stored plan has no names for them.
type labels []string

func (l labels) at(index int) string {
	if index < len(l) {
		return l[index]
	}
	return fmt.Sprint("#", index)
}

func explainStep(s *Step, qualify bool) (lines []string, out labels) {
	var in, right labels
	for i, input := range s.Inputs {
		below, columns := explainStep(input, qualify)
		for _, line := range below {
			lines = append(lines, "  "+line)
		}
		columns = append(columns, make(labels, max(input.Width-len(columns), 0))...)[:input.Width]
		if in = append(in, columns...); i == 1 {
			right = columns
		}
	}
	text, out := explainOperator(s, in, right, qualify)
	return append([]string{strings.TrimSpace(text)}, lines...), out
}

func explainOperator(s *Step, in, right labels, qualify bool) (text string, out labels) {
	switch op := s.Op.(type) {
	case *Read:
		return explainRead(op, qualify)
	case *Values:
		return "SINGLE", nil
	case *Filter:
		return "FILTER " + in.expr(op.Condition), in
	case *Project:
		out = in.all(op.Exprs)
		return "PROJECT " + out.String(), out
	case *Explode:
		exprs := in.all(op.Exprs)
		return "EXPLODE " + exprs.String(), slices.Concat(in, exprs)
	case *Rekey:
		text = "REKEY " + in.all(op.Exprs).String()
		if op.Repartition {
			text += ", through an internal topic"
		}
		if op.Repartition && s.Keys.Partitioner != "" {
			text += " with the partitioner " + string(s.Keys.Partitioner)
		}
	case *KeyJoin:
		return explainKeyJoin(op, in), slices.Concat(in, labels{"ROWKEY"})
	case *Join:
		text = explainJoin(op, in, right)
	case *Aggregate:
		out = slices.Concat(in.all(op.GroupBy), in.all(op.Functions()), labels{"WINDOWSTART", "WINDOWEND"})
		return "AGGREGATE " + explainAggregate(op, in, out), out
	case *Distinct:
		text = "DISTINCT"
	case *Sort:
		var keys labels
		for _, o := range op.Order {
			if keys = append(keys, in.at(o.Column)); o.Descending {
				keys[len(keys)-1] += " DESC"
			}
		}
		text = "SORT " + keys.String()
	case *Limit:
		if text = "LIMIT ALL"; op.Count >= 0 {
			text = fmt.Sprint("LIMIT ", op.Count)
		}
		if op.Offset > 0 {
			text += fmt.Sprint(" OFFSET ", op.Offset)
		}
	case *Unknown:
		text = op.Name
	}
	return text, in
}

func explainRead(s *Read, qualify bool) (text string, out labels) {
	for _, c := range s.Source.Scope("") {
		if qualify {
			c.Name = s.Source.Name + "." + c.Name
		}
		out = append(out, c.Name)
	}
	if text = s.Source.Noun(); !s.Source.Inferred {
		text += " from topic " + s.Source.Topic
	}
	return fmt.Sprintf("READ %s as %s", text, s.Source.Value.Format), out
}

func explainKeyJoin(j *KeyJoin, in labels) string {
	text := fmt.Sprintf("JOIN %s on the keys", j.Kind)
	if j.ForeignKey != nil {
		text = fmt.Sprintf("JOIN %s on %s = the key", j.Kind, in.all(j.ForeignKey))
	}
	if j.Within != nil {
		text += fmt.Sprintf(" within %s before and %s after", j.Within.Before, j.Within.After)
	}
	return text
}

func explainJoin(j *Join, in, right labels) string {
	var leftKeys, rightKeys, conditions labels
	for _, k := range j.Keys {
		leftKeys = append(leftKeys, in.expr(k.Left))
		rightKeys = append(rightKeys, right.expr(k.Right))
	}
	if j.Keys != nil {
		conditions = append(conditions, fmt.Sprintf("%s = %s", leftKeys, rightKeys))
	}
	if j.Condition != nil {
		conditions = append(conditions, in.expr(j.Condition))
	}
	return fmt.Sprintf("JOIN %s on %s", j.Kind, cmp.Or(strings.Join(conditions, " and "), "TRUE"))
}

func explainAggregate(s *Aggregate, in, out labels) string {
	text := in.all(s.Functions()).String()
	if len(s.GroupBy) > 0 {
		text += " by " + in.all(s.GroupBy).String()
	}
	if w := s.Window; w != nil && w.Kind == syntax.Counting {
		text += fmt.Sprintf(" in windows of %d rows", w.Rows)
	} else if w != nil {
		text += fmt.Sprintf(" in %s windows of %s", w.Kind, w.Size)
		if w.Offset != 0 {
			text += fmt.Sprintf(" with the offset %s", w.Offset)
		}
		if w.Zone != "" {
			text += " in the time zone " + w.Zone
		}
	}
	if s.Having != nil {
		text += " having " + out.expr(s.Having)
	}
	if s.Final {
		text += ", only final results"
	}
	return text
}

// String returns the labels as a list.
func (l labels) String() string { return strings.Join(l, ", ") }

func (l labels) all(exprs []*check.Expr) (texts labels) {
	for _, e := range exprs {
		texts = append(texts, l.expr(e))
	}
	return texts
}

func (l labels) expr(e *check.Expr) string {
	args := l.all(e.Args)
	switch e.Op {
	case check.OpColumn:
		return l.at(e.Index)
	case check.OpConstant:
		if text, ok := e.Value.V.(string); ok {
			return "'" + syntax.Shorten(text) + "'"
		} else if e.Value.V == nil {
			return "NULL"
		}
		return syntax.Shorten(types.Text(e.Value.V, e.Type))
	case check.OpVariable:
		return fmt.Sprint("x", e.Index+1)
	case check.OpCast:
		return fmt.Sprintf("CAST(%s AS %s)", args, e.Type)
	case check.OpField:
		return args[0] + "->" + e.Args[0].Type.Fields[e.Index].Name
	case check.OpCall, check.OpAggregate, check.OpExplode:
		if e.Distinct {
			return fmt.Sprintf("%s(DISTINCT %s)", e.Name, args)
		}
		return fmt.Sprintf("%s(%s)", e.Name, args)
	}
	if op := string(e.Op); len(args) == 2 && (e.Type.Kind == types.KindBoolean || len(op) <= 2 && op != "[]") {
		return "(" + args[0] + " " + op + " " + args[1] + ")"
	}
	return fmt.Sprintf("%s(%s)", e.Op, args)
}
