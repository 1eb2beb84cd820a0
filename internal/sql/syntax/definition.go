package syntax

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// Definition is the query of a view, with all that is needed to parse it again. The catalog stores it as JSON.
type Definition struct {
	SQL string `json:"sql"`
	// Pos is where it began in its script. Each parsing gives its names the same places.
	Pos Pos `json:"pos"`
	// Variables and Types are the ones that it mentions, as they were.
	Variables map[string]string     `json:"variables,omitempty"`
	Types     map[string]types.Type `json:"types,omitempty"`
}

// reference is the name of a relation in the text of a statement.
type reference struct {
	name       Name
	start, end int // including its schema
	// alias is the text by which columns refer to the relation, or empty if it has an alias or can have none.
	alias string
}

// definition returns the definition for the tokens of a query.
func (p *parser) definition(tokens []token) Definition {
	d := Definition{
		SQL:       p.text[tokens[0].start:tokens[len(tokens)-1].end],
		Pos:       tokens[0].pos,
		Variables: map[string]string{},
		Types:     map[string]types.Type{},
	}

	for _, t := range tokens {
		name := t.name().Value
		if named, ok := p.Types[name]; ok && t.isName() {
			d.Types[name] = named
		}
	}

	for _, rest := range strings.Split(d.SQL, "${")[1:] {
		name, _, _ := strings.Cut(rest, "}")
		if value, ok := lookUp(p.Variables, name); ok {
			d.Variables[name] = value
		}
	}

	return d
}

// Parse returns the query. The error is an *Error.
func (d Definition) Parse() (query *Select, err error) {
	err = d.run(func(p *parser) { query = p.query() })
	return query, err
}

// Renamed returns the text with other names for the relations at some places. Their old names become aliases.
func (d Definition) Renamed(names map[Pos]string) string {
	var references []reference
	_ = d.run(func(p *parser) { // a text that cannot be parsed is shown as it is
		p.query()
		references = p.references
	})

	var out strings.Builder
	done := 0
	for _, r := range references {
		if name, ok := names[r.name.Pos]; ok {
			out.WriteString(strings.TrimRight(d.SQL[done:r.start], " "))
			out.WriteString(strings.TrimRight(" "+name+" "+r.alias, " "))
			done = r.end
		}
	}

	return out.String() + d.SQL[done:]
}

func (d Definition) run(parse func(*parser)) error {
	return run(Text{SQL: d.SQL, Pos: d.Pos}, Options{Variables: d.Variables, Types: d.Types, Standard: true}, parse)
}

// noteReference records the name of a relation, which began at a token and has just been read.
func (p *parser) noteReference(r *Relation, first int) {
	last := p.tokens[p.at-1]
	noted := reference{name: r.Name, start: p.tokens[first].start, end: last.end}
	if p.tokens[first-1].upper != "TABLE" && p.peek().upper != "AS" && !p.hasAliasAt(0) {
		noted.alias = p.text[last.start:last.end]
	}

	p.references = append(p.references, noted)
}
