package sql

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	completeWithin = 3 * time.Second
	maxChoices     = 60 // that are listed
)

var (
	lastWord     = lazyRegexp("`[^`]*$|[\\pL\\d_]*$")
	beforeSource = lazyRegexp(`(?i)\b(FROM|JOIN|INTO|DESCRIBE|PRINT|STREAM|TABLE)\s+$`)
	namedSource  = lazyRegexp("(?i)\\b(?:FROM|JOIN|INTO)\\s+(`[^`]+`|\"[^\"]+\"|[\\pL\\d_]+)")
	plainName    = lazyRegexp(`^[\pL_][\pL\d_]*$`)
)

// completer completes keywords, functions, sources, topics and columns. It learns them through statements, so it works with every
// backend.
type completer struct {
	backend backend
	timeout time.Duration
	before  string              // the earlier lines of the statement
	known   map[string][]string // by the statement that has listed them
}

// forget drops the names, which a statement may have changed.
func (c *completer) forget() { c.known = nil }

// complete extends the last word of head as far as its choices agree. tail is what follows the cursor.
func (c *completer) complete(ctx context.Context, head, tail string) (extended string, choices []string) {
	word := ""
	if strings.Count(head, "`")%2 == 1 || !strings.HasSuffix(head, "`") {
		from := 0
		if strings.Count(head, "`")%2 == 0 {
			from = strings.LastIndexByte(head, '`') + 1
		}
		word = lastWord().FindString(head[from:])
	}
	stem, begun := strings.TrimSuffix(head, word), strings.ToLower(strings.TrimPrefix(word, "`"))
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	for _, name := range c.candidates(ctx, c.before+stem, tail, word == strings.ToLower(word)) {
		if strings.HasPrefix(strings.ToLower(name), begun) && name == text.Visible(name) {
			if strings.HasPrefix(word, "`") || !plainName().MatchString(name) {
				name = types.Quote(name)
			}
			choices = append(choices, name)
		}
	}
	slices.SortStableFunc(choices, func(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) })
	if choices = slices.CompactFunc(choices, strings.EqualFold); len(choices) == 0 {
		return head, nil
	}
	common := []rune(choices[0])
	for _, choice := range choices {
		for !strings.HasPrefix(strings.ToLower(choice), strings.ToLower(string(common))) {
			common = common[:len(common)-1]
		}
	}
	if len(choices) > 1 && len(string(common)) <= len(word) {
		return head, choices
	}
	return stem + string(common), choices
}

// candidates returns the words that may stand between two texts. lower asks for keywords and functions in lower case.
func (c *completer) candidates(ctx context.Context, before, after string, lower bool) (names []string) {
	if beforeSource().MatchString(before) {
		return slices.Concat(c.ask(ctx, "SHOW TOPICS"), c.ask(ctx, "SHOW STREAMS"), c.ask(ctx, "SHOW TABLES"),
			c.ask(ctx, "SHOW VIEWS"))
	}
	for _, source := range namedSource().FindAllStringSubmatch(before+" "+after, syntax.MaxJoins) {
		names = append(names, c.ask(ctx, "SELECT * FROM "+source[1])...)
	}
	if strings.HasSuffix(before, ".") {
		return names
	}
	for _, word := range slices.Concat(syntax.Keywords(), c.ask(ctx, "SHOW FUNCTIONS")) {
		if lower {
			word = strings.ToLower(word)
		}
		names = append(names, word)
	}
	return names
}

// ask returns the columns of a query, or the first column of another result. An error gives no names.
func (c *completer) ask(ctx context.Context, statement string) []string {
	if names, ok := c.known[statement]; ok {
		return names
	}
	list := nameList{ofColumns: strings.HasPrefix(statement, "SELECT")}
	if c.backend.Execute(ctx, syntax.Split(statement)[0], &list) == nil {
		if c.known == nil {
			c.known = map[string][]string{}
		}
		c.known[statement] = list.names
	}
	return list.names
}

func listChoices(choices []string) string {
	if more := len(choices) - maxChoices; more > 0 {
		return fmt.Sprintf("%s  and %d more", strings.Join(choices[:maxChoices], "  "), more)
	}
	return strings.Join(choices, "  ")
}

// nameList is the receiver that collects names.
type nameList struct {
	ofColumns bool
	names     []string
}

func (*nameList) Say(string)        {}
func (*nameList) Warn(string)       {}
func (*nameList) Line(string) error { return nil }
func (*nameList) Flush() error      { return nil }

func (l *nameList) Begin(columns []sqlclient.Column, _ bool) bool {
	if l.ofColumns {
		for _, c := range columns {
			l.names = append(l.names, c.Name)
		}
	}
	return !l.ofColumns
}

func (l *nameList) Row(r sqlclient.Row) error {
	l.names = append(l.names, sqlclient.Plain(r.Cells[0]))
	return nil
}

// lazyRegexp compiles a pattern when it is first used, so that other commands do not pay for it at startup.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
