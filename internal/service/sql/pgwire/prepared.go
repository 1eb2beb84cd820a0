package pgwire

import (
	"context"
	"maps"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// maxPreparedBytes limits the prepared statements of a connection.
	maxPreparedBytes = 16 << 20
	// preparedCost is what a prepared statement counts besides its text, and paramCost what each of its parameters does.
	preparedCost = 4 << 10
	paramCost    = 8
)

// prepared is a prepared statement. It keeps only its text, which each use parses again: a syntax tree takes about a
// hundred times the memory, and parsing takes less time than planning does.
type prepared struct {
	script    string
	variables map[string]string // as they were when it was prepared; nil if it has none
	cost      int

	declared []uint32 // the types of the parameters that the client has named, or 0
	oids     []uint32 // the same with the inferred ones; nil before describe
	shape    resultShape
}

// parse handles the message Parse.
func (c *conn) parse(ctx context.Context, m *pgproto3.Parse) error {
	if m.Name == "" {
		c.closeStatement("")
	}

	c.script = m.Query
	if c.statements[m.Name] != nil {
		return sqlstate.DuplicatePreparedStatement.Errorf(
			"the prepared statement %q exists already", syntax.Shorten(m.Name))
	}

	p := &prepared{script: m.Query, cost: preparedCost + len(m.Name) + len(m.Query)}
	if strings.Contains(m.Query, "${") {
		p.variables = maps.Clone(c.session.Variables)
		p.cost += variablesSize(p.variables)
	}

	s, err := c.load(ctx, p)
	if err != nil {
		return err
	}

	count := max(s.params, len(m.ParameterOIDs))
	p.cost += paramCost * count
	if count > maxParams || c.preparedBytes+p.cost > maxPreparedBytes {
		return sqlstate.ProgramLimitExceeded.Errorf(
			"a statement may have %d parameters, and the prepared statements of a connection %d bytes; "+
				"close some", maxParams, maxPreparedBytes)
	}
	if err := c.memory.Resize(sessionMemory, c.sessionSize()+p.cost); err != nil {
		return err
	}

	p.declared = make([]uint32, count)
	copy(p.declared, m.ParameterOIDs)
	c.statements[m.Name] = p
	c.preparedBytes += p.cost

	c.send(&pgproto3.ParseComplete{})
	return nil
}

// load parses the text of a prepared statement.
func (c *conn) load(ctx context.Context, p *prepared) (*statement, error) {
	var texts []syntax.Text
	for text := range syntax.SplitSeq(p.script) {
		if len(texts) > 0 {
			return nil, sqlstate.SyntaxError.Errorf(
				"a prepared statement cannot have several statements; send them one by one")
		}
		texts = append(texts, text)
	}
	if len(texts) == 0 {
		return &statement{prepared: p}, nil
	}

	current := c.session.Variables
	c.session.Variables = p.variables
	defer func() { c.session.Variables = current }()

	s, err := c.prepare(ctx, texts[0])
	if err != nil {
		return nil, err
	}

	s.prepared = p
	return s, nil
}

// statement returns a prepared statement by its name.
func (c *conn) statement(ctx context.Context, name string) (*statement, error) {
	p := c.statements[name]
	if p == nil {
		return nil, sqlstate.InvalidSQLStatementName.Errorf("there is no prepared statement %q", syntax.Shorten(name))
	}

	c.script = p.script
	return c.load(ctx, p)
}

func (c *conn) closeStatement(name string) {
	if p := c.statements[name]; p != nil {
		c.preparedBytes -= p.cost
		delete(c.statements, name)
	}
}

func variablesSize(variables map[string]string) (size int) {
	const entryBytes = 64

	for name, value := range variables {
		size += entryBytes + len(name) + len(value)
	}

	return size
}
