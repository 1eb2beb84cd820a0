package rest

import (
	"context"
	"errors"
	"net/http"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/serde"
)

// The error codes that are not a status times 100.
const (
	codeBadStatement  = 40001
	codeQueryEndpoint = 40002
	codeForbidden     = 40301
)

// apiError is an error with its place in the API.
type apiError struct {
	status int
	code   int // 0 means the status times 100
	err    error
	// statement is the one that has failed, if any. entities are the results of the ones before it.
	statement string
	entities  []any
	// sent says that the caller has got it already, at the end of a stream.
	sent bool
}

// Error returns the message.
func (e *apiError) Error() string { return e.err.Error() }

// asAPIError takes an error that says nothing else for a mistake in the request.
func asAPIError(err error) *apiError {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	e := &apiError{status: http.StatusBadRequest, err: err}
	exceeded, overBudget := errors.AsType[*budget.ExceededError](err)
	noRoom := errors.Is(err, exec.ErrMemory) || errors.Is(err, exec.ErrDisk)
	switch code := failure.From(err).Code; {
	case errors.Is(err, engine.ErrForbidden):
		e.status, e.code = http.StatusForbidden, codeForbidden
	case errors.Is(err, engine.ErrAssertion):
		e.status = http.StatusExpectationFailed
	case errors.Is(err, access.ErrLoginEnded):
		e.status = http.StatusUnauthorized
	case overBudget:
		e.status = exceeded.HTTPStatus()
	case noRoom && sqlstate.Of(err) == sqlstate.ProgramLimitExceeded:
		e.status = http.StatusRequestEntityTooLarge
	case noRoom:
		e.status = http.StatusTooManyRequests
	case statelog.IsTopicError(err):
		e.status = http.StatusServiceUnavailable
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, serde.ErrUnavailable), code == failure.CodeUnreachable, code == failure.CodeTimeout:
		e.status = http.StatusServiceUnavailable
	}
	return e
}

// statementError returns the error of a statement.
func (c *call) statementError(err error, statement string) *apiError {
	e := asAPIError(c.explain(err))

	e.statement = statement
	if len(statement) > syntax.MaxStatementBytes+len(";") { // its escapes could take six times the request
		e.statement = syntax.Shorten(statement)
	}

	if e.status == http.StatusBadRequest && e.code == 0 {
		e.code = codeBadStatement
	}
	return e
}

func (e *apiError) entity() object {
	entity := object{"@type": "generic_error", "error_code": e.code, "message": e.Error()}
	if e.code == 0 {
		entity["error_code"] = e.status * 100
	}
	if e.statement != "" {
		entity["@type"], entity["statementText"], entity["entities"] = "statement_error", e.statement, append([]any{}, e.entities...)
	}
	return entity
}

func writeError(w http.ResponseWriter, e *apiError) { writeJSON(w, e.status, e.entity()) }
