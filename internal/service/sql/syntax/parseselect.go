package syntax

import (
	"time"

	"github.com/klamm/klamm/internal/service/sql/types"
)

// Limits on windows.
const (
	MaxWindowRows  = 1_000_000 // rows in a count window
	MaxOpenWindows = 100_000   // windows that one row belongs to
)

func (p *parser) query() *Select {
	s := &Select{Pos: p.peek().pos}
	p.expect("SELECT")
	s.Distinct = p.accept("DISTINCT")
	if t := p.peek(); t.upper == "TOP" && p.ahead(1).kind == numberToken {
		p.fail(t.pos, "there is no TOP; put LIMIT %s at the end of the query", Shorten(p.ahead(1).text))
	}
	s.Items = list(p, p.item)
	if p.accept("FROM") {
		s.From = new(p.relation())
		s.Joins = p.joins()
	}
	if p.accept("WINDOW") {
		s.Window = p.window()
	}
	if p.accept("WHERE") {
		s.Where = p.expr()
	}
	if p.acceptClause("GROUP", "BY") {
		s.GroupBy = p.keys()
	}
	if p.acceptClause("PARTITION", "BY") {
		s.PartitionBy = p.keys()
	}
	if p.accept("HAVING") {
		s.Having = p.expr()
	}
	if p.acceptClause("ORDER", "BY") {
		s.OrderBy = list(p, p.order)
	}
	if p.accept("EMIT") {
		if s.Emit = Emit(p.expectOne("CHANGES", "FINAL")); s.Emit == EmitFinal && p.acceptClause("IDLE", "AFTER") {
			s.IdleAfter = p.positiveDuration()
		}
	}
	if p.accept("LIMIT") {
		s.Limit = p.primary()
	}
	if p.accept("OFFSET") {
		s.Offset = p.primary()
	}
	if t := p.peek(); t.upper == "EMIT" && s.Emit == "" {
		p.fail(t.pos, "EMIT is in the wrong place; put it before LIMIT")
	}
	return s
}

func (p *parser) item() Item {
	if first := p.peek(); p.accept("*") {
		return Item{Expr: &Star{Node: p.node(first)}}
	}
	item := Item{Expr: p.exprOrStar()}
	if _, isStar := item.Expr.(*Star); !isStar {
		item.Alias = p.alias()
	}
	return item
}

func (p *parser) alias() Name {
	if p.accept("AS") {
		return p.name("an alias")
	}
	switch t := p.peek(); t.upper {
	case "WINDOW", "WITHIN", "PARTITION", "EMIT", "LIMIT", "OFFSET", "UNION", "CROSS":
	default:
		if t.isName() {
			return p.name("an alias")
		}
	}
	return Name{}
}

func (p *parser) relation() Relation {
	if p.peek().upper == "(" {
		p.refuseSubquery()
	}
	if t := p.peek(); t.kind == stringToken {
		p.fail(t.pos, "single quotes are for text, not for names; write %s", types.Quote(Shorten(t.text)))
	}
	return Relation{Name: p.topicName("a stream, a table or a topic"), Alias: p.alias()}
}

func (p *parser) refuseSubquery() {
	p.fail(p.peek().pos, "subqueries are not supported; create a stream or a table from the inner query")
}

func (p *parser) joins() (joins []Join) {
	for {
		j := Join{Pos: p.peek().pos, Kind: JoinKind(p.acceptOne("INNER", "LEFT", "RIGHT", "FULL"))}
		if j.Kind != "" {
			p.accept("OUTER")
			p.expect("JOIN")
		} else if j.Kind = InnerJoin; !p.accept("JOIN") {
			return joins
		}
		if len(joins) == MaxJoins {
			p.fail(j.Pos, "a query can have at most %d joins; split it", MaxJoins)
		}
		if j.Relation = p.relation(); p.accept("WITHIN") {
			j.Within = p.within()
		}
		p.expect("ON")
		j.On = p.expr()
		joins = append(joins, j)
	}
}

func (p *parser) within() *Within {
	w := &Within{}
	if p.accept("(") {
		w.Before = p.duration()
		p.expect(",")
		w.After = p.duration()
		p.expect(")")
	} else {
		w.Before = p.duration()
		w.After = w.Before
	}
	if p.acceptClause("GRACE", "PERIOD") {
		w.Grace = new(p.duration())
	}
	return w
}

func (p *parser) window() *Window {
	w := &Window{Pos: p.peek().pos}
	if p.ahead(2).upper == "(" {
		p.name("a window") // ksqlDB allows a name, which has no effect
	}
	w.Kind = WindowKind(p.expectOne("TUMBLING", "HOPPING", "SESSION"))
	if p.expect("("); w.Kind != Session {
		p.expect("SIZE")
	}
	if unit := p.ahead(1).upper; w.Kind != Session && (unit == "ROWS" || unit == "ROW") {
		return p.countWindow(w)
	}
	w.Size = p.positiveDuration()
	if w.Advance = w.Size; w.Kind == Hopping {
		p.expect(",", "ADVANCE", "BY")
		w.Advance = p.positiveDuration()
		p.checkAdvance(w.Pos, int64(w.Size), int64(w.Advance))
	}
	for p.accept(",") {
		p.windowOption(w)
	}
	p.expect(")")
	return w
}

func (p *parser) windowOption(w *Window) {
	pos := p.peek().pos
	option := p.expectOne("RETENTION", "GRACE", "OFFSET", "TIME")
	if w.Kind == Session && (option == "OFFSET" || option == "TIME") {
		p.fail(pos, "a session starts with its first row, so it has no offset and no time zone; remove it")
	}

	switch option {
	case "RETENTION":
		w.Retention = p.duration()
	case "GRACE":
		p.expect("PERIOD")
		w.Grace = new(p.duration())
	case "OFFSET":
		if p.accept("-") {
			w.Offset = -p.duration()
		} else {
			w.Offset = p.duration()
		}
	default:
		p.expect("ZONE")
		w.Zone = p.stringLiteral("a time zone such as 'Europe/Berlin'")
		if w.Zone == "" {
			p.fail(pos, "the time zone is empty; use a name such as 'Europe/Berlin'")
		}
	}
}

func (p *parser) countWindow(w *Window) *Window {
	rows := func() int {
		n := p.count("the number of rows", 1, MaxWindowRows)
		p.expectOne("ROWS", "ROW")
		return int(n)
	}
	w.Rows = rows()
	if w.AdvanceRows = w.Rows; w.Kind == Hopping {
		p.expect(",", "ADVANCE", "BY")
		w.AdvanceRows = rows()
		p.checkAdvance(w.Pos, int64(w.Rows), int64(w.AdvanceRows))
	}
	p.expect(")")
	w.Kind = Counting
	return w
}

func (p *parser) checkAdvance(pos Pos, size, advance int64) {
	if advance > size {
		p.fail(pos, "ADVANCE BY is larger than SIZE, so rows would fall between the windows; make it smaller")
	}
	if size/advance > MaxOpenWindows {
		p.fail(pos, "each row would be in more than %d windows; make ADVANCE BY larger", MaxOpenWindows)
	}
}

func (p *parser) positiveDuration() time.Duration {
	pos := p.peek().pos
	d := p.duration()
	if d == 0 {
		p.fail(pos, "the duration must be at least 1 MILLISECOND")
	}
	return d
}

// keys reads the expressions of GROUP BY or PARTITION BY, which may be in parentheses.
func (p *parser) keys() []Expr {
	if p.peek().upper == "(" && p.hasCommaInParentheses() {
		p.next()
		return listUntil(p, ")", p.expr)
	}
	return list(p, p.expr)
}

func (p *parser) hasCommaInParentheses() bool {
	depth := 0
	for _, t := range p.tokens[p.at:] {
		switch t.upper {
		case "(", "[":
			depth++
		case ")", "]":
			if depth--; depth == 0 {
				return false
			}
		case ",":
			if depth == 1 {
				return true
			}
		}
	}
	return false
}

func (p *parser) order() Order {
	o := Order{Expr: p.expr()}
	o.Descending = p.acceptOne("ASC", "DESC") == "DESC"
	o.NullsFirst = p.accept("NULLS") && p.expectOne("FIRST", "LAST") == "FIRST"
	return o
}
