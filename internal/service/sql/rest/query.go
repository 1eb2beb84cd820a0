package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// eventsHeader is how a caller asks for warnings and tombstones among the rows, which would confuse ksqlDB's clients.
	eventsHeader = "Klamm-Events"
	// warningTrailer has the faults of a query that has ended.
	warningTrailer = "Klamm-Warning"
	// warningInterval is the least time between two warnings among the rows.
	warningInterval = time.Second
)

// errClosed ends a query at its caller's request.
var errClosed = errors.New("the query was closed")

// query serves /query and /query-stream, which differ in their default media type.
func (a *api) query(c *call, media string) error {
	script, err := c.readScript()
	if err != nil {
		return err
	}

	var last syntax.Text
	for text := range script {
		if last.SQL != "" {
			if err := c.prepareSetting(last); err != nil {
				return c.statementError(err, last.SQL+";")
			}
		}
		last = text
	}

	result, err := c.prepare(c.r.Context(), last, true)
	if err != nil {
		return c.statementError(err, last.SQL+";")
	}

	a.running.Inc()
	defer a.running.Dec()
	if printout, ok := result.(*engine.Printout); ok {
		return c.print(printout)
	}
	q := result.(*engine.Query)
	ctx, cancel := context.WithCancelCause(c.r.Context())
	defer cancel(nil)
	a.queries.Store(q.ID, cancel)
	defer a.queries.Delete(q.ID)
	out := &output{stream: newStream(c, accepted(c.r, media)), query: q, events: c.r.Header.Get(eventsHeader) == "true"}
	if out.layout, err = newLayout(ctx, q, media == mediaKSQL, out.media); err == nil {
		err = out.run(ctx, c.takeWarnings(q.Warnings))
	}
	if err != nil {
		return out.fail(c.statementError(err, last.SQL+";"))
	}
	return nil
}

// prepareSetting carries out a statement before the query.
func (c *call) prepareSetting(text syntax.Text) error {
	ctx, account := budget.Scope(c.r.Context())
	defer account.Close()

	_, err := c.prepare(ctx, text, false)
	return err
}

// prepare carries out a statement of a query's request. The last one is the query, and SET and DEFINE may come before it.
func (c *call) prepare(ctx context.Context, text syntax.Text, isLast bool) (engine.Result, error) {
	statement, err := c.Parse(ctx, text)
	if err != nil {
		return nil, err
	}
	if set, ok := statement.Statement.(*syntax.Set); isLast && !isQuery(statement) || !isLast && (!ok || set.Verb == "ALTER SYSTEM") {
		return nil, fmt.Errorf("%s takes one SELECT or PRINT; send other statements to /ksql", c.r.URL.Path)
	}
	result, err := c.Execute(ctx, statement, nil)
	if status, ok := result.(*engine.Status); ok {
		c.warn(status.Warnings...)
	}
	return result, err
}

// output sends the results of a query.
type output struct {
	*stream
	layout layout
	query  *engine.Query
	events bool

	faults   string // the last ones that it has sent, and when
	warnedAt time.Time
}

func (o *output) run(ctx context.Context, warnings []object) error {
	// The header of a pull query waits in the buffer, so that an early error still gets its status.
	eager := o.eager
	o.eager = false
	_ = o.add(o.layout.header(warnings))
	if o.eager = eager; o.query.Plan.Mode == plan.Push {
		if err := o.idle(); err != nil {
			return err
		}
	}
	limited, err := o.query.Run(ctx, o.row, o.idle)
	if err != nil && !errors.Is(context.Cause(ctx), errClosed) {
		return err
	}
	o.finish(limited)
	return nil
}

func (o *output) row(c exec.Change) error {
	value, err := o.layout.row(c, o.events)
	if err != nil || value == nil {
		return err
	}
	if o.eager {
		if err := o.flush(); err != nil { // the header
			return err
		}
	}
	return o.add(value)
}

func (o *output) idle() error {
	if time.Since(o.warnedAt) >= warningInterval {
		if err := o.warn(); err != nil {
			return err
		}
	}
	if o.layout.framed {
		return o.pause()
	}
	return o.flush()
}

func (o *output) warn() error {
	if faults := o.query.Faults(); o.events && faults != o.faults {
		o.faults, o.warnedAt = faults, time.Now()
		return o.add(marshal(object{"warning": faults}))
	}
	return nil
}

func (o *output) finish(limited bool) {
	_ = o.warn() // the client has left
	faults, p := o.query.Faults(), o.query.Plan
	// ksqlDB has no final message for the rows of a table.
	isSilent := p.Mode == plan.Pull && p.Root.Table && faults == ""
	if o.layout.framed && !isSilent {
		final := object{"finalMessage": "Query Completed"}
		if limited {
			final["finalMessage"] = "Limit Reached"
		}
		if faults != "" {
			final["warnings"] = []object{{"message": faults}}
		}
		_ = o.add(marshal(final))
	}
	o.close()
	if faults != "" {
		o.w.Header().Set(http.TrailerPrefix+warningTrailer, strings.Join(strings.Fields(faults), " "))
	}
}

// fail makes an error the last value of the response, if that has begun.
func (o *output) fail(e *apiError) error {
	if e.sent = o.started; e.sent {
		entity := e.entity()
		if o.layout.framed {
			entity = object{"errorMessage": entity}
		}
		_ = o.add(marshal(entity)) // the client has left
		o.close()
	}
	return e
}

// print sends the lines of PRINT as text.
func (c *call) print(p *engine.Printout) error {
	out := &stream{w: c.w, media: mediaDelimited, eager: true}
	err := out.flush()
	if err == nil {
		err = p.Run(c.r.Context(), func(line string) error { return out.add([]byte(line)) })
	}
	if err == nil {
		return nil
	}
	e := asAPIError(c.explain(err))
	e.sent = true
	_ = out.add(marshal(e.entity())) // the client has left
	return e
}

func (a *api) closeQuery(c *call) error {
	var q struct{ QueryID string }
	if err := c.read(&q); err != nil {
		return err
	}
	cancel, ok := a.queries.Load(q.QueryID)
	if !ok {
		return fmt.Errorf("no query with the id %q runs on this server; it may have ended", syntax.Shorten(q.QueryID))
	}
	cancel.(context.CancelCauseFunc)(errClosed)
	return nil
}
