package console

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/sqlclient"
	sqlsession "github.com/klamm/klamm/internal/sql/session"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// runScript runs the statements of the editor until one fails. It streams the events of sqlResult, and "mistake" with the place of
// an error before the error itself.
func runScript(q *request) (any, error) {
	var body struct {
		SQL, Dialect string
		Confirmed    bool
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	server, err := q.sql()
	if err != nil {
		return nil, err
	}

	if body.Dialect != "" {
		if err := server.SetDialect(body.Dialect); err != nil {
			return nil, failure.Input(err, "the dialect is invalid")
		}
	}

	statements := syntax.SplitSeq(body.SQL)
	count, lastWord := 0, ""
	for statement := range statements {
		count++
		lastWord = sqlclient.FirstWord(statement)
	}
	if count == 0 {
		return nil, failure.Invalid("there is no statement to run")
	}

	if losses := destructive(statements); len(losses) > 0 && !body.Confirmed && q.checkWritable() == nil {
		return nil, &failure.Error{Code: failure.CodeRefused, What: "the script needs confirmation", Why: strings.Join(losses, "; ")}
	}
	return events(func(ctx context.Context, send sender) error {
		for statement := range statements {
			err := runStatement(ctx, q, server, statement, send)
			if err == nil {
				continue
			}
			at := statement.Pos
			if mistake, ok := errors.AsType[*syntax.Error](err); ok && mistake.Pos.Line > 0 {
				at, err = mistake.Pos, failure.Invalid("%s", mistake)
			} else if count > 1 {
				f := failure.From(err)
				f.What, err = fmt.Sprintf("line %d: %s", at.Line, f.What), f
			}
			_ = send("mistake", map[string]int{"line": at.Line, "column": at.Column}) // the browser may have gone
			return err
		}

		if lastWord == "SET" || lastWord == "DEFINE" {
			return send("warning", "The last "+lastWord+" has no effect, because it lasts only for this run. "+
				"Put it before the statements that need it.")
		}
		return nil
	}), nil
}

// destructive returns the statements that the page asks about first, and the number of those that it has no room for.
func destructive(statements iter.Seq[syntax.Text]) (found []string) {
	const maxShown, maxShownBytes = 100, 1000

	more := 0
	for statement := range statements {
		switch word := sqlclient.FirstWord(statement); {
		case word != "DROP" && word != "TERMINATE":
		case len(found) < maxShown && len(statement.SQL) > maxShownBytes:
			found = append(found, syntax.Shorten(statement.SQL))
		case len(found) < maxShown:
			found = append(found, statement.SQL)
		default:
			more++
		}
	}

	if more > 0 {
		found = append(found, fmt.Sprintf("and %d more", more))
	}
	return found
}

func runStatement(ctx context.Context, q *request, server *sqlclient.Client, statement syntax.Text, send sender) error {
	ctx, account := budget.Scope(ctx)
	defer account.Close()

	treeBytes := syntax.ParseBytes(statement)
	if err := account.Charge("the statement", treeBytes); err != nil {
		return err
	}
	parsed, err := parseStatement(ctx, server, statement)
	changing := err != nil || !sqlsession.ChangesNothing(parsed)
	account.Release(treeBytes)

	if refusal := q.checkWritable(); refusal != nil && err != nil {
		return err
	} else if refusal != nil && changing {
		q.audit("POST /sql/run", refusal)
		return refusal
	}
	switch parsed.(type) {
	case *syntax.Select, *syntax.Print:
		q.auditQuery()
	}

	// A statement that does not parse here is still the server's to judge, because the server may be newer.
	result := newSQLResult(send, account)
	err = result.collect(func() error { return server.Execute(ctx, statement, result) })
	if changing {
		q.audit("POST /sql/run", err) // the SQL server's entry names the object
	}
	if err == nil && changing {
		q.logChange("POST /sql/run")
	}
	return err
}

// parseStatement parses a statement as the server will, except that it does not know what a named type consists of.
func parseStatement(ctx context.Context, server *sqlclient.Client, statement syntax.Text) (syntax.Statement, error) {
	o := server.ParseOptions()
	o.Types = map[string]types.Type{}

	parsed, _, err := syntax.Parse(statement, o)
	if err == nil {
		return parsed, nil
	}
	named, _ := ask(ctx, server, "SHOW TYPES") // without them, the first error comes again
	for _, row := range named.rows {
		o.Types[row["name"]] = types.Of(types.KindString)
	}
	parsed, _, err = syntax.Parse(statement, o)
	return parsed, err
}
