package pgwire

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const writeBufferBytes = 32 << 10

// wire writes the messages of a connection, and reads those before the login. After a write has failed, it drops the others.
type wire struct {
	*pgproto3.Backend
	socket  net.Conn
	out     *bufio.Writer
	failure error // of a write
}

func newWire(socket net.Conn) *wire {
	w := &wire{socket: socket, out: bufio.NewWriterSize(socket, writeBufferBytes)}
	w.Backend = pgproto3.NewBackend(unbuffered{socket}, io.Discard)
	w.SetMaxBodyLen(maxLoginBytes)
	return w
}

// unbuffered keeps a Backend from reading ahead, because an inbox takes over the messages after the login.
type unbuffered struct{ io.Reader }

// Read implements io.Reader.
func (r unbuffered) Read(b []byte) (int, error) { return r.Reader.Read(b[:min(len(b), 1)]) }

func (w *wire) send(m pgproto3.BackendMessage) {
	if w.failure != nil {
		return
	}
	var encoded []byte
	if encoded, w.failure = m.Encode(w.out.AvailableBuffer()); w.failure == nil {
		_, w.failure = w.out.Write(encoded)
	}
}

func (w *wire) flush() {
	if w.failure == nil {
		w.failure = w.out.Flush()
	}
}

// notice sends a message with the severity NOTICE or WARNING, unless it is empty.
func (w *wire) notice(severity, message string) {
	code := map[string]string{"NOTICE": "00000", "WARNING": "01000"}[severity]
	if message != "" {
		w.send(&pgproto3.NoticeResponse{Severity: severity, SeverityUnlocalized: severity, Code: code, Message: cString(message)})
	}
}

func (w *wire) fatal(err error) {
	w.send(response("FATAL", err, ""))
	w.flush()
}

// cString returns a text that can be a part of a message. A zero byte would end it early.
func cString(s string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(s, "\uFFFD"), "\x00", "\uFFFD")
}

// The SQLSTATE codes, by their names in Postgres.
const (
	protocolViolation          = "08P01"
	featureNotSupported        = "0A000"
	cardinalityViolation       = "21000"
	dataException              = "22000"
	numericValueOutOfRange     = "22003"
	divisionByZero             = "22012"
	invalidTextRepresentation  = "22P02"
	invalidParameterValue      = "22023"
	readOnlySQLTransaction     = "25006"
	invalidSQLStatementName    = "26000"
	invalidAuthorization       = "28000"
	invalidPassword            = "28P01"
	invalidCursorName          = "34000"
	insufficientPrivilege      = "42501"
	syntaxError                = "42601"
	duplicateCursor            = "42P03"
	duplicatePreparedStatement = "42P05"
	diskFull                   = "53100"
	outOfMemory                = "53200"
	tooManyConnections         = "53300"
	programLimitExceeded       = "54000"
	queryCanceled              = "57014"
	systemError                = "58000"
	internalError              = "XX000"
)

// stateError is an error with its SQLSTATE.
type stateError struct{ code, message, routine string }

// Error implements error.
func (e *stateError) Error() string { return e.message }

func errorf(code, format string, args ...any) error {
	return &stateError{code: code, message: fmt.Sprintf(format, args...)}
}

// response returns the message for an error of a statement in a script.
func response(severity string, err error, script string) *pgproto3.ErrorResponse {
	r := &pgproto3.ErrorResponse{Severity: severity, SeverityUnlocalized: severity, Code: systemError, Message: cString(err.Error())}
	if known, ok := errors.AsType[*stateError](err); ok {
		r.Code, r.Routine = known.code, known.routine
	} else if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		r.Code, r.Message, r.Position = syntaxError, cString(mistake.Message), position(script, mistake.Pos)
	}
	switch {
	case errors.Is(err, bounded.ErrSeveralRows):
		r.Code = cardinalityViolation
	case errors.Is(err, ErrLogin):
		r.Code = invalidPassword
	case errors.Is(err, engine.ErrForbidden):
		r.Code = insufficientPrivilege
	case errors.Is(err, access.ErrLoginEnded):
		r.Code = invalidAuthorization
	case errors.Is(err, exec.ErrDisk):
		r.Code = diskFull
	case errors.Is(err, exec.ErrMemory), errors.As(err, new(*budget.ExceededError)):
		r.Code = outOfMemory
	case errors.Is(err, eval.ErrRowTooLarge):
		r.Code = programLimitExceeded
	case errors.Is(err, types.ErrDivisionByZero):
		r.Code = divisionByZero
	case errors.Is(err, types.ErrOutOfRange):
		r.Code = numericValueOutOfRange
	case errors.Is(err, types.ErrInvalidText):
		r.Code = invalidTextRepresentation
	case errors.As(err, new(*eval.Failure)):
		r.Code = dataException
	case errors.Is(err, engine.ErrBug):
		r.Code = internalError
	}
	return r
}

// position returns the number of the character at a place, counted from 1, or 0 if there is no such place.
func position(script string, pos syntax.Pos) int32 {
	line, passed := 1, 0
	for i, r := range script {
		if line >= pos.Line {
			break
		}
		if passed++; r == '\n' || r == '\r' && !strings.HasPrefix(script[i+1:], "\n") {
			line++
		}
	}
	return int32(passed + pos.Column)
}
