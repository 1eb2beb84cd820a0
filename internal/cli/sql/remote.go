package sql

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/text"
	service "github.com/klamm/klamm/internal/service/sql"
	"github.com/klamm/klamm/internal/service/sql/catalog"
	"github.com/klamm/klamm/internal/service/sql/engine"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// maxAnswerBytes limits the result of a statement, and each row of a query.
const maxAnswerBytes = 256 << 20

// remote is the backend that sends statements to the REST API of a server.
type remote struct {
	url     string
	http    *http.Client
	timeout time.Duration
	// settings carries out SET and DEFINE, which a server would forget after the request.
	settings *engine.Session
}

func openRemote(a *app.App, c *cobra.Command, server string) (*remote, error) {
	if u, err := url.Parse(server); err != nil || u.Host == "" || u.User != nil || !strings.HasPrefix(u.Scheme, "http") {
		return nil, app.Usage(c, "the server's URL must look like %s, without a login; the cluster's login is used", service.DefaultURL)
	}
	web, err := a.ServiceClient()
	if err != nil {
		return nil, err
	}
	settings := engine.New(engine.Options{Store: catalog.InMemory()}).NewSession(nil)
	return &remote{strings.TrimRight(server, "/"), web, a.Timeout(), settings}, nil
}

func (r *remote) close() { r.http.CloseIdleConnections() }

func (r *remote) execute(ctx context.Context, statement syntax.Text, to receiver) (err error) {
	switch firstWord(statement) {
	case "SET", "UNSET", "DEFINE", "UNDEFINE":
		result, err := r.settings.Run(ctx, statement)
		if err != nil {
			return err
		}
		return deliver(ctx, result, to)
	case "SELECT", "PRINT":
		err = r.query(ctx, statement, to)
	default:
		err = r.change(ctx, statement, to)
	}
	if mistake, ok := errors.AsType[*syntax.Error](err); ok { // the server has counted from the start of the statement
		if mistake.Pos.Line == 1 {
			mistake.Pos.Column += statement.Pos.Column - 1
		}
		mistake.Pos.Line += statement.Pos.Line - 1
	}
	return err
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

func (e *entity) warn(to receiver) {
	if e.Warning != "" {
		to.warn(e.Warning)
	}
	for _, warning := range e.Warnings {
		to.warn(warning.Message)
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

func (r *remote) post(ctx context.Context, path string, body map[string]any) (io.ReadCloser, error) {
	body["sessionVariables"] = r.settings.Variables
	sent, _ := json.Marshal(body) // it has only strings
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, r.url+path, bytes.NewReader(sent))
	if err != nil {
		return nil, err
	}
	q.Header.Set("Content-Type", "application/json")
	q.Header.Set("Klamm-Events", "true")
	resp, err := r.http.Do(q)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, failure.Wrap(ctx.Err(), "the SQL server at %s did not answer", r.url)
	case err != nil:
		return nil, &failure.Error{
			Code: failure.CodeUnreachable, What: "no SQL server answers at " + r.url, Why: err.Error(),
			Try: "klamm dev or klamm sql serve to start one, or the command without --server",
		}
	case resp.StatusCode == http.StatusOK:
		return resp.Body, nil
	}
	defer resp.Body.Close()
	refusal := entity{Message: r.url + " answers with status " + resp.Status}
	_ = json.NewDecoder(io.LimitReader(resp.Body, maxAnswerBytes)).Decode(&refusal) // the status will do
	refusal.ErrorCode = resp.StatusCode * 100
	return nil, refusal.failure()
}

func (r *remote) garbled(ctx context.Context, err error) error {
	return cmp.Or(ctx.Err(), fmt.Errorf("the answer of %s is incomplete, or not what a SQL server sends: %v", r.url, err))
}

func (r *remote) change(ctx context.Context, statement syntax.Text, to receiver) error {
	ctx, cancel := limitStatement(ctx, statement, r.timeout)
	defer cancel()
	body, err := r.post(ctx, "/ksql?table=true", map[string]any{"ksql": statement.SQL + ";", "streamsProperties": r.settings.Overrides})
	if err != nil {
		return err
	}
	defer body.Close()
	var entities []entity
	if err := json.NewDecoder(io.LimitReader(body, maxAnswerBytes)).Decode(&entities); err != nil {
		return r.garbled(ctx, err)
	}
	if len(entities) == 0 { // INSERT VALUES
		to.say("Done.")
	}
	for _, e := range entities {
		if e.warn(to); e.Table == nil {
			to.say(cmp.Or(e.CommandStatus.Message, e.Message, "The server has sent no table; it may not be Klamm's."))
			continue
		}
		if !to.begin(columnsOf(e.Table.Columns), false) {
			continue
		}
		for _, cells := range e.Table.Rows {
			if err := r.deliverRow(ctx, row{cells: cells}, len(e.Table.Columns), to); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *remote) deliverRow(ctx context.Context, got row, width int, to receiver) error {
	if len(got.cells) != width || width == 0 {
		return r.garbled(ctx, fmt.Errorf("a row has %d values for %d columns", len(got.cells), width))
	}
	return to.row(got)
}

func (r *remote) query(ctx context.Context, statement syntax.Text, to receiver) error {
	body, err := r.post(ctx, "/query-stream", map[string]any{"sql": statement.SQL + ";", "properties": r.settings.Overrides})
	if err != nil {
		return err
	}
	defer body.Close()
	isPrint, live, width := firstWord(statement) == "PRINT", false, 0
	if isPrint {
		to.begin(nil, true)
	}
	lines := text.NewByteLines(idleReader{body, func() error {
		if live {
			return to.flush()
		}
		return nil
	}}, maxAnswerBytes)
	for {
		line, err := lines.Next()
		var e entity
		var cells []json.RawMessage
		switch {
		case err == io.EOF:
			return nil
		case app.ClosedPipe(err):
			return err
		case err != nil:
			return r.garbled(ctx, err)
		case isPrint && !bytes.HasPrefix(line, []byte("{")):
			err = to.line(string(line))
		case json.Unmarshal(line, &cells) == nil:
			err = r.deliverRow(ctx, row{cells: cells}, width, to)
		case json.Unmarshal(line, &e) != nil || len(e.ColumnNames) != len(e.ColumnTypes):
			return r.garbled(ctx, errors.New("a line is neither a row nor an event"))
		case e.ErrorCode != 0:
			return e.failure()
		case e.Tombstone != nil:
			err = r.deliverRow(ctx, row{e.Tombstone, true}, width, to)
		case e.ColumnNames != nil && width == 0:
			e.warn(to)
			columns := make([]column, len(e.ColumnNames))
			for i := range columns {
				columns[i] = column{e.ColumnNames[i], e.ColumnTypes[i]}
			}
			if width, live = len(columns), strings.HasPrefix(e.QueryID, "transient_"); !to.begin(columns, live) {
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
