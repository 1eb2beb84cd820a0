package engine

import (
	"context"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
)

// attempt is what all parts of an execution share: a session's statement, and the catalog on which it runs. If that turns out to
// be stale, the statement gets another attempt.
type attempt struct {
	*Session
	// Functions are the engine's, or the ones of the statement's extension.
	Functions *function.Library
	// Cluster is the session's, with what the statement adds to it.
	Cluster Cluster

	ctx     context.Context
	catalog *catalog.Catalog
	// The rest is zero unless there is a statement's text to carry out.
	sql     string
	planner *plan.Planner
	meter   *meter.Meter
}

// warn adds a warning to the result of the statement, unless it is empty.
func (x *attempt) warn(warning string) {
	if warning != "" {
		x.planner.Warnings = append(x.planner.Warnings, warning)
	}
}

// viewWatcher uses the server's login, because a reader of a view needs no right on its group or its inputs.
func (x *attempt) viewWatcher() ViewWatcher {
	w := ViewWatcher{Engine: x.Engine, Connect: x.OwnClient}
	if user, ok := x.Session.Cluster.(remote); ok && w.Connect == nil {
		w.Connect = func(context.Context) (*client.Client, error) { return user.client, nil }
	}

	return w
}

// applicationOf returns the application of a new query. A user's id may come back after TERMINATE, and must not meet
// the old state.
func (x *attempt) applicationOf(q *catalog.Query) string {
	return fmt.Sprintf("%s%s.%d", ApplicationPrefix(x.ServiceID), safeName(q.ID), q.Revision)
}

// teamPrefixOf returns what comes before the server's part in the name of a query's application.
func (x *attempt) teamPrefixOf(q *catalog.Query) string {
	prefix, _, _ := strings.Cut(q.Application, ApplicationPrefix(x.ServiceID))
	return prefix
}
