package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// request is the body of /ksql, /query and /query-stream. Its commandSequenceNumber needs no waiting, because every statement sees
// all changes that were acknowledged before it.
type request struct {
	KSQL              string                     `json:"ksql"`
	SQL               string                     `json:"sql"`
	StreamsProperties map[string]json.RawMessage `json:"streamsProperties"`
	Properties        map[string]json.RawMessage `json:"properties"`
	SessionVariables  map[string]json.RawMessage `json:"sessionVariables"`
}

// readScript returns the statements of a request, and gives its properties and variables to the session.
func (c *call) readScript() (iter.Seq[syntax.Text], error) {
	var q request
	if err := c.read(&q); err != nil {
		return nil, err
	}
	for _, properties := range []map[string]json.RawMessage{q.StreamsProperties, q.Properties} {
		for _, name := range slices.Sorted(maps.Keys(properties)) {
			warning, err := c.Overrides.Set(name, plainText(properties[name]))
			if err != nil {
				return nil, err
			} else if warning != "" {
				c.warn(warning)
			}
		}
	}
	if dialect := c.Overrides[settings.Dialect]; dialect != "" && c.r.Header.Get(session.DefaultDialectHeader) != "" {
		c.DefaultDialect = dialect
		delete(c.Overrides, settings.Dialect)
	}

	if len(q.SessionVariables) > session.MaxVariables {
		return nil, fmt.Errorf("the request has %d sessionVariables, and the limit is %d",
			len(q.SessionVariables), session.MaxVariables)
	}
	for name, value := range q.SessionVariables {
		c.Variables[name] = plainText(value)
	}

	script := syntax.SplitSeq(cmp.Or(q.KSQL, q.SQL))
	for range script {
		return script, nil
	}

	return nil, errors.New(`the request has no statement; send one as {"ksql": "SHOW STREAMS;"}`)
}

// plainText returns a JSON string without its quotes, and any other value as it was written.
func plainText(value json.RawMessage) string {
	text := string(value)
	_ = json.Unmarshal(value, &text) // it changes nothing unless the value is a string
	return text
}

// warn keeps warnings for the caller. Beyond maxWarnings, it says once that there are more.
func (c *call) warn(warnings ...string) {
	const maxWarnings = 1000

	for _, warning := range warnings {
		switch {
		case len(c.warnings) < maxWarnings:
			c.warnings = append(c.warnings, warning)
		case len(c.warnings) == maxWarnings:
			c.warnings = append(c.warnings, fmt.Sprintf("the warnings beyond the limit of %d are left out", maxWarnings))
		}
	}
}

// takeWarnings returns the warnings that have not reached the caller, and some more.
func (c *call) takeWarnings(more []string) []object {
	warnings := []object{}
	for _, w := range slices.Concat(c.warnings, more) {
		warnings = append(warnings, object{"message": w})
	}
	c.warnings = nil
	return warnings
}

func isQuery(s *engine.Statement) bool {
	switch s.Statement.(type) {
	case *syntax.Select, *syntax.Print:
		return true
	}
	return false
}

func (a *api) statements(c *call) error {
	script, err := c.readScript()
	if err != nil {
		return err
	}

	entities := []any{}
	for text := range script {
		entity, err := c.encodedEntity(text)
		if err != nil {
			e := c.statementError(err, text.SQL+";")
			e.entities = entities
			return e
		}
		if entity != nil {
			entities = append(entities, entity)
		}
	}

	return c.reply(entities)
}

// encodedEntity carries out a statement, and returns its entity as JSON, or nil. The request keeps only the memory for that.
func (c *call) encodedEntity(text syntax.Text) (json.RawMessage, error) {
	const (
		responseCopies = 4 // the entity, and the response in a buffer that grows
		// statusBytes is the approximate size of a change's entity, excluding its statement. It is charged first,
		// because a refusal after the change would imply that the statement failed.
		statusBytes = 1 << 10
	)

	request := budget.FromContext(c.r.Context())
	charged := responseCopies * int64(statusBytes+len(text.SQL))
	if err := request.Charge("the response", charged); err != nil {
		return nil, err
	}

	ctx, account := budget.Scope(c.r.Context())
	defer account.Close()

	entity, err := c.runStatement(ctx, text)
	if entity == nil || err != nil {
		request.Release(charged)
		return nil, err
	}

	encoded := marshal(entity)
	if _, isStatus := entity.(object); isStatus {
		return encoded, nil
	}

	return encoded, request.Charge("the response", responseCopies*int64(len(encoded)))
}

// runStatement returns nil for a statement that has no entity, such as SET and INSERT VALUES.
func (c *call) runStatement(ctx context.Context, text syntax.Text) (entity any, err error) {
	statement, err := c.Parse(ctx, text)
	if err != nil {
		return nil, err
	}
	if isQuery(statement) {
		err := errors.New("SELECT and PRINT return a stream of rows; send them to /query-stream or /query, " +
			"and EXPLAIN ANALYZE too")
		return nil, &apiError{status: http.StatusBadRequest, code: codeQueryEndpoint, err: err}
	}
	result, err := c.Execute(ctx, statement, nil)
	isForKlamm := c.r.URL.Query().Get("table") == "true" // which shows more than ksqlDB's clients expect
	if listing, ok := result.(engine.Listing); ok && isForKlamm {
		return withTable(listing)
	}
	status, ok := result.(*engine.Status)
	if !ok {
		return result, err
	}
	if status.CommandID != "" {
		return object{
			"@type": "currentStatus", "statementText": statement.SQL, "commandId": status.CommandID, "commandSequenceNumber": status.Sequence,
			"commandStatus": commandStatus(status.Message, status.QueryID), "warnings": c.takeWarnings(status.Warnings),
		}, nil
	}
	if _, isSet := statement.Statement.(*syntax.Set); isSet && len(status.Warnings) == 0 || status.Rows > 0 && !isForKlamm {
		c.warn(status.Warnings...)
		return nil, nil
	}
	return object{"@type": "warning_entity", "statementText": statement.SQL, "message": status.Message, "warnings": c.takeWarnings(status.Warnings)}, nil
}

// withTable returns an entity with the table that klamm sql prints for it.
func withTable(l engine.Listing) (entity map[string]json.RawMessage, err error) {
	if err := json.Unmarshal(marshal(l), &entity); err != nil {
		return nil, err
	}
	columns, rows := l.Table()
	entity["table"] = marshal(object{"columns": columns, "rows": rows})
	return entity, nil
}

func commandStatus(message, queryID string) object {
	status := object{"status": "SUCCESS", "message": message, "queryId": nil}
	if queryID != "" {
		status["queryId"] = queryID
	}
	return status
}
