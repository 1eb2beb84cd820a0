package pgwire

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/internal/service/sql/engine"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// The limits of one connection.
const (
	maxPortals       = 64
	maxPreparedBytes = 16 << 20
	statementCost    = 4 << 10 // what a prepared statement counts besides its text
)

// conn is a connection that has logged in. Only secret and cancel are for other goroutines.
type conn struct {
	*wire
	ctx     context.Context
	session *engine.Session
	codec   codec
	secret  [4]byte
	cancel  atomic.Pointer[context.CancelCauseFunc] // of the current message

	user, database string
	parameters     map[string]string // by their names in lower case
	timeout        time.Duration     // of a statement, or 0

	statements    map[string]*statement
	preparedBytes int
	portals       map[string]*portal
	script        string // the text that the positions of errors refer to

	inTransaction bool
	changed       bool // the transaction has done something that ROLLBACK cannot undo
}

func newConn(ctx context.Context, w *wire, session *engine.Session, startup map[string]string) *conn {
	c := &conn{
		wire: w, ctx: ctx, session: session, codec: codec{pgtype.NewMap()}, user: startup["user"], database: startup["database"],
		statements: map[string]*statement{}, portals: map[string]*portal{},
	}
	if c.database == "" {
		c.database = c.user
	}
	c.parameters = defaultParameters(c.user, startup["application_name"])
	return c
}

// run answers messages until the connection ends.
func (c *conn) run() {
	defer c.closePortals(true)
	c.ready()
	for failed := false; c.failure == nil; {
		message, err := c.Receive()
		if _, large := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); large {
			c.fatal(errorf(programLimitExceeded, "a message may have %d bytes; send fewer or smaller statements at once", MaxMessageBytes))
		} else if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			c.fatal(errorf(protocolViolation, "the message is invalid: %v", err))
		}
		switch message.(type) {
		case nil, *pgproto3.Terminate:
			return
		case *pgproto3.Sync:
			failed = false
			c.ready()
		case *pgproto3.Flush:
			c.flush()
		case *pgproto3.Query, *pgproto3.FunctionCall:
			if !failed {
				c.answer(message)
				c.ready()
			}
		default: // after an error, the extended protocol skips everything up to Sync
			failed = failed || !c.answer(message)
		}
	}
}

func (c *conn) ready() {
	status := byte('T')
	if !c.inTransaction {
		status = 'I'
		c.closePortals(false)
	}
	c.send(&pgproto3.ReadyForQuery{TxStatus: status})
	c.flush()
}

// answer handles a message, which the client can cancel, and reports whether it has succeeded.
func (c *conn) answer(message pgproto3.FrontendMessage) bool {
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	c.cancel.Store(&cancel)
	if c.timeout > 0 {
		timer := time.AfterFunc(c.timeout, func() { cancel(errorf(queryCanceled, "the statement has run longer than statement_timeout")) })
		defer timer.Stop()
	}
	var err error
	switch m := message.(type) {
	case *pgproto3.Query:
		err = c.query(ctx, m.String)
	case *pgproto3.Parse:
		err = c.parse(ctx, m)
	case *pgproto3.Bind:
		err = c.bind(ctx, m)
	case *pgproto3.Describe:
		err = c.describe(ctx, m)
	case *pgproto3.Execute:
		var p *portal
		if p, err = c.portal(m.Portal); err == nil {
			c.script = p.statement.script
			err = c.execute(ctx, p, int64(m.MaxRows))
		}
	case *pgproto3.Close:
		if m.ObjectType == 'S' {
			c.closeStatement(m.Name)
		} else {
			c.closePortal(m.Name)
		}
		c.send(&pgproto3.CloseComplete{})
	default:
		err = errorf(featureNotSupported, "this server does not support the message %T", m)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		c.send(response("ERROR", err, c.script))
		c.flush()
	}
	return err == nil
}

// query runs the statements of the simple protocol.
func (c *conn) query(ctx context.Context, script string) error {
	c.script = script
	texts := syntax.Split(script)
	if len(texts) == 0 {
		c.send(&pgproto3.EmptyQueryResponse{})
	}
	for _, text := range texts {
		s, err := c.prepare(ctx, text)
		if err != nil {
			return err
		}
		p, err := c.newPortal(ctx, s, nil, nil)
		if err != nil {
			return err
		}
		if p.cursor != nil {
			c.describeRows(p.cursor.columns, nil)
		}
		err = c.execute(ctx, p, 0)
		if p.close(); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) parse(ctx context.Context, m *pgproto3.Parse) (err error) {
	if m.Name == "" {
		c.closeStatement("")
	}
	c.script = m.Query
	s, cost := &statement{}, statementCost+len(m.Name)+len(m.Query)
	switch texts := syntax.Split(m.Query); {
	case c.statements[m.Name] != nil:
		return errorf(duplicatePreparedStatement, "the prepared statement %q exists already", m.Name)
	case len(texts) > 1:
		return errorf(syntaxError, "a prepared statement cannot have several statements; send them one by one")
	case len(texts) == 1:
		if s, err = c.prepare(ctx, texts[0]); err != nil {
			return err
		}
	}
	count := max(s.params, len(m.ParameterOIDs))
	if cost += 8 * count; count > maxParams || c.preparedBytes+cost > maxPreparedBytes {
		return errorf(programLimitExceeded, "a statement may have %d parameters, and the prepared statements of a connection %d bytes; "+
			"close some", maxParams, maxPreparedBytes)
	}
	s.script, s.cost, s.declared = m.Query, cost, make([]uint32, count)
	copy(s.declared, m.ParameterOIDs)
	c.statements[m.Name] = s
	c.preparedBytes += cost
	c.send(&pgproto3.ParseComplete{})
	return nil
}

func (c *conn) statement(name string) (*statement, error) {
	s := c.statements[name]
	if s == nil {
		return nil, errorf(invalidSQLStatementName, "there is no prepared statement %q", name)
	}
	c.script = s.script
	return s, nil
}

func (c *conn) closeStatement(name string) {
	if s := c.statements[name]; s != nil {
		c.preparedBytes -= s.cost
		delete(c.statements, name)
	}
}

func (c *conn) bind(ctx context.Context, m *pgproto3.Bind) error {
	s, err := c.statement(m.PreparedStatement)
	if err != nil {
		return err
	}
	params, err := s.decodeParams(ctx, c.codec, m.ParameterFormatCodes, m.Parameters)
	if err != nil {
		return err
	}
	p, err := c.newPortal(ctx, s, params, slices.Clone(m.ResultFormatCodes))
	if err == nil {
		err = c.addPortal(m.DestinationPortal, p)
	}
	if err == nil {
		c.send(&pgproto3.BindComplete{})
	}
	return err
}

func (c *conn) describe(ctx context.Context, m *pgproto3.Describe) error {
	var columns []types.Field
	var formats formats
	if m.ObjectType == 'S' {
		s, err := c.statement(m.Name)
		if err == nil {
			columns, err = s.describe(ctx)
		}
		if err != nil {
			return err
		}
		c.send(&pgproto3.ParameterDescription{ParameterOIDs: s.oids})
	} else if p, err := c.portal(m.Name); err != nil {
		return err
	} else if p.cursor != nil {
		columns, formats = p.cursor.columns, p.formats
	}
	if columns == nil {
		c.send(&pgproto3.NoData{})
	} else {
		c.describeRows(columns, formats)
	}
	return nil
}

func (c *conn) describeRows(columns []types.Field, formats formats) {
	fields := make([]pgproto3.FieldDescription, len(columns))
	for i, column := range columns {
		t := postgresType(column.Type)
		fields[i] = pgproto3.FieldDescription{
			Name: []byte(cString(shown(column.Name))), DataTypeOID: t.oid, DataTypeSize: t.size, TypeModifier: t.modifier, Format: formats.of(i),
		}
	}
	c.send(&pgproto3.RowDescription{Fields: fields})
}
