package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// maxScriptDepth limits how deeply RUN SCRIPT nests.
const maxScriptDepth = 16

// backend carries out statements, in this process or on a server.
type backend interface {
	Execute(ctx context.Context, statement syntax.Text, to sqlclient.Receiver) error
	Close()
}

// script is a text with statements.
type script struct {
	path  string // empty unless it is a file
	text  string
	depth int // how many scripts wait for it
}

func readScript(path string) (script, error) {
	content, err := text.ReadFile(path, maxScriptBytes)
	if err != nil {
		return script{}, failure.Input(err, "could not read %s", path)
	}
	return script{path: path, text: content}, nil
}

// runner runs scripts, and prints their results and errors.
type runner struct {
	app     *app.App
	form    *app.Form
	backend backend
}

// useDialect sets the dialect for the statements that follow.
func (r *runner) useDialect(ctx context.Context, dialect string) error {
	set := fmt.Sprintf("SET '%s' = '%s'", settings.Dialect, dialect)

	return r.backend.Execute(ctx, syntax.Text{SQL: set}, silentPrinter{newPrinter(r)})
}

// silentPrinter prints no status messages.
type silentPrinter struct{ *printer }

func (silentPrinter) Say(string) {}

// run runs statements until one fails. It has printed its error.
func (r *runner) run(ctx context.Context, s script) error {
	statements := syntax.Split(s.text)
	if len(statements) == 0 {
		r.warn(cmp.Or(s.path, "the input") + " has no statements")
	}
	for _, statement := range statements {
		err := ctx.Err()
		if err == nil {
			err = r.runStatement(ctx, s, statement)
		}
		if err != nil {
			return r.report(s, statement, err)
		}
	}
	return nil
}

func (r *runner) warn(message string) { r.app.Say("warning: %s", message) }

func (r *runner) runStatement(ctx context.Context, s script, statement syntax.Text) error {
	var parsed syntax.Statement
	if sqlclient.FirstWord(statement) == "RUN" {
		// With variables, a statement may not parse here. It is then the backend's.
		parsed, _, _ = syntax.Parse(statement, syntax.Options{})
	}
	if nested, ok := parsed.(*syntax.RunScript); ok {
		if s.depth == maxScriptDepth {
			return nested.Pos.Errorf("scripts run each other %d levels deep; remove the RUN SCRIPT that closes the circle", maxScriptDepth)
		}
		inner, err := readScript(nested.Path)
		if err != nil {
			return err
		}
		inner.depth = s.depth + 1
		return r.run(ctx, inner)
	}
	if profile := r.app.Protected(); profile != "" && sqlclient.FirstWord(statement) == "DROP" && deleteTopic().MatchString(statement.SQL) {
		return &failure.Error{
			Code: failure.CodeRefused, What: "nothing was deleted", Why: "profile " + profile + " is protected",
			Try: "DROP without DELETE TOPIC, and then klamm topic delete",
		}
	}
	ctx, cancel := r.app.Limit(ctx)
	defer cancel()
	p := newPrinter(r)
	err := r.backend.Execute(ctx, statement, p)
	if p.live && ctx.Err() != nil {
		err = nil // that is how a push query ends
	}
	return cmp.Or(err, p.end(err == nil))
}

var deleteTopic = lazyRegexp(`(?is)\bDELETE\b.*\bTOPIC$`)

// report prints the error of a statement with its place, and returns one that only has the exit code.
func (r *runner) report(s script, statement syntax.Text, err error) error {
	f := failure.From(err)
	if f.What == "" {
		return err
	}
	if errors.Is(err, engine.ErrForbidden) {
		f.Code = failure.CodeAuth
	}
	mistake, ok := errors.AsType[*syntax.Error](err)
	placed := ok && mistake.Pos.Line > 0
	if placed {
		f.What = mistake.Error()
	} else if s.path != "" || strings.Contains(strings.TrimSpace(s.text), "\n") {
		f.What = fmt.Sprintf("line %d: %s", statement.Pos.Line, f.What)
	}
	if s.path != "" {
		f.What = s.path + ", " + f.What
	}
	app.PrintFailure(f, r.app.Err)
	if placed {
		fmt.Fprint(r.app.Err, pointAt(s.text, mistake.Pos))
	}
	return app.Said(app.ExitCode(f))
}

// pointAt returns a line of a text, or a part of a long one, with a caret below a column.
func pointAt(content string, pos syntax.Pos) string {
	const before, after = 70, 40
	lines := strings.SplitN(content, "\n", pos.Line+1)
	if pos.Line > len(lines) {
		return ""
	}
	line := []rune(text.Visible(lines[pos.Line-1]))
	at := min(max(pos.Column-1, 0), len(line))
	if len(line) > at+after {
		line = append(line[:at+after], '…')
	}
	if at > before {
		line, at = line[at-before:], before
		line[0] = '…'
	}
	return fmt.Sprintf("  %s\n  %*s^\n", string(line), at, "")
}
