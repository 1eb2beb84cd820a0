package pgwire

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// prepareCommand recognizes the statements that Postgres has and the dialect lacks. It returns nil for others.
func (c *conn) prepareCommand(ctx context.Context, text syntax.Text, tokens []syntax.Token) (*statement, error) {
	verb, last := tokens[0].Word, tokens[len(tokens)-1]
	switch verb {
	case "BEGIN", "START", "COMMIT", "END", "ROLLBACK", "ABORT", "SAVEPOINT", "RELEASE":
		return &statement{run: func(ctx context.Context, _ []check.Param) (string, error) { return c.controlTransaction(ctx, tokens) }}, nil
	case "SET", "RESET":
		return c.prepareSet(tokens), nil
	case "SHOW":
		return c.prepareShow(tokens), nil
	case "DECLARE":
		return c.prepareDeclare(ctx, text, tokens)
	case "FETCH":
		return c.prepareFetch(tokens)
	case "COPY":
		return c.prepareCopy(ctx, text, tokens)
	case "CLOSE":
		return command(func() (string, error) {
			if c.closePortal(nameOf(last)); last.Word == "ALL" {
				c.closePortals(true)
			}
			return "CLOSE CURSOR", nil
		}), nil
	case "UNLISTEN": // nothing listens
		return command(func() (string, error) { return verb, nil }), nil
	case "DEALLOCATE", "DISCARD":
		return command(func() (string, error) { return c.discard(verb, last), nil }), nil
	}
	return nil, refuseUnsupported(tokens)
}

// command returns a statement without parameters and rows.
func command(run func() (tag string, err error)) *statement {
	return &statement{run: func(context.Context, []check.Param) (string, error) { return run() }}
}

// wordsOf joins tokens with spaces. Their keywords and plain names are in upper case.
func wordsOf(tokens []syntax.Token) string {
	words := make([]string, len(tokens))
	for i, t := range tokens {
		if words[i] = t.Word; t.Word == "" {
			words[i] = t.Raw
		}
	}
	return strings.Join(words, " ")
}

func indexOf(tokens []syntax.Token, word string) int {
	return slices.IndexFunc(tokens, func(t syntax.Token) bool { return t.Word == word })
}

func (c *conn) discard(verb string, what syntax.Token) (tag string) {
	if what.Word != "ALL" {
		if verb == "DEALLOCATE" {
			c.closeStatement(nameOf(what))
		}
		return verb
	}
	clear(c.statements)
	if c.preparedBytes = 0; verb == "DISCARD" {
		c.closePortals(true)
		c.resetAll()
	}
	return verb + " ALL"
}

// prepareInner prepares the query that a part of a statement holds.
func (c *conn) prepareInner(ctx context.Context, text syntax.Text, from, to int) (*statement, error) {
	text.SQL = blank(text.SQL[:from]) + text.SQL[from:to]
	// Checking the first word also keeps such statements from nesting.
	givesRows := func(verb string) bool {
		return syntax.BeginsQuery(verb) || slices.Contains([]string{"PRINT", "SHOW", "LIST"}, verb)
	}
	if tokens := syntax.Tokens(text.SQL); len(tokens) == 0 || !givesRows(tokens[0].Word) {
		return nil, sqlstate.SyntaxError.Errorf("COPY and DECLARE need a SELECT, PRINT or SHOW")
	}
	return c.prepare(ctx, text)
}

// around returns a statement that runs another with its parameters.
func (c *conn) around(inner *statement, run func(ctx context.Context, p *portal) (tag string, err error)) *statement {
	return &statement{
		params: inner.params,
		infer: func(ctx context.Context, params []check.Param) error {
			_, err := inner.open(ctx, params)
			return err
		},
		run: func(ctx context.Context, params []check.Param) (string, error) {
			inner.shape = 0 // the client has not been told any
			p, err := c.newPortal(ctx, inner, params, nil)
			if err != nil {
				return "", err
			}
			return run(ctx, p)
		},
	}
}

var declareOptions = lazyRegexp(`^(NO SCROLL |A?SENSITIVE |INSENSITIVE )*CURSOR( WITH HOLD| WITHOUT HOLD)?$`)

func (c *conn) prepareDeclare(ctx context.Context, text syntax.Text, tokens []syntax.Token) (*statement, error) {
	end := indexOf(tokens, "FOR")
	if end < 3 || !declareOptions().MatchString(wordsOf(tokens[2:end])) {
		return nil, sqlstate.FeatureNotSupported.Errorf(
			"cursors only move forward; write DECLARE name CURSOR [WITH HOLD] FOR SELECT …")
	}
	inner, err := c.prepareInner(ctx, text, tokens[end].Offset+len(tokens[end].Raw), len(text.SQL))
	if err != nil {
		return nil, err
	}
	return c.around(inner, func(_ context.Context, p *portal) (string, error) {
		p.held = indexOf(tokens[2:end], "WITH") >= 0
		return "DECLARE CURSOR", c.addPortal(nameOf(tokens[1]), p, inner)
	}), nil
}

var fetchDirection = lazyRegexp(`^FETCH(?: NEXT|(?: FORWARD)?(?: ([1-9]\d{0,17}|ALL))?)(?: FROM| IN)?$`)

func (c *conn) prepareFetch(tokens []syntax.Token) (*statement, error) {
	last := len(tokens) - 1
	match := fetchDirection().FindStringSubmatch(wordsOf(tokens[:last]))
	if match == nil {
		return nil, sqlstate.FeatureNotSupported.Errorf(
			"cursors only move forward; write FETCH [count | ALL] FROM name")
	}
	count := int64(1)
	if match[1] != "" {
		count, _ = strconv.ParseInt(match[1], 10, 64) // ALL gives 0, which is no limit
	}
	return &statement{open: func(context.Context, []check.Param) (*result, error) {
		p, err := c.portal(nameOf(tokens[last]))
		if err != nil {
			return nil, err
		} else if p.cursor == nil || p.cursor.verb != "" {
			return nil, sqlstate.InvalidCursorName.Errorf("the portal is no query")
		}
		from := p.cursor
		return &result{
			columns: from.columns, live: from.live, faults: from.faults, verb: "FETCH",
			produce: func(ctx context.Context, each func(types.Row) error) error {
				_, err := from.read(ctx, count, nil, func() {}, each)
				return err
			},
		}, nil
	}}, nil
}

// lazyRegexp compiles a pattern when it is first used, so that other commands do not pay for it at startup.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
