package syntax

import "github.com/klamm/klamm/internal/sql/sqlstate"

// useStandard reads the rest of the statement in the standard dialect.
func (p *parser) useStandard() {
	p.Standard = true
	p.foldNames()
}

// objectKind reads VIEW, MATERIALIZED VIEW or one of some other words. Statements about views are in the standard
// dialect.
func (p *parser) objectKind(others ...string) SourceKind {
	kind := MaterializedView
	if !p.acceptClause("MATERIALIZED", "VIEW") {
		kind = SourceKind(p.expectOne(append(others, "VIEW")...))
	}

	if kind.IsView() {
		p.useStandard()
	}
	return kind
}

// objectName reads the name of a stream, a table or a view, which may follow its schema.
func (p *parser) objectName(kind SourceKind) Name {
	if t := p.peek(); t.isName() && p.ahead(1).upper == "." && !p.acceptPublic() {
		p.refuse(t.pos, sqlstate.InvalidSchemaName,
			"there is no schema %s; streams, tables and views are in public", Shorten(t.text))
	}

	return p.name("the name of the " + kind.Noun())
}

// acceptPublic consumes the one schema and its dot, if they follow.
func (p *parser) acceptPublic() bool {
	t := p.peek()
	isPublic := t.upper == "PUBLIC" || t.kind == quotedToken && t.text == "public"
	if !isPublic || p.ahead(1).upper != "." {
		return false
	}

	p.next()
	p.next()
	return true
}

// createView reads what follows CREATE VIEW or CREATE MATERIALIZED VIEW.
func (p *parser) createView(s *CreateView) Statement {
	s.IfNotExists = p.accept("IF", "NOT", "EXISTS")
	s.Name = p.objectName(s.Kind)
	s.Columns = p.columnNames()
	if s.Kind == MaterializedView && p.accept("WITH") {
		s.With = p.properties()
	}
	p.expect("AS")

	first := p.at
	s.Query = p.query()
	s.Definition = p.definition(p.tokens[first:p.at])

	switch pos := p.peek().pos; {
	case s.Query.Emit != "":
		p.fail(s.Query.Pos, "the query of a view has no EMIT; remove it, and add it to the queries that read the view")
	case p.params > 0:
		p.fail(s.Query.Pos, "the query of a view cannot have parameters; write their values")
	case s.Kind == View:
	case p.accept("WITH", "NO", "DATA"):
		p.refuse(pos, sqlstate.FeatureNotSupported,
			"WITH NO DATA is not supported, because a materialized view is always kept up to date; remove it")
	default:
		p.acceptClause("WITH", "DATA")
	}

	return s
}

func (p *parser) refresh() Statement {
	p.expect("MATERIALIZED", "VIEW")
	p.useStandard()
	p.accept("CONCURRENTLY") // readers are never blocked

	s := &Refresh{Name: p.objectName(MaterializedView)}
	p.acceptClause("WITH", "DATA")
	return s
}

// dropSource reads the names and the options of DROP for streams, tables and views.
func (p *parser) dropSource(s *DropSource) Statement {
	s.Names = list(p, func() Name {
		if s.Kind.IsView() || p.peek().kind == quotedToken || p.peek().upper == "PUBLIC" {
			return p.objectName(s.Kind)
		}
		return p.topicName("the name of the " + s.Kind.Noun())
	})

	s.DeleteTopic = !s.Kind.IsView() && p.acceptClause("DELETE", "TOPIC")
	s.Cascade = p.acceptOne("CASCADE", "RESTRICT") == "CASCADE"
	return s
}

// endsWithRename reports whether the statement ends with RENAME TO and a name.
func (p *parser) endsWithRename() bool {
	last := p.tokens[max(len(p.tokens)-4, 0):]
	return last[0].upper == "RENAME" && last[1].upper == "TO"
}

// endsWithSkipErrors reports whether the statement ends with SKIP ERRORS.
func (p *parser) endsWithSkipErrors() bool {
	last := p.tokens[max(len(p.tokens)-3, 0):]
	return last[0].upper == "SKIP" && last[1].upper == "ERRORS"
}

// alterView reads what follows the kind in ALTER … RENAME TO, REBUILD or SKIP ERRORS. As in Postgres, the kind can be TABLE
// for a view, so it reads all names as the statements about views do.
func (p *parser) alterView(kind SourceKind) Statement {
	p.useStandard()

	s := &Rename{Kind: kind, IfExists: p.accept("IF", "EXISTS"), Name: p.objectName(kind)}
	if kind == MaterializedView && !s.IfExists && p.accept("REBUILD") {
		return &Rebuild{Name: s.Name}
	}
	if (kind == MaterializedView || kind == Table) && !s.IfExists && p.acceptClause("SKIP", "ERRORS") {
		return &SkipErrors{Kind: kind, Name: s.Name}
	}

	p.expect("RENAME", "TO")
	s.To = p.name("the new name")
	return s
}
