// Package sqlclient sends statements to the REST API of a SQL server, for the command line and the console. It is not part of
// package client because it shares the parser and the types with the server.
package sqlclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxAnswerBytes limits the result of a statement, and each row of a query.
const maxAnswerBytes = 256 << 20

// Client sends the statements of one user, one at a time. It remembers what SET and DEFINE have changed.
type Client struct {
	url     string
	http    *http.Client
	timeout time.Duration
	// state has what SET and DEFINE have changed, which a server would forget after the request.
	state session.State
}

// New returns a client of the server at url. web logs in. timeout limits each statement, except queries and ASSERT.
func New(url string, web *http.Client, timeout time.Duration) *Client {
	return &Client{strings.TrimRight(url, "/"), web, timeout, session.NewState()}
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// SetDialect chooses the dialect of the statements that follow, as SET does.
func (c *Client) SetDialect(dialect string) error {
	_, err := c.state.Overrides.Set(settings.Dialect, dialect)
	return err
}

// ParseOptions returns the options for parsing a statement with what SET and DEFINE have changed. The caller must not change
// their variables.
func (c *Client) ParseOptions() syntax.Options {
	return syntax.Options{Variables: c.state.Variables, Standard: c.state.Overrides.IsStandard()}
}

// Execute carries out a statement. A mistake in it is a *syntax.Error, with its position in the script. A push query runs
// until ctx ends or to fails.
func (c *Client) Execute(ctx context.Context, statement syntax.Text, to Receiver) (err error) {
	switch word := FirstWord(statement); {
	case word == "SET", word == "UNSET", word == "DEFINE", word == "UNDEFINE":
		return c.set(ctx, statement, to)
	case IsQuery(statement), word == "PRINT":
		err = c.query(ctx, statement, to)
	default:
		err = c.change(ctx, statement, to)
	}
	if mistake, ok := errors.AsType[*syntax.Error](err); ok { // the server has counted from the start of the statement
		if mistake.Pos.Line == 1 {
			mistake.Pos.Column += statement.Pos.Column - 1
		}
		mistake.Pos.Line += statement.Pos.Line - 1
	}
	return err
}

// set carries out SET, UNSET, DEFINE or UNDEFINE without the server.
func (c *Client) set(ctx context.Context, statement syntax.Text, to Receiver) error {
	if err := budget.FromContext(ctx).Charge("the statement", syntax.ParseBytes(statement)); err != nil {
		return err
	}

	parsed, _, err := syntax.Parse(statement, c.ParseOptions())
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	set, ok := parsed.(*syntax.Set)
	if !ok {
		return statement.Pos.Errorf("expected SET, UNSET, DEFINE or UNDEFINE")
	}

	status, err := c.state.Apply(set)
	if err != nil {
		return err
	}

	Report(status, to)
	return nil
}

// entity has the fields of all objects that a server sends.
type entity struct {
	Message       string
	ErrorCode     int `json:"error_code"`
	CommandStatus struct{ Message string }
	Warning       string
	Warnings      []struct{ Message string }
	Table         *struct {
		Columns []types.Field
		Rows    [][]json.RawMessage
	}
	QueryID                  string
	ColumnNames, ColumnTypes []string
	Tombstone                []json.RawMessage
}

func (e *entity) warn(to Receiver) {
	if e.Warning != "" {
		to.Warn(e.Warning)
	}
	for _, warning := range e.Warnings {
		to.Warn(warning.Message)
	}
}

var placedMessage = regexp.MustCompile(`(?s)^line ([1-9]\d{0,8}), column (\d{1,9}): (.*)`)

// failure returns the error that an entity has.
func (e *entity) failure() error {
	if m := placedMessage.FindStringSubmatch(e.Message); m != nil {
		line, _ := strconv.Atoi(m[1])
		column, _ := strconv.Atoi(m[2])
		return syntax.Pos{Line: line, Column: column}.Errorf("%s", m[3])
	}
	f := &failure.Error{Code: failure.CodeInput, What: e.Message}
	switch e.ErrorCode / 100 {
	case http.StatusUnauthorized:
		f.Code, f.Try = failure.CodeAuth, "a profile with a login of the cluster; beyond this machine, the login needs https"
	case http.StatusForbidden:
		f.Code = failure.CodeAuth
	case http.StatusServiceUnavailable:
		f.Code = failure.CodeUnreachable
	}
	return f
}

// properties returns the settings for a request. They always name a dialect, because the REST API would choose ksqlDB's.
func (c *Client) properties() settings.Settings {
	return settings.Settings{settings.Dialect: settings.Standard}.With(c.state.Overrides)
}

func (c *Client) post(ctx context.Context, path string, body map[string]any) (io.ReadCloser, error) {
	body["sessionVariables"] = c.state.Variables
	sent, _ := json.Marshal(body) // it has only strings
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+path, bytes.NewReader(sent))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", "application/json")
	q.Header.Set("Klamm-Events", "true")
	if c.state.Overrides[settings.Dialect] == "" {
		q.Header.Set(session.DefaultDialectHeader, "true")
	}

	resp, err := c.http.Do(q)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, failure.Wrap(ctx.Err(), "the SQL server at %s did not answer", c.url)
	case err != nil:
		return nil, &failure.Error{
			Code: failure.CodeUnreachable, What: "no SQL server answers at " + c.url, Why: err.Error(),
			Try: "klamm dev or klamm sql serve to start one, or the command without --server",
		}
	case resp.StatusCode == http.StatusOK:
		return newChargedBody(ctx, resp.Body), nil
	}
	defer resp.Body.Close()
	refusal := entity{Message: c.url + " answers with status " + resp.Status}
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxAnswerBytes)).Decode(&refusal) // the status will do
	refusal.ErrorCode = resp.StatusCode * 100
	return nil, refusal.failure()
}

func (c *Client) garbled(ctx context.Context, err error) error {
	if refusal, ok := errors.AsType[*budget.ExceededError](err); ok {
		return refusal
	}

	return cmp.Or(ctx.Err(), fmt.Errorf("the answer of %s is incomplete, or not what a SQL server sends: %v", c.url, err))
}

func (c *Client) change(ctx context.Context, statement syntax.Text, to Receiver) error {
	ctx, cancel := Limit(ctx, statement, c.timeout)
	defer cancel()
	body, err := c.post(ctx, "/ksql?table=true", map[string]any{"ksql": statement.SQL + ";", "streamsProperties": c.properties()})
	if err != nil {
		return err
	}
	defer body.Close()
	var entities []entity
	if err := json.NewDecoder(io.LimitReader(body, maxAnswerBytes)).Decode(&entities); err != nil {
		return c.garbled(ctx, err)
	}
	if len(entities) == 0 { // ksqlDB answers INSERT VALUES with nothing
		to.Say("Done.")
	}
	for _, e := range entities {
		if e.warn(to); e.Table == nil {
			to.Say(cmp.Or(e.CommandStatus.Message, e.Message, "The server has sent no table; it may not be Klamm's."))
			continue
		}
		if !to.Begin(ColumnsOf(e.Table.Columns), false) {
			continue
		}
		for _, cells := range e.Table.Rows {
			if err := c.deliverRow(ctx, Row{Cells: cells}, len(e.Table.Columns), to); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Client) deliverRow(ctx context.Context, got Row, width int, to Receiver) error {
	if len(got.Cells) != width || width == 0 {
		return c.garbled(ctx, fmt.Errorf("a row has %d values for %d columns", len(got.Cells), width))
	}
	return to.Row(got)
}

func (c *Client) query(ctx context.Context, statement syntax.Text, to Receiver) error {
	body, err := c.post(ctx, "/query-stream", map[string]any{"sql": statement.SQL + ";", "properties": c.properties()})
	if err != nil {
		return err
	}
	defer body.Close()
	isPrint, live, width := FirstWord(statement) == "PRINT", false, 0
	if isPrint {
		to.Begin(nil, true)
	}
	var flushErr error
	lines := text.NewByteLines(idleReader{body, func() error {
		if live {
			flushErr = to.Flush()
		}
		return flushErr
	}}, maxAnswerBytes)
	for {
		line, err := lines.Next()
		var e entity
		var cells []json.RawMessage
		switch {
		case err == io.EOF:
			return nil
		case flushErr != nil:
			return flushErr
		case err != nil:
			return c.garbled(ctx, err)
		case isPrint && !bytes.HasPrefix(line, []byte("{")):
			err = to.Line(string(line))
		case json.Unmarshal(line, &cells) == nil:
			err = c.deliverRow(ctx, Row{Cells: cells}, width, to)
		case json.Unmarshal(line, &e) != nil || len(e.ColumnNames) != len(e.ColumnTypes):
			return c.garbled(ctx, errors.New("a line is neither a row nor an event"))
		case e.ErrorCode != 0:
			return e.failure()
		case e.Tombstone != nil:
			err = c.deliverRow(ctx, Row{e.Tombstone, true}, width, to)
		case e.ColumnNames != nil && width == 0:
			e.warn(to)
			columns := make([]Column, len(e.ColumnNames))
			for i := range columns {
				columns[i] = Column{e.ColumnNames[i], e.ColumnTypes[i]}
			}
			if width, live = len(columns), strings.HasPrefix(e.QueryID, "transient_"); !to.Begin(columns, live) {
				return nil
			}
		default:
			e.warn(to)
		}
		if err != nil {
			return err
		}
	}
}

// idleReader calls idle before each read, which may wait.
type idleReader struct {
	io.Reader
	idle func() error
}

// Read implements io.Reader.
func (r idleReader) Read(b []byte) (int, error) {
	if err := r.idle(); err != nil {
		return 0, err
	}
	return r.Reader.Read(b)
}
