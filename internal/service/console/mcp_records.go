package console

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// The limits on the records that an assistant gets in one call.
const (
	maxToolRows       = 1000
	maxToolRowBytes   = 64 << 10 // of all rows
	maxToolValueBytes = 16 << 10 // of a key or a value that is looked up
)

func keyTool() tool {
	return tool{
		name: "get_key",
		description: "Returns the last committed record of a key in a topic, decoded by its schema. A null value is a tombstone. " +
			"A value with cut=true has only its first " + humanize.Bytes(maxToolValueBytes) + ".",
		resource: "topic",
		arguments: []argument{
			{name: "topic", description: "The topic.", required: true},
			{name: "key", description: "The whole key as text, or as JSON if it has a schema.", required: true, isPrivate: true},
			{name: "partition", description: "Searches only this partition, which is quicker.", max: math.MaxInt32},
			{name: "key_format", description: "For a binary key without a schema, such as int64 or uuid."},
			{name: "value_format", description: "The same for the value."},
		},
		handle:     getKey,
		hasRecords: true,
	}
}

func getKey(q *request) (any, error) {
	q.query.Set("mode", modeKey)
	q.query.Set("text", q.query.Get("key"))
	s, err := q.newSearch(true)
	if err != nil {
		return nil, err
	}

	var state progress
	found, err := s.lookUp(q.ctx, q.client, keys.Options{Note: state.note})
	if err != nil {
		return nil, err
	}

	shown := []preview{}
	for _, r := range found {
		p := s.decoder.preview(r, maxToolValueBytes)
		p.Headers = headersOf(r)
		s.countUndecoded(r, p.fault)
		shown = append(shown, p)
	}
	return map[string]any{"records": shown, "notes": slices.Concat(state.Notes, s.notes("shown"))}, nil
}

func queryTool() tool {
	return tool{
		name: "query",
		description: "Runs one SELECT in standard SQL on the records that exist now, for up to " +
			humanize.Duration(changeTimeout) + ". " +
			"Any topic is a table; put a name with dots or dashes in double quotes. " +
			"Aggregate or filter instead of reading many rows. " +
			"It also takes DESCRIBE of a source, and SHOW STREAMS, TABLES, VIEWS, QUERIES and FUNCTIONS.",
		resource: "sql",
		arguments: []argument{
			{name: "sql", description: "The statement, without EMIT.", required: true, isPrivate: true},
			{name: "limit", description: "The most rows to return.", min: 1, max: maxToolRows, fallback: "100"},
		},
		handle:     runBoundedQuery,
		hasRecords: true,
	}
}

func runBoundedQuery(q *request) (any, error) {
	limit, err := q.number("limit", maxToolRows)
	if err != nil {
		return nil, err
	}
	server, err := q.sql()
	if err != nil {
		return nil, err
	}

	statement, err := onlyStatement(q.query.Get("sql"))
	if err != nil {
		return nil, err
	}
	if err := budget.FromContext(q.ctx).Charge("the statement", syntax.ParseBytes(statement)); err != nil {
		return nil, err
	}

	// Unlike the editor, this never sends what it cannot parse, because the server might take that for a change.
	parsed, err := parseStatement(q.ctx, server, statement)
	if err != nil {
		return nil, failure.Invalid("%s", err)
	}
	if !isBoundedRead(parsed) {
		return nil, errNoBoundedRead()
	}

	result := &boundedResult{Rows: [][]json.RawMessage{}, limit: int(limit)}
	err = server.Execute(q.ctx, statement, result)
	switch mistake, isMistake := errors.AsType[*syntax.Error](err); {
	case isMistake:
		return nil, failure.Invalid("%s", mistake)
	case errors.Is(err, errResultFull):
		result.Warn(fmt.Sprintf("There are more rows than these %d. The limits are %s and %s.",
			len(result.Rows), humanize.Count(limit, "row"), humanize.Bytes(maxToolRowBytes)))
		result.IsCut = true
		return result, nil
	case result.isLive:
		return nil, errNoBoundedRead()
	}
	return result, err
}

func onlyStatement(script string) (only syntax.Text, err error) {
	count := 0
	for statement := range syntax.SplitSeq(script) {
		only = statement
		count++
	}

	if count != 1 {
		return only, failure.Invalid("sql has %d statements, and must have one", count)
	}
	return only, nil
}

// isBoundedRead reports whether a statement changes nothing, ends by itself, and shows no configuration.
func isBoundedRead(statement syntax.Statement) bool {
	switch s := statement.(type) {
	case *syntax.Select:
		return s.Emit == ""
	case *syntax.Describe:
		return s.What != "CONNECTOR"
	case *syntax.Show:
		return slices.Contains([]string{"STREAMS", "TABLES", "VIEWS", "QUERIES", "FUNCTIONS"}, s.What)
	}

	return false
}

func errNoBoundedRead() error {
	return &failure.Error{
		Code: failure.CodeRefused,
		What: "the statement was not run",
		Why:  "an assistant may only read, and the statement must end by itself",
		Try:  "a SELECT without EMIT, or the tool list_topics; the user can run other statements with klamm sql",
	}
}

// boundedResult is the sqlclient.Receiver that collects the first rows of a result.
type boundedResult struct {
	Columns  []sqlclient.Column  `json:"columns"`
	Rows     [][]json.RawMessage `json:"rows"`
	IsCut    bool                `json:"cut"`
	Warnings []string            `json:"warnings,omitempty"`

	limit, size int
	isLive      bool
}

func (r *boundedResult) Say(message string)  { r.Warn(message) }
func (r *boundedResult) Warn(message string) { r.Warnings = append(r.Warnings, message) }
func (r *boundedResult) Line(string) error   { return nil }
func (r *boundedResult) Flush() error        { return nil }

func (r *boundedResult) Begin(columns []sqlclient.Column, live bool) bool {
	r.Columns, r.isLive = columns, live
	return !live
}

func (r *boundedResult) Row(row sqlclient.Row) error {
	for _, cell := range row.Cells {
		r.size += len(cell)
	}
	if len(r.Rows) == r.limit || r.size > maxToolRowBytes {
		return errResultFull
	}

	cells := make([]json.RawMessage, len(row.Cells))
	for i, cell := range row.Cells {
		cells[i] = slices.Clone(cell)
	}
	r.Rows = append(r.Rows, cells)
	return nil
}
