package syntax

import (
	"math"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// node returns the Node of an expression that began at a token and has just ended.
func (p *parser) node(first *token, children ...Expr) Node {
	n := Node{Pos: first.pos, Text: p.text[first.start:max(p.tokens[max(p.at-1, 0)].end, first.start)]}
	for _, child := range children {
		if child == nil {
			continue
		}
		if _, isStar := child.(*Star); isStar {
			p.fail(child.Source().Pos, "* cannot be part of an expression; name a column")
		}
		n.height = max(n.height, child.Source().height+1)
	}
	if n.height > MaxDepth {
		p.tooDeep(n.Pos)
	}
	return n
}

func (p *parser) operation(first *token, op Operator, args ...Expr) Expr {
	return &Operation{Node: p.node(first, args...), Op: op, Args: args}
}

// expr reads an expression that is not a star.
func (p *parser) expr() Expr {
	first := p.peek()
	e := p.exprOrStar()
	if _, isStar := e.(*Star); isStar {
		p.node(first, e)
	}
	return e
}

func (p *parser) exprOrStar() Expr {
	defer p.nested()()
	if p.hasLoneLiteral() {
		return p.primary()
	}
	return p.chain(func() Expr { return p.chain(p.negation, "AND") }, "OR")
}

// hasLoneLiteral reports whether a text or a number follows that no operator can follow. A long INSERT consists of these.
func (p *parser) hasLoneLiteral() bool {
	kind, after := p.peek().kind, p.ahead(1).upper
	return (kind == stringToken || kind == numberToken) && (after == "," || after == ")")
}

// chain reads operands with operators of one precedence between them.
func (p *parser) chain(operand func() Expr, operators ...string) Expr {
	first := p.peek()
	left := operand()
	for op := p.acceptOne(operators...); op != ""; op = p.acceptOne(operators...) {
		left = p.operation(first, Operator(op), left, operand())
	}
	return left
}

func (p *parser) negation() Expr {
	if first := p.peek(); p.accept("NOT") {
		defer p.nested()()
		return p.operation(first, Not, p.negation())
	}
	return p.predicate()
}

func (p *parser) sum() Expr {
	return p.chain(func() Expr { return p.chain(p.power, "*", "/", "%") }, "+", "-")
}

func (p *parser) signed() Expr {
	first := p.peek()
	if first.upper == "-" && p.ahead(1).kind == numberToken {
		return p.postfix() // part of the literal, so that the lowest BIGINT can be written
	}
	sign := p.acceptOne("-", "+")
	if sign == "" {
		return p.postfix()
	}
	defer p.nested()()
	if sign == "+" {
		return p.signed()
	}
	return p.operation(first, Negate, p.signed())
}

func (p *parser) postfix() Expr {
	first := p.peek()
	e := p.primary()
	for {
		switch {
		case p.accept("["):
			e = p.subscript(first, e)
		case p.accept("->", "*"):
			e = &Star{Node: p.node(first, e), Struct: e}
		case p.hasJSONStep():
			e = p.jsonStep(first, e)
		case p.accept("->"):
			name := p.memberName("the name of a field")
			e = &Field{Node: p.node(first, e), Struct: e, Name: name}
		case p.accept("::"):
			e = p.castTo(first, e)
		case p.Standard && p.accept("COLLATE"):
			p.collation()
		case p.tokens[p.at-1].upper == ")" && p.accept(".", "*"):
			e = &Star{Node: p.node(first, e), Struct: e}
		case p.tokens[p.at-1].upper == ")" && p.accept("."):
			name := p.memberName("the name of a field")
			e = &Field{Node: p.node(first, e), Struct: e, Name: name}
		default:
			return e
		}
	}
}

// memberName reads a name after a dot or an arrow, where a keyword cannot be meant.
func (p *parser) memberName(what string) Name {
	if p.peek().kind == wordToken {
		return p.next().name()
	}
	return p.name(what)
}

func (p *parser) primary() Expr {
	if e := p.subquery(); e != nil {
		return e
	}
	if e := p.standardPrimary(); e != nil {
		return e
	}

	first := p.peek()
	switch {
	case first.kind == stringToken:
		return p.literal(first, p.next().text, types.KindString)
	case first.kind == numberToken || first.upper == "-" && p.ahead(1).kind == numberToken:
		return p.number()
	case first.kind == paramToken:
		n, err := strconv.ParseUint(p.next().text, 10, 16)
		if err != nil || n == 0 {
			p.fail(first.pos, "parameters are numbered from $1 to $%d", math.MaxUint16)
		}
		p.params = max(p.params, int(n))
		return &Param{Node: p.node(first), Number: int(n)}
	case p.accept("NULL"):
		return p.literal(first, nil, types.KindNull)
	case p.acceptOne("TRUE", "FALSE") != "":
		return p.literal(first, first.upper == "TRUE", types.KindBoolean)
	case p.accept("("):
		return p.parenthesized(first)
	case p.accept("CASE"):
		return p.caseExpr(first)
	case p.acceptClause("CAST", "("):
		value := p.expr()
		p.expect("AS")
		return p.castTo(first, value, ")")
	case p.accept("ARRAY", "["):
		return p.operation(first, Array, listUntil(p, "]", p.expr)...)
	case p.accept("MAP", "("):
		return p.mapExpr(first)
	case p.accept("STRUCT", "("):
		return p.structExpr(first)
	case first.kind == wordToken && !first.isName():
		p.fail(first.pos, "expected an expression, found the keyword %s; if it is a column, write %s", first.upper, types.Quote(first.text))
	case !first.isName():
		p.unexpected("an expression")
	case p.ahead(1).upper == "(":
		return p.call()
	}
	name := p.name("an expression")
	switch {
	case p.accept(".", "*"):
		return &Star{Node: p.node(first), Qualifier: name}
	case p.accept("."):
		column := p.memberName("the name of a column")
		return &Column{Node: p.node(first), Qualifier: name, Name: column}
	}
	return &Column{Node: p.node(first), Name: name}
}

// number reads an INTEGER or a BIGINT, a DECIMAL if it has a point, or a DOUBLE if it has an exponent. In the
// standard dialect, all except integers that fit are DECIMAL.
func (p *parser) number() Expr {
	first := p.peek()
	text := p.acceptOne("-") + p.next().text
	e := &Literal{Node: p.node(first)}
	var err error
	_, notInteger := strconv.ParseInt(text, 10, 64)
	switch {
	case strings.ContainsAny(text, "eE") && !p.Standard:
		e.Type = types.Of(types.KindDouble)
		e.Value, err = strconv.ParseFloat(text, 64)
	case strings.Contains(text, ".") || p.Standard && notInteger != nil:
		var d types.Decimal
		e.Type.Kind = types.KindDecimal
		if d, err = types.ParseDecimal(text); err == nil {
			e.Value, e.Type = d, d.Type()
		}
	default:
		var n int64
		n, err = strconv.ParseInt(text, 10, 64)
		if e.Value, e.Type = n, types.Of(types.KindBigInt); n == int64(int32(n)) {
			e.Value, e.Type = int32(n), types.Of(types.KindInt)
		}
	}
	if err != nil || e.Type.Precision > types.MaxPrecision {
		p.fail(first.pos, "the number %s is too large for %s; write a whole number with .0 to make it a DECIMAL", Shorten(text), e.Type.Kind)
	}
	return e
}

func (p *parser) caseExpr(first *token) Expr {
	e := &Case{}
	if p.peek().upper != "WHEN" {
		e.Operand = p.expr()
	}
	for p.expect("WHEN"); ; {
		e.Conditions = append(e.Conditions, p.expr())
		p.expect("THEN")
		if e.Results = append(e.Results, p.expr()); !p.accept("WHEN") {
			break
		}
	}
	if p.accept("ELSE") {
		e.Else = p.expr()
	}
	p.expect("END")
	e.Node = p.node(first, append(append([]Expr{e.Operand, e.Else}, e.Conditions...), e.Results...)...)
	return e
}

func (p *parser) mapExpr(first *token) Expr {
	var args []Expr
	for _, pair := range listUntil(p, ")", func() [2]Expr {
		key := p.expr()
		p.expect(":=")
		return [2]Expr{key, p.expr()}
	}) {
		args = append(args, pair[:]...)
	}
	return p.operation(first, Map, args...)
}

func (p *parser) structExpr(first *token) Expr {
	e := &Struct{}
	e.Values = listUntil(p, ")", func() Expr {
		e.Names = append(e.Names, p.name("the name of a field"))
		p.expect(":=")
		return p.expr()
	})
	e.Node = p.node(first, e.Values...)
	return e
}

func (p *parser) call() Expr {
	first := p.peek()
	e := &Call{Name: p.name("a function")}
	e.Name.Value = strings.ToUpper(e.Name.Value)
	p.expect("(")
	takesUnit := strings.HasSuffix(e.Name.Value, "ADD") || strings.HasSuffix(e.Name.Value, "SUB")
	if unit := p.peek(); takesUnit && unitOf(unit.upper) != 0 && p.accept(unit.upper, ",") {
		e.Args = []Expr{&Literal{Node: p.node(unit), Value: unitOf(unit.upper).Milliseconds(), Type: types.Of(types.KindUnit)}}
	}
	if !p.accept("*", ")") {
		e.Distinct = p.accept("DISTINCT")
		e.Args = append(e.Args, p.callArguments(e)...)
	}
	p.callClauses(e)
	e.Node = p.node(first, e.Args...)
	return e
}

func (p *parser) argument() Expr {
	first := p.peek()
	variable := func() Name { return p.name("the name of a variable") }
	var params []Name
	switch {
	case p.ahead(1).upper == "=>":
		params = []Name{variable()}
	case first.upper == "(" && p.ahead(p.closing(0)+1).upper == "=>":
		p.next()
		params = listUntil(p, ")", variable)
	default:
		return p.expr()
	}
	p.expect("=>")
	body := p.expr()
	return &Lambda{Node: p.node(first, body), Params: params, Body: body}
}
