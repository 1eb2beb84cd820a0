package syntax

// Analysis says that a query gives its plan with measurements, instead of its rows.
type Analysis struct {
	// Timing asks for the time of each step, and Summary for the times of planning and of the whole query.
	Timing, Summary bool
}

// IsAnalysis reports whether a statement that begins with EXPLAIN is a query. Unlike Parse, it needs no types or variables.
func IsAnalysis(sql string) bool {
	tokens := Tokens(sql)
	for i := 1; i+1 < len(tokens); i++ {
		switch word, next := tokens[i].Word, tokens[i+1]; {
		case word == "ANALYZE" || word == "ANALYSE":
			return next.Word != "FALSE" && next.Word != "OFF" && next.Raw != "0"
		case tokens[1].Raw != "(" || tokens[i].Raw == ")" || i > 1 && BeginsQuery(word):
			return false
		}
	}

	return false
}

// explain parses what follows EXPLAIN. With ANALYZE, the statement is a query, because it has to run like one.
func (p *parser) explain() Statement {
	if p.ahead(1).kind == endToken {
		return &Explain{Query: p.name("a statement or the id of a query")}
	}

	options := map[string]bool{"TIMING": true, "SUMMARY": true}
	if !BeginsQuery(p.ahead(1).upper) && p.accept("(") {
		p.explainOptions(options)
	} else {
		options["ANALYZE"] = p.acceptOne("ANALYZE", "ANALYSE") != ""
		p.accept("VERBOSE")
	}

	pos := p.peek().pos
	statement := p.statement()
	if !options["ANALYZE"] && !options["ANALYSE"] {
		return &Explain{Statement: statement}
	}

	query, isQuery := statement.(*Select)
	if !isQuery || query.Emit != "" {
		p.fail(pos, "EXPLAIN ANALYZE runs a query to its end, so it needs a SELECT without EMIT; remove ANALYZE")
	}

	query.Analysis = &Analysis{Timing: options["TIMING"], Summary: options["SUMMARY"]}
	return query
}

// explainOptions reads Postgres's list of options. Those about its own storage have no effect.
func (p *parser) explainOptions(options map[string]bool) {
	for more := true; more; more = p.accept(",") {
		name := p.expectOne("ANALYZE", "ANALYSE", "TIMING", "SUMMARY", "FORMAT", "VERBOSE", "COSTS", "BUFFERS",
			"SETTINGS", "WAL", "MEMORY")

		switch value := p.peek(); {
		case name == "FORMAT" && !p.accept("TEXT"):
			p.fail(value.pos, "EXPLAIN only has the format TEXT; remove FORMAT")
		case value.kind == numberToken:
			options[name] = p.count("0 or 1", 0, 1) == 1
		default:
			word := p.acceptOne("TRUE", "ON", "FALSE", "OFF")
			options[name] = word != "FALSE" && word != "OFF"
		}
	}

	p.expect(")")
}
