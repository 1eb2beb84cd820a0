package pgwire

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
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

// errResultChanged makes drivers prepare a statement again. They recognize its words and its routine.
var errResultChanged = sqlstate.FeatureNotSupported.Errorf("cached plan must not change result type")

// response returns the message for an error of a statement in a script.
func response(severity string, err error, script string) *pgproto3.ErrorResponse {
	r := &pgproto3.ErrorResponse{
		Severity:            severity,
		SeverityUnlocalized: severity,
		Code:                string(codeOf(err)),
		Message:             cString(err.Error()),
	}

	if mistake, ok := errors.AsType[*syntax.Error](err); ok {
		r.Message, r.Position = cString(mistake.Message), position(script, mistake.Pos)
	}
	if errors.Is(err, errResultChanged) {
		r.Routine = "RevalidateCachedQuery"
	}
	return r
}

// codeOf also knows the errors of packages that are not about SQL.
func codeOf(err error) sqlstate.Code {
	switch {
	case errors.Is(err, access.ErrLoginEnded):
		return sqlstate.InvalidAuthorization
	case budget.IsTemporary(err):
		return sqlstate.OutOfMemory
	case errors.As(err, new(*budget.ExceededError)):
		return sqlstate.ProgramLimitExceeded
	}

	return cmp.Or(sqlstate.Of(err), sqlstate.SystemError)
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
