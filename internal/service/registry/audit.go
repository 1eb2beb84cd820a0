package registry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/process/audit"
)

// changesNothing reports whether a route only reads. All others are audited, so a new one cannot be forgotten.
func changesNothing(route string) bool {
	method, path, _ := strings.Cut(route, " ")
	return path == "" || method == http.MethodGet ||
		route == "POST /subjects/{subject}" || strings.HasPrefix(path, "/compatibility/")
}

// audit logs a call that has changed the registry, or has failed to. Each producer registers its schema when it starts, which
// usually changes nothing.
func (c *call) audit(route string, result any, err error) {
	if changesNothing(route) || err == nil && !c.written {
		return
	}

	e := audit.Entry{
		Caller:   c.caller.Audited(c.request),
		API:      route,
		Resource: "subject",
		Name:     cmp.Or(c.scope(), "*"),
		Detail:   c.request.Method + " " + c.request.URL.RequestURI(),
		Outcome:  audit.Done,
	}

	if err != nil {
		e.SetStatus(asRefusal(err).Code.Status())
	} else {
		e.Detail += summaryOf(result)
	}

	audit.OfService(c.registry.logger).Change(e)
}

// summaryOf returns the fields of a result that say what has changed. Others, such as the parameters of rules, may be secret.
func summaryOf(result any) (summary string) {
	var fields map[string]json.RawMessage
	if text, err := json.Marshal(result); err != nil || json.Unmarshal(text, &fields) != nil {
		return ""
	}

	for _, name := range []string{"id", "version", "compatibility", "mode"} {
		if value, ok := fields[name]; ok {
			summary += fmt.Sprintf(" %s=%s", name, value)
		}
	}
	return summary
}
