package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// audit reports a statement that changes more than records. The entry lacks its text, which may have passwords and users' data.
func (s *Session) audit(ctx context.Context, statement syntax.Statement, err error) {
	insert, isInsert := statement.(*syntax.Insert)
	if s.OnChange == nil || session.ChangesNothing(statement) || isInsert && insert.Select == nil {
		return
	}

	e, names := describeChange(statement)
	e.Caller = s.Caller
	switch {
	case err == nil:
		e.Outcome = audit.Done
	case isForbidden(err):
		e.Outcome = audit.Denied
	case ctx.Err() != nil, errors.Is(err, context.DeadlineExceeded):
		e.Outcome = audit.Unknown
	default:
		e.Outcome = audit.Failed
	}
	if err != nil {
		e.Error = fmt.Sprint("SQLSTATE ", sqlstate.Of(err))
	}

	for _, name := range names {
		e.Name = cmp.Or(name.Value, "*")
		s.OnChange(ctx, e)
	}
}

// describeChange returns what a statement does, and to which objects.
func describeChange(statement syntax.Statement) (audit.Entry, []syntax.Name) {
	change := func(verb string, kind syntax.SourceKind, detail string, names ...syntax.Name) (audit.Entry, []syntax.Name) {
		resource := strings.ToLower(string(kind))
		return audit.Entry{API: verb + " " + string(kind), Resource: resource, Detail: strings.ToLower(verb) + detail}, names
	}
	onlyIf := func(holds bool, text string) string {
		if holds {
			return text
		}
		return ""
	}

	switch s := statement.(type) {
	case *syntax.CreateSource:
		return change("CREATE", s.Kind, onlyIf(s.OrReplace, " or replace")+onlyIf(s.As != nil, " with a query"), s.Name)
	case *syntax.CreateView:
		return change("CREATE", s.Kind, onlyIf(s.OrReplace, " or replace"), s.Name)
	case *syntax.AlterSource:
		return change("ALTER", s.Kind, " the columns", s.Name)
	case *syntax.Rename:
		return change("ALTER", s.Kind, " the name to "+s.To.Value, s.Name)
	case *syntax.Rebuild:
		return change("REBUILD", "MATERIALIZED VIEW", "", s.Name)
	case *syntax.SkipErrors:
		return change("ALTER", s.Kind, " to skip its errors", s.Name)
	case *syntax.DropSource:
		detail := onlyIf(s.DeleteTopic, " with its topic") + onlyIf(s.Cascade, " and its dependents")
		return change("DROP", s.Kind, detail, s.Names...)
	case *syntax.Insert:
		return change("INSERT INTO", syntax.Stream, " with a query", s.Target)
	case *syntax.CreateType:
		return change("CREATE", "TYPE", "", s.Name)
	case *syntax.DropType:
		return change("DROP", "TYPE", "", s.Name)
	case *syntax.CreateConnector:
		return change("CREATE", "CONNECTOR", "", s.Name)
	case *syntax.DropConnector:
		return change("DROP", "CONNECTOR", "", s.Name)
	case *syntax.Control:
		return change(s.Verb, "QUERY", "", s.Query)
	case *syntax.Set:
		return change("ALTER", "SYSTEM", "", s.Name)
	}

	// So a new kind of statement is not forgotten.
	return change("RUN", "STATEMENT", fmt.Sprintf(" %T", statement), syntax.Name{})
}
