// Package audit writes the audit log, in one form for brokers and services. docs/operate/audit.md introduces it.
package audit

import (
	"cmp"
	"log/slog"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/security/auth"
)

// maxTextBytes limits each text that a client chooses.
const maxTextBytes = 2000

// LoggerName is the attribute logger of all entries.
const LoggerName = "klamm.audit"

// Outcome is how a request has ended.
type Outcome string

// The outcomes.
const (
	Done      Outcome = "done"
	Denied    Outcome = "denied"    // for lack of a login or a right
	Failed    Outcome = "failed"    // for another reason
	Partial   Outcome = "partial"   // only some parts have failed
	Unknown   Outcome = "unknown"   // there was no answer in time, and the change may still happen
	Submitted Outcome = "submitted" // it is accepted, and ends later
)

// Caller is who makes a request, and from where.
type Caller struct {
	// Principal is as ACLs name it. Empty means User:ANONYMOUS.
	Principal string
	// Person is the name that a login provider has for the user, if that is not the principal's. It may be empty.
	Person string
	// Remote is the address of the connection.
	Remote string
	// ClientID and ForwardedFor are what the caller says about itself. They may be empty.
	ClientID, ForwardedFor string
}

// CallerOf returns where an HTTP request comes from.
func CallerOf(r *http.Request) Caller {
	return Caller{
		Remote:       r.RemoteAddr,
		ClientID:     r.UserAgent(),
		ForwardedFor: strings.Join(r.Header.Values("X-Forwarded-For"), ", "),
	}
}

func (c Caller) appendPerson(args []any) []any {
	if c.Person == "" {
		return args
	}
	return append(args, "person", shorten(c.Person))
}

// Entry is one line of the audit log. No field may hold a secret.
type Entry struct {
	Caller
	// API is the request, the route or the kind of statement.
	API string
	// Resource and Name are the type and the name of the object, and Detail says what happens to it.
	Resource, Name, Detail string
	// Outcome is how it has ended. Error is the code of a failure, and never its message, which may repeat a value.
	Outcome Outcome
	Error   string
}

// SetStatus sets the outcome from the status of an HTTP response.
func (e *Entry) SetStatus(status int) {
	e.Error = http.StatusText(status)

	switch {
	case status < http.StatusBadRequest:
		e.Outcome, e.Error = Done, ""
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		e.Outcome = Denied
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		e.Outcome = Unknown
	default:
		e.Outcome = Failed
	}
}

// Refusal is a right that a request to a node has lacked.
type Refusal struct {
	Caller
	// API is the request or the path.
	API       string
	Operation auth.Operation
	Resource  auth.ResourceType
	Name      string
}

// Log is the audit log. The zero value discards everything.
type Log struct {
	// Logger receives the entries.
	Logger *slog.Logger
}

// OfService returns the audit log within the log of a service.
func OfService(logger *slog.Logger) Log {
	if logger == nil {
		return Log{}
	}
	return Log{logger.With("logger", LoggerName)}
}

// Change logs a request for a change.
func (l Log) Change(e Entry) { l.write("a change was requested", e, "event", "audit_change") }

// Access logs a login, a logout, an export, or another read that is audited.
func (l Log) Access(e Entry) { l.write("access was requested", e, "event", "audit_access") }

// Refusal logs a right that was lacking.
func (l Log) Refusal(r Refusal) {
	if l.Logger == nil {
		return
	}

	args := []any{
		"event", "audit_refused", "principal", r.Principal, "remote", r.Remote, "api", r.API,
		"operation", r.Operation.String(), "resource", r.Resource.String(), "name", r.Name, "outcome", string(Denied),
	}
	l.Logger.Warn("refused a request", r.appendPerson(args)...)
}

func (l Log) write(message string, e Entry, args ...any) {
	if l.Logger == nil {
		return
	}

	var failure any
	if e.Error != "" {
		failure = e.Error
	}

	args = append(args, "principal", shorten(cmp.Or(e.Principal, auth.Anonymous.String())), "remote", e.Remote,
		"client_id", shorten(e.ClientID), "api", e.API, "error", failure,
		"resource", e.Resource, "name", shorten(e.Name), "detail", shorten(e.Detail), "outcome", string(e.Outcome))
	args = e.appendPerson(args)
	if e.ForwardedFor != "" {
		args = append(args, "forwarded_for", shorten(e.ForwardedFor))
	}

	l.Logger.Info(message, args...)
}

// shorten returns a copy, because a handler may keep the text after its request's memory is reused.
func shorten(text string) string {
	if len(text) > maxTextBytes {
		return strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
	}
	return strings.Clone(text)
}
