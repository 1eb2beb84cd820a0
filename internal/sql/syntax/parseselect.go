package syntax

import (
	"time"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// Limits on windows.
const (
	MaxWindowRows  = 1_000_000 // rows in a count window
	MaxOpenWindows = 100_000   // windows that one row belongs to
)

// selectClauses reads a SELECT up to the clauses that can also follow a UNION.
func (p *parser) selectClauses() *Select {
	s := &Select{Pos: p.peek().pos}
	isInExists := p.at >= 2 && p.tokens[p.at-2].upper == "EXISTS" && p.tokens[p.at-1].upper == "("
	p.expect("SELECT")
	p.quantifier(s)
	if t := p.peek(); t.upper == "TOP" && p.ahead(1).kind == numberToken {
		p.fail(t.pos, "there is no TOP; put LIMIT %s at the end of the query", Shorten(p.ahead(1).text))
	}

	switch t := p.peek(); {
	case t.upper != "FROM":
		s.Items = list(p, p.item)
	case isInExists:
		s.Items = []Item{{Expr: p.literal(t, int32(1), types.KindInt)}}
	default:
		p.refuse(t.pos, sqlstate.FeatureNotSupported,
			"SELECT without columns is only supported in EXISTS; select * or 1, and write a column named "+
				"FROM in backticks")
	}

	if p.accept("FROM") {
		s.From, s.Joins = p.from()
	}
	if p.ahead(2).upper != "AS" && p.accept("WINDOW") {
		s.Window = p.window()
	}
	if p.accept("WHERE") {
		s.Where = p.expr()
	}
	if p.acceptClause("GROUP", "BY") {
		p.groupBy(s)
	}
	if p.acceptClause("PARTITION", "BY") {
		s.PartitionBy = p.keys()
	}
	if p.accept("HAVING") {
		s.Having = p.expr()
	}
	if p.ahead(2).upper == "AS" && p.accept("WINDOW") {
		s.Windows = list(p, p.namedWindow)
	}

	return s
}

// quantifier reads DISTINCT, DISTINCT ON or ALL.
func (p *parser) quantifier(s *Select) {
	switch {
	case p.accept("DISTINCT", "ON"):
		p.expect("(")
		s.DistinctOn = list(p, p.expr)
		p.expect(")")
	case p.accept("DISTINCT"):
		s.Distinct = true
	case p.Standard: // in ksqlDB's dialect, ALL can be a column
		p.accept("ALL")
	}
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
	if p.Standard && p.ahead(1).kind == wordToken && p.accept("AS") {
		return p.next().name() // even a keyword
	}
	if p.accept("AS") || p.hasAliasAt(0) {
		return p.name("an alias")
	}

	return Name{}
}

// hasAliasAt reports whether the token n ahead is a name, and not the start of a clause.
func (p *parser) hasAliasAt(n int) bool {
	next := p.ahead(n + 1).upper

	switch p.ahead(n).upper {
	case "INTERSECT", "EXCEPT":
		return (!BeginsQuery(next) || next == "WITH") && next != "ALL" && next != "DISTINCT"
	case "FOR":
		return !p.hasLockAt(n)
	case "FETCH":
		return next != "FIRST" && next != "NEXT"
	case "USING":
		return next != "("
	case "GRACE":
		return next != "PERIOD"
	case "NATURAL":
		return !p.hasNaturalJoinAt(n)
	}

	return p.ahead(n).isName() && !beginsClause(p.ahead(n).upper)
}

// beginsClause reports whether a word that is not reserved is never taken for an alias without AS.
func beginsClause(word string) bool {
	switch word {
	case "WINDOW", "WITHIN", "PARTITION", "EMIT", "LIMIT", "OFFSET", "UNION", "CROSS":
		return true
	}

	return false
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

// keys reads the expressions of PARTITION BY, which may be in parentheses.
func (p *parser) keys() []Expr {
	keys := list(p, p.expr)
	if row, isRow := keys[0].(*Row); isRow && len(keys) == 1 {
		return row.Values
	}

	return keys
}

func (p *parser) order() Order {
	o := Order{Expr: p.expr()}
	o.Descending = p.acceptOne("ASC", "DESC") == "DESC"

	o.NullsFirst = p.Standard && o.Descending
	if p.accept("NULLS") {
		o.NullsFirst = p.expectOne("FIRST", "LAST") == "FIRST"
	}

	return o
}
