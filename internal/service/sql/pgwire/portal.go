package pgwire

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// maxPortals limits the cursors and portals of a connection.
	maxPortals = 64
	// readAheadRows is how many rows a query may be ahead of its client. It waits for a row beyond largeRowBytes to be sent,
	// because it charges for the memory of a row only until it continues.
	readAheadRows = 32
	largeRowBytes = 8 << 10
)

// result is rows that are ready to be produced, once.
type result struct {
	columns []types.Field
	// live says that they keep coming, so each must be sent at once.
	live bool
	// verb begins the command tag; empty means SELECT.
	verb     string
	warnings []string
	produce  func(ctx context.Context, each func(types.Row) error) error
	// faults, which may be nil, says what has gone wrong with single records so far.
	faults func() string
	// finish, which may be nil, runs in the connection's goroutine after the last row.
	finish func() error
}

// textResult returns a result whose columns are all text, whatever the values are.
func textResult(names []string, rows []types.Row) *result {
	r := &result{produce: func(_ context.Context, each func(types.Row) error) error {
		for _, row := range rows {
			texts := make(types.Row, len(row))
			for i, v := range row {
				if v != nil {
					texts[i] = fmt.Sprint(v)
				}
			}
			if err := each(texts); err != nil {
				return err
			}
		}
		return nil
	}}
	for _, name := range names {
		r.columns = append(r.columns, types.Field{Name: shown(name), Type: types.Of(types.KindString)})
	}
	return r
}

// cursor produces a result in a goroutine of its own, from the first call of start.
type cursor struct {
	*result
	start    func()
	cancel   context.CancelFunc
	closed   atomic.Bool
	running  sync.WaitGroup
	rows     chan pendingRow
	failure  error  // valid once rows is closed
	reported string // the faults that the client knows
}

// pendingRow is a row on its way to the client.
type pendingRow struct {
	types.Row
	sent chan struct{} // nil unless the query waits for that
}

func newCursor(ctx context.Context, r *result) *cursor {
	c := &cursor{result: r, rows: make(chan pendingRow, readAheadRows)}
	ctx, c.cancel = context.WithCancel(ctx)
	c.start = sync.OnceFunc(func() {
		c.running.Go(func() {
			defer close(c.rows)
			c.failure = r.produce(ctx, func(row types.Row) error { return c.put(ctx, row) })
		})
	})
	return c
}

func (c *cursor) put(ctx context.Context, row types.Row) error {
	pending := pendingRow{Row: row}
	size := 0
	for i, v := range row {
		size += types.TextSize(v, &c.columns[i].Type)
	}
	if size > largeRowBytes {
		pending.sent = make(chan struct{})
	}

	select {
	case c.rows <- pending:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if pending.sent == nil {
		return nil
	}

	select {
	case <-pending.sent:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// read passes rows to each until it has had limit of them, if that is above 0. It reports whether they have ended, and stops the cursor
// after an error. idle is called before it waits for a live result. gone ends the wait.
func (c *cursor) read(ctx context.Context, limit int64, gone <-chan struct{}, idle func(), each func(types.Row) error) (ended bool, err error) {
	if c.closed.Load() {
		return false, sqlstate.InvalidCursorName.Errorf("the query of this cursor has failed or was canceled")
	}
	c.start()
	for n := int64(0); err == nil && (limit <= 0 || n < limit); n++ {
		if c.live && len(c.rows) == 0 {
			idle()
		}
		select {
		case row, open := <-c.rows:
			if !open {
				return true, c.failure
			}
			err = each(row.Row)
			if row.sent != nil {
				close(row.sent)
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-gone:
			err = io.EOF
		}
	}
	if err != nil {
		c.close()
	}
	return false, err
}

func (c *cursor) close() {
	c.closed.Store(true)
	c.cancel()
	c.running.Wait()
}

// portal is a statement with the values of its parameters.
type portal struct {
	script string
	// cursor is nil unless it returns rows. run is nil if it does, and for an empty statement.
	cursor  *cursor
	run     func(ctx context.Context, params []check.Param) (tag string, err error)
	params  []check.Param
	formats formats
	account *budget.Account
	held    bool // it outlives its transaction
	done    bool
	// isLast is set for the last statement of a simple query. Its response also stands for the implicit transaction.
	isLast bool
}

// newPortal plans a statement that returns rows. The caller must close the portal, or pass it to addPortal.
func (c *conn) newPortal(ctx context.Context, s *statement, params []check.Param, formats formats) (*portal, error) {
	ctx, account := budget.Scope(ctx)
	p := &portal{script: c.script, run: s.run, params: params, formats: formats, account: account}
	if s.open == nil {
		return p, nil
	}

	r, err := s.openChecked(ctx, params)
	if err == nil {
		err = formats.check(len(r.columns))
	}
	if err != nil {
		p.close()
		return nil, err
	}

	for _, warning := range r.warnings {
		c.notice("WARNING", warning)
	}
	p.cursor = newCursor(c.ctx, r)
	return p, nil
}

func (p *portal) close() {
	if p.cursor != nil {
		p.cursor.close()
	}
	p.account.Close()
}

// addPortal keeps a portal of a statement beyond its message. It closes the portal if it cannot.
func (c *conn) addPortal(name string, p *portal, s *statement) (err error) {
	if name == "" {
		c.closePortal("")
	}

	size := int64(len(name) + len(p.script) + readAheadRows*largeRowBytes/4)
	if p.cursor == nil { // run has the syntax tree
		size += s.treeBytes
	}
	for _, param := range p.params {
		size += int64(types.Size(param.Value))
	}

	switch {
	case c.portals[name] != nil:
		err = sqlstate.DuplicateCursor.Errorf("the cursor or portal %q exists already", syntax.Shorten(name))
	case len(c.portals) >= maxPortals:
		err = sqlstate.ProgramLimitExceeded.Errorf(
			"a connection may have %d cursors and portals; close some, or end the transaction", maxPortals)
	default:
		err = p.account.Charge("the cursor", size)
	}
	if err != nil {
		p.close()
		return err
	}

	c.portals[name] = p
	return nil
}

func (c *conn) portal(name string) (*portal, error) {
	if p := c.portals[name]; p != nil {
		return p, nil
	}
	return nil, sqlstate.InvalidCursorName.Errorf("there is no cursor or portal %q; it ends with its transaction", name)
}

func (c *conn) closePortal(name string) {
	if p := c.portals[name]; p != nil {
		p.close()
		delete(c.portals, name)
	}
}

func (c *conn) closePortals(alsoHeld bool) {
	for name, p := range c.portals {
		if alsoHeld || !p.held {
			c.closePortal(name)
		}
	}
}

// execute runs a portal. It sends at most limit rows, if that is above 0.
func (c *conn) execute(ctx context.Context, p *portal, limit int64) (err error) {
	var tag string
	switch {
	case p.cursor != nil && c.transaction.failed:
		return errFailedTransaction
	case p.cursor != nil:
		var buffers [][]byte
		count, ended, err := c.sendRows(ctx, p.cursor, limit, func(row types.Row) (pgproto3.BackendMessage, error) {
			values, err := c.codec.encodeRow(buffers, row, p.cursor.columns, p.formats)
			buffers = reusable(values)
			return &pgproto3.DataRow{Values: values}, err
		})
		if err != nil {
			return err
		} else if !ended {
			c.send(&pgproto3.PortalSuspended{})
			return nil
		}
		if tag = fmt.Sprint("SELECT ", count); p.cursor.verb != "" {
			tag = fmt.Sprint(p.cursor.verb, " ", count)
		}
	case p.run == nil:
		c.send(&pgproto3.EmptyQueryResponse{})
		return nil
	case p.done:
		return sqlstate.InvalidCursorName.Errorf("the portal has run already")
	default:
		p.done = true
		if tag, err = p.run(ctx, p.params); err != nil {
			return err
		}
	}

	if p.isLast {
		if err := c.commitImplicit(ctx); err != nil {
			return err
		}
	}

	c.send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	return nil
}

// sendRows sends a message for each row, and then a warning about the records that were no good.
func (c *conn) sendRows(
	ctx context.Context, from *cursor, limit int64, encode func(types.Row) (pgproto3.BackendMessage, error),
) (count int64, ended bool, err error) {
	ended, err = from.read(ctx, limit, c.in.gone, c.flush, func(row types.Row) error {
		message, err := encode(row)
		if err != nil {
			return err
		}
		count++
		c.send(message)
		return c.failure
	})
	if ended && err == nil && from.finish != nil {
		err = from.finish()
	}
	if from.faults != nil {
		if faults := from.faults(); faults != from.reported {
			from.reported = faults
			c.notice("WARNING", faults)
		}
	}
	return count, ended, err
}

// reusable returns the buffers of a row for the next one, or nil if they are too large to keep.
func reusable(buffers [][]byte) [][]byte {
	size := 0
	for _, buffer := range buffers {
		size += cap(buffer)
	}
	if size > 4*largeRowBytes {
		return nil
	}

	return buffers
}
