package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/service/access"
)

const exportRoute = "GET /records/export"

// Only these fields of a body and parameters of a query are logged, because others have passwords, records or what a user
// searches for. The first of objectFields that a request has names its object.
var (
	objectFields = []string{"name", "topic", "user", "resource", "resources", "entity", "id", "from"}
	detailFields = []string{
		"verb", "key", "keys", "to", "as", "partition", "offset", "replicas", "level", "version", "permanent", "all",
		"principal", "permission", "operation", "operations", "deny", "limits", "schedule", "cron", "zone", "files",
	}
)

// resources has the type of object for the paths that do not begin with it.
var resources = map[string]string{"record": "topic", "move": "topic"}

// audited logs a change or an export, and returns its result. A stream is logged when it ends, because it does the work.
func (q *request) audited(rt route, result any, err error) any {
	if _, isFile := result.(attachment); rt.rule != changes && rt.pattern != exportRoute && !isFile {
		return result
	}

	if err != nil {
		q.audit(rt.pattern, err)
		return nil
	}

	log := func(err error) error {
		q.audit(rt.pattern, err)
		return err
	}

	switch stream := result.(type) {
	case events:
		return events(func(ctx context.Context, send sender) error { return log(stream(ctx, send)) })
	case attachment:
		return attachment{stream.name, func(ctx context.Context, w io.Writer) error { return log(stream.write(ctx, w)) }}
	}

	q.audit(rt.pattern, nil)
	return result
}

func (q *request) audit(pattern string, err error) {
	_, path, _ := strings.Cut(pattern, " /")
	noun, verb, _ := strings.Cut(path, "/")
	noun = strings.TrimSuffix(noun, "s")

	e := q.entry(q.session, err)
	e.API, e.Detail = pattern, verb
	e.Resource = cmp.Or(resources[noun], noun)

	log := audit.OfService(q.console.env.Logger)
	if q.http.Method != http.MethodPost {
		e.Name = q.query.Get("topic")
		log.Access(e)
		return
	}

	fields := q.fields()
	for _, name := range objectFields {
		e.Name = cmp.Or(e.Name, fields[name])
	}
	for _, name := range detailFields {
		if value := fields[name]; value != "" && value != "false" {
			e.Detail += " " + name + "=" + value
		}
	}

	e.Name = cmp.Or(e.Name, "*")
	log.Change(e)
}

// auditQuery logs a query as it begins. The page exports its rows without asking the server again.
func (q *request) auditQuery() {
	e := q.entry(q.session, nil)
	e.API, e.Detail = "POST /sql/run", "query"
	e.Resource, e.Name = "sql", "*"
	e.Outcome = audit.Submitted
	audit.OfService(q.console.env.Logger).Access(e)
}

// auditSession logs a login or a logout. After a failed login, the session has only the name that was claimed.
func (q *request) auditSession(verb string, s *session, err error) {
	e := q.entry(s, err)
	if err != nil {
		e.Principal, e.Person = "", ""
	}

	e.API = q.http.Method + " " + strings.TrimPrefix(q.http.URL.Path, apiPrefix)
	e.Resource, e.Name = "user", s.user
	e.Detail = verb + " method=" + s.method
	audit.OfService(q.console.env.Logger).Access(e)
}

// entry returns an entry with its caller and its outcome. s may be nil.
func (q *request) entry(s *session, err error) audit.Entry {
	e := audit.Entry{Caller: audit.CallerOf(q.http), Outcome: audit.Done}
	switch {
	case s != nil && s.user != "":
		e.Principal = "User:" + s.user
	case s != nil && s.method != "":
		e.Principal = access.UnknownBearer
	}
	if s != nil {
		e.Person = s.person
	}
	if err == nil {
		return e
	}

	e.Error = failure.From(err).Code
	if errors.Is(err, errNoSession) || errors.Is(err, access.ErrRejected) || errors.Is(err, access.ErrNoCredentials) {
		e.Error = failure.CodeAuth
	}

	switch {
	case e.Error == failure.CodeAuth:
		e.Outcome = audit.Denied
	case q.client == nil: // nothing has been sent
		e.Outcome = audit.Failed
	case e.Error == failure.CodeTimeout, e.Error == failure.CodeUnreachable, q.http.Context().Err() != nil:
		e.Outcome = audit.Unknown
	default:
		e.Outcome = audit.Failed
	}
	return e
}

// fields returns the texts in a request by their names in lower case. It reads the body as the handler has understood it,
// so that a request cannot show the log another object than the handler.
func (q *request) fields() map[string]string {
	var body map[string]json.RawMessage
	encoded, _ := json.Marshal(q.body) // it came from JSON
	_ = json.Unmarshal(encoded, &body)

	fields := map[string]string{}
	for name, value := range body {
		var text string
		if json.Unmarshal(value, &text) != nil {
			text = string(value)
		}
		fields[strings.ToLower(name)] = text
	}

	var config map[string]string
	if json.Unmarshal([]byte(fields["config"]), &config) == nil {
		fields["name"] = cmp.Or(fields["name"], config["name"])
	}

	if strings.HasSuffix(q.http.URL.Path, "/record/replay") {
		for _, name := range []string{"topic", "partition", "offset"} {
			fields[name] = q.query.Get(name)
		}
	}
	return fields
}
