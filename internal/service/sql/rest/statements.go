package rest

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/klamm/klamm/internal/service/sql/engine"
	"github.com/klamm/klamm/internal/service/sql/syntax"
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
func (c *call) readScript() ([]syntax.Text, error) {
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
				c.warnings = append(c.warnings, warning)
			}
		}
	}
	for name, value := range q.SessionVariables {
		c.Variables[name] = plainText(value)
	}
	texts := syntax.Split(cmp.Or(q.KSQL, q.SQL))
	if len(texts) == 0 {
		return nil, errors.New(`the request has no statement; send one as {"ksql": "SHOW STREAMS;"}`)
	}
	return texts, nil
}

// plainText returns a JSON string without its quotes, and any other value as it was written.
func plainText(value json.RawMessage) string {
	text := string(value)
	_ = json.Unmarshal(value, &text) // it changes nothing unless the value is a string
	return text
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
	texts, err := c.readScript()
	if err != nil {
		return err
	}
	entities := []any{}
	for _, text := range texts {
		entity, err := c.runStatement(text)
		if err != nil {
			e := statementError(err, text.SQL+";")
			e.entities = entities
			return e
		} else if entity != nil {
			entities = append(entities, entity)
		}
	}
	return c.reply(entities)
}

// runStatement returns nil for a statement that has no entity, such as SET and INSERT VALUES.
func (c *call) runStatement(text syntax.Text) (entity any, err error) {
	statement, err := c.Parse(c.r.Context(), text)
	if err != nil {
		return nil, err
	}
	if isQuery(statement) {
		err := errors.New("SELECT and PRINT return a stream of rows; send them to /query-stream or /query")
		return nil, &apiError{status: http.StatusBadRequest, code: codeQueryEndpoint, err: err}
	}
	result, err := c.Execute(c.r.Context(), statement, nil)
	if listing, ok := result.(engine.Listing); ok && c.r.URL.Query().Get("table") == "true" {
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
	if _, isSet := statement.Statement.(*syntax.Set); isSet && len(status.Warnings) == 0 || status.Rows > 0 {
		c.warnings = append(c.warnings, status.Warnings...)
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
