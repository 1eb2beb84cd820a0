package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Explain returns the steps as a tree, one on each line. A step gets its rows from the ones that are indented below it.
func (p *Plan) Explain() string { return p.ExplainWith(func(*Step) string { return "" }) }

// ExplainWith is Explain with a note after each step.
func (p *Plan) ExplainWith(note func(*Step) string) string {
	fields := make([]string, len(p.Columns))
	for i, c := range p.Columns {
		fields[i] = c.Field.String()
	}
	head := fmt.Sprintf("%s query: %s", p.Mode, strings.Join(fields, ", "))
	if p.Sink != nil {
		head = fmt.Sprintf("WRITE %s to topic %s: %s", p.Sink.Noun(), p.Sink.Topic, Describe(p.Sink.Columns))
	}

	x := &explainer{qualify: len(p.Sources()) > 1, shared: map[int]labels{}, outer: map[int]string{}, note: note}
	lines, _ := x.step(p.Root)
	return head + "\n  " + strings.Join(lines, "\n  ") + "\n"
}

// explainer describes the steps of one plan.
type explainer struct {
	// qualify says that the name of a column needs the name of its source.
	qualify bool
	// shared has the columns of each Shared that was described, and outer the value of each slot.
	shared map[int]labels
	outer  map[int]string
	note   func(*Step) string
}

// labels says what each column of a row holds. A stored plan has no names for them.
type labels []string

func (l labels) at(index int) string {
	if index < len(l) && l[index] != "" {
		return l[index]
	}
	return fmt.Sprint("#", index)
}

func (x *explainer) step(s *Step) (lines []string, out labels) {
	if shared, ok := s.Op.(*Shared); ok && x.shared[shared.ID] != nil {
		return []string{fmt.Sprintf("SHARED %d, as above", shared.ID)}, x.shared[shared.ID]
	}

	var in, right labels
	for i, input := range s.Inputs {
		if join, ok := s.Op.(*DependentJoin); ok && i == 1 {
			for _, b := range join.Bindings {
				x.outer[b.Slot] = x.expr(in, b.Expr)
			}
		}

		below, columns := x.step(input)
		for _, line := range below {
			lines = append(lines, "  "+line)
		}

		in = append(in, columns...)
		if i == 1 {
			right = columns
		}
	}

	text, out := x.operator(s, in, right)
	if s.State != nil {
		text += " (keeps " + s.State.Note + ")"
	} else if s.Estimate > 0 && (Is[*Read](s) || len(s.Inputs) > 1) {
		text += fmt.Sprintf(" (estimated rows: %.0f)", s.Estimate)
	}

	return append([]string{strings.TrimSpace(text + " " + x.note(s))}, lines...), out.fitted(s.Width)
}

// fitted returns exactly width labels. It shortens long ones, which could otherwise double with each step.
func (l labels) fitted(width int) labels {
	const longest = 1000

	out := make(labels, width)
	for i := range min(width, len(l)) {
		out[i] = l[i]
		if len(l[i]) > longest {
			out[i] = syntax.Shorten(l[i])
		}
	}

	return out
}

func (x *explainer) operator(s *Step, in, right labels) (text string, out labels) {
	switch op := s.Op.(type) {
	case *Read:
		return explainRead(op, x.qualify)
	case *Filter:
		return "FILTER " + x.expr(in, op.Condition), in
	case *Project:
		out = x.all(in, op.Exprs)
		return "PROJECT " + out.String(), out
	case *Explode:
		exprs := x.all(in, op.Exprs)
		return "EXPLODE " + exprs.String(), slices.Concat(in, exprs, labels{"ORDINALITY"})
	case *Rekey:
		text = "REKEY " + x.all(in, op.Exprs).String()
		if op.Repartition {
			text += ", through an internal topic"
		}
		if op.Repartition && s.Keys.Partitioner != "" {
			text += " with the partitioner " + string(s.Keys.Partitioner)
		}
	case *KeyJoin:
		return x.keyJoin(op, in), slices.Concat(in, labels{"ROWKEY"})
	case *Aggregate:
		out = slices.Concat(x.all(in, op.GroupBy), x.calls(in, op.Calls), labels{"WINDOWSTART", "WINDOWEND", "SET"})
		return "AGGREGATE " + x.aggregate(op, in, out), out
	case *Sort:
		var keys labels
		for _, o := range op.Order {
			if keys = append(keys, in.at(o.Column)); o.Descending {
				keys[len(keys)-1] += " DESC"
			}
		}
		text = "SORT " + keys.String()
	case *Limit:
		text = "LIMIT ALL"
		if op.Count >= 0 {
			text = fmt.Sprint("LIMIT ", op.Count)
		}
		if op.Offset > 0 {
			text += fmt.Sprint(" OFFSET ", op.Offset)
		}
	case *Top:
		text = fmt.Sprint("TOP ", op.Count, suffix(op.Ties, " with ties"))
		text += suffix(op.PartitionBy != nil, " by "+x.all(in, op.PartitionBy).String()) + x.sortKeys(in, op.OrderBy)
		text += suffix(!op.OfClosed, ", through an internal topic")
		text += suffix(op.Window != nil || op.OfClosed, ", only final results")
		return text, slices.Concat(in, labels{"ROW_NUMBER", "RANK"})
	case *Clock:
		return "CLOCK", labels{"NOW()"}
	case *Unknown:
		text = op.Name
	default:
		return x.bounded(s, in, right)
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

func (x *explainer) keyJoin(j *KeyJoin, in labels) string {
	text := fmt.Sprintf("JOIN %s on the keys", j.Kind)
	if j.ForeignKey != nil {
		text = fmt.Sprintf("JOIN %s on %s = the key", j.Kind, x.all(in, j.ForeignKey))
	}
	if j.Within != nil {
		text += fmt.Sprintf(" within %s before and %s after", j.Within.Before, j.Within.After)
	}
	if j.Grace > 0 {
		text += fmt.Sprintf(" with a grace period of %s", j.Grace)
	}
	return text
}

func (x *explainer) aggregate(s *Aggregate, in, out labels) string {
	text := x.calls(in, s.Calls).String()
	if len(s.GroupBy) > 0 {
		text += " by " + x.all(in, s.GroupBy).String()
	}
	if s.Sets != nil {
		text += fmt.Sprintf(" in %d grouping sets", len(s.Sets))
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
		text += " having " + x.expr(out, s.Having)
	}
	if s.Final {
		text += ", only final results"
	}
	if s.Route != nil && len(s.Route.Keys) == 0 {
		text += ", in one task"
	}
	return text
}

// String returns the labels as a list.
func (l labels) String() string { return strings.Join(l, ", ") }

func (x *explainer) all(l labels, exprs []*check.Expr) (texts labels) {
	for _, e := range exprs {
		texts = append(texts, x.expr(l, e))
	}
	return texts
}

func (x *explainer) expr(l labels, e *check.Expr) string {
	args := x.all(l, e.Args)
	switch e.Op {
	case check.OpColumn:
		return l.at(e.Index)
	case check.OpOuter:
		return "outer " + x.outer[e.Index]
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
