package syntax

import (
	"math"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
)

func (p *parser) statement() Statement {
	defer p.nested()()
	first := p.peek()
	if BeginsQuery(first.upper) {
		return p.query()
	}
	verb := p.acceptOne("SELECT", "CREATE", "INSERT", "DROP", "ALTER", "SHOW", "LIST", "DESCRIBE", "EXPLAIN", "PRINT", "PAUSE", "RESUME",
		"TERMINATE", "SET", "UNSET", "DEFINE", "UNDEFINE", "RUN", "ASSERT", "REFRESH")
	switch verb {
	case "CREATE":
		return p.create()
	case "INSERT":
		return p.insert()
	case "DROP":
		return p.drop()
	case "ALTER":
		return p.alter()
	case "REFRESH":
		return p.refresh()
	case "SHOW", "LIST":
		return p.show()
	case "DESCRIBE":
		return p.describe()
	case "EXPLAIN":
		return p.explain()
	case "PRINT":
		return p.print()
	case "PAUSE", "RESUME", "TERMINATE":
		if p.accept("ALL") {
			return &Control{Verb: verb}
		}
		query := p.topicName("the id of a query, or ALL")
		return &Control{Verb: verb, Query: query, Force: verb == "RESUME" && p.accept("FORCE")}
	case "SET", "UNSET", "DEFINE", "UNDEFINE":
		return p.set(verb)
	case "RUN":
		p.expect("SCRIPT")
		return &RunScript{Pos: first.pos, Path: p.stringLiteral("the path of a file")}
	case "ASSERT":
		return p.assert()
	}
	if first.upper == "UPDATE" || first.upper == "DELETE" {
		const advice = "in a table, INSERT replaces a row, and a record with a null value deletes it"
		p.refuse(first.pos, sqlstate.FeatureNotSupported,
			"there is no %s, because records never change; %s", first.upper, advice)
	}
	p.unexpected("a statement such as SELECT, CREATE or SHOW")
	return nil
}

func (p *parser) create() Statement {
	if p.accept("TYPE") {
		s := &CreateType{IfNotExists: p.accept("IF", "NOT", "EXISTS"), Name: p.name("the name of the type")}
		p.expect("AS")
		s.Type = p.dataType()
		return s
	}
	if isSink := p.acceptClause("SINK", "CONNECTOR"); isSink || p.accept("SOURCE", "CONNECTOR") {
		s := &CreateConnector{IsSink: isSink, IfNotExists: p.accept("IF", "NOT", "EXISTS"), Name: p.topicName("the name of the connector")}
		p.expect("WITH")
		s.With = p.properties()
		return s
	}
	s := &CreateSource{OrReplace: p.acceptClause("OR", "REPLACE"), ReadOnly: p.accept("SOURCE")}
	if s.ReadOnly {
		s.Kind = SourceKind(p.expectOne("STREAM", "TABLE"))
	} else {
		s.Kind = p.objectKind("STREAM", "TABLE")
	}
	if s.Kind.IsView() {
		return p.createView(&CreateView{Kind: s.Kind, OrReplace: s.OrReplace})
	}

	s.IfNotExists = p.accept("IF", "NOT", "EXISTS")
	s.Name = p.name("the name of the " + strings.ToLower(string(s.Kind)))
	if p.accept("(") {
		s.Columns = listUntil(p, ")", p.columnDefinition)
	}
	if p.accept("WITH") {
		s.With = p.properties()
	}
	if s.Columns == nil && !s.ReadOnly && p.accept("AS") {
		s.As = p.query()
	}
	return s
}

func (p *parser) columnDefinition() ColumnDefinition {
	c := ColumnDefinition{Name: p.name("the name of a column"), Type: p.dataType()}
	switch {
	case p.acceptClause("PRIMARY", "KEY"):
		c.Constraint = PrimaryKey
	case p.acceptClause("HEADER", "("):
		c.Constraint, c.Header = Header, p.stringLiteral("the name of a header")
		p.expect(")")
	default:
		c.Constraint = Constraint(p.acceptOne("KEY", "HEADERS"))
	}
	return c
}

func (p *parser) properties() []Property {
	p.expect("(")
	seen := map[string]bool{}
	return listUntil(p, ")", func() Property {
		name := p.nameOrString("the name of a property")
		if seen[name.Value] {
			p.fail(name.Pos, "the property %s is set twice; remove one", name.Value)
		}
		seen[name.Value] = true
		p.expect("=")
		switch t := p.peek(); {
		case t.kind == stringToken || t.kind == numberToken:
			return Property{name, p.next().text}
		case t.upper == "TRUE" || t.upper == "FALSE":
			return Property{name, strings.ToLower(p.next().text)}
		case t.upper == "-" && p.ahead(1).kind == numberToken:
			return Property{name, p.next().text + p.next().text}
		}
		p.unexpected("a number, TRUE, FALSE or text in single quotes")
		return Property{}
	})
}

func (p *parser) nameOrString(what string) Name {
	if p.peek().kind == stringToken {
		return p.next().name()
	}
	return p.topicName(what)
}

func (p *parser) insert() Statement {
	p.expect("INTO")
	s := &Insert{Target: p.name("a stream or a table")}
	if p.accept("(") {
		s.Columns = listUntil(p, ")", func() Name { return p.name("the name of a column") })
		p.expect("VALUES")
	} else if !p.accept("VALUES") {
		if p.ahead(1).upper == "(" && p.accept("WITH") {
			s.With = p.properties()
		}
		s.Select = p.query()
		return s
	}
	s.Rows = list(p, func() []Expr {
		p.expect("(")
		return listUntil(p, ")", p.expr)
	})
	return s
}

func (p *parser) drop() Statement {
	kind := p.objectKind("STREAM", "TABLE", "TYPE", "CONNECTOR")
	ifExists := p.accept("IF", "EXISTS")
	switch kind {
	case "TYPE":
		return &DropType{Name: p.topicName("the name of the type"), IfExists: ifExists}
	case "CONNECTOR":
		return &DropConnector{Name: p.topicName("the name of the connector"), IfExists: ifExists}
	}
	return p.dropSource(&DropSource{Kind: kind, IfExists: ifExists})
}

func (p *parser) alter() Statement {
	kind := p.objectKind("STREAM", "TABLE", "SYSTEM")
	if kind == "SYSTEM" {
		return p.set("ALTER SYSTEM")
	}
	if kind.IsView() || p.endsWithRename() || p.endsWithSkipErrors() {
		return p.alterView(kind)
	}

	s := &AlterSource{Kind: kind, Name: p.objectName(kind)}
	s.Columns = list(p, func() ColumnDefinition {
		p.expect("ADD")
		p.accept("COLUMN")
		return ColumnDefinition{Name: p.name("the name of a column"), Type: p.dataType()}
	})
	return s
}

func (p *parser) show() Statement {
	s := &Show{Only: p.acceptOne("ALL", "SOURCE", "SINK", "MATERIALIZED")}
	switch {
	case s.Only == "ALL":
		s.What = p.expectOne("TOPICS")
	case s.Only == "MATERIALIZED":
		s.What = p.expectOne("VIEWS")
	case s.Only != "":
		s.What = p.expectOne("CONNECTORS")
	case p.acceptClause("CONNECTOR", "PLUGINS"):
		s.What = "CONNECTOR PLUGINS"
	default:
		s.What = p.expectOne("STREAMS", "TABLES", "VIEWS", "TOPICS", "QUERIES", "FUNCTIONS", "TYPES", "PROPERTIES",
			"VARIABLES", "CONNECTORS")
	}
	s.Extended = p.accept("EXTENDED")
	return s
}

func (p *parser) describe() Statement {
	if what := p.acceptOne("STREAMS", "TABLES"); what != "" {
		return &Show{What: what, Described: true, Extended: p.accept("EXTENDED")}
	}
	s := &Describe{}
	if next := p.ahead(1); next.kind != endToken && next.upper != "EXTENDED" {
		s.What = p.acceptOne("FUNCTION", "CONNECTOR")
		s.Extended = s.What == "" && p.accept("EXTENDED") // the order of older versions
	}
	s.Name = p.topicName("a name")
	s.Extended = p.accept("EXTENDED") || s.Extended
	return s
}

func (p *parser) print() Statement {
	s := &Print{Topic: p.nameOrString("a topic"), FromBeginning: p.acceptClause("FROM", "BEGINNING")}
	if p.acceptOne("INTERVAL", "SAMPLE") != "" {
		s.Interval = p.count("the interval", 1, math.MaxInt32)
	}
	if p.accept("LIMIT") {
		s.Limit = p.count("the limit", 1, math.MaxInt64)
	}
	return s
}

func (p *parser) set(verb string) Statement {
	s := &Set{Verb: verb, Name: p.nameOrString("a name")}
	if !strings.HasPrefix(verb, "UN") {
		p.expect("=")
		s.Value = p.stringLiteral("a value")
	}
	return s
}

func (p *parser) assert() Statement {
	s := &Assert{NotExists: p.acceptClause("NOT", "EXISTS")}
	if p.expectOne("TOPIC", "SCHEMA") == "TOPIC" {
		if s.Topic = p.nameOrString("a topic").Spelling; p.accept("WITH") {
			s.With = p.properties()
		}
	} else {
		if p.accept("SUBJECT") {
			s.Subject = p.nameOrString("a subject").Spelling
		}
		if p.accept("ID") {
			s.ID = int(p.count("the id of a schema", 1, math.MaxInt32))
		}
		if s.Subject == "" && s.ID == 0 {
			p.unexpected("SUBJECT or ID")
		}
	}
	if p.accept("TIMEOUT") {
		s.Timeout = p.duration()
	}
	return s
}
