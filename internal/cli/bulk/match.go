// Package bulk holds the subcommands of klamm topic that process many records: grep, sample, count, export, import and
// replay.
package bulk

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
)

// celHelp is the part of a command's help that explains --cel.
const celHelp = `A CEL expression (cel.dev) can use key, value, json (the parsed value), headers, topic, partition,
offset and timestamp. A record does not match if the expression fails, for example because a field
is missing.`

// places returns the values of --in.
func places() []string { return []string{"key", "value", "headers"} }

// matchFlags holds the flags that select records by content.
type matchFlags struct {
	regex, ignoreCase, invert bool
	cel                       string
	in                        []string
}

// add adds the flags to a command.
func (m *matchFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.BoolVarP(&m.regex, "regex", "e", false, "treat PATTERN as a regular expression")
	f.BoolVarP(&m.ignoreCase, "ignore-case", "i", false, "ignore case")
	f.BoolVar(&m.invert, "invert", false, "select records that do not match")
	f.StringVar(&m.cel, "cel", "", "search with a CEL expression instead of PATTERN")
	f.StringSliceVar(&m.in, "in", nil, "search only in key, value or headers")
	_ = c.RegisterFlagCompletionFunc("in", app.CompleteValues(places()...))
}

// matcher selects records. Several goroutines can use it.
type matcher struct {
	key, value, headers bool
	find                func([]byte) bool // nil if expr is set
	expr                *expression
	invert              bool
}

// matcher returns the matcher for a pattern, which is empty with --cel.
func (m *matchFlags) matcher(c *cobra.Command, pattern string) (*matcher, error) {
	w := &matcher{invert: m.invert, key: len(m.in) == 0, value: len(m.in) == 0, headers: len(m.in) == 0}
	for _, p := range m.in {
		if !slices.Contains(places(), p) {
			return nil, app.Usage(c, "--in %s: use %s", p, strings.Join(places(), ", "))
		}
		w.key, w.value, w.headers = w.key || p == "key", w.value || p == "value", w.headers || p == "headers"
	}
	if m.cel != "" {
		var err error
		if w.expr, err = newExpression(m.cel); err != nil {
			return nil, app.Usage(c, "--cel %s: %s", m.cel, err)
		}
		return w, nil
	}
	if m.regex || m.ignoreCase {
		text := pattern
		if !m.regex {
			text = regexp.QuoteMeta(text)
		}
		if m.ignoreCase {
			text = "(?i)" + text
		}
		re, err := regexp.Compile(text)
		if err != nil {
			return nil, app.Usage(c, "%s: %s", pattern, err)
		}
		w.find = re.Match
		return w, nil
	}
	text := []byte(pattern)
	w.find = func(b []byte) bool { return bytes.Contains(b, text) }
	return w, nil
}

// match reports whether a record is selected.
func (w *matcher) match(r *kgo.Record) bool {
	return w.matches(r) != w.invert
}

// matches is match before --invert.
func (w *matcher) matches(r *kgo.Record) bool {
	if w.expr != nil {
		return w.expr.match(r)
	}
	if w.value && r.Value != nil && w.find(r.Value) || w.key && r.Key != nil && w.find(r.Key) {
		return true
	}
	if w.headers {
		for _, h := range r.Headers {
			if w.find([]byte(h.Key)) || w.find(h.Value) {
				return true
			}
		}
	}
	return false
}

// tell reports if an expression failed for some records. It is called after the last match.
func (w *matcher) tell(a *app.App) {
	if w.expr != nil && w.expr.failed > 0 {
		a.Say("the expression failed for %s: %s", humanize.Count(w.expr.failed, "record"), w.expr.first)
	}
}

// expression is a CEL expression about a record.
type expression struct {
	program cel.Program
	json    bool // uses the parsed value
	headers bool

	mu     sync.Mutex // guards the fields below
	failed int64
	first  error
}

// newExpression compiles an expression, which must return true or false.
func newExpression(text string) (*expression, error) {
	env, err := cel.NewEnv(
		cel.Variable("key", cel.StringType), cel.Variable("value", cel.StringType), cel.Variable("json", cel.DynType),
		cel.Variable("headers", cel.MapType(cel.StringType, cel.StringType)), cel.Variable("topic", cel.StringType),
		cel.Variable("partition", cel.IntType), cel.Variable("offset", cel.IntType), cel.Variable("timestamp", cel.TimestampType),
	)
	if err != nil {
		return nil, err
	}
	ast, issues := env.Compile(text)
	if err := issues.Err(); err != nil {
		return nil, errors.New(strings.TrimSpace(strings.TrimPrefix(err.Error(), "ERROR: <input>:")))
	}
	if t := ast.OutputType(); !t.IsExactType(cel.BoolType) && !t.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("the expression returns %s instead of true or false", t)
	}
	program, err := env.Program(ast, cel.EvalOptions(cel.OptOptimize), cel.CostLimit(10_000_000))
	if err != nil {
		return nil, err
	}
	return &expression{program: program, json: strings.Contains(text, "json"), headers: strings.Contains(text, "headers")}, nil
}

// match evaluates the expression. Several goroutines can call it.
func (e *expression) match(r *kgo.Record) bool {
	vars := map[string]any{
		"key": text(r.Key), "value": text(r.Value), "topic": r.Topic, "partition": int64(r.Partition), "offset": r.Offset,
		"timestamp": r.Timestamp, "json": types.NullValue, "headers": map[string]string{},
	}
	if e.json && len(r.Value) > 0 {
		var v any
		if json.Unmarshal(r.Value, &v) == nil && v != nil {
			vars["json"] = v
		}
	}
	if e.headers && len(r.Headers) > 0 {
		all := make(map[string]string, len(r.Headers))
		for _, h := range r.Headers {
			all[strings.ToValidUTF8(h.Key, "\ufffd")] = text(h.Value)
		}
		vars["headers"] = all
	}
	out, _, err := e.program.Eval(vars)
	if err == nil {
		if yes, ok := out.Value().(bool); ok {
			return yes
		}
		err = fmt.Errorf("the expression returns %s instead of true or false", out.Type())
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.failed++; e.first == nil {
		e.first = fmt.Errorf("partition %d offset %d: %w", r.Partition, r.Offset, err)
	}
	return false
}

// text returns b as a string, with a mark instead of invalid UTF-8.
func text(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	return strings.ToValidUTF8(string(b), "\ufffd")
}
