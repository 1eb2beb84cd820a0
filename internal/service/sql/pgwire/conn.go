package pgwire

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// sessionBytes is the memory of a session's buffers.
	sessionBytes = 192 << 10
	// sessionMemory names that memory, with the prepared statements and the variables, in errors.
	sessionMemory = "the session"
	// hangUpDelay is how long statements may keep running after their client disconnects. It may have sent some without
	// waiting for the responses.
	hangUpDelay = time.Second
	// lingerTimeout is how long a client may take to finish a message that is too large.
	lingerTimeout = 30 * time.Second
)

// conn is a connection that has logged in. Only secret and cancel are for other goroutines.
type conn struct {
	*wire
	in      *inbox
	ctx     context.Context // ends with the login and with the client, and has the session's account
	session *engine.Session
	codec   codec
	// startupZone is the time zone that the client has connected with, or empty.
	startupZone string
	secret      [4]byte
	cancel      atomic.Pointer[context.CancelCauseFunc] // of the current message
	memory      budget.Reservation                      // covers sessionSize

	user, database string
	dialect        string // what the startup message has chosen, if anything
	// parameters are by their names in lower case. initial has the values that RESET restores.
	parameters, initial map[string]string

	statements    map[string]*prepared
	preparedBytes int
	portals       map[string]*portal
	script        string // the text that the positions of errors refer to
	transaction   transaction
}

func newConn(ctx context.Context, w *wire, session *engine.Session, startup map[string]string) (*conn, error) {
	c := &conn{
		wire:       w,
		ctx:        ctx,
		session:    session,
		codec:      codec{m: pgtype.NewMap()},
		memory:     budget.NewReservation(budget.FromContext(ctx)),
		user:       startup["user"],
		database:   cmp.Or(startup["database"], startup["user"]),
		parameters: defaultParameters(startup["user"], startup["application_name"]),
		statements: map[string]*prepared{},
		portals:    map[string]*portal{},
	}

	session.Pending = engine.NewPending(budget.FromContext(ctx))

	if err := c.setStartupParameters(startup); err != nil {
		return nil, err
	}

	return c, c.memory.Resize(sessionMemory, c.sessionSize())
}

// sessionSize returns the memory that the session keeps between messages, except for its portals and its pending rows.
func (c *conn) sessionSize() int {
	return sessionBytes + c.preparedBytes + variablesSize(c.session.Variables) + c.transaction.size()
}

// run answers messages until the connection ends.
func (c *conn) run() {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, hangUp := context.WithCancel(c.ctx)
	defer hangUp()
	c.ctx = ctx

	in, stop := openInbox(ctx, c.socket)
	defer stop()
	c.in = in

	watching.Go(func() {
		select {
		case <-in.gone:
			client.Sleep(ctx, hangUpDelay)
			hangUp()
		case <-ctx.Done():
		}
	})

	defer c.closePortals(true)
	c.ready()
	for skipping, open := false, true; open && c.failure == nil && ctx.Err() == nil; {
		skipping, open = c.handleNext(skipping)
	}

	if c.session.Login.Err() != nil {
		c.fatal(context.Cause(c.session.Login))
	}
}

// handleNext reads and answers a message. After an error, the extended protocol is skipping everything up to Sync.
func (c *conn) handleNext(skipping bool) (stillSkipping, open bool) {
	ctx, account := budget.Scope(c.ctx)
	defer account.Close()
	defer c.releaseMessage()

	message, err := c.in.receive(account)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return false, false
	case errors.Is(err, errMessageTooLarge):
		c.refuseAndLinger(err)
		return false, false
	case err != nil:
		c.fatal(sqlstate.ProtocolViolation.Errorf("the message is invalid: %v", err))
		return false, false
	}

	isSimple := false
	switch m := message.(type) {
	case *pgproto3.Terminate:
		return false, false
	case *pgproto3.Sync:
		c.answer(ctx, message)
		c.ready()
		return false, true
	case *pgproto3.Flush:
		c.flush()
		return skipping, true
	case *pgproto3.Query, *pgproto3.FunctionCall:
		isSimple = true
	case *refusedMessage:
		isSimple = m.isQuery
	}

	if skipping {
		return true, true
	}

	succeeded := c.answer(ctx, message)
	if isSimple {
		c.ready()
	}

	return !isSimple && !succeeded, true
}

// refuseAndLinger ends the session, and lets the client finish its message. A client reads the reason only after that,
// and would see a reset instead if the socket were closed.
func (c *conn) refuseAndLinger(reason error) {
	c.fatal(reason)
	if socket, ok := c.socket.(interface{ CloseWrite() error }); ok {
		_ = socket.CloseWrite() // the client may have left
	}

	_ = c.socket.SetDeadline(time.Now().Add(lingerTimeout))
	_ = c.in.discard() // the session ends either way
}

// releaseMessage lets go of the memory of a message, and of what it has closed.
func (c *conn) releaseMessage() {
	c.script = ""
	_ = c.memory.Resize(sessionMemory, c.sessionSize()) // what grows has charged for itself
}

func (c *conn) ready() {
	var status byte
	switch {
	case c.transaction.failed:
		status = 'E'
	case c.transaction.open:
		status = 'T'
	default:
		status = 'I'
		c.endTransaction(false)
	}

	c.reportZone()
	c.send(&pgproto3.ReadyForQuery{TxStatus: status})
	c.flush()
}

// answer handles a message, which the client can cancel, and reports whether it has succeeded.
func (c *conn) answer(ctx context.Context, message pgproto3.FrontendMessage) bool {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c.cancel.Store(&cancel)

	var err error
	if m, ok := message.(*pgproto3.Query); ok {
		err = c.query(ctx, m.String)
	} else {
		err = c.withTimeout(ctx, func(ctx context.Context) error { return c.answerExtended(ctx, message) })
	}

	if err != nil {
		c.fail()
	}
	if err != nil && c.session.Login.Err() == nil { // the end of a login is fatal
		c.send(response("ERROR", err, c.script))
		c.flush()
	}
	return err == nil
}

// withTimeout runs a statement, or a step of one, under statement_timeout. If it is canceled, the error says why.
func (c *conn) withTimeout(ctx context.Context, run func(context.Context) error) error {
	if timeout := c.statementTimeout(); timeout > 0 {
		var cancel context.CancelFunc
		cause := sqlstate.QueryCanceled.Errorf("the statement has run longer than statement_timeout")
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, cause)
		defer cancel()
	}

	err := run(ctx)
	if err != nil && ctx.Err() != nil && !isUnresolved(err) {
		return context.Cause(ctx)
	}

	return err
}

// isUnresolved reports whether an error says that a commit may have succeeded. No other error may hide that.
func isUnresolved(err error) bool {
	coded, ok := errors.AsType[sqlstate.Error](err)
	return ok && coded.SQLState() == sqlstate.TransactionResolutionUnknown
}

func (c *conn) answerExtended(ctx context.Context, message pgproto3.FrontendMessage) error {
	switch m := message.(type) {
	case *refusedMessage:
		return m.reason
	case *pgproto3.Sync:
		return c.commitImplicit(ctx)
	case *pgproto3.Parse:
		return c.parse(ctx, m)
	case *pgproto3.Bind:
		return c.bind(ctx, m)
	case *pgproto3.Describe:
		return c.describe(ctx, m)
	case *pgproto3.Execute:
		p, err := c.portal(m.Portal)
		if err != nil {
			return err
		}
		c.script = p.script
		return c.execute(ctx, p, int64(m.MaxRows))
	case *pgproto3.Close:
		if m.ObjectType == 'S' {
			c.closeStatement(m.Name)
		} else {
			c.closePortal(m.Name)
		}
		c.send(&pgproto3.CloseComplete{})
		return nil
	}

	return sqlstate.FeatureNotSupported.Errorf("this server does not support the message %T", message)
}

// query runs the statements of the simple protocol. As in Postgres, each has its own statement_timeout.
func (c *conn) query(ctx context.Context, script string) error {
	c.script = script

	next, stop := iter.Pull(syntax.SplitSeq(script))
	defer stop()

	text, more := next()
	if !more {
		c.send(&pgproto3.EmptyQueryResponse{})
		return c.commitImplicit(ctx)
	}

	for more {
		current := text
		text, more = next()

		if err := c.withTimeout(ctx, func(ctx context.Context) error { return c.runSimple(ctx, current, !more) }); err != nil {
			return err
		}
		if err := cmp.Or(c.failure, context.Cause(ctx)); err != nil && more {
			return err
		}
	}

	return nil
}

func (c *conn) runSimple(ctx context.Context, text syntax.Text, isLast bool) error {
	ctx, account := budget.Scope(ctx)
	defer account.Close()

	s, err := c.prepare(ctx, text)
	if err != nil {
		return err
	}

	p, err := c.newPortal(ctx, s, nil, nil)
	if err != nil {
		return err
	}
	defer p.close()

	p.isLast = isLast
	if p.cursor != nil {
		c.describeRows(p.cursor.columns, nil)
	}
	return c.execute(ctx, p, 0)
}

func (c *conn) bind(ctx context.Context, m *pgproto3.Bind) error {
	s, err := c.statement(ctx, m.PreparedStatement)
	if err != nil {
		return err
	}
	params, err := s.decodeParams(ctx, c.codec, m.ParameterFormatCodes, m.Parameters)
	if err != nil {
		return err
	}
	p, err := c.newPortal(ctx, s, params, slices.Clone(m.ResultFormatCodes))
	if err == nil {
		err = c.addPortal(m.DestinationPortal, p, s)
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
		s, err := c.statement(ctx, m.Name)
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
			Name:         []byte(cString(column.Name)),
			DataTypeOID:  t.oid,
			DataTypeSize: t.size,
			TypeModifier: t.modifier,
			Format:       formats.of(i),
		}
	}
	c.send(&pgproto3.RowDescription{Fields: fields})
}
